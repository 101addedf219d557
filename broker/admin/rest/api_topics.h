/* /api/v1/topics: which there are, and making, enlarging and deleting them. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_TOPICS_H
#define PENSTOCK_BROKER_ADMIN_REST_API_TOPICS_H

#include "broker/http/http_call.h"

struct metadata_topic;

void answer_topics(struct http_call *call);
void answer_topic(struct http_call *call);
void answer_create_topic(struct http_call *call);
void answer_delete_topic(struct http_call *call);

/* The topic of the path's first "{}", if the caller may see it; it lives as long as the call.  NULL: the call
 * has ended. */
const struct metadata_topic *api_topic(struct http_call *call);

#endif
