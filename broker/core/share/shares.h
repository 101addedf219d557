/* The share groups of a broker: the share coordinator, and the records of the partitions that the broker
 * leads. Their thread starts when it is first needed. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARES_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARES_H

#include "broker/core/share/share_thread.h"

/* Subscribes to the metadata. Call it on the control thread, after the partition table has subscribed. Fails
 * with PST_NOMEM, PST_IO or PST_FULL; *ret may then be set, and must be stopped and freed as usual. */
MUST_CHECK enum pst_status shares_start(const struct shares_settings *settings, struct shares **ret);

/* Before a stop, while everything still runs: stores the locks of all receipts, and from now on each new one
 * before its records leave. Kafka consumers of queues get no more jobs, and some time to finish theirs.
 * Blocks for a few seconds at most. Accepts NULL. */
void shares_store_locks(struct shares *shares);

/* The four steps of a stop. All accept NULL.
 *
 * shares_begin_stop comes before the connections are closed, so that the deliveries that this interrupts are
 * not counted.
 * shares_stop ends the thread, once the connections are closed and while the peers and control threads still
 * run. shares_drain delivers the last results, once the workers have finished and no ack is pending; they may
 * still go to the group coordinator and the loops. shares_free comes when nothing can submit a call
 * any more. */
void shares_begin_stop(struct shares *shares);
void shares_stop(struct shares *shares);
void shares_drain(struct shares *shares);
void shares_free(struct shares *shares);

#endif
