/* The producer's view of a topic: its metadata, the choice of a partition, and the records that wait for
 * both. */
#include "client/producer/producer.h"

#include "common/random.h"

#include <stdlib.h>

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

/* The caller holds the lock.  Copies the topic's metadata.  Returns false if no new response has arrived. */
static bool refresh_producer_topic(struct pst_producer *producer, struct producer_topic *topic_state)
{
    struct cluster *cluster = &producer->client->cluster;
    bool is_new;

    pthread_mutex_lock(&cluster->lock);
    is_new = topic_state->response_count != topic_state->topic->response_count;
    if (is_new) {
        topic_state->partition_count = topic_state->topic->known ? topic_state->topic->partition_count : 0;
        topic_state->error = topic_state->topic->error;
        topic_state->response_count = topic_state->topic->response_count;
        refresh_choices(topic_state);
        producer->has_metadata = true;
    }
    pthread_mutex_unlock(&cluster->lock);
    return is_new;
}

void producer_topic_free(struct producer_topic *topic_state)
{
    for (int32_t i = 0; i < topic_state->queue_count; i++)
        free(topic_state->queues[i]);
    free(topic_state->queues);
    free(topic_state->choices.partitions);
    free(topic_state->name);
    free(topic_state);
}

struct producer_topic *producer_topic_find(struct pst_producer *producer, const char *name)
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
        topic_state->batch_bytes_max = producer_batch_bytes_max(producer);
        topic_state->unplaced =
            (struct partition_queue){.topic_state = topic_state, .partition = PST_PARTITION_ANY};
        batch_queue_init(&topic_state->unplaced.queue, false, false);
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

pst_err_t producer_topic_refusal(const struct producer_topic *topic_state, struct pst_error *error)
{
    if (topic_state->error == PST_ERR_NONE || error_is_transient(topic_state->error))
        return PST_ERR_NONE;
    return error_set(error, topic_state->error, "topic %.100s: %s", topic_state->name,
                     pst_err_text(topic_state->error));
}

/* ---- choosing a partition ---- */

void pst_producer_set_partitioner(struct pst_producer *producer, pst_partitioner_fn partitioner, void *arg)
{
    if (producer == NULL || client_check(producer->client, NULL) != PST_ERR_NONE)
        return;
    pthread_mutex_lock(&producer->lock);
    producer->partitioner = partitioner;
    producer->partitioner_arg = arg;
    pthread_mutex_unlock(&producer->lock);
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
                                const struct pst_record *record)
{
    struct str key = str_of_bytes(record->key, record->key == NULL ? 0 : record->key_bytes);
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
    topic_state->sticky_bytes += producer_record_bytes(record);
    return topic_state->sticky;
}

pst_err_t producer_refuse_partition(const char *topic, int32_t count, int32_t partition,
                                    struct pst_error *error)
{
    return error_set(error, PST_ERR_UNKNOWN_PARTITION, "topic %.100s has %d partition%s, not partition %d",
                     topic, count, count == 1 ? "" : "s", partition);
}

pst_err_t producer_topic_choose(struct pst_producer *producer, struct producer_topic *topic_state,
                                const struct pst_record *record, struct partition_queue **ret,
                                struct pst_error *error)
{
    int32_t partition = record->partition, count = topic_state->partition_count;

    if (count == 0) {
        *ret = &topic_state->unplaced;
        return PST_ERR_NONE;
    }
    if (partition == PST_PARTITION_ANY && producer->partitioner != NULL)
        partition = producer->partitioner(record, count, producer->partitioner_arg);
    if (partition == PST_PARTITION_ANY)
        partition = count == 1 ? 0 : choose_partition(producer, topic_state, record);
    if (partition < 0 || partition >= count)
        return producer_refuse_partition(topic_state->name, count, partition, error);
    *ret = find_partition_queue(producer, topic_state, partition);
    return *ret == NULL ? error_set_code(error, PST_ERR_NO_MEMORY) : PST_ERR_NONE;
}

/* ---- new metadata ---- */

/* Adds the only record of `single` to the queue's open batch, or makes `single` the open batch.  Either way
 * a flush still covers the record, and it expires no later. */
static void move_unplaced_record(struct pst_producer *producer, struct batch *single,
                                 const struct pst_record *record, struct partition_queue *queue)
{
    struct batch *open =
        producer_batch_extend(producer, queue, record, single->tags == NULL ? NULL : single->tags[0].tag);

    if (open == NULL) {
        list_remove(&single->link);
        batch_queue_push(&queue->queue, single);
        producer_update_active(producer, &queue->queue);
        return;
    }
    if (single->waiters != NULL)
        producer_batch_add_waiter(open, single->waiters);
    producer_batch_release(producer, single);
}

static pst_err_t place_record(struct pst_producer *producer, struct producer_topic *topic_state,
                              struct batch *single)
{
    struct batch_records records = {.batch = single};
    struct partition_queue *queue = NULL;
    struct pst_record record;
    pst_err_t code = PST_ERR_NO_MEMORY;

    if (batch_records_get(&records, 0, &record))
        code = producer_topic_choose(producer, topic_state, &record, &queue, NULL);
    if (code == PST_ERR_NONE)
        move_unplaced_record(producer, single, &record, queue);
    batch_records_close(&records);
    return code;
}

/* The caller has held the lock since it copied the metadata, so no new record has overtaken these.  Batches
 * that cannot be placed go to `failed`, with the error in `refusal`. */
static void place_records(struct pst_producer *producer, struct producer_topic *topic_state,
                          struct list *failed)
{
    pst_err_t refusal = producer_topic_refusal(topic_state, NULL);

    if (topic_state->partition_count == 0 && refusal == PST_ERR_NONE)
        return;
    LIST_FOR_EACH (link, &topic_state->unplaced.queue.waiting) {
        struct batch *single = CONTAINER_OF(link, struct batch, link);
        pst_err_t code = refusal != PST_ERR_NONE ? refusal : place_record(producer, topic_state, single);

        if (code != PST_ERR_NONE) {
            single->refusal = code;
            producer_batch_withdraw(producer, single);
            list_push_back(failed, &single->link);
        }
    }
    producer_update_active(producer, &topic_state->unplaced.queue);
}

static bool has_waiting_batches(const struct producer_topic *topic_state)
{
    for (int32_t i = 0; i < topic_state->queue_count; i++)
        if (topic_state->queues[i] != NULL && !list_is_empty(&topic_state->queues[i]->queue.waiting))
            return true;
    return !list_is_empty(&topic_state->unplaced.queue.waiting);
}

void producer_metadata_changed(struct cluster_listener *listener)
{
    struct pst_producer *producer = CONTAINER_OF(listener, struct pst_producer, listener);
    struct list failed;
    size_t cursor = 0;
    struct str name;
    void *value;

    list_init(&failed);
    pthread_mutex_lock(&producer->lock);
    while (hashmap_next(producer->topic_states, &cursor, &name, &value)) {
        struct producer_topic *topic_state = value;

        if (!refresh_producer_topic(producer, topic_state))
            continue;
        topic_state->response_us = client_now_us(producer->client);
        place_records(producer, topic_state, &failed);
        if (topic_state->partition_count == 0 && has_waiting_batches(topic_state))
            cluster_topic(&producer->client->cluster, topic_state->name, true); /* they may auto-create it */
    }
    pthread_mutex_unlock(&producer->lock);
    LIST_FOR_EACH (link, &failed) {
        struct batch *batch = CONTAINER_OF(link, struct batch, link);

        producer_batch_finish(producer, batch,
                              &(struct batch_result){.code = batch->refusal,
                                                     .text = pst_err_text(batch->refusal),
                                                     .base_offset = -1,
                                                     .append_time_ms = -1});
    }
    producer_signal_progress(producer);
    producer_pump(producer);
}
