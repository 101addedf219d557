/* Reaches the other brokers of a cluster for an HTTP user, whose permissions peer_calls.h applies.
 *
 * Thread: the handler's; the functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_OTHER_BROKERS_H
#define PENSTOCK_BROKER_SERVICES_HTTP_OTHER_BROKERS_H

#include "broker/core/request/peer_calls.h"
#include "broker/services/http/http_call.h"

/* Sends a request to another broker. The response's data is in the call's arena. Fails as a struct peer_call
 * does. A broker that has timed out is not tried again during the same call. */
MUST_CHECK enum pst_status other_broker_send(struct http_call *call, int32_t broker_id, int timeout_ms,
                                             int16_t api_key, int16_t version, const void *request,
                                             void *ret_response);

/* Returns the broker that coordinates the group, or -1 if this broker does or none does. */
int32_t other_coordinator_of(const struct http_call *call, struct str group);

/* ---- for local_client, which so serves requests about groups for the whole cluster ---- */

/* Sends a request about one group to its coordinator, if that is another broker and the user has the
 * permissions. An OffsetFetch may name several groups of one coordinator. Returns false if there is no such
 * response; this broker's response then has the error. */
bool other_brokers_redirect(struct http_call *call, int16_t api_key, int16_t version, const void *request,
                            void *ret_response);
/* Adds the other brokers' groups to this broker's response to ListGroups. Sets call->lacks_groups if it
 * has missed a coordinator. */
void other_brokers_complete(struct http_call *call, int16_t api_key, int16_t version, const void *request,
                            void *response);

#endif
