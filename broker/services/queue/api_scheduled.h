/* /api/v1/topics/{}/scheduled: lists, finds, cancels and reschedules the records of a delay topic. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_API_SCHEDULED_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_API_SCHEDULED_H

struct http_call;

void handle_get_scheduled(struct http_call *call);
void handle_cancel_scheduled(struct http_call *call);
void handle_reschedule(struct http_call *call);
/* /api/v1/queues/{}/cancel */
void handle_cancel_jobs(struct http_call *call);

#endif
