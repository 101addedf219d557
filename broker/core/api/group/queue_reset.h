/* Tells the leaders of a queue's partitions about a reset, so that they stop deleting the jobs that it has
 * made wait again. The request is ListOffsets with KeepsJobs. A leader passes its new floor on to its
 * followers. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_API_GROUP_QUEUE_RESET_H
#define PENSTOCK_BROKER_CORE_API_GROUP_QUEUE_RESET_H

#include "broker/core/group/share/share_change.h"
#include "broker/core/request/leaders.h"

#define QUEUE_RESET_UNCONFIRMED KAFKA_REQUEST_TIMED_OUT

/* Call it once the items of a reset have their results. If it has replaced some state, each of a queue's
 * items whose leader does not confirm it gets the error QUEUE_RESET_UNCONFIRMED. Then `done` runs, as in
 * leaders_send. `leaders` and `change` are borrowed until then. */
void queue_reset_confirm(struct leaders *leaders, const struct api_env *env, struct share_change *change,
                         void (*done)(void *arg), void *arg);

#endif
