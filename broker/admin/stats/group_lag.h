/* How far a group is behind: gathers committed offsets and the ranges of partitions for
 * protocol/consumer_lag.h, here or from the partitions' leaders.
 *
 * The committed offset is read before the end of its partition.  Thread: one that may block. */
#ifndef PENSTOCK_BROKER_ADMIN_STATS_GROUP_LAG_H
#define PENSTOCK_BROKER_ADMIN_STATS_GROUP_LAG_H

#include "broker/admin/stats/leader_offsets.h"
#include "broker/group/core/partition_set.h"
#include "protocol/consumer_lag.h"

#define AGES_US_MAX 1000000 /* spent on reading ages for one response */

struct group_place {
    struct str topic;
    int32_t partition;
    bool is_left;          /* see group_has_left: outside the sums */
    bool has_only_markers; /* no record follows the committed offset */
    struct consumer_offsets offsets;
};

struct group_places {
    struct group_place *at;
    int32_t count;
    int16_t error; /* Kafka's: the caller may not know, or there is no such group */
    struct lag_total total;
};

/* Adds those of the assigned partitions that have no commit, and sorts by topic and partition.  The names are
 * borrowed from the image, which has all these partitions.  False: out of memory. */
bool group_places_add_assigned(struct group_places *places, const struct partition_set *assigned,
                               const struct metadata_image *image, struct arena *arena);
/* The range of each partition: it is filled in when `offsets` has ended. */
void group_places_measure(struct group_places *places, struct leader_offsets *offsets);
/* After that: `has_only_markers` and `total`.  After deadline_us (monotonic) markers count as lag. */
void group_places_sum(const struct api_env *api, struct group_places *places, int64_t deadline_us);
/* Records; -1: unknown. */
int64_t group_place_lag(const struct group_place *place);
/* The age of the first record that the group has not read; 0: it has read all; -1: unknown, as where the
 * partition has no replica here, or after deadline_us (monotonic).  Reads from the disk. */
int64_t group_place_age_ms(const struct api_env *api, const struct group_place *place, int64_t deadline_us);

struct group_age {
    int64_t oldest_ms; /* of the partitions for which it is known; -1: none with unread records */
    bool is_complete;  /* it is known for every partition with unread records */
};

struct group_age group_places_age(const struct api_env *api, const struct group_places *places,
                                  int64_t deadline_us);

#endif
