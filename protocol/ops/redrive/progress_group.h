/* The consumer group that stores the progress. All runs join it as the same static member, so a new run
 * fences the one before it, whose commits then fail. Errors and threads are as in requests.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_PROGRESS_GROUP_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_PROGRESS_GROUP_H

#include "protocol/ops/redrive/progress.h"
#include "protocol/ops/redrive/requests.h"

bool progress_group_join(struct redrive_client *client, bool discards /* for the audit log */);
/* Makes one attempt, if the run is a member. */
void progress_group_leave(struct redrive_client *client);
/* Waits, and sends a heartbeat whenever one is due; `wait_us` may be 0. If the host stops the run, it sets
 * has_more in the result and returns false without a failure. */
bool progress_group_wait(struct redrive_client *client, int64_t wait_us);

/* Replaces the progress in *ret, which the caller frees in any case. */
bool progress_load(struct redrive_client *client, const struct routed_topic *topic, int32_t partition,
                   struct redrive_progress *ret);
/* Commits the progress so that it does not expire. Does nothing unless the run has joined. */
bool progress_store(struct redrive_client *client, struct str topic, int32_t partition,
                    const struct redrive_progress *progress);

#endif
