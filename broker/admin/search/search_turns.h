/* Limits the load of all record searches together, because producers and consumers come first.
 *
 * A search holds a turn only while it reads one piece of a partition.  Turns are given in order of arrival,
 * so a short read waits for a few pieces and never for a whole search.  Any thread that may block. */
#ifndef PENSTOCK_BROKER_ADMIN_SEARCH_SEARCH_TURNS_H
#define PENSTOCK_BROKER_ADMIN_SEARCH_SEARCH_TURNS_H

#include <stdint.h>

#define SEARCH_TURNS            2u
#define SEARCH_BYTES_PER_SECOND INT64_C(200000000) /* of one turn */

/* Waits for a turn, and returns when it began, for search_turn_end. */
int64_t search_turn_begin(void);
/* Gives the turn back, after as much time as reading these bytes may take. */
void search_turn_end(int64_t began_us, uint64_t read_bytes);

#endif
