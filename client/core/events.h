/* Passes events to the application's callback.  They go through a queue to the reactor, so that the callback
 * never runs under a lock. */
#ifndef PENSTOCK_CLIENT_CORE_EVENTS_H
#define PENSTOCK_CLIENT_CORE_EVENTS_H

#include "client/core/config.h"
#include "common/list.h"
#include "protocol/link/reactor.h"

struct events {
    struct reactor *reactor;
    const struct pst_config *config;
    pthread_mutex_t lock; /* guards the fields below */
    struct list queue;
    struct mail wake;
    bool wake_posted;
    bool stopped;
};

void events_open(struct events *events, struct reactor *reactor, const struct pst_config *config);
/* Drops all later events.  Call it before reactor_stop, which delivers the queued ones. */
void events_stop(struct events *events);
void events_close(struct events *events);

/* Any thread, under any lock.  Queues a copy of the event with this text.  Without a topic, the partition
 * becomes -1.  Does nothing if there is no callback or no memory. */
void events_emit(struct events *events, struct pst_event event, const char *format, ...) PRINTF_LIKE(3, 4);

#endif
