/* The mirror copies topics from another cluster, with the same offsets (README.md). */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_MIRROR_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_MIRROR_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service mirror_service;

#endif
