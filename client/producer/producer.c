/* The application's side of the producer: accepts records, partitions and batches them, and waits for
 * buffer space. */
#include "client/producer/producer.h"

#include "client/core/call.h"
#include "common/os/monotonic_cond.h"
#include "common/random.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"

#include <stdio.h>
#include <stdlib.h>

#define RECORD_OVERHEAD_BYTES 32u /* upper bound for a record's varints, without its headers */
#define HEADER_OVERHEAD_BYTES 10u
#define RECORD_HEADERS_MAX    100000u
#define HEADERS_ON_STACK      16u
#define ABORT_MS              5000         /* for aborting an open transaction in pst_producer_free */
#define NUMBER_STEP           (1ull << 32) /* leaves numbers for the parts of a split batch */

/* ---- batches ---- */

/* Makes space for the tag of the next record. */
static bool reserve_tag(struct batch *batch)
{
    int32_t capacity = batch->tag_capacity == 0 ? 64 : batch->tag_capacity * 2;
    struct batch_tag *tags;

    if (batch->count < batch->tag_capacity)
        return true;
    tags = realloc(batch->tags, (size_t)capacity * sizeof *tags);
    if (tags == NULL)
        return false;
    batch->tags = tags;
    batch->tag_capacity = capacity;
    return true;
}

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

/* ---- topics and partitions ---- */

/* The caller holds the producer's and the cluster's locks.  If memory runs out, all partitions are
 * eligible. */
static void refresh_choices(struct producer_topic *topic_state)
{
    const struct leader *leaders = topic_state->topic->leaders;
    int32_t total = topic_state->partition_count, led = 0;

    free(topic_state->choices.partitions);
    topic_state->choices = (struct choices){NULL, total};
    for (int32_t p = 0; p < total; p++)
        led += leaders[p].node_id >= 0;
    if (led > 0 && led < total)
        topic_state->choices.partitions = calloc((size_t)led, sizeof(int32_t));
    if (topic_state->choices.partitions != NULL) {
        topic_state->choices.count = 0;
        for (int32_t p = 0; p < total; p++)
            if (leaders[p].node_id >= 0)
                topic_state->choices.partitions[topic_state->choices.count++] = p;
    }
    if (!partitioner_offers(&topic_state->choices, topic_state->sticky))
        topic_state->sticky = -1;
}

/* The caller holds the lock.  Copies the topic's current metadata. */
static void refresh_producer_topic(struct pst_producer *producer, struct producer_topic *topic_state)
{
    struct cluster *cluster = &producer->client->cluster;

    pthread_mutex_lock(&cluster->lock);
    topic_state->partition_count = topic_state->topic->known ? topic_state->topic->partition_count : 0;
    topic_state->error = topic_state->topic->error;
    topic_state->response_count = topic_state->topic->response_count;
    refresh_choices(topic_state);
    pthread_mutex_unlock(&cluster->lock);
}

static void producer_metadata_changed(struct cluster_listener *listener)
{
    struct pst_producer *producer = CONTAINER_OF(listener, struct pst_producer, listener);
    size_t cursor = 0;
    struct str name;
    void *value;

    pthread_mutex_lock(&producer->lock);
    while (hashmap_next(producer->topic_states, &cursor, &name, &value))
        refresh_producer_topic(producer, value);
    pthread_cond_broadcast(&producer->progress);
    pthread_mutex_unlock(&producer->lock);
    producer_pump(producer);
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

static void producer_topic_free(struct producer_topic *topic_state)
{
    for (int32_t i = 0; i < topic_state->queue_count; i++)
        free(topic_state->queues[i]);
    free(topic_state->queues);
    free(topic_state->choices.partitions);
    free(topic_state->name);
    free(topic_state);
}

static struct producer_topic *find_producer_topic(struct pst_producer *producer, const char *name)
{
    struct producer_topic *topic_state = producer->last_topic_state;

    if (topic_state != NULL && strcmp(topic_state->name, name) == 0)
        return topic_state;
    topic_state = hashmap_get(producer->topic_states, str_of(name));
    if (topic_state == NULL) {
        topic_state = calloc(1, sizeof *topic_state);
        if (topic_state == NULL)
            return NULL;
        topic_state->name = strdup(name);
        topic_state->topic = cluster_topic(&producer->client->cluster, name, true);
        topic_state->sticky = -1;
        if (topic_state->name == NULL || topic_state->topic == NULL ||
            hashmap_put(producer->topic_states, str_of(name), topic_state) != PST_OK) {
            producer_topic_free(topic_state);
            return NULL;
        }
        refresh_producer_topic(producer, topic_state);
    }
    producer->last_topic_state = topic_state;
    return topic_state;
}

/* The caller holds the lock.  Waits until the partition count is known. */
static pst_err_t await_partitions(struct pst_producer *producer, struct producer_topic *topic_state,
                                  int64_t deadline_us, struct pst_error *error)
{
    struct cluster *cluster = &producer->client->cluster;
    char last_error[PST_ERROR_TEXT_BYTES];
    pst_err_t code;

    if (topic_state->partition_count == 0) /* if it was deleted, a new record may auto-create it again */
        cluster_topic(cluster, topic_state->name, true);
    while (topic_state->partition_count == 0) {
        if (producer->fatal != PST_ERR_NONE)
            return error_set_code(error, producer->fatal);
        if (topic_state->response_count > 0 && topic_state->error != 0 &&
            !error_is_transient(topic_state->error))
            return error_set(error, topic_state->error, "topic %.100s: %s", topic_state->name,
                             pst_err_text(topic_state->error));
        code = cluster_refusal(cluster, error);
        if (code != PST_ERR_NONE)
            return code;
        if (producer_wait_progress(producer, deadline_us))
            continue;
        if (topic_state->error != 0)
            return error_set(error, topic_state->error, "topic %.100s: %s", topic_state->name,
                             pst_err_text(topic_state->error));
        pthread_mutex_lock(&cluster->lock);
        memcpy(last_error, cluster->last_error, sizeof last_error);
        pthread_mutex_unlock(&cluster->lock);
        return error_set(error, PST_ERR_TIMED_OUT, "no metadata for topic %.100s within max.block.ms%s%.100s",
                         topic_state->name, last_error[0] != '\0' ? "; last error: " : "", last_error);
    }
    return PST_ERR_NONE;
}

static struct partition_queue *find_partition_queue(struct pst_producer *producer,
                                                    struct producer_topic *topic_state, int32_t partition)
{
    struct partition_queue *queue;

    if (partition >= topic_state->queue_count) {
        struct partition_queue **queues = realloc(topic_state->queues, (size_t)topic_state->partition_count *
                                                                           sizeof(struct partition_queue *));

        if (queues == NULL)
            return NULL;
        for (int32_t i = topic_state->queue_count; i < topic_state->partition_count; i++)
            queues[i] = NULL;
        topic_state->queues = queues;
        topic_state->queue_count = topic_state->partition_count;
    }
    queue = topic_state->queues[partition];
    if (queue == NULL) {
        queue = calloc(1, sizeof *queue);
        if (queue == NULL)
            return NULL;
        batch_queue_init(&queue->queue, client_option(producer->client, OPTION_IDEMPOTENCE) != 0,
                         client_option(producer->client, OPTION_MAX_IN_FLIGHT) == 1);
        queue->topic_state = topic_state;
        queue->partition = partition;
        topic_state->queues[partition] = queue;
    }
    return queue;
}

static int32_t choose_partition(struct pst_producer *producer, struct producer_topic *topic_state,
                                struct str key, size_t record_bytes)
{
    enum partitioner kind = (enum partitioner)client_option(producer->client, OPTION_PARTITIONER);
    int32_t partition = partitioner_choose(kind, key, topic_state->partition_count);

    if (partition == PARTITION_ANY)
        return partitioner_any(&topic_state->choices, random_next(&producer->random) >> 11);
    if (partition != PARTITION_STICKY)
        return partition;
    if (topic_state->sticky < 0 ||
        topic_state->sticky_bytes >= (size_t)client_option(producer->client, OPTION_BATCH_SIZE)) {
        topic_state->sticky = partitioner_next_sticky(&topic_state->choices, topic_state->sticky,
                                                      random_next(&producer->random) >> 11);
        topic_state->sticky_bytes = 0;
    }
    topic_state->sticky_bytes += record_bytes;
    return topic_state->sticky;
}

/* The caller holds the lock.  The topic may have gained partitions since the last refresh.  Waits for two
 * Metadata responses, because the first may have been in flight before the change. */
static pst_err_t await_growth(struct pst_producer *producer, struct producer_topic *topic_state,
                              int32_t partition, int64_t deadline_us, struct pst_error *error)
{
    for (int round = 0; round < 2 && partition >= topic_state->partition_count; round++) {
        unsigned response_count = topic_state->response_count;

        cluster_refresh(&producer->client->cluster);
        while (topic_state->response_count == response_count && producer_wait_progress(producer, deadline_us))
            continue;
    }
    if (partition < topic_state->partition_count)
        return PST_ERR_NONE;
    return error_set(error, PST_ERR_UNKNOWN_PARTITION, "topic %.100s has %d partition%s, not partition %d",
                     topic_state->name, topic_state->partition_count,
                     topic_state->partition_count == 1 ? "" : "s", partition);
}

/* ---- accepting a record ---- */

static pst_err_t check_record(const struct pst_producer *producer, const struct pst_record *record,
                              size_t *ret_bytes, struct pst_error *error)
{
    size_t bytes = RECORD_OVERHEAD_BYTES + record->key_bytes + record->value_bytes;
    size_t largest = (size_t)client_option(producer->client, OPTION_MAX_REQUEST);

    if (record->topic == NULL || record->topic[0] == '\0')
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "the record has no topic");
    if (record->partition < PST_PARTITION_ANY ||
        (record->timestamp_ms < PST_TIMESTAMP_NOW && record->timestamp_ms != PST_TIMESTAMP_EPOCH))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "partition or timestamp is negative");
    if (record->header_count > RECORD_HEADERS_MAX || (record->headers == NULL && record->header_count > 0))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "headers is NULL or header_count is too large");
    if (record->key_bytes > INT32_MAX || record->value_bytes > INT32_MAX)
        bytes = SIZE_MAX / 2;
    for (size_t i = 0; i < record->header_count; i++) {
        if (record->headers[i].key == NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "a header has no key");
        if (record->headers[i].key_bytes > INT32_MAX || record->headers[i].value_bytes > INT32_MAX)
            bytes = SIZE_MAX / 2;
        else if (bytes < SIZE_MAX / 2)
            bytes += HEADER_OVERHEAD_BYTES + record->headers[i].key_bytes + record->headers[i].value_bytes;
    }
    if (bytes + RECORD_BATCH_HEADER_BYTES > largest)
        return error_set(
            error, PST_ERR_MESSAGE_TOO_LARGE,
            "the record needs up to %zu bytes with its batch overhead, but max.request.size is %zu",
            bytes + RECORD_BATCH_HEADER_BYTES, largest);
    if (bytes > (size_t)client_option(producer->client, OPTION_BUFFER_MEMORY))
        return error_set(error, PST_ERR_MESSAGE_TOO_LARGE,
                         "a record of %zu bytes exceeds buffer.memory (%lld)", bytes,
                         (long long)client_option(producer->client, OPTION_BUFFER_MEMORY));
    *ret_bytes = bytes + (producer->on_delivery != NULL ? sizeof(struct batch_tag) : 0);
    return PST_ERR_NONE;
}

/* The caller holds the lock. */
static pst_err_t await_room(struct pst_producer *producer, size_t bytes, int64_t deadline_us,
                            struct pst_error *error)
{
    size_t most = (size_t)client_option(producer->client, OPTION_BUFFER_MEMORY);

    while (producer->buffered_bytes > most - (bytes < most ? bytes : most)) {
        bool waited;

        if (producer->fatal != PST_ERR_NONE)
            return error_set_code(error, producer->fatal);
        producer->room_waiters++;
        producer_wake(producer); /* batches must not linger while the buffer is full */
        waited = producer_wait_progress(producer, deadline_us);
        producer->room_waiters--;
        if (!waited)
            return error_set(error, PST_ERR_QUEUE_FULL,
                             "%zu of %zu bytes of buffer.memory are waiting for delivery",
                             producer->buffered_bytes, most);
    }
    return PST_ERR_NONE;
}

static enum pst_status add_batch_record(struct pst_producer *producer, struct batch *batch,
                                        const struct pst_record *record, int64_t timestamp_ms, void *tag)
{
    struct record_header few[HEADERS_ON_STACK], *headers = record->header_count == 0 ? NULL : few;
    struct str key = str_of_bytes(record->key, record->key == NULL ? 0 : record->key_bytes);
    struct str value = str_of_bytes(record->value, record->value == NULL ? 0 : record->value_bytes);
    enum pst_status status;

    if (producer->on_delivery != NULL && !reserve_tag(batch))
        return PST_NOMEM;
    if (record->header_count > HEADERS_ON_STACK) {
        headers = calloc(record->header_count, sizeof *headers);
        if (headers == NULL)
            return PST_NOMEM;
    }
    for (size_t i = 0; i < record->header_count; i++) {
        const struct pst_header *from = &record->headers[i];

        headers[i].key = str_of_bytes(from->key, from->key_bytes);
        headers[i].value = str_of_bytes(from->value, from->value == NULL ? 0 : from->value_bytes);
    }
    status = record_batch_builder_add(batch->builder, timestamp_ms, key, value, headers,
                                      (int32_t)record->header_count);
    if (headers != few)
        free(headers);
    if (status == PST_OK && producer->on_delivery != NULL)
        batch->tags[batch->count] = (struct batch_tag){tag, timestamp_ms};
    return status;
}

static struct batch *open_batch_of(struct batch_queue *queue)
{
    struct batch *last =
        list_is_empty(&queue->waiting) ? NULL : CONTAINER_OF(queue->waiting.previous, struct batch, link);

    return last == NULL || last->closed ? NULL : last;
}

static struct batch *start_batch(struct pst_producer *producer, struct batch_queue *queue)
{
    struct batch *batch = producer_batch_new(producer, queue);

    if (batch == NULL)
        return NULL;
    producer->next_number += NUMBER_STEP;
    batch->number = producer->next_number;
    return batch;
}

/* The caller holds the lock, and has chosen the partition and waited for buffer space. */
static pst_err_t append_record(struct pst_producer *producer, struct batch_queue *queue,
                               const struct pst_record *record, size_t bytes, void *tag,
                               struct batch_waiter *waiter, struct pst_error *error)
{
    /* A zero-initialised record must not be dated 1970: retention would delete it at once. */
    int64_t timestamp_ms = record->timestamp_ms == PST_TIMESTAMP_EPOCH ? 0
                           : record->timestamp_ms <= 0 ? clock_wall_ms(producer->client->reactor.clock)
                                                       : record->timestamp_ms;
    struct batch *batch = open_batch_of(queue);
    enum pst_status status =
        batch == NULL ? PST_FULL : add_batch_record(producer, batch, record, timestamp_ms, tag);
    bool fresh = status == PST_FULL, ready = false;
    int64_t due_us;

    if (fresh) {
        if (batch != NULL) {
            batch->closed = true;
            ready = true;
        }
        batch = start_batch(producer, queue);
        status = batch == NULL ? PST_NOMEM : add_batch_record(producer, batch, record, timestamp_ms, tag);
    }
    if (status != PST_OK) {
        if (fresh && batch != NULL)
            producer_batch_free(producer, batch);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    if (fresh) {
        batch_queue_push(queue, batch);
        list_push_back(&producer->all, &batch->order);
        if (list_is_empty(&queue->link))
            list_push_back(&producer->active, &queue->link);
    }
    if (waiter != NULL) {
        waiter->index = batch->count;
        waiter->next = batch->waiters;
        batch->waiters = waiter;
        batch->urgent = true;
    }
    batch->count++;
    batch->charged_bytes += bytes;
    producer->buffered_bytes += bytes;
    producer->stats.records_accepted++;
    due_us = batch->urgent ? 0 : batch->created_us + client_option(producer->client, OPTION_LINGER) * 1000;
    if (ready || due_us < producer->next_due_us) {
        if (due_us < producer->next_due_us)
            producer->next_due_us = due_us;
        producer_wake(producer);
    }
    return PST_ERR_NONE;
}

static pst_err_t take_record(struct pst_producer *producer, const struct pst_record *record, void *tag,
                             struct batch_waiter *waiter, struct pst_error *error)
{
    int64_t deadline_us =
        call_deadline_us(producer->client, client_option(producer->client, OPTION_MAX_BLOCK));
    struct str key = str_of_bytes(record->key, record->key == NULL ? 0 : record->key_bytes);
    struct partition_queue *queue;
    struct producer_topic *topic_state;
    int32_t partition;
    size_t bytes = 0;
    pst_err_t code;

    code = client_check(producer->client, error);
    if (code == PST_ERR_NONE)
        code = check_record(producer, record, &bytes, error);
    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    topic_state = find_producer_topic(producer, record->topic);
    code = topic_state == NULL ? error_set_code(error, PST_ERR_NO_MEMORY)
                               : await_partitions(producer, topic_state, deadline_us, error);
    if (code == PST_ERR_NONE)
        code = await_room(producer, bytes, deadline_us, error);
    if (code == PST_ERR_NONE && record->partition >= topic_state->partition_count)
        code = await_growth(producer, topic_state, record->partition, deadline_us, error);
    if (code == PST_ERR_NONE && producer->fatal != PST_ERR_NONE)
        code = error_set_code(error, producer->fatal);
    if (code == PST_ERR_NONE) /* last, so that no wait separates this check from the append */
        code = transaction_check(producer, error);
    if (code == PST_ERR_NONE) {
        partition =
            record->partition >= 0 ? record->partition : choose_partition(producer, topic_state, key, bytes);
        queue = find_partition_queue(producer, topic_state, partition);
        code = queue == NULL ? error_set_code(error, PST_ERR_NO_MEMORY)
                             : append_record(producer, &queue->queue, record, bytes, tag, waiter, error);
    }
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
    if (reactor_is_here(&producer->client->reactor))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "a delivery callback must not block");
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
    pst_err_t code;

    if (producer == NULL || reactor_is_here(&producer->client->reactor))
        return error_set(
            error, PST_ERR_INVALID_ARGUMENT,
            "the producer is NULL, or the call comes from a delivery callback, which must not block");
    code = client_check(producer->client, error);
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
    for (size_t i = 0; i < producer->spare_count; i++)
        record_batch_builder_free(producer->spares[i]);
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
    list_init(&producer->sendings);
    list_init(&producer->requests);
    list_init(&producer->listener.link);
    producer->listener.changed = producer_metadata_changed;
    producer->listener.refused = producer_refused;
    timer_init(&producer->timer, on_producer_timer);
    producer->wake.deliver = deliver_producer_wake;
    producer->identity = (struct identity){NO_PRODUCER_ID, -1};
    producer->next_due_us = INT64_MAX;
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
    if (producer == NULL || client_check(producer->client, NULL) != PST_ERR_NONE)
        return;
    if (transaction_is_known(producer))
        pst_transaction_abort(producer, ABORT_MS, NULL);
    reactor_run(&producer->client->reactor, producer_detach, producer);
    /* Wake-ups posted before the detach have been delivered.  This second turn delivers any posted during
     * it. */
    reactor_run(&producer->client->reactor, producer_detach, producer);
    destroy(producer);
}
