/* The service that moves segments to the object store, and reads them there. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_TIER_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_TIER_TIER_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service tier_service;

/* Returns NULL without penstock.tier.url. Thread: any. */
struct tier *tier_of(const struct api_env *api);

#endif
