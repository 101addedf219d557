/* A blocking request that the active controller handles.
 *
 * Thread: any except the reactor's. */
#ifndef PENSTOCK_CLIENT_ADMIN_CONTROLLER_CALL_H
#define PENSTOCK_CLIENT_ADMIN_CONTROLLER_CALL_H

#include "client/core/call.h"
#include "protocol/error_codes.h"

/* Returns the timeout to put into the request: the caller's remaining time, at most request.timeout.ms. */
int32_t controller_call_timeout_ms(const struct pst_client *client, int64_t deadline_us);
/* Like call_send, but also retries while the response says that the node is not the active controller.
 * `misdirected` is the code with which this API says so. */
pst_err_t controller_call_send(struct pst_client *client, const struct client_call *call,
                               enum kafka_error misdirected, struct reply *ret, struct pst_error *error);

#endif
