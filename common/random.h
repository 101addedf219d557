/* The xorshift64* generator, for jitter and for spreading records. Not for cryptographic use. */
#ifndef PENSTOCK_COMMON_RANDOM_H
#define PENSTOCK_COMMON_RANDOM_H

#include <stdint.h>

/* The initial `state` must not be 0. */
static inline uint64_t random_next(uint64_t *state)
{
    *state ^= *state >> 12;
    *state ^= *state << 25;
    *state ^= *state >> 27;
    return *state * 0x2545f4914f6cdd1dull;
}

#endif
