/* Points where a test can delay a thread, so that a rare race happens every time.
 *
 * The shipped programs never set the hook, and a point costs them one predictable branch. penstockd-faults
 * sets it from $PENSTOCK_DELAYS (tests/harness/faults/delays.c); a unit test sets it to run the other side of
 * a race. No lock is held at a point. */
#ifndef PENSTOCK_COMMON_OS_DELAY_POINT_H
#define PENSTOCK_COMMON_OS_DELAY_POINT_H

#include <stddef.h>

enum delay_point {
    DELAY_BEFORE_APPEND, /* after the leadership check, before the append */
    DELAY_PRODUCE,       /* between a client's append and its acknowledgement */
    DELAY_COORDINATOR,   /* the same in __consumer_offsets and __transaction_state */
    DELAY_MARKER,        /* the same for a transaction marker in any other topic */
    DELAY_SHARD_LOAD,    /* a coordinator has read its partition and does not serve it yet */
    DELAY_IMAGE,         /* a new metadata image is visible; before each of its subscribers */
    DELAY_ABORTS,        /* a read has its records, and has yet to look up their aborted transactions */
    DELAY_POINTS
};

/* Set only while no other thread can reach a point.  Called on the thread that has reached the point. */
extern void (*delay_point_hook)(enum delay_point point);

static inline void delay_point(enum delay_point point)
{
    if (__builtin_expect(delay_point_hook != NULL, 0))
        delay_point_hook(point);
}

#endif
