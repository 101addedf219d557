/* The field "links" of a topic. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_TOPIC_LINKS_H
#define PENSTOCK_BROKER_ADMIN_REST_API_TOPIC_LINKS_H

#include "common/str.h"

struct http_call;

/* Writes the field into the open JSON object of the response. It is null if memory runs out. The caller must
 * have checked Describe on the topic. */
void api_topic_links_put(struct http_call *call, struct str topic);

#endif
