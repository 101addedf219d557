/* The fields "delivery", "copy" and "links" of a topic. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_TOPIC_RELAY_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_TOPIC_RELAY_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/request/env.h"
#include "common/buf.h"
#include "protocol/access/principal.h"

struct http_call;

/* Writes "delivery" and "copy" into an open JSON object. Each is null unless the topic has that setting.
 * "copy" covers the partitions that this broker leads, and is null without any. "delivery" covers all
 * partitions, so the function waits for the other leaders, and the caller must have checked Describe on the
 * topic. */
void topic_relay_put(const struct api_env *env, const struct principal *user,
                     const struct metadata_topic *topic, struct buf *to);
/* Writes "links" into the open JSON object of the response. It is null if memory runs out. The caller must
 * have checked Describe on the topic. */
void topic_links_put(struct http_call *call, struct str topic);

#endif
