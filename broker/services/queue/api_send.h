/* POST /api/v1/queues/{queue}/jobs. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_API_SEND_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_API_SEND_H

#include "broker/services/http/http_call.h"

void handle_send_jobs(struct http_call *call);

#endif
