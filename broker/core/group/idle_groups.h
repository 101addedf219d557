/* Deletes the longest idle groups when they take too much room. Groups do not expire by default, so an
 * application with random group ids would otherwise fill the broker's memory, or keep new groups out. The
 * groups of a queue and of a redrive never count as idle.
 *
 * Threads: any thread that may block, except a shard's, unless noted otherwise. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_IDLE_GROUPS_H
#define PENSTOCK_BROKER_CORE_GROUP_IDLE_GROUPS_H

#include "common/str.h"

#define GROUP_IDLE_MS_MIN   INT64_C(604800000) /* seven days; a group that was used since never makes room */
#define GROUP_NOT_IDLE      INT64_MAX
#define GROUP_EVICTIONS_MAX 500 /* at a time */

struct api_env;
struct broker_options;
struct coordinator;
struct group;
struct metadata_image;

struct group_eviction {
    struct str id;
    int64_t idle_since_ms; /* the group stays if it has been used since */
    bool is_share_group;   /* out */
    bool is_done;          /* out: the group is deleted */
};

struct idle_groups_env {
    struct coordinator *groups;
    /* Deletes those with is_share_group, together with their state, and waits for that. */
    void (*evict_share_groups)(const struct api_env *api, struct group_eviction *evictions, size_t count);
    const struct api_env *api;
};

/* Returns the time before which a group must have been used last to make room: seven days ago, or earlier if
 * offsets.retention.minutes is set to more. Returns INT64_MIN while the cleanup is paused. */
int64_t idle_groups_cutoff_ms(const struct broker_options *options, int64_t now_ms);
/* Returns when the group was last used, or GROUP_NOT_IDLE. The image may be NULL. Thread: the shard's. */
int64_t group_idle_since_ms(const struct metadata_image *image, const struct group *group);
/* Deletes up to GROUP_EVICTIONS_MAX groups, with a log line for each. */
void idle_groups_evict(const struct idle_groups_env *env, struct group_eviction *evictions, size_t count,
                       int64_t now_ms);
/* Evicts groups that take too much memory. Returns true if another call should follow. */
bool idle_groups_make_room(const struct idle_groups_env *env, int64_t cutoff_ms, int64_t now_ms);

#endif
