/* The fields "delivery" and "copy" of a topic. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_TOPIC_RELAY_H
#define PENSTOCK_BROKER_ADMIN_REST_TOPIC_RELAY_H

#include "broker/metadata/image/image.h"
#include "broker/request/env.h"
#include "common/buf.h"

/* Writes both fields into an open JSON object. Each is null unless the topic has that setting and this broker
 * leads some of its partitions. */
void topic_relay_put(const struct api_env *env, const struct metadata_topic *topic, struct buf *to);

#endif
