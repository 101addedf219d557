/* Assertions for programming errors. They abort the process and are always compiled in.
 *
 * Never assert on external input: bad bytes from a socket or a disk result in an enum pst_status. */
#ifndef PENSTOCK_COMMON_BUG_H
#define PENSTOCK_COMMON_BUG_H

_Noreturn void bug_stop(const char *file, int line, const char *what);

#define BUG_ON(condition)                                                                                    \
    do {                                                                                                     \
        if (__builtin_expect(!!(condition), 0))                                                              \
            bug_stop(__FILE__, __LINE__, #condition);                                                        \
    } while (0)

#endif
