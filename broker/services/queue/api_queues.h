/* /api/v1/queues: lists, shows, creates, changes, pauses, purges and deletes queues with protocol/ops/queue.
 * Thread: a worker. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_API_QUEUES_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_API_QUEUES_H

#include "protocol/acl.h"
#include "protocol/ops/queue/names.h"

struct http_call;

void handle_get_queues(struct http_call *call);
void handle_get_queue(struct http_call *call);
void handle_put_queue(struct http_call *call);
void handle_delete_queue(struct http_call *call);
void handle_pause_queue(struct http_call *call);
void handle_resume_queue(struct http_call *call);
void handle_purge_queue(struct http_call *call);

/* Replaces the queue's name in call->values[0] by that of one of its topics, on which the user needs
 * `operation`. Returns false, and ends the call, if that is denied or there is no complete queue. */
bool api_enter_queue_topic(struct http_call *call, enum queue_topic which, enum acl_operation operation);

#endif
