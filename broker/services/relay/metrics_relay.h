/* Metrics about delayed delivery and filtered topics, for the partitions that this broker leads. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_METRICS_RELAY_H
#define PENSTOCK_BROKER_SERVICES_RELAY_METRICS_RELAY_H

#include "broker/core/request/env.h"
#include "common/buf.h"

void metrics_write_relay(const struct api_env *env, struct buf *to);

#endif
