/* Metrics about the controllers, as this broker sees them. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_QUORUM_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_QUORUM_H

#include "common/buf.h"

struct api_env;

void metrics_write_quorum(const struct api_env *api, struct buf *to);

#endif
