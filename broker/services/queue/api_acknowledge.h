/* POST /api/v1/groups/{group}/accept, release, reject and extend. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_API_ACKNOWLEDGE_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_API_ACKNOWLEDGE_H

#include "broker/services/http/http_call.h"

void handle_accept_jobs(struct http_call *call);
void handle_release_jobs(struct http_call *call);
void handle_reject_jobs(struct http_call *call);
void handle_extend_jobs(struct http_call *call);

#endif
