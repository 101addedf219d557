/* xorshift64*: spreads pauses and records; guards no secret. */
#ifndef PENSTOCK_COMMON_RANDOM_H
#define PENSTOCK_COMMON_RANDOM_H

#include <stdint.h>

/* `state` must not be 0 at first. */
static inline uint64_t random_next(uint64_t *state)
{
    *state ^= *state >> 12;
    *state ^= *state << 25;
    *state ^= *state >> 27;
    return *state * 0x2545f4914f6cdd1dull;
}

#endif
