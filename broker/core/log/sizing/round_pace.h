/* Decides whether a round of the journal waits briefly for more batches.
 *
 * Writers that one round has answered send again soon, but not at the same instant. If the next round began
 * with the first of them, the others would need a round of their own, and so two syncs for what one could do.
 * So a round waits until it has as many batches as the last one has answered or left waiting, but for half a
 * sync at most.
 *
 * It does so only while batches keep arriving during syncs or waits. A lone writer sends nothing then, so it
 * never waits.
 *
 * Threads: the caller serializes the calls. A zeroed struct is a valid start. */
#ifndef PENSTOCK_BROKER_CORE_LOG_SIZING_ROUND_PACE_H
#define PENSTOCK_BROKER_CORE_LOG_SIZING_ROUND_PACE_H

#include <stdint.h>

struct round_pace {
    int64_t sync_us;   /* the recent average */
    unsigned expected; /* batches that a round should have */
    unsigned credit;   /* how many more rounds may pass without a sign of other writers */
};

/* Counts of batches. */
struct round_outcome {
    unsigned at_first; /* were there when the round could have begun */
    unsigned taken;    /* were there when it began */
    unsigned late;     /* have arrived during its sync */
    int64_t sync_us;
};

/* Returns how long a round with this many batches may wait for more, or 0 if it should begin. */
int64_t round_pace_wait_us(const struct round_pace *pace, unsigned batches);
void round_pace_note(struct round_pace *pace, const struct round_outcome *round);

#endif
