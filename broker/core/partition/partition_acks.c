/* Acknowledgements that wait for fsync or for the ISR. */
#include "broker/core/partition/partition_internal.h"
#include "common/os/assertions.h"
#include "protocol/error_codes.h"

/* Moves the ack to `ended`. The caller holds `lock`. */
static void finish_pending_ack(struct pending_ack *ack, enum kafka_error error, struct list *ended)
{
    list_remove(&ack->link);
    list_push_back(ended, &ack->link);
    ack->error = error;
}

/* The caller holds no lock. */
void partition_run_ack_callbacks(struct list *ended)
{
    while (!list_is_empty(ended)) {
        struct pending_ack *ack = CONTAINER_OF(ended->next, struct pending_ack, link);

        list_remove(&ack->link);
        ack->done(ack, ack->error);
    }
}

void partition_complete_acks(struct partition *partition, struct list *ended)
{
    while (!list_is_empty(&partition->pending_acks)) {
        struct pending_ack *ack = CONTAINER_OF(partition->pending_acks.next, struct pending_ack, link);

        if (ack->end_offset > partition->replication.high_watermark)
            break;
        finish_pending_ack(ack, KAFKA_NONE, ended);
    }
}

void partition_fail_acks(struct partition *partition, struct list *ended)
{
    while (!list_is_empty(&partition->pending_acks))
        finish_pending_ack(CONTAINER_OF(partition->pending_acks.next, struct pending_ack, link),
                           KAFKA_NOT_LEADER_OR_FOLLOWER, ended);
}

void partition_cancel_all_acks(struct partition *partition)
{
    struct list ended;

    list_init(&ended);
    pthread_mutex_lock(&partition->lock);
    partition_fail_acks(partition, &ended);
    pthread_mutex_unlock(&partition->lock);
    partition_run_ack_callbacks(&ended);
}

void partition_assert_invariants(const struct partition *partition)
{
    const struct replication *replication = &partition->replication;
    int64_t previous_end = 0;

    ASSERT(partition->env == NULL || !partition->is_led || replication->role == REPLICA_LEADER);
    LIST_FOR_EACH (link, &partition->pending_acks) {
        const struct pending_ack *ack = CONTAINER_OF(link, struct pending_ack, link);

        /* Another leader may have replaced the records of an ack from an earlier leadership. */
        ASSERT(replication->role == REPLICA_LEADER && ack->leader_epoch >= replication->led_since);
        ASSERT(ack->end_offset > replication->high_watermark);
        ASSERT(ack->end_offset >= previous_end);
        previous_end = ack->end_offset;
    }
}

static void insert_pending_ack(struct partition *partition, struct pending_ack *ack)
{
    struct list *after = partition->pending_acks.previous;

    while (after != &partition->pending_acks &&
           CONTAINER_OF(after, struct pending_ack, link)->end_offset > ack->end_offset)
        after = after->previous;
    list_insert_after(after, &ack->link);
}

static void wait_for_replicas(struct partition *partition, struct pending_ack *ack)
{
    const struct replication *replication = &partition->replication;
    enum kafka_error error = KAFKA_NONE;
    bool waits = false;

    pthread_mutex_lock(&partition->lock);
    if (atomic_load_explicit(&partition->deleted, memory_order_relaxed) ||
        replication->role != REPLICA_LEADER || ack->leader_epoch < replication->led_since)
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    else if (replication->follower_count > 0 && replication->high_watermark < ack->end_offset)
        waits = true;
    if (waits)
        insert_pending_ack(partition, ack);
    if (ASSERTIONS_ENABLED)
        partition_assert_invariants(partition);
    pthread_mutex_unlock(&partition->lock);
    if (!waits)
        ack->done(ack, error);
}

static void flushed(struct log_flush_waiter *waiter, enum pst_status status)
{
    struct pending_ack *ack = CONTAINER_OF(waiter, struct pending_ack, flush);
    struct partition *partition = ack->partition;

    partition_unpin_log(partition, ack->pin);
    if (status == PST_OUT_OF_RANGE) /* truncated, so another broker is the leader */
        ack->done(ack, KAFKA_NOT_LEADER_OR_FOLLOWER);
    else if (status != PST_OK)
        ack->done(ack, KAFKA_KAFKA_STORAGE_ERROR);
    else if (ack->replicated && partition->env != NULL)
        wait_for_replicas(partition, ack);
    else
        ack->done(ack, KAFKA_NONE);
}

void partition_await_ack(struct partition *partition, struct pending_ack *ack)
{
    struct log *log;

    if (!ack->synced) {
        if (ack->replicated && partition->env != NULL)
            wait_for_replicas(partition, ack);
        else
            ack->done(ack, KAFKA_NONE);
        return;
    }
    log = partition_pin_log(partition, &ack->pin);
    if (log == NULL) {
        ack->done(ack, partition->deleted ? KAFKA_NOT_LEADER_OR_FOLLOWER : KAFKA_KAFKA_STORAGE_ERROR);
        return;
    }
    ack->partition = partition;
    ack->flush = (struct log_flush_waiter){
        .end_offset = ack->end_offset, .until_readable = ack->until_readable, .done = flushed};
    log_flush_wait(log, &ack->flush);
}

void partition_cancel_ack(struct partition *partition, struct pending_ack *ack)
{
    struct list ended;

    list_init(&ended);
    pthread_mutex_lock(&partition->lock);
    LIST_FOR_EACH (link, &partition->pending_acks) {
        if (link == &ack->link) /* an ack that is not in the list may already be freed */
            finish_pending_ack(ack, KAFKA_NOT_LEADER_OR_FOLLOWER, &ended);
    }
    pthread_mutex_unlock(&partition->lock);
    partition_run_ack_callbacks(&ended);
}

void partition_expire_acks(struct partition *partition, struct list *ended)
{
    int64_t now_us;

    if (list_is_empty(&partition->pending_acks))
        return;
    now_us = clock_monotonic_us(partition->env->clock);
    LIST_FOR_EACH (link, &partition->pending_acks) {
        struct pending_ack *ack = CONTAINER_OF(link, struct pending_ack, link);

        if (ack->deadline_us != 0 && ack->deadline_us <= now_us)
            finish_pending_ack(ack, KAFKA_REQUEST_TIMED_OUT, ended);
    }
}
