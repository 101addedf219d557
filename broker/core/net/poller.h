/* Waits for descriptors with epoll, level-triggered, and calls their owners. Thread: the loop's. */
#ifndef PENSTOCK_BROKER_CORE_NET_POLLER_H
#define PENSTOCK_BROKER_CORE_NET_POLLER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>

#define POLLER_EVENTS_MAX 256 /* per turn; the kernel reports the others first in the next one */

/* The owner embeds it, sets `fd` and `on_ready`, and zeroes `wanted`. It must want no events when it closes
 * the descriptor or frees the source. */
struct poll_source {
    int fd;
    uint32_t wanted; /* EPOLLIN and EPOLLOUT; changed by poller_want */
    /* Gets only wanted events, and all of those after an error or a hang-up. It may change or free any
     * source. */
    void (*on_ready)(struct poll_source *source, uint32_t events);
};

struct poller {
    int fd;
    int next; /* the events from `next` to `count` have yet to be delivered */
    int count;
    struct epoll_event events[POLLER_EVENTS_MAX];
};

/* Call poller_close even if this fails. */
bool poller_open(struct poller *poller);
void poller_close(struct poller *poller);

/* Replaces the wanted events, which takes a system call if they change. Returns false, and changes nothing,
 * if the kernel has no memory for another source. */
bool poller_want(struct poller *poller, struct poll_source *source, uint32_t events);

/* Waits at most timeout_ms, or without a limit if that is -1, and delivers the events. Returns false if there
 * were none. */
bool poller_run(struct poller *poller, int timeout_ms);

#endif
