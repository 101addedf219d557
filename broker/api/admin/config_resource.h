/* What settings belong to: a topic, a group, this broker, its loggers, subscriptions to metrics. */
#ifndef PENSTOCK_BROKER_API_ADMIN_CONFIG_RESOURCE_H
#define PENSTOCK_BROKER_API_ADMIN_CONFIG_RESOURCE_H

#include "broker/request/call.h"

/* Whether the caller may do what the API does to the settings of the resource (an enum metadata_resource); if
 * not, *ret_text says so. */
int16_t config_resource_authorize(const struct call *call, int type, struct str name, const char **ret_text);
/* Whether it is the number of this broker. */
bool config_resource_is_here(const struct call *call, struct str name);

#endif
