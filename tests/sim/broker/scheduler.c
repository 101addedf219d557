#include "tests/sim/broker/scheduler.h"

#include "common/bug.h"
#include "common/os/mailbox.h"
#include "tests/sim/node/lockstep.h"

#include <errno.h>
#include <sched.h>
#include <semaphore.h>

#define THREADS_MAX 128
#define STACK_BYTES (1u << 20)

REDIRECTED(pthread_create);
REDIRECTED(pthread_join);
REDIRECTED(poll);
REDIRECTED(mailbox_wait);
REDIRECTED(sem_wait);
REDIRECTED(sem_post);

static struct thread {
    enum { THREAD_FREE, THREAD_READY, THREAD_WAITING, THREAD_ENDED } state;
    pthread_t id;
    void *(*main)(void *arg);
    void *arg;
    sem_t turn;
    const void *object;
    struct pollfd polled;    /* without events unless the thread waits for a descriptor */
    struct mailbox *awaited; /* NULL unless the thread waits for mail */
    int64_t deadline_us;
    bool was_woken;
    bool is_never_preempted;
} threads[THREADS_MAX];
static struct thread *threads_end = threads;
static struct thread *current;

#define FOR_EACH_THREAD(name) for (struct thread *name = threads; name < threads_end; name++)

void scheduler_begin(void)
{
    cpu_set_t cpus;

    /* A switch between threads is several times cheaper on one CPU. */
    CPU_ZERO(&cpus);
    CPU_SET((size_t)sched_getcpu(), &cpus);
    sched_setaffinity(0, sizeof cpus, &cpus);
    /* A thread that is woken must not interrupt the one that is about to wait. */
    sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){0});
    current = threads_end++;
    current->state = THREAD_READY;
    sem_init(&current->turn, 0, 0);
}

bool scheduler_has_begun(void)
{
    return current != NULL;
}

static void wake(struct thread *thread)
{
    thread->state = THREAD_READY;
    thread->was_woken = true;
}

/* The descriptors are eventfds and socket pairs, which are ready as soon as the write has returned. */
static void wake_polling_threads(void)
{
    struct pollfd fds[THREADS_MAX] = {0};
    struct thread *owners[THREADS_MAX];
    nfds_t count = 0;

    FOR_EACH_THREAD (thread) {
        if (thread->state == THREAD_WAITING && thread->awaited != NULL &&
            __real_mailbox_wait(thread->awaited, 0))
            wake(thread);
        if (thread->state == THREAD_WAITING && thread->polled.events != 0) {
            owners[count] = thread;
            fds[count++] = thread->polled;
        }
    }
    while (count > 0 && __real_poll(fds, count, 0) < 0)
        BUG_ON(errno != EINTR);
    for (nfds_t i = 0; i < count; i++) {
        if (fds[i].revents != 0)
            wake(owners[i]);
    }
}

static bool is_any_thread_ready(void)
{
    FOR_EACH_THREAD (thread) {
        if (thread->state == THREAD_READY)
            return true;
    }
    return false;
}

static struct thread *choose_thread(void)
{
    if (!is_any_thread_ready() || dice_hit(&run->chance, 3))
        wake_polling_threads();
    for (int64_t time_us = now_us();; run->clock.now_us = time_us) {
        struct thread *ready[THREADS_MAX];
        int64_t next_us = NEVER;
        uint32_t count = 0;

        FOR_EACH_THREAD (thread) {
            if (thread->state == THREAD_WAITING && thread->deadline_us <= time_us)
                thread->state = THREAD_READY;
            if (thread->state == THREAD_READY)
                ready[count++] = thread;
            else if (thread->state == THREAD_WAITING && thread->deadline_us < next_us)
                next_us = thread->deadline_us;
        }
        if (count > 0)
            return ready[dice_roll(&run->chance, count)];
        if (next_us - run->life_began_us > 3600 * SECOND)
            finding("stuck", "the broker has not stopped within an hour");
        time_us = next_us;
    }
}

static void await_turn(struct thread *own)
{
    while (__real_sem_wait(&own->turn) != 0)
        continue;
}

static void switch_threads(void)
{
    struct thread *own = current;
    bool has_ended = own->state == THREAD_ENDED;
    int error = errno;

    current = choose_thread();
    run_digest((uint64_t)(run->clock.now_us * THREADS_MAX + (current - threads)));
    if (current != own) {
        __real_sem_post(&current->turn);
        if (!has_ended)
            await_turn(own);
    }
    errno = error;
}

bool scheduler_wait(const void *object, int64_t deadline_us)
{
    current->state = THREAD_WAITING;
    current->object = object;
    current->deadline_us = deadline_us;
    current->was_woken = false;
    switch_threads();
    current->polled.events = 0;
    current->awaited = NULL;
    return current->was_woken;
}

bool scheduler_wait_for_fd(int fd, short events, int64_t deadline_us)
{
    current->polled = (struct pollfd){.fd = fd, .events = events};
    return scheduler_wait(NULL, deadline_us);
}

bool __wrap_mailbox_wait(struct mailbox *box, int timeout_ms)
{
    current->awaited = box;
    return scheduler_wait(NULL, timeout_ms < 0 ? NEVER : now_us() + timeout_ms * MS) ||
           __real_mailbox_wait(box, 0);
}

void scheduler_sleep(int64_t duration_us)
{
    scheduler_wait(NULL, now_us() + duration_us);
}

void scheduler_wake_one(const void *object)
{
    FOR_EACH_THREAD (thread) {
        if (thread->state == THREAD_WAITING && thread->object == object) {
            wake(thread);
            return;
        }
    }
}

void scheduler_wake_all(const void *object)
{
    FOR_EACH_THREAD (thread) {
        if (thread->state == THREAD_WAITING && thread->object == object)
            wake(thread);
    }
}

void scheduler_preempt(void)
{
    if (current != NULL && !current->is_never_preempted && dice_hit(&run->chance, 64))
        scheduler_sleep(dice_hit(&run->chance, 4) ? dice_roll(&run->chance, 10 * MS) : 0);
}

void scheduler_never_preempt(void)
{
    current->is_never_preempted = true;
}

static void *run_thread(void *arg)
{
    struct thread *own = arg;
    void *result;

    await_turn(own);
    result = own->main(own->arg);
    own->state = THREAD_ENDED;
    scheduler_wake_all(own);
    switch_threads();
    return result;
}

int __wrap_pthread_create(pthread_t *ret, const pthread_attr_t *attributes, void *(*start)(void *), void *arg)
{
    struct thread *thread = threads;
    pthread_attr_t small;

    (void)attributes;
    while (thread->state != THREAD_FREE)
        BUG_ON(++thread == threads + THREADS_MAX);
    threads_end += thread == threads_end;
    *thread = (struct thread){.state = THREAD_READY, .main = start, .arg = arg};
    sem_init(&thread->turn, 0, 0);
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, STACK_BYTES);
    BUG_ON(__real_pthread_create(&thread->id, &small, run_thread, thread) != 0);
    pthread_attr_destroy(&small);
    *ret = thread->id;
    return 0;
}

int __wrap_pthread_join(pthread_t id, void **ret)
{
    struct thread *thread = threads + 1;

    while (thread->state == THREAD_FREE || !pthread_equal(thread->id, id))
        BUG_ON(++thread == threads_end);
    while (thread->state != THREAD_ENDED)
        scheduler_wait(thread, NEVER);
    *thread = (struct thread){.state = THREAD_FREE};
    return __real_pthread_join(id, ret);
}
