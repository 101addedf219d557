/* /api/v1/losses: lists and dismisses the cluster's losses of records. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_LOSSES_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_LOSSES_H

struct http_call;

void handle_get_losses(struct http_call *call);
void handle_delete_losses(struct http_call *call);

#endif
