/* What loop.c and the files of a connection share. */
#ifndef PENSTOCK_BROKER_NET_LOOP_INTERNAL_H
#define PENSTOCK_BROKER_NET_LOOP_INTERNAL_H

#include "broker/net/loop.h"
#include "common/list.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <pthread.h>

/* Stays in the L2 cache; larger gains nothing (measured: 64 KB .44, 256 KB .38, 512 KB .34 CPU-s/GB). */
#define LOOP_READ_BYTES     (256u * 1024)
/* Received bytes are copied three times as fast to the beginning of a page, or 64 bytes into it, as to where
 * malloc puts large blocks, 16 bytes into it (AMD EPYC: 0.13 and 0.4 CPU-s/GB). */
#define LOOP_READ_ALIGNMENT 4096u

struct loop {
    unsigned index;
    const struct clock *clock;
    struct event_base *base;
    struct mailbox *box;
    struct event box_event;
    struct event timer_event;
    struct heap timers;
    pthread_t thread;
    bool started;
    _Atomic bool stopping;
    void (*turn_end)(void *arg);
    void *turn_end_arg;

    /* of all connections there were; read by others */
    _Atomic uint64_t frames;
    struct {
        _Atomic uint64_t received_bytes;
        _Atomic uint64_t sent_bytes;
    } traffic[LOOP_LISTENERS_MAX + 1]; /* by listener; the last: of our own connections */

    /* of the connections */
    uint8_t *read_buffer;
    struct list conns;     /* least recently active first */
    struct list by_age;    /* the same, by their ids */
    struct list to_resume; /* connections with frames that had to wait, or bytes left in the transport */
    struct list to_flush;  /* connections with filled slots */
    struct list to_close;
    struct list starved; /* connections whose large frame waits for memory, in order */
    struct loop_timer starved_timer;
    struct list coalescing; /* connections that wait for more requests, the one due first in front */
    int coalescing_fd;      /* a timerfd for that one; -1: none yet */
    struct event coalescing_event;
    struct list slots_free;
    unsigned slots_free_count;
    struct loop_timer idle_timer;
    struct loop_timer overrun_timer;
};

/* The loop's thread alone adds, so nothing has to be locked. */
static inline void loop_count(_Atomic uint64_t *counter, uint64_t more)
{
    atomic_store_explicit(counter, atomic_load_explicit(counter, memory_order_relaxed) + more,
                          memory_order_relaxed);
}

/* Does what connections put off to the end of the turn.  True: some of it is left for the next one. */
bool loop_conns_turn_end(struct loop *loop);
/* Closes all connections. */
void loop_conns_close_all(struct loop *loop);
void loop_conns_init(struct loop *loop);
void loop_conns_free(struct loop *loop);
/* Needs the event base.  False: the timer could not be created. */
bool loop_coalescing_init(struct loop *loop);
void loop_coalescing_free(struct loop *loop);

#endif
