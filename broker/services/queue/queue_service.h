/* The service that serves jobs, scheduled records and dead letters over HTTP. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_QUEUE_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service queue_service;

#endif
