/* Copies the offsets of the source's groups, in rounds. Each broker copies the groups that it coordinates, so
 * a group has one writer, which decides on the group's own thread whether the group has moved here.
 *
 * Thread: any, unless a comment says otherwise. The rounds have a thread of their own. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_GROUPS_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_GROUPS_H

#include "broker/services/mirror/mirror.h"
#include "common/arena.h"

struct describe_log_dirs_response;

/* The reactor must run already. The rounds begin when mirror->source has metadata. Returns NULL if memory or
 * threads run out. */
struct mirror_groups *mirror_groups_new(struct mirror *mirror);
/* Waits for the current round. Call it after source_stop, while the reactor runs, and not on the reactor or
 * the control thread. Accepts NULL. */
void mirror_groups_stop(struct mirror_groups *groups);
/* Accepts NULL. */
void mirror_groups_free(struct mirror_groups *groups);

/* Brings the next round forward. However often it is called, rounds take at most half of the time. */
void mirror_groups_refresh(struct mirror_groups *groups);
/* Fills in the fields MirrorGroups*. The problem is that of mirror_groups_problem, or with wants_any_failure
 * that of the last round. Returns false if the arena is full. */
MUST_CHECK bool mirror_groups_describe(struct mirror_groups *groups, bool wants_any_failure,
                                       struct arena *arena, struct describe_log_dirs_response *response);
/* Returns true, with the reason, if the last rounds have failed. A single failure is usual in an election. */
bool mirror_groups_problem(struct mirror_groups *groups, char *to, size_t size_bytes);

#endif
