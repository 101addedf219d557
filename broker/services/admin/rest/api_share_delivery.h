/* /api/v1/groups/{group}/delivery: a share group's rules, and its records in flight on this broker.
 * Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_SHARE_DELIVERY_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_SHARE_DELIVERY_H

struct http_call;

void handle_get_share_delivery(struct http_call *call);

#endif
