/* The reactor's side of the producer: sends batches and handles the responses. */
#include "client/producer/producer.h"

#include "common/array.h"
#include "msg/produce.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/record_batch_builder.h"

#include <stdio.h>
#include <stdlib.h>

#define REQUEST_OVERHEAD_BYTES 512u /* rough size of a Produce request without its batches */
#define BATCHES_PER_REQUEST    2000u
#define RESPONSE_ARENA_BYTES   (64u * 1024u * 1024u)

/* A Produce request in flight. */
struct sending {
    struct exchange exchange;
    struct list link; /* in the producer's list */
    struct pst_producer *producer;
    struct node *node;
    struct channel *channel;
    struct batch **batches;
    struct slice *slices;
    size_t count;
    size_t next_slice;
};

static void batch_queue_settle_list(struct batch_queue *queue)
{
    if (list_is_empty(&queue->waiting))
        list_remove(&queue->link);
}

static void batch_queue_activate(struct pst_producer *producer, struct batch_queue *queue)
{
    if (!list_is_empty(&queue->waiting) && list_is_empty(&queue->link))
        list_push_back(&producer->active, &queue->link);
}

void producer_fail_queued(struct pst_producer *producer, const struct batch_result *result)
{
    for (;;) {
        struct batch *batch = NULL;

        pthread_mutex_lock(&producer->lock);
        if (!list_is_empty(&producer->active)) {
            struct batch_queue *queue = CONTAINER_OF(producer->active.next, struct batch_queue, link);

            batch = CONTAINER_OF(queue->waiting.next, struct batch, link);
            batch->closed = true;
            batch_queue_drop(queue, batch);
            batch_queue_settle_list(queue);
        }
        pthread_mutex_unlock(&producer->lock);
        if (batch == NULL)
            return;
        producer_batch_finish(producer, batch, result);
    }
}

void producer_end(struct pst_producer *producer, pst_err_t code, const char *text)
{
    struct batch_result result = {code, text, -1, -1};

    pthread_mutex_lock(&producer->lock);
    producer->fatal = code;
    pthread_cond_broadcast(&producer->progress);
    pthread_mutex_unlock(&producer->lock);
    producer_fail_queued(producer, &result);
}

/* The caller holds the lock.  Handles a batch queue's request for a new epoch or producer id. */
static void serve_epoch_request(struct pst_producer *producer, struct batch_queue *queue)
{
    if (!queue->wants_epoch)
        return;
    if (producer_is_transactional(producer)) { /* only the coordinator can bump the epoch */
        producer->transaction.has_lost = true;
        transaction_fail(producer, KAFKA_UNKNOWN_PRODUCER_ID,
                         "the broker has lost the producer's sequence numbers");
    } else if (queue->identity.producer_id != producer->identity.producer_id ||
               queue->identity.epoch != producer->identity.epoch) {
        /* the producer already has a new id or epoch */
    } else if (queue->wants_new_id || producer->identity.epoch == INT16_MAX) {
        producer->identity = (struct identity){NO_PRODUCER_ID, -1};
    } else {
        producer->identity.epoch++;
    }
    queue->wants_epoch = false;
    queue->wants_new_id = false;
}

/* ---- building a request ---- */

static struct produce_request_topic_produce_data *topic_entry(struct produce_request *request,
                                                              const struct producer_topic *topic_state,
                                                              int16_t version,
                                                              const struct producer_topic **owners)
{
    struct produce_request_topic_produce_data *entry;

    for (int32_t i = request->topic_data_count - 1; i >= 0; i--)
        if (owners[i] == topic_state)
            return &request->topic_data[i];
    owners[request->topic_data_count] = topic_state;
    entry = &request->topic_data[request->topic_data_count++];
    message_init(&produce_request_topic_produce_data_schema, entry);
    if (version >= 13)
        entry->topic_id = topic_state->topic->id;
    else
        entry->name = str_of(topic_state->name);
    return entry;
}

static bool fill_request(struct sending *sending, struct arena *arena, struct produce_request *request,
                         int16_t version)
{
    size_t count = sending->count;
    const struct producer_topic **owners = arena_array(arena, count, sizeof *owners);

    request->topic_data = arena_array(arena, count, sizeof *request->topic_data);
    if (owners == NULL || request->topic_data == NULL)
        return false;
    for (size_t i = 0; i < count; i++) { /* topic_entry groups the batches by topic */
        struct partition_queue *queue = partition_queue_of(sending->batches[i]->queue);
        struct produce_request_topic_produce_data *entry;
        struct produce_request_partition_produce_data *data;

        if (sending->batches[i]->abandoned) /* it expired while the channel was connecting */
            continue;
        entry = topic_entry(request, queue->topic_state, version, owners);
        if (entry->partition_data == NULL)
            entry->partition_data = arena_array(arena, count, sizeof *entry->partition_data);
        if (entry->partition_data == NULL)
            return false;
        data = &entry->partition_data[entry->partition_data_count++];
        message_init(&produce_request_partition_produce_data_schema, data);
        data->index = queue->partition;
        data->records.length = sending->batches[i]->bytes.length;
        data->records.external = sending->batches[i];
    }
    return true;
}

static void note_slice(void *arg, size_t position, const struct wire_records *records)
{
    struct sending *sending = arg;
    const struct batch *batch = records->external;

    sending->slices[sending->next_slice++] =
        (struct slice){position, (const uint8_t *)batch->bytes.at, batch->bytes.length};
}

static enum pst_status encode_produce(struct exchange *exchange, int16_t version, struct buf *out)
{
    struct sending *sending = CONTAINER_OF(exchange, struct sending, exchange);
    struct pst_producer *producer = sending->producer;
    struct arena *arena = arena_new(RESPONSE_ARENA_BYTES);
    struct produce_request request;
    enum pst_status status = PST_NOMEM;

    message_init(&produce_request_schema, &request);
    if (producer_is_transactional(producer))
        request.transactional_id = str_of(producer->client->config->text[OPTION_TRANSACTIONAL_ID]);
    request.acks = config_acks(producer->client->config);
    request.timeout_ms = (int32_t)client_option(producer->client, OPTION_REQUEST_TIMEOUT);
    sending->next_slice = 0;
    if (arena != NULL && fill_request(sending, arena, &request, version))
        status =
            message_encode_external(&produce_request_schema, version, &request, out, note_slice, sending);
    arena_free(arena);
    exchange->slices = sending->slices;
    exchange->slice_count = sending->next_slice;
    return status;
}

/* ---- responses ---- */

/* Does not check the delivery timeout, which expire_batches enforces. */
static bool may_retry(const struct pst_producer *producer, const struct batch *batch, pst_err_t code)
{
    if (producer_is_transactional(producer) && code == KAFKA_INVALID_PRODUCER_EPOCH)
        return false; /* the transaction is over, and a new epoch would not restore it */
    return producer->transaction.state != TRANSACTION_ABORTING &&
           (int64_t)batch->attempts <= client_option(producer->client, OPTION_RETRIES);
}

static void set_retry_time(const struct pst_producer *producer, struct batch *batch)
{
    int64_t pause_ms = client_option(producer->client, OPTION_RETRY);

    for (unsigned i = 1; i < batch->attempts && pause_ms < client_option(producer->client, OPTION_RETRY_MAX);
         i++)
        pause_ms *= 2;
    batch->retry_at_us = client_now_us(producer->client) + pause_ms * 1000;
}

static void learn(struct pst_producer *producer, struct batch *batch, pst_err_t code,
                  const struct produce_response_partition_produce_response *part)
{
    struct partition_queue *queue = partition_queue_of(batch->queue);

    if (part != NULL && part->current_leader.leader_id >= 0)
        cluster_learn_leader(&producer->client->cluster, queue->topic_state->topic, queue->partition,
                             part->current_leader.leader_id, part->current_leader.leader_epoch);
    if (code == KAFKA_NOT_LEADER_OR_FOLLOWER || code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
        code == KAFKA_LEADER_NOT_AVAILABLE || code == KAFKA_FENCED_LEADER_EPOCH ||
        code == KAFKA_UNKNOWN_TOPIC_ID || code == KAFKA_KAFKA_STORAGE_ERROR || code == PST_ERR_TRANSPORT ||
        code == PST_ERR_TIMED_OUT)
        cluster_refresh(&producer->client->cluster);
}

static void handle_batch_response(struct pst_producer *producer, struct batch *batch,
                                  const struct batch_result *result,
                                  const struct produce_response_partition_produce_response *part)
{
    struct batch_queue *queue = batch->queue;
    enum batch_queue_verdict verdict;

    learn(producer, batch, result->code, part);
    pthread_mutex_lock(&producer->lock);
    verdict =
        batch_queue_handle_response(queue, batch, result->code, may_retry(producer, batch, result->code));
    if (verdict == BATCH_QUEUE_RETRY) {
        set_retry_time(producer, batch);
        batch->refusal = result->code;
        producer->stats.batches_retried++;
    }
    if (verdict == BATCH_QUEUE_SPLIT && producer_batch_split(producer, batch)) {
        producer->stats.batches_retried++;
        verdict = BATCH_QUEUE_RETRY;
    }
    serve_epoch_request(producer, queue);
    batch_queue_activate(producer, queue);
    pthread_mutex_unlock(&producer->lock);
    if (verdict == BATCH_QUEUE_DONE) {
        struct batch_result success = *result;

        success.code = PST_ERR_NONE;
        success.text = "";
        producer_batch_finish(producer, batch, &success);
    } else if (verdict != BATCH_QUEUE_RETRY) {
        producer_batch_finish(producer, batch, result);
    }
}

static void complete_all_batches(struct sending *sending, pst_err_t code, const char *text)
{
    struct batch_result result = {code, text, -1, -1};

    for (size_t i = 0; i < sending->count; i++) {
        struct batch *batch = sending->batches[i];

        if (batch == NULL || batch->abandoned)
            continue;
        sending->batches[i] = NULL;
        handle_batch_response(sending->producer, batch, &result, NULL);
    }
}

/* Takes the request's batch for one partition of the response.  Responses usually have the request's
 * order. */
static struct batch *take_batch(struct sending *sending, size_t *hint, struct str name, const struct uuid *id,
                                bool by_id, int32_t partition)
{
    for (size_t tried = 0; tried < sending->count; tried++) {
        size_t at = (*hint + tried) % sending->count;
        struct batch *batch = sending->batches[at];
        const struct partition_queue *queue =
            batch == NULL || batch->abandoned ? NULL : partition_queue_of(batch->queue);

        if (queue == NULL || queue->partition != partition)
            continue;
        if (by_id ? !uuid_equal(&queue->topic_state->topic->id, id)
                  : !str_equal_text(name, queue->topic_state->name))
            continue;
        *hint = at + 1;
        sending->batches[at] = NULL;
        return batch;
    }
    return NULL;
}

static void take_produce_response(struct sending *sending, const struct produce_response *response,
                                  int16_t version)
{
    size_t hint = 0;

    for (int32_t i = 0; i < response->responses_count; i++) {
        const struct produce_response_topic_produce_response *topic = &response->responses[i];

        for (int32_t k = 0; k < topic->partition_responses_count; k++) {
            const struct produce_response_partition_produce_response *part = &topic->partition_responses[k];
            struct batch *batch =
                take_batch(sending, &hint, topic->name, &topic->topic_id, version >= 13, part->index);
            char text[PST_ERROR_TEXT_BYTES];
            struct batch_result result = {part->error_code, text, part->base_offset,
                                          part->log_append_time_ms};

            if (batch == NULL)
                continue;
            if (part->error_message.length > 0)
                snprintf(text, sizeof text, "%.*s", STR_FORMAT(part->error_message));
            else
                snprintf(text, sizeof text, "%s",
                         transaction_error_text(sending->producer, part->error_code));
            handle_batch_response(sending->producer, batch, &result, part);
        }
    }
    complete_all_batches(sending, PST_ERR_TRANSPORT, "the response does not include the partition");
}

static void produce_done(struct exchange *exchange, const struct exchange_result *result)
{
    struct sending *sending = CONTAINER_OF(exchange, struct sending, exchange);
    struct wire_reader reader = result->reader;
    struct produce_response response;
    struct arena *arena;

    if (sending->producer->closing)
        return; /* producer_detach fails the batches */
    if (result->code != PST_ERR_NONE || exchange->one_way) {
        /* A connection that was closed because of a malformed response counts as broken. */
        complete_all_batches(sending, result->code == PST_ERR_BAD_RESPONSE ? PST_ERR_TRANSPORT : result->code,
                             result->text);
        return;
    }
    arena = arena_new(RESPONSE_ARENA_BYTES);
    if (arena != NULL &&
        message_decode(&produce_response_schema, result->version, &reader, arena, &response) == PST_OK)
        take_produce_response(sending, &response, result->version);
    else
        complete_all_batches(sending, PST_ERR_TRANSPORT, "the broker's response cannot be decoded");
    arena_free(arena);
}

static void free_abandoned(struct pst_producer *producer, struct batch *batch)
{
    pthread_mutex_lock(&producer->lock);
    producer_batch_free(producer, batch);
    pthread_mutex_unlock(&producer->lock);
}

static void sending_free(struct sending *sending)
{
    list_remove(&sending->link);
    for (size_t i = 0; i < sending->count; i++)
        if (sending->batches[i] != NULL && sending->batches[i]->abandoned)
            free_abandoned(sending->producer, sending->batches[i]);
    free(sending->batches);
    free(sending->slices);
    free(sending);
}

static void produce_release(struct exchange *exchange)
{
    struct sending *sending = CONTAINER_OF(exchange, struct sending, exchange);
    struct pst_producer *producer = sending->producer;

    sending->node->produce_in_flight--;
    sending_free(sending);
    if (!producer->closing)
        producer_pump(producer);
}

/* ---- choosing what to send ---- */

static bool ready(const struct pst_producer *producer, const struct batch_queue *queue,
                  const struct batch *batch, int64_t now_us)
{
    return batch->closed || batch->urgent || batch->attempts > 0 || batch->number < producer->flush_below ||
           producer->room_waiters > 0 || queue->waiting.previous != &batch->link ||
           now_us >= batch->created_us + client_option(producer->client, OPTION_LINGER) * 1000;
}

static void due(int64_t *next_us, int64_t at_us)
{
    if (at_us < *next_us)
        *next_us = at_us;
}

/* What blocks batches, other than time. */
struct obstacles {
    bool unsought; /* a leader is missing, and the metadata cache is not polling for it yet */
    bool unjoined; /* a partition has not been added to the transaction yet */
};

/* The caller holds the lock.  Returns the leader to which the queue's next batch can be sent now, or NULL. */
static struct node *candidate(struct pst_producer *producer, struct batch_queue *queue, int64_t now_us,
                              int64_t *next_us, struct batch **ret_batch, struct obstacles *obstacles)
{
    struct partition_queue *home = partition_queue_of(queue);
    struct cluster *cluster = &producer->client->cluster;
    struct batch *first = CONTAINER_OF(queue->waiting.next, struct batch, link);
    struct batch *batch = batch_queue_next(queue, &producer->identity, now_us);
    struct node *node;

    if (first->retry_at_us > now_us)
        due(next_us, first->retry_at_us);
    if (queue->wants_epoch) {
        serve_epoch_request(producer, queue);
        batch = batch_queue_next(queue, &producer->identity, now_us);
    }
    if (batch == NULL)
        return NULL;
    if (!ready(producer, queue, batch, now_us)) {
        due(next_us, batch->created_us + client_option(producer->client, OPTION_LINGER) * 1000);
        return NULL;
    }
    node = cluster_leader(cluster, home->topic_state->topic, home->partition, NULL);
    if (node == NULL) {
        obstacles->unsought |= !cluster_seeks_leader(home->topic_state->topic, home->partition);
        return NULL;
    }
    if (producer_is_transactional(producer) && home->joined != producer->transaction.number) {
        obstacles->unjoined = true;
        return NULL;
    }
    if (node->produce_in_flight >= (unsigned)client_option(producer->client, OPTION_MAX_IN_FLIGHT))
        return NULL;
    *ret_batch = batch;
    return node;
}

/* The caller holds the lock.  Builds one request for one node, with at most one batch per partition, up to
 * max.request.size. */
static struct sending *collect_batches(struct pst_producer *producer, int64_t *next_us,
                                       struct obstacles *obstacles)
{
    size_t room = (size_t)client_option(producer->client, OPTION_MAX_REQUEST), used = REQUEST_OVERHEAD_BYTES,
           capacity = 0;
    int64_t now_us = client_now_us(producer->client);
    struct sending *sending = NULL;
    struct list taken;

    list_init(&taken);
    LIST_FOR_EACH (link, &producer->active) {
        struct batch_queue *queue = CONTAINER_OF(link, struct batch_queue, link);
        struct batch *batch = NULL;
        struct node *node = candidate(producer, queue, now_us, next_us, &batch, obstacles);
        size_t bytes = node == NULL ? 0 : record_batch_builder_size(batch->builder);

        if (node == NULL || (sending != NULL && (sending->node != node || used + bytes > room ||
                                                 sending->count == BATCHES_PER_REQUEST)))
            continue;
        if (sending == NULL) {
            sending = calloc(1, sizeof *sending);
            if (sending == NULL)
                return NULL;
            list_init(&sending->link);
            sending->producer = producer;
            sending->node = node;
        }
        if (!ARRAY_RESERVE(sending->batches, capacity, sending->count + 1))
            break;
        batch_queue_sent(queue, batch);
        sending->batches[sending->count++] = batch;
        used += bytes;
        list_remove(&queue->link); /* move to the end, so that other partitions go next */
        if (!list_is_empty(&queue->waiting))
            list_push_back(&taken, &queue->link);
    }
    while (!list_is_empty(&taken)) {
        struct list *link = taken.next;

        list_remove(link);
        list_push_back(&producer->active, link);
    }
    return sending;
}

static bool all_batches_have_ids(const struct sending *sending)
{
    for (size_t i = 0; i < sending->count; i++)
        if (uuid_is_zero(&partition_queue_of(sending->batches[i]->queue)->topic_state->topic->id))
            return false;
    return true;
}

/* The caller must not hold the lock. */
static void submit_batches(struct pst_producer *producer, struct sending *sending)
{
    struct cluster *cluster = &producer->client->cluster;
    bool zstd = client_option(producer->client, OPTION_COMPRESSION) == COMPRESS_ZSTD;
    enum pst_status status = PST_OK;
    uint64_t bytes = 0;

    sending->channel = cluster_channel(cluster, sending->node, CHANNEL_PRODUCE);
    sending->slices = calloc(sending->count, sizeof *sending->slices);
    for (size_t i = 0; i < sending->count && status == PST_OK; i++) {
        status = producer_batch_seal(sending->batches[i]);
        bytes += sending->batches[i]->bytes.length;
    }
    if (status != PST_OK || sending->channel == NULL || sending->slices == NULL) {
        complete_all_batches(sending, PST_ERR_NO_MEMORY, pst_err_text(PST_ERR_NO_MEMORY));
        sending_free(sending);
        return;
    }
    pthread_mutex_lock(&producer->lock);
    producer->stats.batches_sent += sending->count;
    producer->stats.bytes_sent += bytes;
    pthread_mutex_unlock(&producer->lock);
    sending->exchange =
        (struct exchange){.api_key = API_PRODUCE,
                          .version_min = zstd ? 7 : 3,
                          .version_max = producer_is_transactional(producer) ? 11
                                         : all_batches_have_ids(sending)     ? 13
                                                                             : 12,
                          .deadline_us = client_now_us(producer->client) +
                                         client_option(producer->client, OPTION_REQUEST_TIMEOUT) * 1000,
                          .one_way = config_acks(producer->client->config) == 0,
                          .encode = encode_produce,
                          .done = produce_done,
                          .release = produce_release};
    sending->node->produce_in_flight++;
    list_push_back(&producer->sendings, &sending->link);
    channel_submit(sending->channel, &sending->exchange);
}

/* The caller holds the lock.  Returns INT64_MAX if there are no batches. */
static int64_t oldest_expiry_us(const struct pst_producer *producer)
{
    if (list_is_empty(&producer->all))
        return INT64_MAX;
    return CONTAINER_OF(producer->all.next, struct batch, order)->created_us +
           client_option(producer->client, OPTION_DELIVERY_TIMEOUT) * 1000;
}

/* If the oldest batch has expired, removes it from its queue and returns it.  Otherwise returns NULL. */
static struct batch *take_late(struct pst_producer *producer)
{
    struct batch *batch = NULL;

    pthread_mutex_lock(&producer->lock);
    if (client_now_us(producer->client) >= oldest_expiry_us(producer)) {
        batch = CONTAINER_OF(producer->all.next, struct batch, order);
        batch->closed = true;
        batch->abandoned = batch->in_flight;
        batch_queue_drop(batch->queue, batch);
        batch_queue_settle_list(batch->queue);
    }
    pthread_mutex_unlock(&producer->lock);
    return batch;
}

/* Returns why the batch could not be delivered, or "" if that is unknown. */
static const char *obstacle_of(const struct pst_producer *producer, const struct batch *batch)
{
    const struct topic *topic = partition_queue_of(batch->queue)->topic_state->topic;

    if (batch->refusal > 0)
        return pst_err_text(batch->refusal);
    if (topic->error != 0)
        return pst_err_text(topic->error);
    return producer->client->cluster.last_error;
}

/* Fails expired batches, including the ones in flight. */
static void expire_batches(struct pst_producer *producer)
{
    struct batch *late;

    while ((late = take_late(producer)) != NULL) {
        char text[PST_ERROR_TEXT_BYTES];
        struct batch_result result = {PST_ERR_DELIVERY_TIMED_OUT, text, -1, -1};
        const char *obstacle = obstacle_of(producer, late);

        snprintf(text, sizeof text, "%s%s%.170s", pst_err_text(result.code),
                 obstacle[0] == '\0' ? "" : "; last error: ", obstacle);
        producer_batch_finish(producer, late, &result);
    }
}

static bool lacks_identity(const struct pst_producer *producer)
{
    return client_option(producer->client, OPTION_IDEMPOTENCE) != 0 && !producer_is_transactional(producer) &&
           producer->identity.producer_id == NO_PRODUCER_ID;
}

static void pump_producer_once(struct pst_producer *producer)
{
    struct sending *sending;
    struct obstacles obstacles;
    bool waits = false;
    int64_t next_us;

    expire_batches(producer);
    transaction_drop_records(producer);
    do {
        next_us = INT64_MAX;
        obstacles = (struct obstacles){0};
        pthread_mutex_lock(&producer->lock);
        sending = collect_batches(producer, &next_us, &obstacles);
        due(&next_us, oldest_expiry_us(producer));
        if (sending == NULL)
            producer->next_due_us = next_us;
        waits = !list_is_empty(&producer->active);
        pthread_mutex_unlock(&producer->lock);
        if (sending != NULL)
            submit_batches(producer, sending);
    } while (sending != NULL);
    if (lacks_identity(producer) && waits && producer->fatal == PST_ERR_NONE) {
        producer_request_identity(producer);
        if (!producer->identity_in_flight)
            due(&next_us, producer->identity_retry_at_us);
    }
    if (obstacles.unjoined)
        due(&next_us, transaction_join(producer));
    if (obstacles.unsought)
        cluster_refresh(&producer->client->cluster);
    if (next_us == INT64_MAX)
        reactor_disarm(&producer->client->reactor, &producer->timer);
    else
        reactor_arm(&producer->client->reactor, &producer->timer, next_us);
}

void producer_pump(struct pst_producer *producer)
{
    if (producer->pumping || producer->closing) {
        producer->pump_again = true;
        return;
    }
    producer->pumping = true;
    do {
        producer->pump_again = false;
        pump_producer_once(producer);
    } while (producer->pump_again && !producer->closing);
    producer->pumping = false;
}

/* ---- closing ---- */

static void abandon_sendings(struct pst_producer *producer)
{
    while (!list_is_empty(&producer->sendings)) {
        struct sending *sending = CONTAINER_OF(producer->sendings.next, struct sending, link);

        if (sending->exchange.head.length == 0)
            channel_withdraw(sending->channel, &sending->exchange);
        else
            channel_break(sending->channel, PST_ERR_TRANSPORT,
                          "a producer was closed with records in flight");
    }
}

void producer_detach(void *arg)
{
    struct batch_result result = {PST_ERR_CLOSED, pst_err_text(PST_ERR_CLOSED), -1, -1};
    struct pst_producer *producer = arg;

    producer->closing = true;
    list_remove(&producer->listener.link);
    reactor_disarm(&producer->client->reactor, &producer->timer);
    request_withdraw_all(&producer->requests);
    abandon_sendings(producer);
    pthread_mutex_lock(&producer->lock);
    producer->fatal = PST_ERR_CLOSED;
    pthread_mutex_unlock(&producer->lock);
    while (!list_is_empty(&producer->all)) {
        struct batch *batch = CONTAINER_OF(producer->all.next, struct batch, order);

        list_remove(&batch->link);
        producer_batch_finish(producer, batch, &result);
    }
}
