/* POST /api/v1/queues/{queue}/receive and /api/v1/groups/{group}/receive. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_API_RECEIVE_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_API_RECEIVE_H

#include "broker/services/http/http_call.h"

void handle_receive_from_queue(struct http_call *call);
void handle_receive_jobs(struct http_call *call);

#endif
