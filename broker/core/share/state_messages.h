/* Converts between the items of a share_state_call and Kafka's five requests to a share coordinator.
 *
 * Messages are generated structs of the operation's API. Results live in the arena. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_STATE_MESSAGES_H
#define PENSTOCK_BROKER_CORE_SHARE_STATE_MESSAGES_H

#include "broker/core/share/state_item.h"
#include "common/arena.h"

int16_t share_state_api_key(enum share_state_operation operation);

/* ---- the sender ---- */

/* Returns NULL if out of memory. */
const void *share_state_request_of(const struct share_state_call *call, struct arena *arena);
/* Sets the outputs of the call's items. An item that the response lacks gets COORDINATOR_NOT_AVAILABLE. */
void share_state_read_response(struct share_state_call *call, const void *response);

/* ---- the coordinator ---- */

/* Sets the operation, the group id and the items of a zeroed call. Returns false if out of memory. */
MUST_CHECK bool share_state_read_request(int16_t api_key, const void *request, struct arena *arena,
                                         struct share_state_call *call);
/* Returns NULL if out of memory. */
const void *share_state_response_of(const struct share_state_call *call, struct arena *arena);

#endif
