/* Plans and shows which replicas move, with placement.h.  Changes nothing in the cluster. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_MOVES_PLAN_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_MOVES_PLAN_H

#include "client/cli/cluster/layout.h"

/* What should hold for the selected partitions afterwards.  Every field may be zero. */
struct move_goal {
    struct broker_ids leaving; /* these brokers have no replica */
    struct broker_ids only;    /* no other broker has a replica */
    struct broker_ids exactly; /* the replicas, in this order; the planner is not used */
    int64_t factor;            /* the replication factor */
    bool keeps_higher_factor;
    bool rebalances;
    bool is_forced; /* settings that cannot be compared do not stop the moves */
};

/* Sets `wanted` and `adding` of the selected rows that change.  The layout needs LAYOUT_MOVES and
 * LAYOUT_SIZES. Returns false after printing why there is no safe plan. A plan is not safe if a broker would
 * delete or expose the records that it gets, or if that cannot be found out. */
bool moves_plan(struct layout *layout, const struct move_goal *goal);
/* Prints the partitions that change and the effect on each broker.  Returns false after printing an error if
 * a broker lacks the disk space. */
bool moves_preview(const struct layout *layout);

#endif
