/* An event loop on a background thread: epoll for descriptors, a heap of timers, and a mailbox for other
 * threads.
 *
 * While it runs, only the reactor's own thread may call these functions, unless a comment says otherwise. */
#ifndef PENSTOCK_PROTOCOL_LINK_REACTOR_H
#define PENSTOCK_PROTOCOL_LINK_REACTOR_H

#include "common/heap.h"
#include "common/os/clock.h"
#include "common/os/mailbox.h"
#include "protocol/link/blocking_task.h"

#include <pthread.h>

struct watch {
    int fd; /* -1 if not watched */
    uint32_t events;
    void (*ready)(struct watch *watch, uint32_t events); /* EPOLLIN ... */
};

struct timer {
    struct heap_node node;
    void (*fire)(struct timer *timer);
};

/* The owner sets clock and thread_name, sets epoll_fd to -1, and zeroes the rest. */
struct reactor {
    const struct clock *clock;
    const char *thread_name; /* at most 15 bytes */
    struct mailbox *box;
    struct blocking_tasks *tasks; /* for blocking_task_start */
    struct heap timers;
    pthread_t thread;
    int epoll_fd;
    bool running; /* the thread exists */
    bool stop;
};

/* Starts the thread.  Can fail with PST_NOMEM or PST_IO. */
MUST_CHECK enum pst_status reactor_start(struct reactor *reactor);
/* Any thread except the reactor's.  Stops the thread after it has delivered the mail posted so far, and
 * drops timers and watches.  The results of blocking tasks that finished meanwhile are delivered on the
 * calling thread. */
void reactor_stop(struct reactor *reactor);
/* Frees the descriptors and memory.  Call this after reactor_stop, when all channels are freed. */
void reactor_close(struct reactor *reactor);

/* Any thread. */
void reactor_post(struct reactor *reactor, struct mail *mail);
/* Any thread.  Runs function(arg) on the reactor's thread and waits for it.  Calls it directly on the
 * reactor's own thread, or if the reactor has stopped. */
void reactor_run(struct reactor *reactor, void (*function)(void *arg), void *arg);
bool reactor_is_here(const struct reactor *reactor);

static inline int64_t reactor_now_us(const struct reactor *reactor)
{
    return clock_monotonic_us(reactor->clock);
}

void timer_init(struct timer *timer, void (*fire)(struct timer *timer));
/* Makes the timer fire once, at due_us (monotonic) or later, replacing any previous time.  If memory runs
 * out, blocks until some is available. */
void reactor_arm(struct reactor *reactor, struct timer *timer, int64_t due_us);
void reactor_disarm(struct reactor *reactor, struct timer *timer);
bool timer_is_armed(const struct timer *timer);

/* Adds a descriptor or changes its events.  Can fail with PST_IO or PST_NOMEM. */
MUST_CHECK enum pst_status reactor_watch(struct reactor *reactor, struct watch *watch, uint32_t events);
void reactor_unwatch(struct reactor *reactor, struct watch *watch);

#endif
