/* The service that provides health, metrics, the JSON API and the console. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_ADMIN_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_ADMIN_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service admin_service;

#endif
