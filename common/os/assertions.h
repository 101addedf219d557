/* Assertions that only a sanitizer's build and `make ASSERTIONS=yes` check. Other builds compile their
 * arguments, but evaluate nothing. BUG_ON in common/bug.h is for what every build must check. */
#ifndef PENSTOCK_COMMON_OS_ASSERTIONS_H
#define PENSTOCK_COMMON_OS_ASSERTIONS_H

#include "common/bug.h"

#include <stdbool.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define ASSERTIONS_ENABLED 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define ASSERTIONS_ENABLED 1
#endif
#endif
#ifndef ASSERTIONS_ENABLED
#define ASSERTIONS_ENABLED 0
#endif

#define ASSERT(condition)                                                                                    \
    do {                                                                                                     \
        if (ASSERTIONS_ENABLED && !(condition))                                                              \
            bug_stop(__FILE__, __LINE__, "expected " #condition);                                            \
    } while (0)

/* A thread declares each object that it owns, such as its loop. Before it ends, it declares NULL, which gives
 * them all up. All threads of a pool own their struct workers. */
#define THREAD_OWNS(object)  (ASSERTIONS_ENABLED ? thread_set_owned(object) : (void)0)
/* Fails if other threads own the object and the caller does not. An object has no owner before its thread
 * starts and after it ends, so any thread may then set it up or free it. */
#define ASSERT_OWNER(object) ASSERT(thread_may_use(object))

/* These are for the macros above. */
void thread_set_owned(const void *object);
bool thread_may_use(const void *object);

#endif
