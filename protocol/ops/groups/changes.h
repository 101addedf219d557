/* Executes the plans of plan.h. After a failure, the problem says how much has changed. Errors and threads
 * are as in client.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_CHANGES_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_CHANGES_H

#include "protocol/ops/groups/plan.h"

MUST_CHECK bool group_reset_offsets(struct group_client *client, struct group_state *group,
                                    const struct offsets_plan *plan);
/* Also removes the members. Fails with INVALID_UPDATE_VERSION unless the old offset is the committed one. */
MUST_CHECK bool group_commit_skip(struct group_client *client, struct group_state *group,
                                  struct offset_change *change);
MUST_CHECK bool group_delete_offsets(struct group_client *client, struct group_state *group,
                                     const struct offsets_plan *plan);
MUST_CHECK bool group_delete_whole(struct group_client *client, struct group_state *group);

#endif
