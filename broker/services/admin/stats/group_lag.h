/* Measures a group's lag. Gathers the committed offsets and the partitions' ranges, from local logs or
 * from the leaders, for protocol/groups/consumer_lag.h.
 *
 * The committed offset is read before the end offset of its partition. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_GROUP_LAG_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_GROUP_LAG_H

#include "broker/core/group/core/partition_set.h"
#include "broker/core/request/leader_offsets.h"
#include "protocol/error_codes.h"
#include "protocol/groups/consumer_lag.h"

#define AGES_US_MAX 1000000 /* time per response for reading markers, and again for reading ages */

struct partition_lag {
    struct str topic;
    int32_t partition;
    bool is_left;          /* see group_has_unsubscribed; excluded from the totals */
    bool has_only_markers; /* only transaction markers follow the committed offset */
    struct consumer_offsets offsets;
    /* A share group's start offset counts as committed, and it may have finished later records too. */
    bool has_share_lag;
    int64_t share_lag; /* -1: unknown */
};

struct group_lag {
    struct partition_lag *at;
    int32_t count;
    enum kafka_error error; /* a Kafka error code: the user is not authorized, or the group does not exist */
    bool is_share;
    struct lag_total total;
};

/* Adds the assigned partitions that have no commit, and sorts by topic and partition. The topic names are
 * borrowed from the image, which must contain all these partitions. Returns false if out of memory. */
bool group_lag_add_assigned(struct group_lag *lags, const struct partition_set *assigned,
                            const struct metadata_image *image, struct arena *arena);
/* For use after that. Returns NULL if the group neither reads the partition nor has a commit for it. */
const struct partition_lag *group_lag_find(const struct group_lag *lags, struct str topic, int32_t partition);
/* Sets a share group's position from the partition's result in DescribeShareGroupOffsets. */
void partition_lag_set_share(struct partition_lag *entry, enum kafka_error error, int64_t start_offset,
                             int64_t lag);
/* Looks up the range of each partition. The ranges are complete after leader_offsets_end. */
void group_lag_measure(struct group_lag *lags, struct leader_offsets *offsets);
/* Then sets `has_only_markers` and `total`. After deadline_us (monotonic) it reads no more logs, and
 * markers count as lag. */
void group_lag_sum(const struct api_env *api, struct group_lag *lags, int64_t deadline_us);
/* Returns the lag in records, or -1 if it is unknown. */
int64_t partition_lag_records(const struct partition_lag *entry);
/* Returns how many offsets of [first, end) lie outside gaps. Without a local replica, the gaps are known only
 * for the range of all unread records. May read from disk. */
int64_t partition_lag_between(const struct api_env *api, const struct partition_lag *entry, int64_t first,
                              int64_t end);
/* Returns the age of the first record that the group has not read, or 0 if it has read all. Returns -1 if
 * the age is unknown, for example without a local replica or after deadline_us (monotonic). May read from
 * disk. */
int64_t partition_lag_age_ms(const struct api_env *api, const struct partition_lag *entry,
                             int64_t deadline_us);

struct group_age {
    int64_t oldest_ms; /* the maximum of the known ages; -1 if none is known */
    bool is_complete;  /* the age is known for every partition with unread records */
};

struct group_age group_lag_age(const struct api_env *api, const struct group_lag *lags, int64_t deadline_us);

#endif
