/* Topic and broker settings, read with DescribeConfigs and changed with IncrementalAlterConfigs. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_SETTINGS_H
#define PENSTOCK_BROKER_ADMIN_REST_API_SETTINGS_H

#include "broker/http/http_call.h"

void answer_topic_settings(struct http_call *call);
void answer_change_topic_settings(struct http_call *call);
void answer_broker_settings(struct http_call *call);
void answer_change_broker_settings(struct http_call *call);

#endif
