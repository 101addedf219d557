#include "common/os/fork_guard.h"

#include <pthread.h>

/* A waiting fork holds `entry`, so that new calls cannot starve it. */
static struct {
    pthread_mutex_t entry, lock;
    pthread_cond_t emptied;
    unsigned threads;
} fork_guard = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, 0};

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
    lock_fork_guard();
    while (fork_guard.threads > 0)
        pthread_cond_wait(&fork_guard.emptied, &fork_guard.lock);
}

void fork_guard_install(void)
{
    pthread_atfork(await_guarded_threads, unlock_fork_guard, unlock_fork_guard);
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
