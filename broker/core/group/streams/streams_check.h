/* The checks of a StreamsGroupHeartbeat. They all run before the first change, so a refused heartbeat leaves
 * the group as it was. Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_CHECK_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_STREAMS_CHECK_H

#include "broker/core/group/streams/streams_internal.h"

struct checked_heartbeat {
    struct shard *shard;
    struct shard_request *request;
    const struct streams_group_heartbeat_request *body;

    /* The checks fill the rest, which starts zeroed. It may point into shard->scratch. */
    const char *message;           /* of an error; NULL: its usual text */
    struct streams_group *streams; /* NULL: there is no such streams group yet */
    struct streams_member *member; /* NULL: there is no such member yet */
    struct topology *topology;     /* of a joining member; the caller frees it, also after an error */
    member_details details;        /* what the member's will be */
    bool details_changed;
    bool takes_over; /* `member` has left for a restart, and the sender is its successor */
    struct member_tasks owned;
    struct task_offsets offsets[OFFSETS_KINDS]; /* NULL items: not reported */
};

enum kafka_error streams_check_heartbeat(struct checked_heartbeat *heartbeat);

static inline bool heartbeat_leaves(const struct streams_group_heartbeat_request *body)
{
    return body->member_epoch < STREAMS_EPOCH_JOIN;
}

/* Returns the tasks that the member reports, or NULL if it reports nothing. */
static inline const struct member_tasks *reported_tasks(const struct checked_heartbeat *heartbeat)
{
    return heartbeat->body->active_tasks_count < 0 ? NULL : &heartbeat->owned;
}

#endif
