/* The part of /api/v1/overview that says which of this node's listeners ask for a login. Thread: a worker. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_LISTENERS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_LISTENERS_H

struct http_call;

/* Writes "listeners" and "http_is_open" into an open JSON object. The user must have DESCRIBE on the cluster.
 */
void api_put_listeners(struct http_call *call);

#endif
