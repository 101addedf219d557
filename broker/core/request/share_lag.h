/* Measures the start offsets and the lag of share groups, from the share coordinators and the partitions'
 * leaders on whichever broker. The caller must check permissions. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_SHARE_LAG_H
#define PENSTOCK_BROKER_CORE_REQUEST_SHARE_LAG_H

#include "broker/core/request/leader_offsets.h"
#include "broker/core/share/state_call.h"
#include "common/arena.h"

struct share_lag_query;

struct share_log_range {
    int64_t start; /* both are -1 if unknown */
    int64_t end;
};

/* Some partitions of one group. */
struct share_lag {
    /* The owner sets group_id, and adds to `items` each partition's topic id and index. The query sets the
     * items' start_offset (-1: none), leader_epoch and error. */
    struct share_state_call state;

    /* private */
    struct share_log_range *ranges;
    struct share_lag_query *query;
};

struct share_lag_query {
    const struct api_env *env;
    const struct metadata_image *image; /* has the topics of all items */
    struct share_lag *groups;
    uint32_t count;
    int64_t timeout_ms;                          /* for the share coordinators */
    void (*done)(struct share_lag_query *query); /* runs on any thread, and must not block */

    /* private */
    _Atomic uint32_t under_way;
    struct leader_offsets offsets;
};

/* Prepares *ret for up to `capacity` partitions. Returns false if memory runs out. */
MUST_CHECK bool share_lag_init(struct share_lag *ret, struct str group_id, size_t capacity,
                               struct arena *arena);
void share_lag_add(struct share_lag *lag, const struct uuid *topic_id, int32_t partition);
/* The owner keeps the query and everything it points to until `done`, which may run before this returns. */
void share_lag_measure(struct share_lag_query *query);
/* Returns how many offsets of the item at `index` the group has not finished, or -1 if that is unknown. */
int64_t share_lag_of(const struct share_lag *lag, uint32_t index);

#endif
