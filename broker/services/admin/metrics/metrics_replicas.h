/* Replication metrics: the partitions that this broker leads and follows, and those that are
 * under-replicated or have no leader. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_REPLICAS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_REPLICAS_H

#include "common/buf.h"

struct api_env;

void metrics_write_replicas(const struct api_env *api, struct buf *to);

#endif
