/* Supplies the defaults of topic settings that DescribeConfigs omits: those that come from an option in a
 * coarser unit, such as log.retention.hours. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_TOPIC_DEFAULTS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_TOPIC_DEFAULTS_H

struct describe_configs_response_result;
struct http_call;

/* Adds the missing synonyms and corrects each value's source. Adds nothing if out of memory. Thread: the
 * handler's. Waits for the control thread, because only that thread may read reloadable string options. */
void topic_defaults_fill(struct http_call *call, struct describe_configs_response_result *settings);

#endif
