/* Metrics of the log directories and their disks. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_DIRS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_DIRS_H

#include "common/buf.h"

struct log_manager;

/* Thread: any. May block on the file systems. */
void metrics_write_dirs(struct log_manager *logs, struct buf *to);

#endif
