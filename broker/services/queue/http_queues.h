/* Starts and stops the queue over HTTP. Thread: the one that starts and stops the broker. */
#ifndef PENSTOCK_BROKER_SERVICES_QUEUE_HTTP_QUEUES_H
#define PENSTOCK_BROKER_SERVICES_QUEUE_HTTP_QUEUES_H

struct admin;
struct http_queues;
struct http_server;

/* Borrows both arguments. Returns NULL if out of memory. */
struct http_queues *http_queues_new(struct http_server *server, const struct admin *admin);
/* Ends all receives, refuses later ones, and waits until the members have left their groups. Call it before
 * http_server_shut. Accepts NULL. */
void http_queues_stop(struct http_queues *queues);
/* Waits until no thread appends a job. Call it after http_server_shut, before the logs close.
 * Accepts NULL. */
void http_queues_flush(struct http_queues *queues);
/* Call it after http_server_stop. Accepts NULL. */
void http_queues_free(struct http_queues *queues);

#endif
