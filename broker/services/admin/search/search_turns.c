#include "broker/services/admin/search/search_turns.h"

#include "common/minmax.h"
#include "common/os/memory.h"
#include "common/os/monotonic_cond.h"

#include <unistd.h>

#define PACE_US_MAX 999999

static pthread_once_t turns_once = PTHREAD_ONCE_INIT;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards both lists */
static pthread_cond_t turns_changed;
static unsigned cpu_count;
static struct list running = {.next = &running, .previous = &running};
static struct list waiting = {.next = &waiting, .previous = &waiting};

static void init_turns(void)
{
    monotonic_cond_init(&turns_changed);
    cpu_count = cpu_count_allowed();
}

static struct search_turn *turn_at(struct list *link)
{
    return CONTAINER_OF(link, struct search_turn, link);
}

static unsigned count_turns_of(struct str user)
{
    unsigned count = 0;

    LIST_FOR_EACH (link, &running) {
        if (str_equal(turn_at(link)->user, user))
            count++;
    }
    return count;
}

/* Returns the first waiting search whose user may have another turn, or NULL. */
static struct search_turn *next_turn(void)
{
    LIST_FOR_EACH (link, &waiting) {
        if (count_turns_of(turn_at(link)->user) < SEARCH_TURNS)
            return turn_at(link);
    }
    return NULL;
}

/* Returns the time from which a turn is free, even if none is ended. `running` is sorted by began_us. */
static int64_t turn_free_at_us(void)
{
    struct list *link = &running;

    for (unsigned i = 0; i < SEARCH_TURNS; i++) {
        link = link->previous;
        if (link == &running)
            return 0;
    }
    return turn_at(link)->began_us + SEARCH_TURN_US;
}

/* Moves the user's waiting searches behind all others. */
static void requeue_searches_of(struct str user)
{
    struct list moved;

    list_init(&moved);
    LIST_FOR_EACH (link, &waiting) {
        if (str_equal(turn_at(link)->user, user)) {
            list_remove(link);
            list_push_back(&moved, link);
        }
    }
    LIST_FOR_EACH (link, &moved) {
        list_remove(link);
        list_push_back(&waiting, link);
    }
}

void search_turn_begin(struct search_turn *turn)
{
    pthread_once(&turns_once, init_turns);
    pthread_mutex_lock(&lock);
    list_push_back(&waiting, &turn->link);
    for (;;) {
        int64_t due_us = next_turn() == turn ? turn_free_at_us() : INT64_MAX;

        turn->began_us = clock_monotonic_us(&real_clock);
        if (turn->began_us >= due_us)
            break;
        monotonic_cond_wait(&turns_changed, &lock, due_us);
    }
    list_remove(&turn->link);
    list_push_back(&running, &turn->link);
    requeue_searches_of(turn->user);
    pthread_cond_broadcast(&turns_changed);
    pthread_mutex_unlock(&lock);
}

void search_turn_end(struct search_turn *turn)
{
    pthread_mutex_lock(&lock);
    list_remove(&turn->link);
    requeue_searches_of(turn->user);
    pthread_cond_broadcast(&turns_changed);
    pthread_mutex_unlock(&lock);
}

static size_t count_searches_in(struct list *searches)
{
    size_t count = 0;

    LIST_FOR_EACH (link, searches)
        count++;
    return count;
}

static bool searches_leave_a_cpu_free(void)
{
    size_t count;

    pthread_mutex_lock(&lock);
    count = count_searches_in(&running) + count_searches_in(&waiting);
    pthread_mutex_unlock(&lock);
    return min_size(count, SEARCH_TURNS) < cpu_count;
}

void search_turn_pace(int64_t since_us, uint64_t read_bytes, uint64_t cold_bytes)
{
    uint64_t limited_bytes = searches_leave_a_cpu_free() ? cold_bytes : read_bytes;
    int64_t due_us = since_us + (int64_t)limited_bytes * 1000000 / SEARCH_BYTES_PER_SECOND;
    int64_t wait_us = due_us - clock_monotonic_us(&real_clock);

    if (wait_us > 0) /* a throttle */
        usleep((useconds_t)(wait_us > PACE_US_MAX ? PACE_US_MAX : wait_us));
}

unsigned search_turns_waiting(void)
{
    unsigned count;

    pthread_mutex_lock(&lock);
    count = (unsigned)count_searches_in(&waiting);
    pthread_mutex_unlock(&lock);
    return count;
}
