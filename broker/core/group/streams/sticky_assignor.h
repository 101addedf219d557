/* The assignor `sticky` of Streams groups, as a pure function.
 *
 * Every task is active on one member, and the members' numbers of active tasks differ by at most one. Within
 * that balance a task stays with its owner, or else goes to a member that had its standby, or else to the
 * member that reports the highest offset for it. A stateful task has `standby_replicas` standbys, or fewer if
 * there are too few processes: no process has a task twice. The result does not depend on the order of the
 * members.
 *
 * The cost grows with tasks + members (times a logarithm), never with tasks × members. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_STREAMS_STICKY_ASSIGNOR_H
#define PENSTOCK_BROKER_CORE_GROUP_STREAMS_STICKY_ASSIGNOR_H

#include "broker/core/group/streams/task_offsets.h"
#include "broker/core/group/streams/task_set.h"

#define STICKY_ASSIGNOR_NAME "sticky"

struct topology;

struct sticky_member {
    struct str id;
    struct str process_id;
    /* The tasks that it is assigned now, borrowed. Tasks that the topology lacks are ignored. */
    struct task_set previous_active;
    struct task_set previous_standby;
    struct task_offsets offsets; /* of the state on its disk, borrowed */
    /* Output: the new target, with epochs 0. It is in the arena and borrows the topology's ids. */
    struct task_set active;
    struct task_set standby;
};

/* The members keep their order. They get no tasks unless the topology is ready. Returns PST_FULL if the
 * arena's budget is exhausted; the outputs are then undefined. */
MUST_CHECK enum pst_status sticky_assign(const struct topology *topology, struct sticky_member *members,
                                         uint32_t member_count, int32_t standby_replicas,
                                         struct arena *arena);

#endif
