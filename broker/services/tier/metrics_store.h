/* Metrics about the object store. They have no samples on a broker that does not use one. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_METRICS_STORE_H
#define PENSTOCK_BROKER_SERVICES_TIER_METRICS_STORE_H

#include "broker/core/request/env.h"
#include "common/buf.h"

void metrics_write_store(const struct api_env *env, struct buf *to);

/* Writes a gauge in seconds. A negative time gets no sample. */
void metrics_write_store_age(struct buf *to, const char *name, int64_t ms, const char *help);

#endif
