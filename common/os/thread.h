/* Starts threads that never receive the application's signals. */
#ifndef PENSTOCK_COMMON_OS_THREAD_H
#define PENSTOCK_COMMON_OS_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

/* Like pthread_create, but the new thread has every signal blocked. The caller's mask is unchanged.
 * Returns false if the thread could not be created. */
static inline bool thread_start_without_signals(pthread_t *ret, void *(*run)(void *), void *arg)
{
    sigset_t all, before;
    bool started;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    started = pthread_create(ret, NULL, run, arg) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return started;
}

/* Returns the CPU time of the calling thread. */
static inline int64_t thread_cpu_us(void)
{
    struct timespec time = {0};

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return time.tv_sec * INT64_C(1000000) + time.tv_nsec / 1000;
}

#endif
