/* Sends a Kafka request to this broker on behalf of the HTTP user, as any client would. Permissions and
 * validation are therefore implemented once, in the Kafka handlers. The request is charged to quotas, and
 * http_quota.h enforces their delays. ListGroups covers the whole cluster; see other_brokers.h.
 *
 * Thread: the handler's. Blocks until the response arrives. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_LOCAL_CLIENT_H
#define PENSTOCK_BROKER_SERVICES_HTTP_LOCAL_CLIENT_H

#include "broker/services/http/http_call.h"
#include "common/status.h"
#include "protocol/error_codes.h"

#include <stdint.h>

/* `request` and `ret_response` are the API's message structs, and `version` is one that the broker serves.
 * The response's data lives in the call's arena. Fails as send_to_broker does. */
MUST_CHECK enum pst_status local_client_send(struct http_call *call, int16_t api_key, int16_t version,
                                             const void *request, void *ret_response);
/* Like local_client_send with another timeout, for requests that depend on other nodes, which may be down. */
MUST_CHECK enum pst_status local_client_send_within(struct http_call *call, int timeout_ms, int16_t api_key,
                                                    int16_t version, const void *request, void *ret_response);
/* Ends the call and returns false if no controller is active, so that a change would only time out. */
bool local_client_require_controller(struct http_call *call);
/* Like local_client_send, but ends the call with an error and returns false if there is no response. */
bool local_client_send_or_fail(struct http_call *call, int16_t api_key, int16_t version, const void *request,
                               void *ret_response);

int http_status_of_error(enum kafka_error error);
/* Ends the call with the HTTP status that corresponds to a Kafka error code. `text` is the broker's error
 * message; if it is null, the code's standard text is used. */
void http_kafka_problem(struct http_call *call, enum kafka_error error, struct str text, const char *field);

#endif
