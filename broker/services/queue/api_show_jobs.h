/* GET /api/v1/queues/QUEUE/jobs: shows jobs without taking them. Thread: a searcher. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_API_SHOW_JOBS_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_API_SHOW_JOBS_H

struct http_call;

void handle_get_jobs(struct http_call *call);

#endif
