/* Executes the plans of plan.h. After a failure, the problem says how much has changed. Errors and threads
 * are as in client.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_CHANGES_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_CHANGES_H

#include "protocol/ops/groups/plan.h"

MUST_CHECK bool group_reset_offsets(struct group_client *client, struct group_state *group,
                                    const struct offsets_plan *plan);
MUST_CHECK bool group_delete_offsets(struct group_client *client, struct group_state *group,
                                     const struct offsets_plan *plan);
MUST_CHECK bool group_delete_whole(struct group_client *client, struct group_state *group);

#endif
