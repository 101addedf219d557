/* This broker's health, as it reports it to others. Thread: any that may block briefly. */
#ifndef PENSTOCK_BROKER_CORE_API_ADMIN_OWN_HEALTH_H
#define PENSTOCK_BROKER_CORE_API_ADMIN_OWN_HEALTH_H

#include "msg/describe_log_dirs.h"

struct api_env;
struct arena;

/* Fills in the health and the state of each log directory, without replicas and losses. The data is in
 * `arena`. Returns false if out of memory. */
bool own_health_describe(const struct api_env *api, struct arena *arena,
                         struct describe_log_dirs_response *response);

#endif
