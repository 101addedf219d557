/* Metrics of topics, partitions and log directories, from one look at all logs. */
#ifndef PENSTOCK_BROKER_ADMIN_METRICS_METRICS_PARTITIONS_H
#define PENSTOCK_BROKER_ADMIN_METRICS_METRICS_PARTITIONS_H

#include "common/buf.h"

struct admin;
struct partition_look;

/* NULL: out of memory.  Thread: one that may block for a moment. */
struct partition_look *partition_look_new(const struct admin *admin);
void partition_look_free(struct partition_look *look); /* NULL is fine */

void metrics_write_topics(const struct partition_look *look, struct buf *to);
void metrics_write_partitions(const struct partition_look *look, struct buf *to);
/* What the logs take in each directory. */
void metrics_write_dir_sizes(const struct partition_look *look, struct buf *to);

#endif
