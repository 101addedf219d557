/* Deletes the longest idle groups when they take too much room. Offsets do not expire by default, so an
 * application with random group ids would otherwise fill the broker's memory, or keep new streams groups out.
 *
 * Threads: any thread that may block, except a shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_IDLE_GROUPS_H
#define PENSTOCK_BROKER_CORE_GROUP_IDLE_GROUPS_H

#include <stdbool.h>
#include <stdint.h>

#define GROUP_IDLE_MS_MIN INT64_C(604800000) /* seven days; a group that was used since never makes room */

struct broker_options;
struct coordinator;

/* Returns false while the cleanup is paused, and if the operator has chosen how long offsets stay. */
bool idle_groups_may_make_room(const struct broker_options *options);
/* Deletes as many groups as are needed, with a log line for each. Deletes none if memory runs out. */
void idle_groups_make_room(struct coordinator *groups);

#endif
