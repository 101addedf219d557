/* Exponential backoff, for connections and for requests. */
#ifndef PENSTOCK_PROTOCOL_LINK_BACKOFF_H
#define PENSTOCK_PROTOCOL_LINK_BACKOFF_H

#include <stdint.h>

/* Returns first_us, doubled for each earlier failure in a row, but at most max_us. */
static inline int64_t backoff_us(int64_t first_us, int64_t max_us, unsigned earlier_failures)
{
    int64_t pause_us = first_us;

    for (unsigned i = 0; i < earlier_failures && pause_us > 0 && pause_us < max_us; i++)
        pause_us *= 2;
    return pause_us < max_us ? pause_us : max_us;
}

#endif
