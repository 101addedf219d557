/* The service that finds records by key or header. */
#ifndef PENSTOCK_BROKER_SERVICES_LOOKUP_LOOKUP_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_LOOKUP_LOOKUP_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service lookup_service;

#endif
