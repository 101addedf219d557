/* /api/v1/topics/{topic}/rates: how fast a topic has grown. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_TOPIC_RATES_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_TOPIC_RATES_H

struct http_call;

void handle_get_topic_rates(struct http_call *call);

#endif
