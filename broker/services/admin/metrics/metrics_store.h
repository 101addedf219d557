/* Metrics about the object store. They have no samples on a broker that does not use one. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_STORE_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_METRICS_METRICS_STORE_H

#include "broker/core/request/env.h"
#include "common/buf.h"

void metrics_write_store(const struct api_env *env, struct buf *to);

#endif
