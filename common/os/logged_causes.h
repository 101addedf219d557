/* Remembers which failures were logged lately, so that a client that keeps retrying gets one line a minute.
 * The table has a fixed size. A cause that drops out of it is logged again early. Any thread; no locks. */
#ifndef PENSTOCK_COMMON_OS_LOGGED_CAUSES_H
#define PENSTOCK_COMMON_OS_LOGGED_CAUSES_H

#include <stdbool.h>
#include <stdint.h>

/* Returns true once a minute for each `cause` (a hash), and when `generation` has changed. `now_s` is
 * monotonic. With true, *ret_repeated is the number of occurrences that were not logged. */
bool logged_cause_is_due(uint64_t cause, uint64_t generation, int64_t now_s, unsigned *ret_repeated);

#endif
