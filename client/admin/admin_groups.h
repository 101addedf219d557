/* Shared by the files that describe groups. Thread: the caller's. */
#ifndef PENSTOCK_CLIENT_ADMIN_ADMIN_GROUPS_H
#define PENSTOCK_CLIENT_ADMIN_ADMIN_GROUPS_H

#include "client/core/coordinator_call.h"

/* These two sort the array and store it. `members` may be NULL. */
void group_member_set_partitions(struct pst_group_member *member, struct pst_partition_name *partitions,
                                 size_t count);
void group_info_set_members(struct pst_group_info *to, struct pst_group_member *members, size_t count);

/* Leaves *to unchanged unless to->group_id names a streams group. Allocates in `arena`. */
pst_err_t describe_if_streams_group(struct pst_client *client, int64_t deadline_us, struct arena *arena,
                                    struct pst_group_info *to, struct pst_error *error);

#endif
