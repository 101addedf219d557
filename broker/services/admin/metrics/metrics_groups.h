/* Metrics of consumer groups, from one snapshot of all groups. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_GROUPS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_GROUPS_H

#include "broker/services/admin/stats/lag_snapshot.h"

/* Writes the metrics by group and topic. May read record timestamps from disk. */
void metrics_write_groups(const struct lag_snapshot *snapshot, struct buf *to);
/* Writes the metrics by group, topic and partition. */
void metrics_write_group_partitions(const struct lag_snapshot *snapshot, struct buf *to);

#endif
