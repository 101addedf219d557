/* Levels of the logger's loggers, as the BROKER_LOGGER resource.  Not kept over a restart, as in Kafka. */
#ifndef PENSTOCK_BROKER_API_ADMIN_BROKER_LOGGERS_H
#define PENSTOCK_BROKER_API_ADMIN_BROKER_LOGGERS_H

#include "broker/request/call.h"

#include "msg/describe_configs.h"
#include "msg/incremental_alter_configs.h"

/* False: out of memory. */
bool broker_loggers_describe(struct call *call, const struct describe_configs_request_resource *resource,
                             struct describe_configs_response_result *result);
/* All changes or none; the error code, with its text in *ret_text. */
int16_t broker_loggers_alter(struct call *call,
                             const struct incremental_alter_configs_request_alter_configs_resource *resource,
                             bool validate_only, const char **ret_text);

#endif
