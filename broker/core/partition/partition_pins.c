/* Pins are counted in one of two counters. After an exchange, a pin_wait directs new pins to one counter
 * until the other has reached zero, and then the other way round. A thread that increments a counter
 * afterwards loads the log after incrementing, and so gets the new one. */
#include "broker/core/partition/partition_pins.h"

#include "broker/core/log/lost_end.h"
#include "broker/core/partition/partition_internal.h"

/* Guards `queued_waits`. Only the pool's lock is taken under it, so a thread may unpin under any lock. */
static pthread_mutex_t waits_lock = PTHREAD_MUTEX_INITIALIZER;
static struct list queued_waits = {.next = &queued_waits, .previous = &queued_waits};
static _Atomic unsigned unfinished_waits; /* written under waits_lock */
static pthread_cond_t wait_finished = PTHREAD_COND_INITIALIZER;

struct log *partition_pin_any_log(struct partition *partition, unsigned *ret_pin)
{
    unsigned pin = atomic_load(&partition->next_pin);
    struct log *log;

    atomic_fetch_add(&partition->pins[pin], 1);
    log = atomic_load(&partition->log);
    *ret_pin = pin;
    if (log == NULL)
        partition_unpin_log(partition, pin);
    return log;
}

struct log *partition_pin_log(struct partition *partition, unsigned *ret_pin)
{
    struct log *log = partition_pin_any_log(partition, ret_pin);

    if (log == NULL || (!log_is_offline(log) && !log_is_short(log)))
        return log;
    partition_unpin_log(partition, *ret_pin);
    return NULL;
}

/* Returns true, and dequeues the wait, once both counters have been zero. The caller holds waits_lock. */
static bool advance_pin_wait(struct pin_wait *wait)
{
    struct partition *partition = wait->partition;

    for (; wait->counter < 2; wait->counter++) {
        atomic_store(&partition->next_pin, wait->counter ^ 1);
        if (atomic_load(&partition->pins[wait->counter]) > 0)
            return false;
    }
    list_remove(&wait->link);
    atomic_fetch_sub(&partition->pin_wait_count, 1);
    return true;
}

void partition_unpin_log(struct partition *partition, unsigned pin)
{
    if (atomic_fetch_sub(&partition->pins[pin], 1) != 1 || atomic_load(&partition->pin_wait_count) == 0)
        return;
    pthread_mutex_lock(&waits_lock);
    LIST_FOR_EACH (link, &queued_waits) {
        struct pin_wait *wait = CONTAINER_OF(link, struct pin_wait, link);

        if (wait->partition == partition && advance_pin_wait(wait))
            workers_submit(wait->pool, &wait->job);
    }
    pthread_mutex_unlock(&waits_lock);
}

struct log *partition_log(const struct partition *partition)
{
    return atomic_load_explicit(&partition->log, memory_order_relaxed);
}

struct log *partition_exchange_log(struct partition *partition, struct log *log)
{
    struct log *before = partition_swap_log(partition, log);

    partition_notify(partition);
    return before;
}

static void finish_pin_wait(struct worker_job *job)
{
    struct pin_wait *wait = CONTAINER_OF(job, struct pin_wait, job);
    struct partition *partition = wait->partition;

    partition_publish_high_watermark(partition);
    wait->done(wait);
    partition_unref(partition);
    pthread_mutex_lock(&waits_lock);
    atomic_fetch_sub(&unfinished_waits, 1);
    pthread_cond_broadcast(&wait_finished);
    pthread_mutex_unlock(&waits_lock);
}

bool partition_await_unpinned(struct partition *partition, struct pin_wait *wait)
{
    bool is_unpinned;

    wait->partition = partition;
    wait->counter = 0;
    wait->job = (struct worker_job){.run = finish_pin_wait};
    pthread_mutex_lock(&waits_lock);
    list_push_back(&queued_waits, &wait->link);
    atomic_fetch_add(&partition->pin_wait_count, 1);
    is_unpinned = advance_pin_wait(wait);
    if (!is_unpinned) {
        partition_ref(partition);
        atomic_fetch_add(&unfinished_waits, 1);
    }
    pthread_mutex_unlock(&waits_lock);
    if (is_unpinned)
        partition_publish_high_watermark(partition);
    return is_unpinned;
}

bool pin_waits_are_done(void)
{
    return atomic_load(&unfinished_waits) == 0;
}

void pin_waits_drain(void)
{
    pthread_mutex_lock(&waits_lock);
    while (!pin_waits_are_done())
        pthread_cond_wait(&wait_finished, &waits_lock);
    pthread_mutex_unlock(&waits_lock);
}
