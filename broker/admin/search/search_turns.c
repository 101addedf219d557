#include "broker/admin/search/search_turns.h"

#include "common/os/clock.h"

#include <pthread.h>
#include <unistd.h>

#define WAIT_US_MAX 999999

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t turn_ended = PTHREAD_COND_INITIALIZER;
static uint64_t requested; /* turns since startup; protected by `lock` */
static uint64_t ended;

int64_t search_turn_begin(void)
{
    uint64_t ticket;

    pthread_mutex_lock(&lock);
    ticket = requested++;
    while (ticket >= ended + SEARCH_TURNS)
        pthread_cond_wait(&turn_ended, &lock);
    pthread_mutex_unlock(&lock);
    return clock_monotonic_us(&real_clock);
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
