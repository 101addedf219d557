/* One event loop: a thread with an event base, a mailbox, timers and the buffers its connections share.
 *
 * Only its thread touches what a loop owns (connections, timers, buffers); others post mail.  A loop never
 * blocks: no fsync, no read from disk, no lock held across I/O. */
#ifndef PENSTOCK_BROKER_NET_LOOP_H
#define PENSTOCK_BROKER_NET_LOOP_H

#include "common/heap.h"
#include "common/os/clock.h"
#include "common/os/mailbox.h"
#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

struct loop;

MUST_CHECK enum pst_status loop_new(unsigned index, const struct clock *clock, struct loop **ret);
/* Starts the thread, named "loop-N". */
MUST_CHECK enum pst_status loop_start(struct loop *loop);
/* Closes the connections and ends the thread; then delivers the mail that is left, on the caller's thread.
 * Also for a loop that never started.  Thread: any other. */
void loop_stop(struct loop *loop);
/* After loop_stop: delivers what was posted since.  Thread: the one that calls loop_free. */
void loop_deliver_late(struct loop *loop);
/* After workers_drain, when nobody posts any more.  Delivers the last mail. */
void loop_free(struct loop *loop);

unsigned loop_index(const struct loop *loop);
bool loop_is_current(const struct loop *loop);        /* the calling thread is this loop's */
void loop_post(struct loop *loop, struct mail *mail); /* any thread */

/* What it has done since it was started.  Any thread, until loop_stop. */
struct loop_counts {
    uint64_t frames; /* received */
    int64_t busy_us; /* processor time */
};
struct loop_counts loop_counts(const struct loop *loop);
/* What has come and gone by one listener's connections: its struct listener_settings has the number. */
#define LOOP_LISTENERS_MAX 16u
struct loop_traffic {
    uint64_t received_bytes;
    uint64_t sent_bytes;
};
struct loop_traffic loop_traffic(const struct loop *loop, unsigned listener);

/* One-shot timers.  Embedded by their owner; loop thread only. */
struct loop_timer {
    void (*expired)(struct loop_timer *timer);
    int64_t due_us;
    struct heap_node node;
};
void loop_timer_init(struct loop_timer *timer, void (*expired)(struct loop_timer *timer));
void loop_timer_start(struct loop *loop, struct loop_timer *timer,
                      int64_t delay_ms);                           /* restarts a running one */
void loop_timer_stop(struct loop *loop, struct loop_timer *timer); /* harmless when idle */

/* Called at the end of each turn, for work that is cheaper when done once for all its events. */
void loop_set_turn_end(struct loop *loop, void (*turn_end)(void *arg), void *arg);

#endif
