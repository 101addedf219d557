/* The lag of groups, for the commands and the JSON API. Errors and threads are as in client.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_LAG_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_LAG_H

#include "protocol/ops/groups/state.h"

/* Does groups_read, and then gives each row its range and each group its total.
 *
 * A consumer that has read nothing of a partition may not commit there. So a topic with a commit also gets
 * rows for its other partitions, unless they are empty. A redrive's group has no total, because its offsets
 * do not tell how many dead letters wait. */
MUST_CHECK bool groups_read_lag(struct group_client *client, struct group_state *groups, size_t count);
/* Then asks the leaders for the first unread record of each row whose lag is at most lag_max. That gives the
 * row's age, and takes it out of the lag if only markers are left, which MARKERS_SKIPPED_MAX is enough for.
 * It asks only once, and stops after two seconds. */
void groups_read_next(struct group_client *client, struct group_state *groups, size_t count, int64_t lag_max);
/* Returns -1 unless the lag of every input is known. The broker does not know how far a standby is behind. */
int64_t group_task_lag(const struct group_state *group, const struct described_task *task);

#endif
