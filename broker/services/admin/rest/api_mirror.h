/* /api/v1/mirror: the copies of another cluster's topics. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_MIRROR_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_MIRROR_H

struct http_call;

void handle_get_mirror(struct http_call *call);

#endif
