/* /api/v1/quotas: client quotas. Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_QUOTAS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_ACCESS_API_QUOTAS_H

struct http_call;

void handle_get_quotas(struct http_call *call);
void handle_patch_quotas(struct http_call *call);

#endif
