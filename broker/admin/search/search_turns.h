/* Limits the total load of record searches, because producers and consumers have priority.
 *
 * A search holds a turn only while it reads one piece of a partition. Turns are granted in order of
 * arrival, so a short read waits for a few pieces and never for a whole search. Thread: any that may
 * block. */
#ifndef PENSTOCK_BROKER_ADMIN_SEARCH_SEARCH_TURNS_H
#define PENSTOCK_BROKER_ADMIN_SEARCH_SEARCH_TURNS_H

#include "common/os/clock.h"

#include <stdint.h>

#define SEARCH_TURNS            2u
#define SEARCH_BYTES_PER_SECOND INT64_C(200000000) /* for each turn */

/* Waits for a turn. Returns its start time, which the caller passes to search_turn_end. */
int64_t search_turn_begin(void);
/* Lets other threads on this CPU run. Returns the time at which the search should do that again. */
int64_t search_turn_yield(const struct clock *clock, int64_t now_us);
/* Releases the turn, after sleeping long enough to keep to SEARCH_BYTES_PER_SECOND. */
void search_turn_end(int64_t began_us, uint64_t read_bytes);

#endif
