/* Starts threads. */
#ifndef PENSTOCK_COMMON_OS_THREAD_H
#define PENSTOCK_COMMON_OS_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

/* This is glibc's usual size. musl's default of 128 KiB is too small for the recursive parsers. */
#define THREAD_STACK_BYTES_MIN (8u << 20)

/* Like pthread_create, but the stack has at least THREAD_STACK_BYTES_MIN of address space. Returns false if
 * the thread could not be created. */
static inline bool thread_start(pthread_t *ret, void *(*run)(void *), void *arg)
{
    pthread_attr_t attributes;
    size_t stack_bytes;
    bool started;

    if (pthread_attr_init(&attributes) != 0)
        return false;
    if (pthread_attr_getstacksize(&attributes, &stack_bytes) != 0 || stack_bytes < THREAD_STACK_BYTES_MIN)
        pthread_attr_setstacksize(&attributes, THREAD_STACK_BYTES_MIN);
    started = pthread_create(ret, &attributes, run, arg) == 0;
    pthread_attr_destroy(&attributes);
    return started;
}

/* Like thread_start, but the new thread has every signal blocked. The caller's mask is unchanged.
 * Returns false if the thread could not be created. */
static inline bool thread_start_without_signals(pthread_t *ret, void *(*run)(void *), void *arg)
{
    sigset_t all, before;
    bool started;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    started = thread_start(ret, run, arg);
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
