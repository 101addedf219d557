/* Sends acknowledgements by receipt to the leaders of their partitions, on this broker or on others. Nothing
 * is retried. Thread: any; no function blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_JOB_ACKS_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_JOB_ACKS_H

#include "broker/core/request/peer_calls.h"
#include "broker/services/queue/queue_state.h"
#include "protocol/error_codes.h"

struct job_ack {
    struct partition_key key;
    int32_t leader;
    int64_t offset;
    uint64_t lock_owner;
    int8_t type;            /* enum ack_type or ACK_UNDO */
    enum kafka_error error; /* out; an entry that has one already is not sent */
};

/* The owner zeroes it. From job_acks_send until `done`, it and its arena belong to this module. */
struct job_acks {
    struct http_queues *queues;
    struct arena *arena;
    const struct principal *user; /* NULL: the broker itself */
    struct str group;
    struct ack_options options;
    struct job_ack *at;
    uint32_t count;
    /* Called once, on any thread, when all results are committed or have failed. It must not block. */
    void (*done)(struct job_acks *acks);

    int32_t lock_duration_ms; /* out: the shortest that a leader has named; 0 if none has */

    /* private */
    struct share_request local;
    struct peer_calls remote;
    _Atomic unsigned open_count;
};

/* The caller has checked the user's permissions. */
void job_acks_send(struct job_acks *acks);

#endif
