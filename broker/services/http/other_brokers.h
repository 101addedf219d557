/* Lets an HTTP user reach every broker of a cluster through this one.
 *
 * Thread: the handler's; the functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_OTHER_BROKERS_H
#define PENSTOCK_BROKER_SERVICES_HTTP_OTHER_BROKERS_H

#include "broker/core/server/network/broker_client.h"
#include "broker/services/http/http_call.h"

#define THIS_BROKER_MS 60000 /* the usual timeout for a request to this broker, which cannot be down */

/* Returns a client for an HTTP user's requests whose responses do not belong in a call's arena. */
struct broker_client http_broker_client(const struct admin *admin, struct principal *user,
                                        struct arena *arena, int timeout_ms);
/* Calls send_to_broker with the call's user and arena. The timeout is `other_broker_ms` or THIS_BROKER_MS.
 * Another broker that has timed out is not tried again during the same call. */
MUST_CHECK enum pst_status http_send_to_broker(struct http_call *call, int32_t broker_id, int other_broker_ms,
                                               int16_t api_key, int16_t version, const void *request,
                                               void *ret_response);

/* Returns the broker that coordinates the group, or -1 if this broker does or none does. */
int32_t other_coordinator_of(const struct api_env *api, struct str group);

/* ---- for local_client, which so lists the groups of the whole cluster ---- */

/* Adds the other brokers' groups to this broker's response to ListGroups. Sets call->lacks_groups if it
 * has missed a coordinator. */
void other_brokers_complete(struct http_call *call, int16_t api_key, int16_t version, const void *request,
                            void *response);

#endif
