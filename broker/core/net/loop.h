/* One event loop: a thread with an event base, a mailbox, timers and the buffers that its connections
 * share.
 *
 * Only the loop's thread touches its connections, timers and buffers; other threads post mail. A loop
 * does not sync or read from disk, but an append gets stuck if its disk stalls (invariant 4). */
#ifndef PENSTOCK_BROKER_CORE_NET_LOOP_H
#define PENSTOCK_BROKER_CORE_NET_LOOP_H

#include "common/heap.h"
#include "common/os/clock.h"
#include "common/os/mailbox.h"
#include "common/status.h"

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

struct loop;

#define LOOP_ACCEPTOR UINT_MAX /* the index of the loop that only accepts connections */

MUST_CHECK enum pst_status loop_new(unsigned index, const struct clock *clock, struct loop **ret);
/* Starts the thread, named "loop-N", or "acceptor" if the index is LOOP_ACCEPTOR. */
MUST_CHECK enum pst_status loop_start(struct loop *loop);
/* Closes the connections and ends the thread, then delivers the remaining mail on the caller's thread.
 * Also works for a loop that never started. Call it from any other thread. */
void loop_stop(struct loop *loop);
/* Delivers the mail that was posted after loop_stop. Call it on the thread that calls loop_free. */
void loop_deliver_late(struct loop *loop);
/* Delivers the last mail and frees the loop. Call it after workers_drain, when no thread posts any more. */
void loop_free(struct loop *loop);

unsigned loop_index(const struct loop *loop);
bool loop_is_current(const struct loop *loop);        /* true on the loop's own thread */
void loop_post(struct loop *loop, struct mail *mail); /* any thread; see mail_batch_post */

/* ---- a loop that is stuck; call these from one other thread ---- */

/* Asks the loop for a sign of life. Returns how many calls in a row have found the last
 * request unanswered. */
unsigned loop_ping(struct loop *loop);
/* Sends the connections that listeners would give to `loop` to `substitute`. NULL ends that. */
void loop_divert(struct loop *loop, struct loop *substitute);
/* Resets the sockets of the loop's connections, so that their clients connect again and reach another loop.
 * The loop frees the connections once it runs again. Returns their number. */
unsigned loop_reset_sockets(struct loop *loop);

/* Totals since the loop started. Any thread may read them until loop_stop. */
struct loop_counts {
    uint64_t frames; /* received */
    int64_t busy_us; /* CPU time */
};
struct loop_counts loop_counts(const struct loop *loop);
/* Traffic is counted per listener, by the `number` in struct listener_settings. */
#define LOOP_LISTENERS_MAX 16u
struct loop_traffic {
    uint64_t received_bytes;
    uint64_t sent_bytes;
};
struct loop_traffic loop_traffic(const struct loop *loop, unsigned listener);

/* A one-shot timer, which its owner embeds. Use it only on the loop's thread. */
struct loop_timer {
    void (*expired)(struct loop_timer *timer);
    int64_t due_us;
    struct heap_node node;
};
void loop_timer_init(struct loop_timer *timer, void (*expired)(struct loop_timer *timer));
void loop_timer_start(struct loop *loop, struct loop_timer *timer,
                      int64_t delay_ms);                           /* Restarts the timer if it is running. */
void loop_timer_stop(struct loop *loop, struct loop_timer *timer); /* does nothing if it is not running */

/* Sets a callback for the end of each turn, for work that is cheaper when done once for all events of the
 * turn. */
void loop_set_turn_end(struct loop *loop, void (*turn_end)(void *arg), void *arg);

#endif
