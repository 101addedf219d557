/* Sends every call in which a thread of the broker can block to the scheduler. */
#include "common/bug.h"
#include "tests/sim/broker/scheduler.h"
#include "tests/sim/node/lockstep.h"

#include <errno.h>
#include <sched.h>
#include <semaphore.h>
#include <sys/epoll.h>
#include <unistd.h>

REDIRECTED(pthread_mutex_lock);
REDIRECTED(pthread_mutex_unlock);
REDIRECTED(pthread_rwlock_rdlock);
REDIRECTED(pthread_rwlock_wrlock);
REDIRECTED(pthread_rwlock_unlock);
REDIRECTED(pthread_cond_wait);
REDIRECTED(pthread_cond_timedwait);
REDIRECTED(pthread_cond_signal);
REDIRECTED(pthread_cond_broadcast);
REDIRECTED(sem_wait);
REDIRECTED(sem_post);
REDIRECTED(sched_yield);
REDIRECTED(usleep);
/* glibc 2.36 declares poll's array as write-only, and REDIRECTED would copy that mistake. */
__attribute__((visibility("default"))) int __real_poll(struct pollfd *fds, nfds_t count, int timeout_ms);
__attribute__((visibility("default"))) int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout_ms);

static unsigned lock_waiters;

static void await_unlock(const void *lock)
{
    lock_waiters++;
    scheduler_wait(lock, NEVER);
    lock_waiters--;
}

int __wrap_pthread_mutex_lock(pthread_mutex_t *mutex)
{
    scheduler_preempt();
    while (pthread_mutex_trylock(mutex) != 0)
        await_unlock(mutex);
    return 0;
}

int __wrap_pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    if (lock_waiters > 0)
        scheduler_wake_all(mutex);
    return __real_pthread_mutex_unlock(mutex);
}

int __wrap_pthread_rwlock_rdlock(pthread_rwlock_t *lock)
{
    while (pthread_rwlock_tryrdlock(lock) != 0)
        await_unlock(lock);
    return 0;
}

int __wrap_pthread_rwlock_wrlock(pthread_rwlock_t *lock)
{
    while (pthread_rwlock_trywrlock(lock) != 0)
        await_unlock(lock);
    return 0;
}

int __wrap_pthread_rwlock_unlock(pthread_rwlock_t *lock)
{
    if (lock_waiters > 0)
        scheduler_wake_all(lock);
    return __real_pthread_rwlock_unlock(lock);
}

static int await_signal(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t deadline_us)
{
    bool is_signaled;

    __wrap_pthread_mutex_unlock(mutex);
    is_signaled = scheduler_wait(condition, deadline_us);
    __wrap_pthread_mutex_lock(mutex);
    return is_signaled ? 0 : ETIMEDOUT;
}

int __wrap_pthread_cond_wait(pthread_cond_t *condition, pthread_mutex_t *mutex)
{
    return await_signal(condition, mutex, NEVER);
}

/* The broker's conditions use the monotonic clock. */
int __wrap_pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex,
                                  const struct timespec *until)
{
    return await_signal(condition, mutex, until->tv_sec * SECOND + until->tv_nsec / 1000);
}

int __wrap_pthread_cond_signal(pthread_cond_t *condition)
{
    scheduler_wake_one(condition);
    return 0;
}

int __wrap_pthread_cond_broadcast(pthread_cond_t *condition)
{
    scheduler_wake_all(condition);
    return 0;
}

int __wrap_sem_wait(sem_t *semaphore)
{
    while (sem_trywait(semaphore) != 0)
        scheduler_wait(semaphore, NEVER);
    return 0;
}

int __wrap_sem_post(sem_t *semaphore)
{
    scheduler_wake_all(semaphore);
    return __real_sem_post(semaphore);
}

int __wrap_sched_yield(void)
{
    scheduler_sleep(MS);
    return 0;
}

int __wrap_usleep(useconds_t duration_us)
{
    scheduler_sleep(duration_us);
    return 0;
}

static int64_t deadline_after(int timeout_ms)
{
    return timeout_ms < 0 ? NEVER : now_us() + timeout_ms * MS;
}

/* No caller reads `revents`. */
int __wrap_poll(struct pollfd *fds, nfds_t count, int timeout_ms)
{
    BUG_ON(count != 1);
    return scheduler_wait_for_fd(fds->fd, fds->events, deadline_after(timeout_ms)) ||
           __real_poll(fds, count, 0) > 0;
}

/* The linker cannot redirect the calls of libevent, so this replaces the C library's function. */
__attribute__((visibility("default"))) int epoll_wait(int fd, struct epoll_event *events, int count,
                                                      int timeout_ms)
{
    scheduler_wait_for_fd(fd, POLLIN, deadline_after(timeout_ms));
    return epoll_pwait(fd, events, count, 0, NULL);
}
