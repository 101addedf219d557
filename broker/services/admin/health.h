/* GET /health...: probes for service managers, load balancers and Kubernetes. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_HEALTH_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_HEALTH_H

struct http_call;

void handle_get_health_live(struct http_call *call); /* 200 as long as the process responds */
/* 200 while clients are served; otherwise 503 with the reason */
void handle_get_health(struct http_call *call);

#endif
