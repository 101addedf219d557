/* /api/v1/cluster and /api/v1/cluster/controllers: the cluster's brokers and controllers. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_CLUSTER_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_REST_API_CLUSTER_H

#include <stdint.h>

struct http_call;

void handle_get_cluster(struct http_call *call);
void handle_get_controllers(struct http_call *call);
/* Asks the active controller, and returns 0 if that does not respond. Never ends the call. */
int64_t api_count_silent_controllers(struct http_call *call);

#endif
