/* Loads a share partition from its coordinator, and stores its changes there. Thread: the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_PERSISTER_H
#define PENSTOCK_BROKER_CORE_SHARE_PERSISTER_H

#include "broker/core/share/share_partition.h"

/* Begins to load a new share partition, which ends up ready or discarded. */
void persister_load(struct share_partition *share);
/* Begins to write the changes, unless there are none or a write is in progress. New locks alone wait until
 * share->locks_due_ms. */
void persister_write(struct share_partition *share);
/* Waits until all changes so far are committed. Returns false, without waiting, if they already are. */
bool persister_await(struct share_partition *share, struct share_wait *wait);
/* Waits until a share partition that is loading is ready. */
void persister_await_load(struct share_partition *share, struct share_wait *wait);
/* Ends the waits whose write is committed, or all of them if the share partition is discarded. */
void persister_wake(struct share_partition *share);

#endif
