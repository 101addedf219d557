/* A snapshot of all groups that this broker coordinates, for metrics and charts. It checks no ACLs.
 *
 * Thread: any that may block, except a coordinator's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_LAG_SNAPSHOT_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_LAG_SNAPSHOT_H

#include "broker/core/group/core/partition_set.h"
#include "broker/core/group/group_snapshot.h"
#include "broker/services/admin/stats/group_lag.h"

#define LAG_SNAPSHOT_BYTES_MAX (256u << 20)

struct seen_group_topic {
    struct str name;
    uint64_t advanced;
    struct group_lag lags;
};

struct seen_group {
    struct seen_group *next;
    struct str id;
    const char *state;
    bool is_share;
    bool is_streams;
    struct assigned_tasks tasks;
    uint32_t member_count;
    uint64_t rebalances;
    int64_t used_ms;                 /* wall clock: since when it is idle, or else the time of the snapshot */
    struct seen_group_topic *topics; /* committed or assigned topics, except those that the group has left */
    uint32_t topic_count;
    struct partition_set assigned;
};

struct lag_snapshot {
    const struct api_env *api;
    const struct metadata_image *image;
    struct arena *arena; /* owns all data of the snapshot */
    struct seen_group *first;
    bool failed;
};

/* Returns NULL if out of memory, or if the groups do not fit into LAG_SNAPSHOT_BYTES_MAX. */
struct lag_snapshot *lag_snapshot_new(const struct api_env *api);
void lag_snapshot_free(struct lag_snapshot *snapshot); /* accepts NULL */

#endif
