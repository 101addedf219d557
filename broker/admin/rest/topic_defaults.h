/* What a topic's settings are without a value of the topic's own, where Kafka's answer does not say it: the
 * defaults that come from an option in a coarser unit, such as log.retention.hours. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_TOPIC_DEFAULTS_H
#define PENSTOCK_BROKER_ADMIN_REST_TOPIC_DEFAULTS_H

struct describe_configs_response_result;
struct http_call;

/* Adds the missing synonyms, and says where a value comes from.  Thread: the handler's; waits for the control
 * thread, which alone may read the options.  Where memory is out nothing is added. */
void topic_defaults_fill(struct http_call *call, struct describe_configs_response_result *settings);

#endif
