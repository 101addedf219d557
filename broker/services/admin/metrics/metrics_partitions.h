/* Metrics of topics, partitions and log directories, from one snapshot of all logs. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_PARTITIONS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_PARTITIONS_H

#include "common/buf.h"

struct admin;
struct partition_snapshot;

/* Returns NULL if out of memory. Thread: any that may block briefly. */
struct partition_snapshot *partition_snapshot_new(const struct admin *admin);
void partition_snapshot_free(struct partition_snapshot *snapshot); /* accepts NULL */

void metrics_write_topics(const struct partition_snapshot *snapshot, struct buf *to);
void metrics_write_partitions(const struct partition_snapshot *snapshot, struct buf *to);
/* Writes the total size of the logs in each directory. */
void metrics_write_dir_sizes(const struct partition_snapshot *snapshot, struct buf *to);

#endif
