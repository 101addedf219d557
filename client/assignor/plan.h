/* The work of a classic group's leader: decode the subscriptions, assign the partitions, and encode each
 * member's assignment.  Between plan_new and plan_divide, the caller looks up the topics' partition
 * counts. */
#ifndef PENSTOCK_CLIENT_ASSIGNOR_PLAN_H
#define PENSTOCK_CLIENT_ASSIGNOR_PLAN_H

#include "client/assignor/strategy.h"
#include "msg/join_group.h"
#include "msg/sync_group.h"

struct plan {
    const struct strategy *strategy;
    struct strategy_topic *topics; /* the caller sets partition_count and racks */
    const struct str *racks;       /* one per member, null if it has none; NULL if no member has one */
    struct strategy_group group;   /* the arena and the members, whose rack numbers the caller sets */
};

/* A member whose subscription cannot be decoded subscribes to nothing.  Returns NULL if memory runs out. */
struct plan *plan_new(const struct strategy *strategy, const struct join_group_response *joined);
void plan_free(struct plan *plan);
/* Sets request->assignments, which are valid as long as the plan. */
MUST_CHECK enum pst_status plan_divide(struct plan *plan, struct sync_group_request *request);

#endif
