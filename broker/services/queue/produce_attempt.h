/* One attempt to append a user's batches, each at the leader of its partition, with acks=all.
 *
 * This broker's own partitions get the checks and metrics of the Produce handler, but no request is encoded
 * for them. Each other leader gets one Produce request. Nothing is retried. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_PRODUCE_ATTEMPT_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_PRODUCE_ATTEMPT_H

#include "broker/core/partition/partition.h"
#include "broker/core/replication/internal_producer.h"
#include "broker/core/request/peer_calls.h"

#define PRODUCE_ATTEMPT_MS (INTERNAL_PRODUCE_TIMEOUT_MS + 5000) /* only a stalled disk takes longer */

struct attempted_batch {
    struct str topic;
    int32_t partition;
    uint8_t *bytes; /* an append patches them */
    uint32_t size_bytes;

    /* out */
    enum kafka_error error;
    struct str detail; /* the leader's message; may be null */
    int64_t base_offset;
    bool may_be_stored; /* despite an error */

    /* private */
    struct produce_attempt *attempt;
    int32_t leader;
    struct local_produce local;
    struct produce_request_partition_produce_data data;
};

/* The owner zeroes it. From produce_attempt_begin until `done`, it and its arena belong to this module. */
struct produce_attempt {
    const struct api_env *api;
    struct principal *user;
    struct arena *arena;
    struct attempted_batch *batches; /* those of one partition are appended in their order */
    uint32_t count;
    /* Called once, on any thread, possibly before produce_attempt_begin returns. It must not block. */
    void (*done)(struct produce_attempt *attempt);
    int64_t pause_us; /* out: a local disk is behind, so the next attempt should wait this long */

    /* private */
    struct peer_calls remote;
    int64_t begun_us;
    _Atomic unsigned open_count;
};

/* Returns METADATA_NO_LEADER also for a partition that does not exist. */
int32_t leader_of_partition(const struct metadata_image *image, struct str topic, int32_t partition);
/* May wait for the disk or for the schema registry, but not for another broker's response or a sync. Thread:
 * a user worker. */
void produce_attempt_begin(struct produce_attempt *attempt);

#endif
