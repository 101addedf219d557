/* The service that runs Apache Kafka's controller on a node with that role. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_CONTROLLER_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_CONTROLLER_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service controller_service;

#endif
