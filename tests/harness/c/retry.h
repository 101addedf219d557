/* Defines glibc's TEMP_FAILURE_RETRY for musl. It repeats a system call that a signal has interrupted. */
#ifndef PENSTOCK_TESTS_HARNESS_C_RETRY_H
#define PENSTOCK_TESTS_HARNESS_C_RETRY_H

#include <errno.h>
#include <unistd.h>

#ifndef TEMP_FAILURE_RETRY
#define TEMP_FAILURE_RETRY(call)                                                                             \
    __extension__({                                                                                          \
        long returned;                                                                                       \
        while ((returned = (call)) < 0 && errno == EINTR)                                                    \
            continue;                                                                                        \
        returned;                                                                                            \
    })
#endif

#endif
