/* The service that creates the topics, ACLs and quotas of a file when the broker starts. */
#ifndef PENSTOCK_BROKER_SERVICES_APPLY_APPLY_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_APPLY_APPLY_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service apply_service;

#endif
