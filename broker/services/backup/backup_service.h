/* The service that keeps a whole broker in the object store, with penstock.tier.backup. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_SERVICE_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_SERVICE_H

#include "broker/core/service/service.h"

extern const struct service backup_service;

#endif
