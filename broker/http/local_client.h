/* What the console does for its user is what any Kafka client would do: it sends the request, as that user,
 * to the broker it is part of.  So permissions and checks are those of clients, in one place.  The
 * request counts for quotas, and http_quota.h enforces their delays.
 *
 * Thread: the handler's; blocks until the answer is there. */
#ifndef PENSTOCK_BROKER_HTTP_LOCAL_CLIENT_H
#define PENSTOCK_BROKER_HTTP_LOCAL_CLIENT_H

#include "broker/http/http_call.h"
#include "common/status.h"

#include <stdint.h>

/* `request` and `response` are structs of the API's schemas, in a version that the broker serves.  The
 * response lives in the call's arena.  PST_DENIED, PST_INVALID: the broker closed the connection instead of
 * answering; PST_OUT_OF_RANGE: a string is too long for the protocol; PST_TIMEOUT; PST_NOMEM; PST_FULL. */
MUST_CHECK enum pst_status ask_broker(struct http_call *call, int16_t api_key, int16_t version,
                                      const void *request, void *ret_response);
/* The same, for what others answer, who may be gone: PST_TIMEOUT after so long. */
MUST_CHECK enum pst_status ask_broker_within(struct http_call *call, int timeout_ms, int16_t api_key,
                                             int16_t version, const void *request, void *ret_response);
/* As ask_broker, and ends the call with a problem if there is no answer: false then. */
bool ask_or_fail(struct http_call *call, int16_t api_key, int16_t version, const void *request,
                 void *ret_response);

/* A problem for an error code of Kafka's; `text` is the broker's own, null for none.  401, 403, 404, 409 or
 * 4xx/5xx as fits. */
void http_kafka_problem(struct http_call *call, int16_t error, struct str text, const char *field);

#endif
