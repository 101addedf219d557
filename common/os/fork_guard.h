/* Makes fork() wait while a thread is in a call that takes process-wide locks, such as getaddrinfo.  The
 * child would inherit such a lock as held, and hang in its own first call.  The wait ends after a second,
 * because a lookup can hang.  Any thread. */
#ifndef PENSTOCK_COMMON_OS_FORK_GUARD_H
#define PENSTOCK_COMMON_OS_FORK_GUARD_H

/* Call at most once.  Until then, fork() does not wait. */
void fork_guard_install(void);
/* Between these two, a thread must not fork, enter again, or call the application. */
void fork_guard_enter(void);
void fork_guard_leave(void);

#endif
