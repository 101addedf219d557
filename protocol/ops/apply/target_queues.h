/* The parts of target.h for queues and for the settings of groups. Only for this folder. */
#ifndef PENSTOCK_PROTOCOL_OPS_APPLY_TARGET_QUEUES_H
#define PENSTOCK_PROTOCOL_OPS_APPLY_TARGET_QUEUES_H

#include "protocol/ops/apply/target.h"

/* These add to the list of apply_target_read, and fail like it.  The first needs the list sorted, and hides
 * the topics and settings that a queue stands for. */
MUST_CHECK bool apply_queues_read(struct apply_target *target, const struct apply_items *wanted,
                                  struct apply_items *items);
MUST_CHECK bool apply_groups_read(struct apply_target *target, const struct apply_items *wanted,
                                  struct apply_items *items);

/* Makes or validates the changes of one queue.  An error leaves its text in target->problem. */
enum kafka_error apply_queue_change(struct apply_target *target, const struct apply_change *changes,
                                    size_t count);
/* Returns whether the change needs a topic that the plan first has to create for a queue, or to prepare
 * for dead letters, so that no broker can validate it yet. */
bool apply_awaits_planned_queue(const struct apply_plan *plan, const struct apply_change *change);

#endif
