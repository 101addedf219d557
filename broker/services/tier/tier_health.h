/* The tier's checks and figures in struct store_health. Thread: any that may block briefly. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_TIER_HEALTH_H
#define PENSTOCK_BROKER_SERVICES_TIER_TIER_HEALTH_H

#include "broker/core/service/store_health.h"

struct tier;

void tier_health_read(const struct api_env *api, struct tier *tier, struct store_health *health);

#endif
