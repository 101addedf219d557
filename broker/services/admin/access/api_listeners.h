/* The part of /api/v1/overview that says which of this node's listeners ask for a login. Thread: a worker. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_LISTENERS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_LISTENERS_H

struct broker_options;
struct http_call;

/* Returns a bit for each entry of `listeners` that asks for no login. Call it at the start, because a reload
 * replaces the listeners' settings while the workers run. Only a restart can change the result. */
unsigned find_anonymous_listeners(const struct broker_options *options);
/* Writes "listeners" and "http_is_open" into an open JSON object. The user must have DESCRIBE on
 * the cluster. */
void api_put_listeners(struct http_call *call);

#endif
