/* What a broker's own logs add to a group's lag: transaction markers and the ages of records. The metrics,
 * which act for no user, also get the partitions' ranges here.
 *
 * The committed offset is read before the end offset of its partition. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_GROUP_LAG_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_GROUP_LAG_H

#include "broker/core/request/leader_offsets.h"
#include "protocol/ops/groups/rows.h"

#define AGES_US_MAX 1000000 /* time per response for reading markers, and again for reading ages */

/* Looks up the range of each partition. The ranges are complete after leader_offsets_end. */
void group_lag_measure(struct group_lag *lags, struct leader_offsets *offsets);
/* Then sets `has_only_markers` and `total`. After deadline_us (monotonic) it reads no more logs, and
 * markers count as lag. */
void group_lag_sum(const struct api_env *api, struct group_lag *lags, int64_t deadline_us);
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
