/* Limits the total load of record searches, because producers and consumers have priority.
 *
 * A search holds a turn for one step, and the users take turns, however many searches each has. A search that
 * cannot end its step in time, because it waits for a disk or another broker, delays only its own user after
 * SEARCH_TURN_US. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_SEARCH_TURNS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_SEARCH_TURNS_H

#include "common/list.h"
#include "common/str.h"

#include <stdint.h>

#define SEARCH_TURNS            2u
#define SEARCH_STEP_US          10000
#define SEARCH_TURN_US          40000
#define SEARCH_BYTES_PER_SECOND INT64_C(200000000) /* for each turn */

struct search_turn {
    struct str user;  /* in; borrowed */
    int64_t began_us; /* out; on the real monotonic clock */
    struct list link; /* private */
};

/* Waits for a turn. */
void search_turn_begin(struct search_turn *turn);
void search_turn_end(struct search_turn *turn);
/* Sleeps long enough to keep to SEARCH_BYTES_PER_SECOND. While the searches leave a CPU to the producers and
 * consumers, only `cold_bytes` count: the part of `read_bytes` that was not cached. Call it during a turn. */
void search_turn_pace(int64_t since_us, uint64_t read_bytes, uint64_t cold_bytes);
/* Returns how many searches wait for a turn. */
unsigned search_turns_waiting(void);

#endif
