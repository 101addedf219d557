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
/* Brokers learn of a change some time after the controller has confirmed it.  Waits for at most two seconds
 * until every broker shows the topic with at least `partitions` partitions, or no longer shows it if that is
 * 0, so that the caller's next request finds the change on any broker.  The changes of one request arrive in
 * order, so checking the last topic is enough.  Reports no errors, because the change has already been made.
 */
void await_topic_on_brokers(struct pst_client *client, const char *name, int32_t partitions,
                            int64_t deadline_us);

#endif
