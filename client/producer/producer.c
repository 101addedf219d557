/* The application's side of the producer: accepts records, and waits for metadata, buffer space
 * and results. */
#include "client/producer/producer.h"

#include "client/core/call.h"
#include "common/always_inline.h"
#include "common/minmax.h"
#include "common/os/monotonic_cond.h"

#include <stdlib.h>

#define RECORD_HEADERS_MAX     100000u
#define ABORT_MS               5000         /* for aborting an open transaction in pst_producer_free */
#define NUMBER_STEP            (1ull << 32) /* leaves numbers for the parts of a split batch */

#define SOFT_LIMIT_FIRST_BYTES (4u << 20)
#define SOFT_LIMIT_STEP_BYTES  (1u << 20)
#define SOFT_LIMIT_WAIT_US     20000

/* ---- waking and waiting ---- */

static void deliver_producer_wake(struct mail *mail)
{
    struct pst_producer *producer = CONTAINER_OF(mail, struct pst_producer, wake);

    atomic_store(&producer->wake_posted, false);
    producer_pump(producer);
}

void producer_wake(struct pst_producer *producer)
{
    if (!atomic_exchange(&producer->wake_posted, true))
        reactor_post(&producer->client->reactor, &producer->wake);
}

bool producer_wait_progress(struct pst_producer *producer, int64_t deadline_us)
{
    if (reactor_is_here(&producer->client->reactor) || client_now_us(producer->client) >= deadline_us)
        return false;
    monotonic_cond_wait(&producer->progress, &producer->lock, deadline_us);
    return true;
}

pst_err_t producer_check_blocking_call(const struct pst_producer *producer, struct pst_error *error)
{
    if (producer == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "producer must be given");
    return client_check_blocking(producer->client, error);
}

static void producer_refused(struct cluster_listener *listener, pst_err_t code, const char *text)
{
    struct pst_producer *producer = CONTAINER_OF(listener, struct pst_producer, listener);

    (void)code;
    (void)text;
    pthread_mutex_lock(&producer->lock);
    pthread_cond_broadcast(&producer->progress); /* threads that wait for metadata then see the error */
    pthread_mutex_unlock(&producer->lock);
}

/* ---- waiting until a record can be accepted; the caller holds the lock ---- */

static bool produce_may_block(const struct pst_producer *producer)
{
    return client_option(producer->client, OPTION_MAX_BLOCK) > 0 && !producer->ready.is_open &&
           !reactor_is_here(&producer->client->reactor);
}

static pst_err_t no_metadata_error(struct cluster *cluster, const struct producer_topic *topic_state,
                                   struct pst_error *error)
{
    if (topic_state->error != 0)
        return error_set(error, topic_state->error, "topic %.100s: %s", topic_state->name,
                         pst_err_text(topic_state->error));
    pthread_mutex_lock(&cluster->lock);
    error_set(error, PST_ERR_TIMED_OUT, "no metadata for topic %.100s within max.block.ms%s%.100s",
              topic_state->name, cluster->last_error[0] != '\0' ? "; last error: " : "", cluster->last_error);
    pthread_mutex_unlock(&cluster->lock);
    return PST_ERR_TIMED_OUT;
}

/* Succeeds without the partitions if the caller must not block. */
static pst_err_t await_partitions(struct pst_producer *producer, struct producer_topic *topic_state,
                                  int64_t deadline_us, struct pst_error *error)
{
    struct cluster *cluster = &producer->client->cluster;
    unsigned response_count = topic_state->response_count;
    bool is_recent = client_now_us(producer->client) - topic_state->response_us <
                     client_option(producer->client, OPTION_RETRY) * 1000;

    cluster_topic(cluster, topic_state->name, true); /* a new record may auto-create a deleted topic again */
    if (!is_recent && producer_topic_refusal(topic_state, NULL) != PST_ERR_NONE)
        cluster_refresh(cluster); /* the permission may have been granted since */
    while (topic_state->partition_count == 0) {
        pst_err_t code = producer_fatal_error(producer, error);

        if (code == PST_ERR_NONE && (is_recent || topic_state->response_count != response_count))
            code = producer_topic_refusal(topic_state, error);
        if (code == PST_ERR_NONE && !producer->has_metadata)
            code = cluster_refusal(cluster, error);
        if (code != PST_ERR_NONE || !produce_may_block(producer))
            return code;
        if (!producer_wait_progress(producer, deadline_us))
            return no_metadata_error(cluster, topic_state, error);
    }
    return PST_ERR_NONE;
}

/* The topic may have gained partitions since the last refresh.  Waits for two Metadata responses, because the
 * first may have been in flight before the change. */
static void await_growth(struct pst_producer *producer, const struct producer_topic *topic_state,
                         int32_t partition, int64_t deadline_us)
{
    for (int round = 0; round < 2 && partition >= topic_state->partition_count; round++) {
        unsigned response_count = topic_state->response_count;

        cluster_refresh(&producer->client->cluster);
        while (topic_state->response_count == response_count && producer_wait_progress(producer, deadline_us))
            continue;
    }
}

void producer_enable_pacing(struct pst_producer *producer)
{
    pthread_mutex_lock(&producer->lock);
    producer->soft_limit_bytes = SOFT_LIMIT_FIRST_BYTES;
    pthread_mutex_unlock(&producer->lock);
}

static bool is_above_soft_limit(const struct pst_producer *producer)
{
    return producer->buffered_bytes > producer->soft_limit_bytes;
}

static void await_soft_limit(struct pst_producer *producer, int64_t deadline_us)
{
    int64_t until_us = min_i64(deadline_us, client_now_us(producer->client) + SOFT_LIMIT_WAIT_US);

    while (is_above_soft_limit(producer))
        if (!producer_wait_progress(producer, until_us))
            producer->soft_limit_bytes = producer->buffered_bytes + SOFT_LIMIT_STEP_BYTES;
}

static pst_err_t await_room(struct pst_producer *producer, size_t bytes, int64_t deadline_us,
                            struct pst_error *error)
{
    while (producer->fatal.code == PST_ERR_NONE && !producer_has_room(producer, bytes)) {
        if (producer->flush_below <= producer->next_number)
            producer_hurry(producer); /* batches must not linger while the buffer is full */
        if (!producer_wait_progress(producer, deadline_us))
            return error_set(
                error, PST_ERR_QUEUE_FULL, "%zu of %lld bytes of buffer.memory are waiting for delivery",
                producer->buffered_bytes, (long long)client_option(producer->client, OPTION_BUFFER_MEMORY));
    }
    return producer_fatal_error(producer, error);
}

/* Every wait releases the lock, so the topic may be gone again afterwards.  The record is then unplaced. */
static pst_err_t await_acceptance(struct pst_producer *producer, struct producer_topic *topic_state,
                                  int32_t partition, size_t bytes, struct pst_error *error)
{
    int64_t deadline_us = 0;
    pst_err_t code = producer_fatal_error(producer, error);

    if (code != PST_ERR_NONE ||
        (topic_state->partition_count > 0 && partition < topic_state->partition_count &&
         !is_above_soft_limit(producer) && producer_has_room(producer, bytes)))
        return code;
    if (produce_may_block(producer))
        deadline_us = call_deadline_us(producer->client, client_option(producer->client, OPTION_MAX_BLOCK));
    if (topic_state->partition_count == 0)
        code = await_partitions(producer, topic_state, deadline_us, error);
    if (code != PST_ERR_NONE)
        return code;
    if (topic_state->partition_count > 0)
        await_growth(producer, topic_state, partition, deadline_us);
    await_soft_limit(producer, deadline_us);
    return await_room(producer, bytes, deadline_us, error);
}

/* ---- accepting a record ---- */

static ALWAYS_INLINE pst_err_t check_record(struct pst_client *client, const struct pst_record *record,
                                            size_t *ret_bytes, struct pst_error *error)
{
    bool is_huge = record->key_bytes > INT32_MAX || record->value_bytes > INT32_MAX;
    size_t bytes;
    size_t largest = (size_t)client_option(client, OPTION_MAX_REQUEST);

    if (record->topic == NULL || record->topic[0] == '\0')
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "the record has no topic");
    if (record->partition < PST_PARTITION_ANY ||
        (record->timestamp_ms < PST_TIMESTAMP_NOW && record->timestamp_ms != PST_TIMESTAMP_EPOCH))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "partition or timestamp is negative");
    if (record->header_count > RECORD_HEADERS_MAX || (record->headers == NULL && record->header_count > 0))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "headers is NULL or header_count is too large");
    for (size_t i = 0; i < record->header_count; i++) {
        if (record->headers[i].key == NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "a header has no key");
        is_huge |= record->headers[i].key_bytes > INT32_MAX || record->headers[i].value_bytes > INT32_MAX;
    }
    bytes = is_huge ? SIZE_MAX / 2 : producer_record_bytes(record);
    if (bytes + RECORD_BATCH_HEADER_BYTES > largest)
        return error_set(
            error, PST_ERR_MESSAGE_TOO_LARGE,
            "the record needs up to %zu bytes with its batch overhead, but max.request.size is %zu",
            bytes + RECORD_BATCH_HEADER_BYTES, largest);
    if (bytes > (size_t)client_option(client, OPTION_BUFFER_MEMORY))
        return error_set(error, PST_ERR_MESSAGE_TOO_LARGE,
                         "a record of %zu bytes exceeds buffer.memory (%lld)", bytes,
                         (long long)client_option(client, OPTION_BUFFER_MEMORY));
    *ret_bytes = bytes;
    return PST_ERR_NONE;
}

pst_err_t producer_check_record(struct pst_client *client, const struct pst_record *record,
                                struct pst_error *error)
{
    size_t bytes;

    return check_record(client, record, &bytes, error);
}

/* The caller holds the lock. */
static void wake_producer_by(struct pst_producer *producer, int64_t due_us)
{
    if (due_us < producer->next_due_us) {
        producer->next_due_us = due_us;
        producer_wake(producer);
    }
}

/* The caller holds the lock, and has waited for buffer space. */
static pst_err_t append_record(struct pst_producer *producer, struct partition_queue *queue,
                               const struct pst_record *record, void *tag, struct batch_waiter *waiter,
                               struct pst_error *error)
{
    struct batch *batch = producer_batch_extend(producer, queue, record, tag);

    if (batch == NULL) {
        batch = producer_batch_start(producer, queue, record, tag);
        if (batch == NULL)
            return error_set_code(error, PST_ERR_NO_MEMORY);
        if (list_is_empty(&queue->queue.waiting)) /* otherwise the reactor finds it after the earlier ones */
            wake_producer_by(producer,
                             batch->created_us + client_option(producer->client, OPTION_LINGER) * 1000);
        producer->next_number += NUMBER_STEP;
        batch->number = producer->next_number;
        batch_queue_push(&queue->queue, batch);
        list_push_back(&producer->all, &batch->order);
        producer_update_active(producer, &queue->queue);
    }
    if (waiter != NULL) {
        producer_batch_add_waiter(batch, waiter);
        producer_wake(producer);
    }
    producer->stats.records_accepted++;
    return PST_ERR_NONE;
}

static pst_err_t take_record(struct pst_producer *producer, const struct pst_record *given, void *tag,
                             struct batch_waiter *waiter, struct pst_error *error)
{
    struct pst_record record = *given;
    struct partition_queue *queue = NULL;
    struct producer_topic *topic_state;
    size_t bytes = 0;
    pst_err_t code = client_check(producer->client, error);

    if (code == PST_ERR_NONE)
        code = check_record(producer->client, &record, &bytes, error);
    if (code != PST_ERR_NONE)
        return code;
    /* A zero-initialised record must not be dated 1970: retention would delete it at once. */
    if (record.timestamp_ms == PST_TIMESTAMP_NOW || record.timestamp_ms == 0)
        record.timestamp_ms = clock_wall_ms(producer->client->reactor.clock);
    pthread_mutex_lock(&producer->lock);
    topic_state = producer_topic_find(producer, record.topic);
    code = topic_state == NULL ? error_set_code(error, PST_ERR_NO_MEMORY)
                               : await_acceptance(producer, topic_state, record.partition, bytes, error);
    if (code == PST_ERR_NONE) /* no wait may separate this check from the append */
        code = transaction_check(producer, error);
    if (code == PST_ERR_NONE)
        code = producer_topic_choose(producer, topic_state, &record, &queue, error);
    if (code == PST_ERR_NONE)
        code = append_record(producer, queue, &record, tag, waiter, error);
    pthread_mutex_unlock(&producer->lock);
    return code;
}

pst_err_t pst_produce(struct pst_producer *producer, const struct pst_record *record, void *tag,
                      struct pst_error *error)
{
    if (producer == NULL || record == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "producer and record must be given");
    return take_record(producer, record, tag, NULL, error);
}

pst_err_t pst_produce_wait(struct pst_producer *producer, const struct pst_record *record,
                           int32_t *ret_partition, int64_t *ret_offset, struct pst_error *error)
{
    struct batch_waiter waiter = {.offset = -1};
    pst_err_t code;

    if (producer == NULL || record == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "producer and record must be given");
    code = client_check_blocking(producer->client, error);
    if (code == PST_ERR_NONE)
        code = take_record(producer, record, NULL, &waiter, error);
    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    while (!waiter.settled)
        producer_wait_progress(producer, INT64_MAX);
    pthread_mutex_unlock(&producer->lock);
    if (waiter.code != PST_ERR_NONE)
        return error_set(error, waiter.code, "%s", waiter.text);
    if (ret_partition != NULL)
        *ret_partition = waiter.partition;
    if (ret_offset != NULL)
        *ret_offset = waiter.offset;
    return PST_ERR_NONE;
}

uint64_t producer_hurry(struct pst_producer *producer)
{
    producer->flush_below = producer->next_number + NUMBER_STEP;
    producer_wake(producer);
    return producer->flush_below;
}

static bool has_batch_below(const struct pst_producer *producer, uint64_t number)
{
    return !list_is_empty(&producer->all) &&
           CONTAINER_OF(producer->all.next, struct batch, order)->number < number;
}

pst_err_t pst_producer_flush(struct pst_producer *producer, int64_t timeout_ms, struct pst_error *error)
{
    int64_t deadline_us;
    uint64_t below;
    pst_err_t code = producer_check_blocking_call(producer, error);

    if (code != PST_ERR_NONE)
        return code;
    deadline_us = call_deadline_us(producer->client, timeout_ms);
    pthread_mutex_lock(&producer->lock);
    below = producer_hurry(producer);
    while (has_batch_below(producer, below)) {
        if (!producer_wait_progress(producer, deadline_us)) {
            code = error_set(error, PST_ERR_TIMED_OUT, "%zu bytes are still waiting for delivery",
                             producer->buffered_bytes);
            break;
        }
    }
    producer_run_reports(producer);
    pthread_mutex_unlock(&producer->lock);
    return code;
}

void pst_producer_stats(struct pst_producer *producer, struct pst_producer_stats *ret)
{
    *ret = (struct pst_producer_stats){0};
    if (client_check(producer->client, NULL) != PST_ERR_NONE)
        return;
    pthread_mutex_lock(&producer->lock);
    *ret = producer->stats;
    ret->bytes_buffered = producer->buffered_bytes;
    pthread_mutex_unlock(&producer->lock);
}

/* ---- lifecycle ---- */

static void on_producer_timer(struct timer *timer)
{
    producer_pump(CONTAINER_OF(timer, struct pst_producer, timer));
}

static void attach_producer(void *arg)
{
    struct pst_producer *producer = arg;

    list_push_back(&producer->client->cluster.listeners, &producer->listener.link);
}

static void destroy(struct pst_producer *producer)
{
    size_t cursor = 0;
    struct str name;
    void *value;

    if (producer->topic_states != NULL)
        while (hashmap_next(producer->topic_states, &cursor, &name, &value))
            producer_topic_free(value);
    hashmap_free(producer->topic_states);
    producer_free_spares(producer);
    transaction_destroy(&producer->transaction);
    buf_free(&producer->scratch);
    ready_fd_close(&producer->ready);
    pthread_cond_destroy(&producer->progress);
    pthread_mutex_destroy(&producer->lock);
    free(producer);
}

pst_err_t pst_producer_new(struct pst_client *client, pst_delivery_fn on_delivery, void *arg,
                           struct pst_producer **ret, struct pst_error *error)
{
    struct pst_producer *producer;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    code = client_check(client, error);
    if (code != PST_ERR_NONE)
        return code;
    producer = calloc(1, sizeof *producer);
    if (producer == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    producer->client = client;
    producer->on_delivery = on_delivery;
    producer->on_delivery_arg = arg;
    pthread_mutex_init(&producer->lock, NULL);
    monotonic_cond_init(&producer->progress);
    list_init(&producer->active);
    list_init(&producer->all);
    list_init(&producer->reports);
    list_init(&producer->spares);
    buf_init(&producer->scratch, INT32_MAX);
    list_init(&producer->sendings);
    list_init(&producer->requests);
    list_init(&producer->listener.link);
    producer->listener.changed = producer_metadata_changed;
    producer->listener.refused = producer_refused;
    timer_init(&producer->timer, on_producer_timer);
    producer->wake.deliver = deliver_producer_wake;
    producer->identity = (struct identity){NO_PRODUCER_ID, -1};
    producer->next_due_us = INT64_MAX;
    producer->soft_limit_bytes = SIZE_MAX;
    transaction_init(producer);
    producer->random = (uint64_t)client_now_us(client) * 2 + 1;
    producer->topic_states = hashmap_new();
    if (producer->topic_states == NULL) {
        destroy(producer);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    reactor_run(&client->reactor, attach_producer, producer);
    *ret = producer;
    return PST_ERR_NONE;
}

void pst_producer_free(struct pst_producer *producer)
{
    if (producer == NULL || client_check_blocking(producer->client, NULL) != PST_ERR_NONE)
        return;
    if (!producer_is_transactional(producer))
        pst_producer_flush(producer, PST_TIMEOUT_INFINITE, NULL); /* delivery.timeout.ms limits the wait */
    else
        transaction_close(producer, ABORT_MS);
    reactor_run(&producer->client->reactor, producer_detach, producer);
    /* Wake-ups posted before the detach have been delivered.  This second turn delivers any posted during
     * it. */
    reactor_run(&producer->client->reactor, producer_detach, producer);
    pthread_mutex_lock(&producer->lock);
    producer_run_reports(producer);
    pthread_mutex_unlock(&producer->lock);
    destroy(producer);
}
