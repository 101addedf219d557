/* Config resources: a topic, a group, this broker, its loggers, or a client metrics subscription. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_CONFIG_RESOURCE_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_CONFIG_RESOURCE_H

#include "broker/core/request/call.h"
#include "protocol/error_codes.h"

/* Authorizes the API's operation on the resource; `type` is an enum metadata_resource. On failure, returns
 * the error code with its message in *ret_text. */
enum kafka_error config_resource_authorize(const struct call *call, int type, struct str name,
                                           const char **ret_text);
/* Returns true if `name` is this broker's id. */
bool config_resource_is_here(const struct call *call, struct str name);

#endif
