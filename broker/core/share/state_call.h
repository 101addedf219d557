/* Calls to the share coordinators, which store the state of each (group, partition), on whichever broker.
 *
 * A call creates __share_group_state if it does not exist, finds the coordinator of each item, and retries
 * while a coordinator is loading, moving or unreachable. So an operation may be executed twice.
 * Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_STATE_CALL_H
#define PENSTOCK_BROKER_CORE_SHARE_STATE_CALL_H

#include "broker/core/share/state_item.h"

void share_state_submit(struct shares *shares, struct share_state_call *call);

/* ---- for this folder, on the share thread ---- */

/* Like share_state_submit, without mail. `done` may run before this returns. */
void share_state_begin(struct shares *shares, struct share_state_call *call);
/* Sends the requests of this turn to the coordinators on other brokers. */
void share_state_send(struct shares *shares);
/* Ends the wait of all items that are to be retried, because the metadata has changed or the broker stops. */
void share_state_retry_now(struct shares *shares);

#endif
