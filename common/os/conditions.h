/* The lasting faults of this process that only the code which meets them can see, such as a file that it has
 * refused. That code raises a condition, and clears it when the fault ends. A health check lists them.
 *
 * Times are monotonic. Any thread; one leaf lock guards all conditions, and nothing is allocated. */
#ifndef PENSTOCK_COMMON_OS_CONDITIONS_H
#define PENSTOCK_COMMON_OS_CONDITIONS_H

#include "common/list.h"
#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

#define CONDITION_TEXT_BYTES 512 /* a longer text is cut */
#define CONDITION_LASTING_US INT64_C(60000000)

/* A zeroed condition is clear. Its owner must clear it before freeing it. The fields are private. */
struct condition {
    struct list link;
    bool is_listed;
    bool recurs;
    int kind;
    int64_t first_us;
    int64_t last_us;
    char text[CONDITION_TEXT_BYTES];
};

/* The condition holds until it is cleared. `kind` is passed on to the reader. */
void condition_raise(struct condition *condition, int kind, const char *format, ...) PRINTF_LIKE(3, 4);
/* Notes one case of a fault whose end nobody sees. The condition holds once the cases have gone on for
 * CONDITION_LASTING_US, and ends when there has been none for half of that time. */
void condition_recur(struct condition *condition, int64_t now_us, int kind, const char *format, ...)
    PRINTF_LIKE(4, 5);
void condition_clear(struct condition *condition);

/* Calls fn, with the lock held, for each condition that holds. `text` is valid during the call. */
void conditions_each(int64_t now_us, void (*fn)(void *arg, int kind, const char *text), void *arg);

#endif
