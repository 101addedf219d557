/* Log levels as the BROKER_LOGGER config resource. As in Kafka, changes do not survive a restart. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_BROKER_LOGGERS_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_BROKER_LOGGERS_H

#include "broker/core/request/call.h"

#include "msg/describe_configs.h"
#include "msg/incremental_alter_configs.h"
#include "protocol/error_codes.h"

/* Returns false if memory runs out. */
bool broker_loggers_describe(struct call *call, const struct describe_configs_request_resource *resource,
                             struct describe_configs_response_result *result);
/* Applies all changes or none. Returns the error code, with its message in *ret_text. */
enum kafka_error
broker_loggers_alter(struct call *call,
                     const struct incremental_alter_configs_request_alter_configs_resource *resource,
                     bool validate_only, const char **ret_text);

#endif
