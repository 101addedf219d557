/* The reactor's side of the producer: sends batches and handles the responses.
 *
 * The states of a batch, whose order batch_queue.h decides:
 *
 *   waiting    collect_batches puts it in flight once it is due, and its leader can take a request.
 *   in flight  The response finishes it, or makes it wait again for a retry or after a split.
 *   abandoned  It has failed in flight.  Its request may still need the bytes, so sending_free releases it.
 *
 * After delivery.timeout.ms, a batch fails whether it waits or is in flight. */
#include "client/producer/producer.h"

#include "common/array.h"
#include "common/minmax.h"
#include "msg/produce.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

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
    size_t charged_bytes; /* of its batches */
};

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

static struct producer_topic *topic_of_batch(const struct batch *batch)
{
    return partition_queue_of(batch->queue)->topic_state;
}

static int compare_batch_topics(const void *a, const void *b)
{
    uintptr_t left = (uintptr_t)topic_of_batch(*(struct batch *const *)a);
    uintptr_t right = (uintptr_t)topic_of_batch(*(struct batch *const *)b);

    return (left > right) - (left < right);
}

static void group_batches_by_topic(struct sending *sending)
{
    for (size_t i = 1; i < sending->count; i++) {
        if (topic_of_batch(sending->batches[i]) != topic_of_batch(sending->batches[0])) {
            qsort(sending->batches, sending->count, sizeof(struct batch *), compare_batch_topics);
            return;
        }
    }
}

static bool fill_request(struct sending *sending, struct arena *arena, struct produce_request *request,
                         int16_t version)
{
    struct produce_request_partition_produce_data *data = arena_array(arena, sending->count, sizeof *data);
    struct produce_request_topic_produce_data *entry = NULL;
    const struct producer_topic *topic_state = NULL;

    request->topic_data = arena_array(arena, sending->count, sizeof *request->topic_data);
    if (data == NULL || request->topic_data == NULL)
        return false;
    group_batches_by_topic(sending);
    for (size_t i = 0; i < sending->count; i++) {
        struct batch *batch = sending->batches[i];

        if (batch->abandoned) /* it failed while the channel was connecting */
            continue;
        if (entry == NULL || topic_of_batch(batch) != topic_state) {
            topic_state = topic_of_batch(batch);
            entry = &request->topic_data[request->topic_data_count++];
            message_init(&produce_request_topic_produce_data_schema, entry);
            if (version >= 13)
                entry->topic_id = topic_state->topic->id;
            else
                entry->name = str_of(topic_state->name);
            entry->partition_data = data;
        }
        message_init(&produce_request_partition_produce_data_schema, data);
        data->index = partition_queue_of(batch->queue)->partition;
        data->records.length = batch->bytes.length;
        data->records.external = batch;
        data++;
        entry->partition_data_count++;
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
    return producer->fatal.code == PST_ERR_NONE && producer->transaction.state != TRANSACTION_ABORTING &&
           (int64_t)batch->attempts <= client_option(producer->client, OPTION_RETRIES);
}

/* One large record says nothing against batches of batch.size, so the limit stays at or above that. */
static void lower_batch_limit(const struct pst_producer *producer, const struct batch *refused)
{
    struct producer_topic *topic_state = topic_of_batch(refused);
    size_t bytes =
        max_size(refused->size_bytes / 2, (size_t)client_option(producer->client, OPTION_BATCH_SIZE));

    topic_state->batch_bytes_max = min_size(topic_state->batch_bytes_max, bytes);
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

/* The caller holds the lock.  If the broker has refused a batch because of some of its records, queues the
 * others again.  Returns the batch that fails.  A transaction fails with any of its records, and records that
 * an earlier attempt may have written would get new sequence numbers, so these are not sent again. */
static struct batch *resend_valid_records(struct pst_producer *producer, struct batch *batch,
                                          const struct produce_response_partition_produce_response *part)
{
    struct batch *invalid = NULL;
    int32_t invalid_count = 0;
    bool *is_invalid;

    if (part == NULL || part->record_errors_count <= 0 || producer_is_transactional(producer) ||
        (batch->numbered && batch->may_be_written) ||
        (batch->queue->flight_count > 0 && !may_retry(producer, batch, part->error_code)))
        return batch;
    is_invalid = calloc((size_t)batch->count, sizeof *is_invalid);
    for (int32_t i = 0; is_invalid != NULL && i < part->record_errors_count; i++) {
        int32_t index = part->record_errors[i].batch_index;

        if (index >= 0 && index < batch->count && !is_invalid[index]) {
            is_invalid[index] = true;
            invalid_count++;
        }
    }
    if (invalid_count > 0 && invalid_count < batch->count)
        invalid = producer_batch_extract(producer, batch, is_invalid);
    free(is_invalid);
    producer->stats.batches_retried += invalid != NULL;
    return invalid != NULL ? invalid : batch;
}

/* A leader that has lost acknowledged records gives their offsets to the next ones.  The response to a
 * repeated batch has that batch's old offset, so only the latest batch proves a loss. */
static void watch_offsets(struct pst_producer *producer, const struct batch *batch, int64_t base_offset)
{
    struct partition_queue *home = partition_queue_of(batch->queue);
    const struct uuid *topic_id = &home->topic_state->topic->id;

    if (base_offset < 0 || batch->number < batch->queue->accepted_number)
        return;
    if (base_offset < home->end_offset && uuid_equal(topic_id, &home->end_topic_id))
        events_emit(&producer->client->events,
                    (struct pst_event){.type = PST_EVENT_TRUNCATED,
                                       .code = PST_ERR_LOG_TRUNCATED,
                                       .topic = home->topic_state->name,
                                       .partition = home->partition,
                                       .offset = home->end_offset,
                                       .new_offset = base_offset},
                    "%s-%d: the broker has lost acknowledged records: it had reached offset %lld, and now "
                    "gives out offset %lld again",
                    home->topic_state->name, home->partition, (long long)home->end_offset - 1,
                    (long long)base_offset);
    if (__builtin_add_overflow(base_offset, batch->count, &home->end_offset))
        home->end_offset = 0;
    home->end_topic_id = *topic_id;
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
        batch->retry_at_us = client_now_us(producer->client) +
                             config_backoff_us(producer->client->config, batch->attempts - 1);
        batch->refusal = result->code;
        producer->stats.batches_retried++;
    }
    if (verdict == BATCH_QUEUE_SPLIT)
        lower_batch_limit(producer, batch);
    if (verdict == BATCH_QUEUE_SPLIT && producer_batch_split(producer, batch)) {
        producer->stats.batches_retried++;
        verdict = BATCH_QUEUE_RETRY;
    }
    if (verdict == BATCH_QUEUE_FAIL)
        batch = resend_valid_records(producer, batch, part);
    serve_epoch_request(producer, queue);
    producer_update_active(producer, queue);
    pthread_mutex_unlock(&producer->lock);
    if (verdict == BATCH_QUEUE_DONE) {
        struct batch_result success = *result;

        success.code = PST_ERR_NONE;
        success.text = "";
        watch_offsets(producer, batch, result->base_offset);
        producer_batch_finish(producer, batch, &success);
    } else if (verdict != BATCH_QUEUE_RETRY) {
        const struct partition_queue *home = partition_queue_of(queue);

        events_emit(&producer->client->events,
                    (struct pst_event){.type = PST_EVENT_REFUSED,
                                       .code = result->code,
                                       .topic = home->topic_state->name,
                                       .partition = home->partition},
                    "producing to %s-%d: %s", home->topic_state->name, home->partition, result->text);
        producer_batch_finish(producer, batch, result);
    }
}

static void complete_all_batches(struct sending *sending, pst_err_t code, const char *text)
{
    struct batch_result result = {.code = code, .text = text, .base_offset = -1, .append_time_ms = -1};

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
            struct batch_result result = {.code = part->error_code,
                                          .text = text,
                                          .base_offset = part->base_offset,
                                          .append_time_ms = part->log_append_time_ms};

            if (batch == NULL)
                continue;
            if (result.code == KAFKA_PRODUCER_FENCED) /* only a coordinator can tell that for certain */
                result.code = KAFKA_INVALID_PRODUCER_EPOCH;
            if (part->error_message.length > 0 && result.code != KAFKA_INVALID_PRODUCER_EPOCH)
                snprintf(text, sizeof text, "%.*s", STR_FORMAT(part->error_message));
            else
                result.text = transaction_error_text(sending->producer, result.code);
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
        return; /* producer_detach has failed the batches */
    if (result->code != PST_ERR_NONE || exchange->one_way) {
        /* A login has worked for the metadata, so delivery.timeout.ms decides how long it may fail. */
        bool is_broken = result->code == PST_ERR_BAD_RESPONSE || error_is_refusal(result->code);

        complete_all_batches(sending, is_broken ? PST_ERR_TRANSPORT : result->code, result->text);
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
    producer_batch_release(producer, batch);
    pthread_mutex_unlock(&producer->lock);
}

static void sending_free(struct sending *sending)
{
    list_remove(&sending->link);
    sending->producer->in_flight_bytes -= sending->charged_bytes;
    for (size_t i = 0; i < sending->count; i++)
        if (sending->batches[i] != NULL && sending->batches[i]->abandoned)
            free_abandoned(sending->producer, sending->batches[i]);
    producer_signal_progress(sending->producer);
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

/* A batch that has lingered for half its time joins a request that leaves anyway. */
static int64_t batch_ready_us(const struct pst_producer *producer, const struct batch *batch, bool joins)
{
    if (batch->closed || batch->urgent || batch->number < producer->flush_below)
        return 0;
    return batch->created_us + client_option(producer->client, OPTION_LINGER) * (joins ? 500 : 1000);
}

/* The client's producers share the limit.  Each may have one request in any case, because only its own
 * responses wake it. */
static bool is_node_busy(const struct pst_producer *producer, const struct node *node)
{
    if (node->produce_in_flight < (unsigned)client_option(producer->client, OPTION_MAX_IN_FLIGHT))
        return false;
    LIST_FOR_EACH (link, &producer->sendings)
        if (CONTAINER_OF(link, struct sending, link)->node == node)
            return true;
    return false;
}

/* Returns the queue's first batch.  Splits it if it was filled before the topic's limit fell. */
static struct batch *first_fitting_batch(struct pst_producer *producer, struct batch_queue *queue)
{
    struct batch *batch;

    do
        batch = CONTAINER_OF(queue->waiting.next, struct batch, link);
    while (batch->attempts == 0 && batch->count > 1 &&
           batch->size_bytes > topic_of_batch(batch)->batch_bytes_max &&
           producer_batch_split(producer, batch));
    return batch;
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
                              bool joins, int64_t *next_us, struct batch **ret_batch,
                              struct obstacles *obstacles)
{
    struct partition_queue *home = partition_queue_of(queue);
    struct cluster *cluster = &producer->client->cluster;
    struct batch *first = first_fitting_batch(producer, queue);
    struct batch *batch = batch_queue_next(queue, &producer->identity, now_us);
    struct node *node;

    if (first->retry_at_us > now_us)
        due(next_us, first->retry_at_us);
    if (queue->wants_epoch) {
        serve_epoch_request(producer, queue);
        batch = batch_queue_next(queue, &producer->identity, now_us);
    }
    if (batch == NULL || home->partition == PST_PARTITION_ANY)
        return NULL;
    node = cluster_leader(cluster, home->topic_state->topic, home->partition, NULL);
    if (now_us < batch_ready_us(producer, batch, joins)) {
        due(next_us, batch_ready_us(producer, batch, false));
        return NULL;
    }
    if (node == NULL) {
        obstacles->unsought |= !cluster_seeks_leader(home->topic_state->topic, home->partition);
        return NULL;
    }
    if (transaction_must_add(producer, home)) {
        obstacles->unjoined = true;
        return NULL;
    }
    if (is_node_busy(producer, node))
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
        struct node *node = candidate(producer, queue, now_us, sending != NULL, next_us, &batch, obstacles);
        size_t bytes = node == NULL ? 0 : batch->size_bytes;

        if (node == NULL || (sending != NULL && sending->node != node))
            continue;
        if (sending != NULL && (used + bytes > room || sending->count == BATCHES_PER_REQUEST))
            break;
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
        if (!batch->closed)
            partition_queue_of(queue)->last_batch_bytes = bytes;
        producer->transaction.is_known |= producer->transaction.bumps_epochs;
        batch_queue_sent(queue, batch);
        sending->batches[sending->count++] = batch;
        sending->charged_bytes += batch->charged_bytes;
        producer->in_flight_bytes += batch->charged_bytes;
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
    bool adds_partitions;

    sending->channel = cluster_channel(cluster, sending->node, CHANNEL_PRODUCE);
    sending->slices = calloc(sending->count, sizeof *sending->slices);
    for (size_t i = 0; i < sending->count && status == PST_OK; i++) {
        status = producer_batch_seal(producer, sending->batches[i]);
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
    producer->soft_limit_bytes = max_size(producer->soft_limit_bytes, 2 * producer->in_flight_bytes);
    adds_partitions = producer->transaction.bumps_epochs;
    pthread_mutex_unlock(&producer->lock);
    sending->exchange =
        (struct exchange){.api_key = API_PRODUCE,
                          .version_min = adds_partitions ? 12
                                         : zstd          ? 7
                                                         : 3,
                          .version_max = producer_is_transactional(producer) && !adds_partitions ? 11
                                         : all_batches_have_ids(sending)                         ? 13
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
        producer_batch_withdraw(producer, batch);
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
    if (topic->known && partition_queue_of(batch->queue)->partition >= topic->partition_count)
        return pst_err_text(PST_ERR_UNKNOWN_PARTITION);
    if (producer->identity_error >= PST_ERR_BROKER_UNKNOWN && producer->identity_error != PST_ERR_NONE)
        return pst_err_text(producer->identity_error);
    return producer->client->cluster.last_error;
}

/* Fails expired batches, including the ones in flight. */
static void expire_batches(struct pst_producer *producer)
{
    struct batch *late;

    while ((late = take_late(producer)) != NULL) {
        char text[PST_ERROR_TEXT_BYTES];
        struct batch_result result = {
            .code = PST_ERR_DELIVERY_TIMED_OUT, .text = text, .base_offset = -1, .append_time_ms = -1};
        const char *obstacle = obstacle_of(producer, late);

        snprintf(text, sizeof text, "%s%s%.170s", pst_err_text(result.code),
                 obstacle[0] == '\0' ? "" : "; last error: ", obstacle);
        producer_batch_finish(producer, late, &result);
        producer_signal_progress(producer);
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
    if (lacks_identity(producer) && waits && producer->fatal.code == PST_ERR_NONE) {
        producer_request_identity(producer);
        if (!producer->identity_in_flight)
            due(&next_us, producer->identity_retry_at_us);
    }
    if (obstacles.unjoined)
        due(&next_us, transaction_join(producer));
    due(&next_us, transaction_pump(producer));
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
    if (producer->calling_back) { /* the callback has caused this call, and its batch is in no queue */
        producer_wake(producer);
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
    struct pst_producer *producer = arg;

    producer->closing = true;
    list_remove(&producer->listener.link);
    reactor_disarm(&producer->client->reactor, &producer->timer);
    request_withdraw_all(&producer->requests);
    pthread_mutex_lock(&producer->lock);
    error_set_code(&producer->fatal, PST_ERR_CLOSED);
    pthread_mutex_unlock(&producer->lock);
    producer_fail_batches(producer, BATCHES_ALL, PST_ERR_CLOSED, pst_err_text(PST_ERR_CLOSED));
    abandon_sendings(producer);
}
