/* Lists dead letters, and sends them back or discards them, with protocol/ops/redrive. Thread: a searcher. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_API_DEAD_LETTERS_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_API_DEAD_LETTERS_H

#include "broker/services/http/http_sender.h"

/* Like http_sender_of, but the user's quotas also count the records of other brokers, and the work. */
struct http_sender http_record_sender_of(struct http_call *call);

void handle_get_dead_letters(struct http_call *call);
void handle_post_redrive(struct http_call *call);
void handle_get_queue_dead_letters(struct http_call *call);
void handle_redrive_queue(struct http_call *call);
void handle_discard_dead_letters(struct http_call *call);

#endif
