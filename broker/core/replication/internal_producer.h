/* The broker as a producer: appends one batch to a partition that this broker or another one leads.
 *
 * The batch is checked like a client's batch with acks=all. It goes to another broker as a Produce request of
 * this broker's principal. That request has the topic's id. Only a broker that lacks Produce 13 gets the
 * name, and may then append to an earlier or a later topic of the same name. The caller has authorized the
 * user who asked for the write. No quota counts the batch, on this broker or on another Penstock broker. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_INTERNAL_PRODUCER_H
#define PENSTOCK_BROKER_CORE_REPLICATION_INTERNAL_PRODUCER_H

#include "broker/core/partition/partition.h"
#include "broker/core/peers/peers.h"
#include "protocol/error_codes.h"
#include "protocol/single_produce.h"

struct metadata;
struct partition_table;

/* The fields of struct api_env with the same names. */
struct internal_producer {
    const struct clock *clock;
    struct metadata *metadata;
    struct partition_table *partition_table;
    struct peers *peers; /* NULL on a standalone broker */
    int32_t node_id;
};

#define INTERNAL_PRODUCE_TIMEOUT_MS 10000
/* The leader epoch in a batch for another broker. That broker then validates no schema ids, as this one would
 * not. Every leader overwrites the field. */
#define INTERNAL_PRODUCE_EPOCH      (-0x5053)

/* An append to a partition of this broker, with the wait for its sync and its replicas. The caller embeds it,
 * and keeps it until `done`. */
struct local_produce {
    struct partition *partition; /* a reference, which is released before `done` */
    int32_t timeout_ms;          /* for the replicas */
    bool skips_replicas;         /* as with acks=1 */
    /* Appends, and takes from the result what the caller needs. Not called if the partition takes
     * no writes. */
    enum kafka_error (*append)(struct local_produce *local, struct log_append *append);
    void (*done)(struct local_produce *local, enum kafka_error error); /* as in struct internal_produce */
    struct pending_ack ack;                                            /* private */
};

/* Blocks as internal_produce does. */
void produce_locally(const struct clock *clock, struct local_produce *local, uint8_t *batch,
                     uint32_t batch_bytes);

/* The caller embeds it, and keeps it and the batch until `done`. */
struct internal_produce {
    /* in */
    struct uuid topic_id;
    int32_t partition;
    uint64_t owner; /* as in struct peer_request; with 0, the topic is the owner */
    uint8_t
        *batch; /* one whole batch with base offset 0; its header may be patched, and it can be sent again */
    uint32_t batch_bytes;
    bool is_progress; /* as in struct log_append */
    /* Called exactly once, on any thread, possibly before internal_produce returns. It must not block, and
     * may free the struct. `error` is KAFKA_NONE if the ISR has the batch, UNKNOWN_TOPIC_ID if the partition
     * does not exist, NETWORK_EXCEPTION if the leader did not respond, or an error of Produce.
     *
     * There is one attempt. After an error the batch may be in the log all the same. A retry is recognized as
     * a duplicate if the batch has a producer id and a sequence number. */
    void (*done)(struct internal_produce *produce, enum kafka_error error);

    /* As in struct log_append, and set before internal_produce returns. If another broker leads, it is 0,
     * because that broker mutes the connection. */
    int32_t pause_us;

    /* private */
    struct local_produce local;
    struct peer_request request;
    struct single_produce remote;
    char topic[250];
};

/* May block on a write to the disk, so neither an event loop nor a job of a log may call it. When the broker
 * stops, `done` has run once peers_stop has returned and the partitions' pending acks are cancelled. */
void internal_produce(const struct internal_producer *producer, struct internal_produce *produce);

#endif
