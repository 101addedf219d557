/* The work of a classic group's leader: reads what the members want, divides the partitions, writes what each
 * gets.  In between the caller finds out how many partitions the topics have. */
#ifndef PENSTOCK_CLIENT_ASSIGNOR_PLAN_H
#define PENSTOCK_CLIENT_ASSIGNOR_PLAN_H

#include "client/assignor/strategy.h"
#include "msg/join_group.h"
#include "msg/sync_group.h"

struct plan {
    const struct strategy *strategy;
    struct strategy_topic *topics; /* partition_count and racks are the caller's to set */
    const struct str *racks;       /* of the members, null: none; NULL: nobody has one */
    struct strategy_group group;   /* its members (their racks are the caller's too) and the arena */
};

/* A member whose subscription cannot be read subscribes to nothing.  NULL: out of memory. */
struct plan *plan_new(const struct strategy *strategy, const struct join_group_response *joined);
void plan_free(struct plan *plan);
/* Sets request->assignments; they live as long as the plan. */
MUST_CHECK enum pst_status plan_divide(struct plan *plan, struct sync_group_request *request);

#endif
