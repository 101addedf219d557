/* Acknowledgements that wait for fsync or for the ISR. */
#include "broker/partition/partition_internal.h"
#include "protocol/error_codes.h"

/* Moves the ack to `ended`. The caller holds `lock`. */
static void end_promise(struct partition_promise *promise, int16_t error, struct list *ended)
{
    list_remove(&promise->link);
    list_push_back(ended, &promise->link);
    promise->error = error;
}

/* The caller holds no lock. */
void partition_tell_ended(struct list *ended)
{
    while (!list_is_empty(ended)) {
        struct partition_promise *promise = CONTAINER_OF(ended->next, struct partition_promise, link);

        list_remove(&promise->link);
        promise->done(promise, promise->error);
    }
}

void partition_keep_promises(struct partition *partition, struct list *ended)
{
    while (!list_is_empty(&partition->promises)) {
        struct partition_promise *promise =
            CONTAINER_OF(partition->promises.next, struct partition_promise, link);

        if (promise->end_offset > partition->replication.high_watermark)
            break;
        end_promise(promise, KAFKA_NONE, ended);
    }
}

void partition_break_promises(struct partition *partition, struct list *ended)
{
    while (!list_is_empty(&partition->promises))
        end_promise(CONTAINER_OF(partition->promises.next, struct partition_promise, link),
                    KAFKA_NOT_LEADER_OR_FOLLOWER, ended);
}

void partition_end_promises(struct partition *partition)
{
    struct list ended;

    list_init(&ended);
    pthread_mutex_lock(&partition->lock);
    partition_break_promises(partition, &ended);
    pthread_mutex_unlock(&partition->lock);
    partition_tell_ended(&ended);
}

static void insert_promise(struct partition *partition, struct partition_promise *promise)
{
    struct list *after = partition->promises.previous;

    while (after != &partition->promises &&
           CONTAINER_OF(after, struct partition_promise, link)->end_offset > promise->end_offset)
        after = after->previous;
    list_insert_after(after, &promise->link);
}

static void wait_for_replicas(struct partition *partition, struct partition_promise *promise)
{
    const struct replication *replication = &partition->replication;
    int16_t error = KAFKA_NONE;
    bool waits = false;

    pthread_mutex_lock(&partition->lock);
    if (atomic_load_explicit(&partition->deleted, memory_order_relaxed) ||
        replication->role != REPLICA_LEADS || promise->leader_epoch < replication->led_since)
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    else if (replication->follower_count > 0 && replication->high_watermark < promise->end_offset)
        waits = true;
    if (waits)
        insert_promise(partition, promise);
    pthread_mutex_unlock(&partition->lock);
    if (!waits)
        promise->done(promise, error);
}

static void flushed(struct log_flush_waiter *waiter, enum pst_status status)
{
    struct partition_promise *promise = CONTAINER_OF(waiter, struct partition_promise, flush);
    struct partition *partition = promise->partition;

    partition_leave(partition, promise->visit);
    if (status == PST_OUT_OF_RANGE) /* truncated, so another broker is the leader */
        promise->done(promise, KAFKA_NOT_LEADER_OR_FOLLOWER);
    else if (status != PST_OK)
        promise->done(promise, KAFKA_KAFKA_STORAGE_ERROR);
    else if (promise->replicated && partition->env != NULL)
        wait_for_replicas(partition, promise);
    else
        promise->done(promise, KAFKA_NONE);
}

void partition_wait_safe(struct partition *partition, struct partition_promise *promise)
{
    struct log *log;

    if (!promise->synced) {
        if (promise->replicated && partition->env != NULL)
            wait_for_replicas(partition, promise);
        else
            promise->done(promise, KAFKA_NONE);
        return;
    }
    log = partition_enter(partition, &promise->visit);
    if (log == NULL) {
        promise->done(promise, KAFKA_KAFKA_STORAGE_ERROR);
        return;
    }
    promise->partition = partition;
    promise->flush.end_offset = promise->end_offset;
    promise->flush.done = flushed;
    log_flush_wait(log, &promise->flush);
}

void partition_wait_cancel(struct partition *partition, struct partition_promise *promise)
{
    struct list ended;

    list_init(&ended);
    pthread_mutex_lock(&partition->lock);
    LIST_FOR_EACH (link, &partition->promises) {
        if (link == &promise->link) /* an ack that is not in the list may already be freed */
            end_promise(promise, KAFKA_NOT_LEADER_OR_FOLLOWER, &ended);
    }
    pthread_mutex_unlock(&partition->lock);
    partition_tell_ended(&ended);
}

void partition_end_due_promises(struct partition *partition, struct list *ended)
{
    int64_t now_us;

    if (list_is_empty(&partition->promises))
        return;
    now_us = clock_monotonic_us(partition->env->clock);
    LIST_FOR_EACH (link, &partition->promises) {
        struct partition_promise *promise = CONTAINER_OF(link, struct partition_promise, link);

        if (promise->deadline_us != 0 && promise->deadline_us <= now_us)
            end_promise(promise, KAFKA_REQUEST_TIMED_OUT, ended);
    }
}
