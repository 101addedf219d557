/* The service that is the schema registry, and validates the schema ids of records. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMAS_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMAS_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service schemas_service;

#endif
