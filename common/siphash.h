/* SipHash-2-4 with a 128-bit result. An attacker cannot construct collisions without the key. Use it where
 * the hash is stored instead of the bytes, so that a collision would lose data. */
#ifndef PENSTOCK_COMMON_SIPHASH_H
#define PENSTOCK_COMMON_SIPHASH_H

#include "common/str.h"

#include <stdint.h>

struct hash128 {
    uint64_t low;
    uint64_t high;
};

struct hash128 siphash128(const uint64_t key[2], struct str s);

#endif
