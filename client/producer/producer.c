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
static void refresh_choices(struct outlet *outlet)
{
    const struct leader *leaders = outlet->topic->leaders;
    int32_t total = outlet->partition_count, led = 0;

    free(outlet->choices.partitions);
    outlet->choices = (struct choices){NULL, total};
    for (int32_t p = 0; p < total; p++)
        led += leaders[p].node_id >= 0;
    if (led > 0 && led < total)
        outlet->choices.partitions = calloc((size_t)led, sizeof(int32_t));
    if (outlet->choices.partitions != NULL) {
        outlet->choices.count = 0;
        for (int32_t p = 0; p < total; p++)
            if (leaders[p].node_id >= 0)
                outlet->choices.partitions[outlet->choices.count++] = p;
    }
    if (!partitioner_offers(&outlet->choices, outlet->sticky))
        outlet->sticky = -1;
}

/* The caller holds the lock.  Copies the topic's current metadata. */
static void refresh_outlet(struct pst_producer *producer, struct outlet *outlet)
{
    struct cluster *cluster = &producer->client->cluster;

    pthread_mutex_lock(&cluster->lock);
    outlet->partition_count = outlet->topic->known ? outlet->topic->partition_count : 0;
    outlet->error = outlet->topic->error;
    outlet->answers = outlet->topic->answers;
    refresh_choices(outlet);
    pthread_mutex_unlock(&cluster->lock);
}

static void producer_metadata_changed(struct cluster_listener *listener)
{
    struct pst_producer *producer = CONTAINER_OF(listener, struct pst_producer, listener);
    size_t cursor = 0;
    struct str name;
    void *value;

    pthread_mutex_lock(&producer->lock);
    while (hashmap_next(producer->outlets, &cursor, &name, &value))
        refresh_outlet(producer, value);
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

static void outlet_free(struct outlet *outlet)
{
    for (int32_t i = 0; i < outlet->lane_count; i++)
        free(outlet->lanes[i]);
    free(outlet->lanes);
    free(outlet->choices.partitions);
    free(outlet->name);
    free(outlet);
}

static struct outlet *find_outlet(struct pst_producer *producer, const char *name)
{
    struct outlet *outlet = producer->last_outlet;

    if (outlet != NULL && strcmp(outlet->name, name) == 0)
        return outlet;
    outlet = hashmap_get(producer->outlets, str_of(name));
    if (outlet == NULL) {
        outlet = calloc(1, sizeof *outlet);
        if (outlet == NULL)
            return NULL;
        outlet->name = strdup(name);
        outlet->topic = cluster_topic(&producer->client->cluster, name, true);
        outlet->sticky = -1;
        if (outlet->name == NULL || outlet->topic == NULL ||
            hashmap_put(producer->outlets, str_of(name), outlet) != PST_OK) {
            outlet_free(outlet);
            return NULL;
        }
        refresh_outlet(producer, outlet);
    }
    producer->last_outlet = outlet;
    return outlet;
}

/* The caller holds the lock.  Waits until the partition count is known. */
static pst_err_t await_partitions(struct pst_producer *producer, struct outlet *outlet, int64_t deadline_us,
                                  struct pst_error *error)
{
    struct cluster *cluster = &producer->client->cluster;
    char trouble[PST_ERROR_TEXT_BYTES];
    pst_err_t code;

    if (outlet->partition_count == 0) /* if it was deleted, a new record may auto-create it again */
        cluster_topic(cluster, outlet->name, true);
    while (outlet->partition_count == 0) {
        if (producer->fatal != PST_ERR_NONE)
            return error_set_code(error, producer->fatal);
        if (outlet->answers > 0 && outlet->error != 0 && !error_may_pass(outlet->error))
            return error_set(error, outlet->error, "topic %.100s: %s", outlet->name,
                             pst_err_text(outlet->error));
        code = cluster_refusal(cluster, error);
        if (code != PST_ERR_NONE)
            return code;
        if (producer_wait_progress(producer, deadline_us))
            continue;
        if (outlet->error != 0)
            return error_set(error, outlet->error, "topic %.100s: %s", outlet->name,
                             pst_err_text(outlet->error));
        pthread_mutex_lock(&cluster->lock);
        memcpy(trouble, cluster->trouble, sizeof trouble);
        pthread_mutex_unlock(&cluster->lock);
        return error_set(error, PST_ERR_TIMED_OUT, "no metadata for topic %.100s within max.block.ms%s%.100s",
                         outlet->name, trouble[0] != '\0' ? "; last error: " : "", trouble);
    }
    return PST_ERR_NONE;
}

static struct outlet_lane *find_lane(struct pst_producer *producer, struct outlet *outlet, int32_t partition)
{
    struct outlet_lane *lane;

    if (partition >= outlet->lane_count) {
        struct outlet_lane **lanes =
            realloc(outlet->lanes, (size_t)outlet->partition_count * sizeof(struct outlet_lane *));

        if (lanes == NULL)
            return NULL;
        for (int32_t i = outlet->lane_count; i < outlet->partition_count; i++)
            lanes[i] = NULL;
        outlet->lanes = lanes;
        outlet->lane_count = outlet->partition_count;
    }
    lane = outlet->lanes[partition];
    if (lane == NULL) {
        lane = calloc(1, sizeof *lane);
        if (lane == NULL)
            return NULL;
        lane_init(&lane->lane, client_option(producer->client, OPTION_IDEMPOTENCE) != 0,
                  client_option(producer->client, OPTION_MAX_IN_FLIGHT) == 1);
        lane->outlet = outlet;
        lane->partition = partition;
        outlet->lanes[partition] = lane;
    }
    return lane;
}

static int32_t choose_partition(struct pst_producer *producer, struct outlet *outlet, struct str key,
                                size_t record_bytes)
{
    enum partitioner kind = (enum partitioner)client_option(producer->client, OPTION_PARTITIONER);
    int32_t partition = partitioner_choose(kind, key, outlet->partition_count);

    if (partition == PARTITION_ANY)
        return partitioner_any(&outlet->choices, random_next(&producer->random) >> 11);
    if (partition != PARTITION_STICKY)
        return partition;
    if (outlet->sticky < 0 ||
        outlet->sticky_bytes >= (size_t)client_option(producer->client, OPTION_BATCH_SIZE)) {
        outlet->sticky =
            partitioner_next_sticky(&outlet->choices, outlet->sticky, random_next(&producer->random) >> 11);
        outlet->sticky_bytes = 0;
    }
    outlet->sticky_bytes += record_bytes;
    return outlet->sticky;
}

/* The caller holds the lock.  The topic may have gained partitions since the last refresh.  Waits for two
 * Metadata responses, because the first may have been in flight before the change. */
static pst_err_t await_growth(struct pst_producer *producer, struct outlet *outlet, int32_t partition,
                              int64_t deadline_us, struct pst_error *error)
{
    for (int round = 0; round < 2 && partition >= outlet->partition_count; round++) {
        unsigned answers = outlet->answers;

        cluster_refresh(&producer->client->cluster);
        while (outlet->answers == answers && producer_wait_progress(producer, deadline_us))
            continue;
    }
    if (partition < outlet->partition_count)
        return PST_ERR_NONE;
    return error_set(error, PST_ERR_UNKNOWN_PARTITION, "topic %.100s has %d partition%s, not partition %d",
                     outlet->name, outlet->partition_count, outlet->partition_count == 1 ? "" : "s",
                     partition);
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

static struct batch *open_batch_of(struct lane *lane)
{
    struct batch *last =
        list_is_empty(&lane->queue) ? NULL : CONTAINER_OF(lane->queue.previous, struct batch, link);

    return last == NULL || last->closed ? NULL : last;
}

static struct batch *start_batch(struct pst_producer *producer, struct lane *lane)
{
    struct batch *batch = producer_batch_new(producer, lane);

    if (batch == NULL)
        return NULL;
    producer->next_number += NUMBER_STEP;
    batch->number = producer->next_number;
    return batch;
}

/* The caller holds the lock, and has chosen the partition and waited for buffer space. */
static pst_err_t append_record(struct pst_producer *producer, struct lane *lane,
                               const struct pst_record *record, size_t bytes, void *tag,
                               struct batch_waiter *waiter, struct pst_error *error)
{
    /* A zero-initialised record must not be dated 1970: retention would delete it at once. */
    int64_t timestamp_ms = record->timestamp_ms == PST_TIMESTAMP_EPOCH ? 0
                           : record->timestamp_ms <= 0 ? clock_wall_ms(producer->client->reactor.clock)
                                                       : record->timestamp_ms;
    struct batch *batch = open_batch_of(lane);
    enum pst_status status =
        batch == NULL ? PST_FULL : add_batch_record(producer, batch, record, timestamp_ms, tag);
    bool fresh = status == PST_FULL, ready = false;
    int64_t due_us;

    if (fresh) {
        if (batch != NULL) {
            batch->closed = true;
            ready = true;
        }
        batch = start_batch(producer, lane);
        status = batch == NULL ? PST_NOMEM : add_batch_record(producer, batch, record, timestamp_ms, tag);
    }
    if (status != PST_OK) {
        if (fresh && batch != NULL)
            producer_batch_free(producer, batch);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    if (fresh) {
        lane_push(lane, batch);
        list_push_back(&producer->all, &batch->order);
        if (list_is_empty(&lane->link))
            list_push_back(&producer->active, &lane->link);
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
    struct outlet_lane *lane;
    struct outlet *outlet;
    int32_t partition;
    size_t bytes = 0;
    pst_err_t code;

    code = client_check(producer->client, error);
    if (code == PST_ERR_NONE)
        code = check_record(producer, record, &bytes, error);
    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    outlet = find_outlet(producer, record->topic);
    code = outlet == NULL ? error_set_code(error, PST_ERR_NO_MEMORY)
                          : await_partitions(producer, outlet, deadline_us, error);
    if (code == PST_ERR_NONE)
        code = await_room(producer, bytes, deadline_us, error);
    if (code == PST_ERR_NONE && record->partition >= outlet->partition_count)
        code = await_growth(producer, outlet, record->partition, deadline_us, error);
    if (code == PST_ERR_NONE && producer->fatal != PST_ERR_NONE)
        code = error_set_code(error, producer->fatal);
    if (code == PST_ERR_NONE) /* last, so that no wait separates this check from the append */
        code = transaction_check(producer, error);
    if (code == PST_ERR_NONE) {
        partition =
            record->partition >= 0 ? record->partition : choose_partition(producer, outlet, key, bytes);
        lane = find_lane(producer, outlet, partition);
        code = lane == NULL ? error_set_code(error, PST_ERR_NO_MEMORY)
                            : append_record(producer, &lane->lane, record, bytes, tag, waiter, error);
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

    if (producer->outlets != NULL)
        while (hashmap_next(producer->outlets, &cursor, &name, &value))
            outlet_free(value);
    hashmap_free(producer->outlets);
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
    list_init(&producer->questions);
    list_init(&producer->listener.link);
    producer->listener.changed = producer_metadata_changed;
    producer->listener.refused = producer_refused;
    timer_init(&producer->timer, on_producer_timer);
    producer->wake.deliver = deliver_producer_wake;
    producer->identity = (struct identity){NO_PRODUCER_ID, -1};
    producer->next_due_us = INT64_MAX;
    transaction_init(producer);
    producer->random = (uint64_t)client_now_us(client) * 2 + 1;
    producer->outlets = hashmap_new();
    if (producer->outlets == NULL) {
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
