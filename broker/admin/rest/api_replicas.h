/* Replicas of partitions: which are in sync, and why others are not. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_REPLICAS_H
#define PENSTOCK_BROKER_ADMIN_REST_API_REPLICAS_H

#include "broker/http/http_call.h"
#include "broker/metadata/image/image.h"

/* The members "leader", "replicas", "isr", "adding" and "removing", into an object that is open. */
void put_replicas(struct http_call *call, const struct metadata_image *image,
                  const struct metadata_topic *topic, int32_t index);

/* GET /cluster/partitions: those that lack a leader or a replica, or are being moved. */
void answer_troubled_partitions(struct http_call *call);

#endif
