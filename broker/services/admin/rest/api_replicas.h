/* The replicas of partitions: which are in the ISR, and why others are not. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_REPLICAS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_REPLICAS_H

#include "broker/core/metadata/image/image.h"
#include "broker/services/http/http_call.h"

/* Writes the fields "leader", "replicas", "isr", "adding" and "removing" into an open JSON object. */
void put_replicas(struct http_call *call, const struct metadata_image *image,
                  const struct metadata_topic *topic, int32_t index);

/* GET /api/v1/cluster/partitions: partitions that have no leader, are under-replicated or are being
 * reassigned. */
void handle_get_problem_partitions(struct http_call *call);

#endif
