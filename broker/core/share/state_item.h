/* What a call to the share coordinators (state_call.h) asks for, and what it returns. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_STATE_ITEM_H
#define PENSTOCK_BROKER_CORE_SHARE_STATE_ITEM_H

#include "broker/core/share/spans/unaccepted.h"
#include "common/os/mailbox.h"
#include "common/str.h"
#include "common/uuid.h"
#include "protocol/error_codes.h"

#include <stdint.h>

#define SHARE_STATE_TOPIC "__share_group_state"

struct shares; /* broker/core/share/shares.h; handlers find it in api_env.shares */
struct state_batch;

enum share_state_operation {
    /* Replaces the state with an empty one. In: state_epoch (the group epoch) and start_offset (-1 leaves it
     * to share.auto.offset.reset). Fails with FENCED_STATE_EPOCH if the stored epoch is higher. */
    SHARE_STATE_INITIALIZE,
    /* Succeeds also if there is no state. */
    SHARE_STATE_DELETE,
    /* Out: state_epoch, leader_epoch, start_offset and delivery_complete_count. The last two are -1 if there
     * is no state or no start offset yet. */
    SHARE_STATE_SUMMARIZE,
    /* The last two are for the partition's leader, and fail with INVALID_REQUEST if there is no state.
     * In: leader_epoch, which fences earlier leaders. Out: state_epoch, start_offset and batches. */
    SHARE_STATE_READ,
    /* In: all fields. */
    SHARE_STATE_WRITE,
};

struct share_state_item {
    struct uuid topic_id;
    int32_t partition;
    int32_t state_epoch;
    int32_t leader_epoch;
    int64_t start_offset;
    int32_t delivery_complete_count; /* the finished offsets from start_offset on */
    struct state_batch *batches;     /* after SHARE_STATE_READ: malloc'ed or NULL; the owner frees it */
    uint32_t batch_count;
    /* After SHARE_STATE_READ: the leader epoch of the last SHARE_STATE_WRITE, or -1 if it is unknown. */
    int32_t writer_epoch;
    struct unaccepted unaccepted; /* written and read; known only for a queue */
    /* Out: KAFKA_NONE once the result is committed. Otherwise UNKNOWN_TOPIC_OR_PARTITION, one of the errors
     * above, another error of the coordinator, or COORDINATOR_NOT_AVAILABLE if the time ran out or the broker
     * is stopping. After the last, the operation may or may not have been executed. */
    enum kafka_error error;
};

/* The owner embeds and zeroes the call, and keeps it and everything it points to until `done`. */
struct share_state_call {
    enum share_state_operation operation;
    struct str group_id;
    struct share_state_item *items;
    uint32_t item_count; /* may be 0 */
    int64_t timeout_ms;  /* no attempt begins after this time */
    /* For a request of another broker: there is one attempt, and only on this broker's coordinator. */
    bool is_from_peer;
    /* Called once, when every item has its result. It runs on the share thread or, while the broker stops,
     * on any thread and possibly before share_state_submit returns. It must not block, and may free the
     * call. */
    void (*done)(struct share_state_call *call);

    /* private */
    struct shares *shares;
    struct mail mail;
    uint32_t open_count;
};

#endif
