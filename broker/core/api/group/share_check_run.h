/* Runs the steps of broker/core/group/share/state_check.h. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_API_GROUP_SHARE_CHECK_RUN_H
#define PENSTOCK_BROKER_CORE_API_GROUP_SHARE_CHECK_RUN_H

#include "broker/core/request/env.h"
#include "common/str.h"

/* Checks the group's state in the background. A lost state enters this broker's list of losses, and is
 * initialized again. After a failure, a later heartbeat starts another check. */
void share_check_start(const struct api_env *env, struct str group_id);

#endif
