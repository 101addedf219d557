/* Finds duplicate names in linear time, because a malicious request can contain 100,000 of them. */
#ifndef PENSTOCK_COMMON_REPEATED_H
#define PENSTOCK_COMMON_REPEATED_H

#include "common/arena.h"
#include "common/str.h"

#include <stdint.h>

struct repeated {
    uint32_t first; /* index of the first equal key, which may be this key itself */
    uint32_t count; /* number of equal keys; set only in the entry of the first */
};

/* Returns one entry per key, allocated in the arena, or NULL if out of memory. Null keys equal each other. */
struct repeated *repeated_find(struct arena *arena, const struct str *keys, uint32_t count);

#endif
