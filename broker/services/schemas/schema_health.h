/* The registry's health and metrics, from what this broker knows without reading the topic. Thread: any. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_HEALTH_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_HEALTH_H

#include "broker/core/service/service.h"

void schema_health_read(const struct api_env *api, struct node_health *health);
void schema_metrics_write(const struct api_env *api, struct buf *to);

#endif
