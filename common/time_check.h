/* Lets the owner of a long computation pause or end it, however deep in the code it is. Thread: the owner. */
#ifndef PENSTOCK_COMMON_TIME_CHECK_H
#define PENSTOCK_COMMON_TIME_CHECK_H

#include <stdbool.h>
#include <stddef.h>

#define TIME_CHECK_BYTES 4096u /* of work between two calls of goes_on */

struct time_check {
    bool (*goes_on)(struct time_check *check); /* may block */
    bool is_over;                              /* goes_on has returned false; only the owner clears it */
    size_t bytes;                              /* since the last call of goes_on */
    size_t total_bytes;                        /* of all the work */
};

/* Counts work that costs about as much as reading `bytes`. Returns false if the computation must end. Accepts
 * NULL, which never ends one. */
static inline bool time_check_add(struct time_check *check, size_t bytes)
{
    if (check == NULL)
        return true;
    check->bytes += bytes;
    check->total_bytes += bytes;
    if (check->bytes >= TIME_CHECK_BYTES && !check->is_over) {
        check->bytes = 0;
        check->is_over = !check->goes_on(check);
    }
    return !check->is_over;
}

#endif
