/* Deletes the rest of a queue after a user has deleted the topic of its jobs. It does what `penstock queues
 * delete` does, in that user's name. What the user may not delete stays, and the status reports it.
 *
 * The work waits for this broker's own handlers, so it has a thread of its own, which starts when it is first
 * needed. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_QUEUE_REMOVER_H
#define PENSTOCK_BROKER_CORE_SERVER_QUEUE_REMOVER_H

#include "broker/core/request/queue_removal.h"
#include "common/os/completion.h"

#include <pthread.h>
#include <stdatomic.h>

struct api_env;
struct socket_server;

struct queue_remover {
    struct socket_server *network;
    pthread_mutex_t lock; /* guards `thread`, and the change of is_stopped */
    struct workers *thread;
    _Atomic bool is_stopped;
    struct completion stop; /* ends a pause between two attempts */
};

/* Also enters the remover into `api`. */
void queue_remover_init(struct queue_remover *remover, struct socket_server *network, struct api_env *api);
/* Returns false, and does not call `done`, if the remover cannot run or has sent this request itself. */
bool queue_remover_submit(struct queue_remover *remover, struct queue_removal *removal);
/* Waits for the request that is under way. Call it before the socket server stops. */
void queue_remover_stop(struct queue_remover *remover);

#endif
