/* Defers a call until the thread has handled all the events that it has found ready, which is one turn of an
 * event loop. Work that another thread does for many events at once, such as a sync, then begins once.
 *
 * The thread must not wait for the result of a deferred call during its turn. */
#ifndef PENSTOCK_COMMON_OS_TURN_H
#define PENSTOCK_COMMON_OS_TURN_H

#define TURN_CALLS_MAX 16u /* further calls are made at once */

struct turn_calls { /* private; zeroed, it is empty */
    struct {
        void (*fn)(void *arg);
        void *arg;
    } at[TURN_CALLS_MAX];
    unsigned count;
};

/* Turns do not nest. */
void turn_begin(void);
/* Calls fn(arg) at the end of this thread's turn, and only once, however often it is deferred. Outside a turn
 * it calls fn at once. `arg` must outlive the turn. Any thread. */
void turn_defer(void (*fn)(void *arg), void *arg);
/* Makes the deferred calls, in order. */
void turn_finish(void);

/* Ends this thread's turn without making its calls. Some thread must go on with turn_resume. */
void turn_suspend(struct turn_calls *ret);
/* Begins a turn with these calls deferred, and empties `calls`. */
void turn_resume(struct turn_calls *calls);

#endif
