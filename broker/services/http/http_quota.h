/* Client quotas for HTTP requests, which are charged to the request's user with the client id
 * HTTP_CLIENT_ID.
 *
 * Kafka throttles a client by not reading from its connection. HTTP clients open new connections, so this
 * module remembers the delay per user, and a request during the delay gets status 429.
 *
 * Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_QUOTA_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_QUOTA_H

#include "broker/services/http/http_call.h"

struct http_delays;

struct http_delays *http_delays_new(void);         /* returns NULL if out of memory */
void http_delays_free(struct http_delays *delays); /* accepts NULL */

/* Starts to meter the request of an authenticated user. Returns false, and ends the call, if the user is
 * throttled. */
bool http_quota_begin(struct http_call *call);
/* Measures the CPU time of this thread from now on. */
void http_quota_resume(struct http_call *call);
/* Charges record bytes that the user has produced at another broker. Returns the throttle time in ms. */
int64_t http_quota_write(struct http_call *call, int64_t bytes);
/* Charges the remaining usage when the response is complete. Does nothing without http_quota_begin. */
void http_quota_end(struct http_call *call);

#endif
