#include "broker/admin/search/search_turns.h"

#include <pthread.h>
#include <sched.h>
#include <stdbool.h>
#include <sys/syscall.h>
#include <unistd.h>

#define WAIT_US_MAX       999999
#define YIELD_EVERY_US    40
#define SLOW_YIELD_US     1000      /* a longer yield means that something else keeps the CPU busy */
#define SLOW_YIELD_FACTOR 10        /* such yields take at most a tenth of a search's time */
#define TIME_SLICE_NS     100000000 /* the longest that Linux allows */

/* The first version of the kernel's struct sched_attr, which Debian 12's C library does not declare. */
struct scheduling {
    uint32_t size;
    uint32_t policy;
    uint64_t flags;
    int32_t nice;
    uint32_t priority;
    uint64_t runtime_ns;
    uint64_t deadline_ns;
    uint64_t period_ns;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t turn_ended = PTHREAD_COND_INITIALIZER;
static uint64_t requested; /* turns since startup; protected by `lock` */
static uint64_t ended;

/* From Linux 6.12 on, a thread that wakes up preempts one with a longer time slice. An event loop therefore
 * need not wait for a search on its CPU. A lower priority would instead starve a search that holds a lock. */
static void lengthen_time_slice(void)
{
    static _Thread_local bool is_done;
    struct scheduling scheduling = {0};

    if (is_done)
        return;
    is_done = true;
    if (syscall(SYS_sched_getattr, 0, &scheduling, sizeof scheduling, 0) != 0 ||
        scheduling.policy != SCHED_OTHER)
        return;
    scheduling.runtime_ns = TIME_SLICE_NS;
    (void)syscall(SYS_sched_setattr, 0, &scheduling, 0);
}

int64_t search_turn_begin(void)
{
    uint64_t ticket;

    lengthen_time_slice();
    pthread_mutex_lock(&lock);
    ticket = requested++;
    while (ticket >= ended + SEARCH_TURNS)
        pthread_cond_wait(&turn_ended, &lock);
    pthread_mutex_unlock(&lock);
    return clock_monotonic_us(&real_clock);
}

/* Linux does not let an event loop preempt if that has just had its share of the CPU. The loop would then
 * wait for the next timer tick. */
int64_t search_turn_yield(const struct clock *clock, int64_t now_us)
{
    int64_t waited_us;

    sched_yield();
    waited_us = clock_monotonic_us(clock) - now_us;
    return now_us + waited_us + (waited_us < SLOW_YIELD_US ? YIELD_EVERY_US : SLOW_YIELD_FACTOR * waited_us);
}

void search_turn_end(int64_t began_us, uint64_t read_bytes)
{
    int64_t wait_us =
        began_us + (int64_t)read_bytes * 1000000 / SEARCH_BYTES_PER_SECOND - clock_monotonic_us(&real_clock);

    if (wait_us > 0)
        usleep((useconds_t)(wait_us > WAIT_US_MAX ? WAIT_US_MAX : wait_us));
    pthread_mutex_lock(&lock);
    ended++;
    pthread_cond_broadcast(&turn_ended);
    pthread_mutex_unlock(&lock);
}
