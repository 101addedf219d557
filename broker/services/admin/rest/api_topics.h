/* /api/v1/topics: lists, describes, creates and deletes topics. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_TOPICS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_TOPICS_H

#include "broker/services/http/http_call.h"

struct metadata_topic;

void handle_get_topics(struct http_call *call);
void handle_get_topic(struct http_call *call);
void handle_post_topic(struct http_call *call);

/* Returns the topic that the path's first "{}" names, valid until the call ends. Returns NULL, and ends
 * the call, if the topic does not exist or the user may not describe it. */
const struct metadata_topic *api_topic(struct http_call *call);
/* Returns false, and ends the call, if the number is above the topic's last partition. */
MUST_CHECK bool api_require_partition(struct http_call *call, const struct metadata_topic *topic,
                                      int64_t partition);

#endif
