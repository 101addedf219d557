#include "common/os/fork_guard.h"

#include "common/os/monotonic_cond.h"

#include <pthread.h>

#define FORK_WAIT_US 1000000

/* A waiting fork holds `entry`, so that new calls cannot starve it. */
static struct {
    pthread_mutex_t entry, lock;
    pthread_cond_t emptied;
    unsigned threads;
} fork_guard = {.entry = PTHREAD_MUTEX_INITIALIZER,
                .lock = PTHREAD_MUTEX_INITIALIZER,
                .emptied = PTHREAD_COND_INITIALIZER,
                .threads = 0};

static void lock_fork_guard(void)
{
    pthread_mutex_lock(&fork_guard.entry);
    pthread_mutex_lock(&fork_guard.lock);
}

static void unlock_fork_guard(void)
{
    pthread_mutex_unlock(&fork_guard.lock);
    pthread_mutex_unlock(&fork_guard.entry);
}

static void await_guarded_threads(void)
{
    int64_t deadline_us = clock_monotonic_us(&real_clock) + FORK_WAIT_US;

    lock_fork_guard();
    while (fork_guard.threads > 0 && clock_monotonic_us(&real_clock) < deadline_us)
        monotonic_cond_wait(&fork_guard.emptied, &fork_guard.lock, deadline_us);
}

/* The threads that outlasted the wait do not exist in the child. */
static void forget_guarded_threads(void)
{
    fork_guard.threads = 0;
    unlock_fork_guard();
}

void fork_guard_install(void)
{
    lock_fork_guard();
    pthread_cond_destroy(&fork_guard.emptied);
    monotonic_cond_init(&fork_guard.emptied);
    unlock_fork_guard();
    pthread_atfork(await_guarded_threads, unlock_fork_guard, forget_guarded_threads);
}

void fork_guard_enter(void)
{
    lock_fork_guard();
    fork_guard.threads++;
    unlock_fork_guard();
}

void fork_guard_leave(void)
{
    pthread_mutex_lock(&fork_guard.lock);
    if (--fork_guard.threads == 0)
        pthread_cond_signal(&fork_guard.emptied);
    pthread_mutex_unlock(&fork_guard.lock);
}
