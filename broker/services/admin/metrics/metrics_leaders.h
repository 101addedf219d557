/* The leader and the replicas of each partition, for /metrics/partitions.  Thread: a worker. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_LEADERS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_LEADERS_H

#include "common/buf.h"

struct api_env;

/* Only the leader reports a partition. While there is no leader, every broker reports it. */
void metrics_write_leaders(const struct api_env *api, struct buf *to);

#endif
