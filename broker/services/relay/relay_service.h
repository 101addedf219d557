/* The service that delivers scheduled records and fills filtered topics. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_RELAY_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_RELAY_RELAY_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service relay_service;

#endif
