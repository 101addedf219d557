/* GET /cluster and /cluster/controllers: the nodes. */
#ifndef PENSTOCK_BROKER_ADMIN_REST_API_CLUSTER_H
#define PENSTOCK_BROKER_ADMIN_REST_API_CLUSTER_H

struct http_call;

void answer_cluster(struct http_call *call);
void answer_controllers(struct http_call *call);

#endif
