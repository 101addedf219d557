/* A fetcher sends the requests of all tasks whose partitions one broker of the source leads. It has one
 * request under way at a time, and keeps a fetch session if the source grants one.
 *
 * Thread: the mirror's reactor. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_FETCH_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_FETCH_H

#include "broker/services/mirror/task.h"

/* Makes the task fetch from this leader. If that is a change, the task checks its position first. Returns
 * false if memory runs out. */
bool mirror_fetch_from(struct mirror_task *task, int32_t broker_id, int32_t leader_epoch);
/* Takes the task from its fetcher, if it has one. The task does not get a response that is under way. */
void mirror_fetch_leave(struct mirror_task *task);

void mirror_fetchers_stop(struct mirror *mirror);
/* Call it when no task has a fetcher, and all jobs have ended. */
void mirror_fetchers_free(struct mirror *mirror);

#endif
