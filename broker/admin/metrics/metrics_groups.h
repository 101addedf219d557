/* Metrics of consumer groups, from one look at all of them. */
#ifndef PENSTOCK_BROKER_ADMIN_METRICS_METRICS_GROUPS_H
#define PENSTOCK_BROKER_ADMIN_METRICS_METRICS_GROUPS_H

#include "broker/admin/stats/lag_snapshot.h"

/* By group and topic.  May read from the disk how old records are. */
void metrics_write_groups(const struct group_look *look, struct buf *to);
/* By partition, too. */
void metrics_write_group_partitions(const struct group_look *look, struct buf *to);

#endif
