/* The service that publishes the manifests of a broker with a store, and keeps all of it there with
 * penstock.tier.backup. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service backup_service;

#endif
