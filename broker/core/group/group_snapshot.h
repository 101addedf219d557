/* Access to all groups and their committed offsets, for monitoring. Does no authorization.
 *
 * Thread: any that may block, except a shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_GROUP_SNAPSHOT_H
#define PENSTOCK_BROKER_CORE_GROUP_GROUP_SNAPSHOT_H

#include "common/str.h"

struct coordinator;
struct group;

/* Calls fn for one group after the other, on the thread of the group's shard. fn must be quick and must
 * not call the coordinator. Groups whose partition is still loading are skipped. */
void group_snapshot_all(struct coordinator *groups, void (*fn)(void *arg, const struct group *group),
                        void *arg);
/* The same for the groups in `ids` that exist. */
void group_snapshot_named(struct coordinator *groups, const struct str *ids, int32_t count,
                          void (*fn)(void *arg, int32_t index, const struct group *group), void *arg);
/* For use in fn. Returns true if a stable consumer or streams group no longer subscribes to the topic. Its
 * offsets remain, but no member will advance them. */
bool group_has_unsubscribed(const struct group *group, struct str topic);

struct assigned_tasks {
    uint32_t active;
    uint32_t standby;
};

/* For use in fn. Returns false unless it is a streams group. */
bool group_count_tasks(const struct group *group, struct assigned_tasks *ret);

#endif
