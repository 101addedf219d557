/* Binary search in a sorted array.  Any thread. */
#ifndef PENSTOCK_COMMON_BISECT_H
#define PENSTOCK_COMMON_BISECT_H

#include <stddef.h>

/* Sets `index`, a size_t variable, to the first index below `count` at which `is_before` is false, or to
 * `count` if there is none.  `is_before` is an expression of `index` that is true for the first elements, and
 * false for all the others.  Unlike bsearch, this also finds the place of a missing element. */
#define BISECT(index, count, is_before)                                                                      \
    do {                                                                                                     \
        size_t bisect_low = 0, bisect_high = (count);                                                        \
                                                                                                             \
        while (bisect_low < bisect_high) {                                                                   \
            (index) = bisect_low + (bisect_high - bisect_low) / 2;                                           \
            if (is_before)                                                                                   \
                bisect_low = (index) + 1;                                                                    \
            else                                                                                             \
                bisect_high = (index);                                                                       \
        }                                                                                                    \
        (index) = bisect_low;                                                                                \
    } while (0)

#endif
