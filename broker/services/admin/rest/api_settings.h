/* Topic and broker settings, read with DescribeConfigs and changed with IncrementalAlterConfigs. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_SETTINGS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_SETTINGS_H

#include "broker/services/http/http_call.h"

void handle_get_topic_settings(struct http_call *call);
void handle_patch_topic_settings(struct http_call *call);
void handle_get_broker_settings(struct http_call *call);
void handle_patch_broker_settings(struct http_call *call);

#endif
