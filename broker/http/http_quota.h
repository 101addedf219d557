/* Client quotas for HTTP requests, which count for the request's user with the client id HTTP_CLIENT_ID.
 *
 * Kafka throttles a client by not reading from its connection.  HTTP clients open new connections, so the
 * delay is remembered by user, and a request during the delay gets 429.
 *
 * Thread: the handler's. */
#ifndef PENSTOCK_BROKER_HTTP_HTTP_QUOTA_H
#define PENSTOCK_BROKER_HTTP_HTTP_QUOTA_H

#include "broker/http/http_call.h"

struct http_delays;

struct http_delays *http_delays_new(void);         /* NULL: out of memory */
void http_delays_free(struct http_delays *delays); /* NULL is fine */

/* Starts to count a request of an authenticated user.  False: the user is throttled, and the call has ended.
 */
bool http_quota_begin(struct http_call *call);
/* Counts what is left, when the response is complete.  Does nothing without http_quota_begin. */
void http_quota_end(struct http_call *call);

#endif
