/* The lag of groups from this broker's logs: for the metrics and charts, which act for no user, and for the
 * ages that a leader does not report.
 *
 * The committed offset is read before the end offset of its partition. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_GROUP_LAG_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_GROUP_LAG_H

#include "broker/core/request/leader_offsets.h"
#include "protocol/ops/groups/rows.h"

#define AGES_US_MAX 1000000 /* time per response for reading markers, and again for reading ages */

/* Looks up the range of each partition. The ranges are complete after leader_offsets_end. */
void group_lag_measure(struct group_lag *lags, struct leader_offsets *offsets);
/* Then does what groups_read_next does, for the partitions that have a local replica. After deadline_us
 * (monotonic) it reads no more logs, and only sets `total`. */
void group_lag_read_next(const struct api_env *api, struct group_lag *lags, int64_t lag_max,
                         int64_t deadline_us);
/* Returns how many offsets of [first, end) lie outside gaps. Without a local replica, the gaps are known only
 * for the range of all unread records. May read from disk. */
int64_t partition_lag_between(const struct api_env *api, const struct partition_lag *entry, int64_t first,
                              int64_t end);

#endif
