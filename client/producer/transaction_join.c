#include "client/producer/producer.h"

#include "msg/add_partitions_to_txn.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

struct joining {
    struct request request;
    struct pst_producer *producer;
    uint64_t transaction;
    struct partition_queue **queues; /* grouped by topic */
    size_t count;
};

bool transaction_must_add(const struct pst_producer *producer, const struct partition_queue *queue)
{
    return !producer->transaction.bumps_epochs && queue->partition >= 0 &&
           queue->joined != producer->transaction.number;
}

static struct joining *joining_of(struct request *request)
{
    return CONTAINER_OF(request, struct joining, request);
}

static void free_joining(struct request *request)
{
    free(joining_of(request)->queues);
    free(joining_of(request));
}

static bool fill_joining(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct joining *joining = joining_of(request);
    const struct pst_producer *producer = joining->producer;
    struct add_partitions_to_txn_request *it = message;
    int32_t *partitions = arena_array(arena, joining->count, sizeof *partitions);

    (void)version;
    it->v3_and_below_transactional_id = str_of(producer->client->config->text[OPTION_TRANSACTIONAL_ID]);
    it->v3_and_below_producer_id = producer->identity.producer_id;
    it->v3_and_below_producer_epoch = producer->identity.epoch;
    it->v3_and_below_topics = arena_array(arena, joining->count, sizeof *it->v3_and_below_topics);
    if (partitions == NULL || it->v3_and_below_topics == NULL)
        return false;
    for (size_t i = 0; i < joining->count; i++) {
        const struct producer_topic *topic_state = joining->queues[i]->topic_state;
        struct add_partitions_to_txn_request_topic *topic;

        if (i == 0 || topic_state != joining->queues[i - 1]->topic_state) {
            topic = &it->v3_and_below_topics[it->v3_and_below_topics_count++];
            message_init(&add_partitions_to_txn_request_topic_schema, topic);
            topic->name = str_of(topic_state->name);
            topic->partitions = &partitions[i];
        }
        topic = &it->v3_and_below_topics[it->v3_and_below_topics_count - 1];
        partitions[i] = joining->queues[i]->partition;
        topic->partitions_count++;
    }
    return true;
}

/* Returns the most severe error of all partitions.  Any error means that no partition was added. */
static pst_err_t error_of(const struct add_partitions_to_txn_response *response)
{
    pst_err_t worst = PST_ERR_NONE;

    for (int32_t t = 0; t < response->results_by_topic_v3_and_below_count; t++) {
        const struct add_partitions_to_txn_response_topic_result *topic =
            &response->results_by_topic_v3_and_below[t];

        for (int32_t p = 0; p < topic->results_by_partition_count; p++) {
            pst_err_t code = topic->results_by_partition[p].partition_error_code;

            if (code != PST_ERR_NONE && code != KAFKA_OPERATION_NOT_ATTEMPTED &&
                (worst == PST_ERR_NONE || error_action(worst) == ERROR_RETRY))
                worst = code;
        }
    }
    return worst;
}

static void on_partitions_added(struct request *request, pst_err_t code, const char *text,
                                const void *response)
{
    struct joining *joining = joining_of(request);
    struct pst_producer *producer = joining->producer;
    struct transaction *transaction = &producer->transaction;

    if (code == PST_ERR_NONE) {
        code = transaction_coordinator_error(error_of(response));
        text = transaction_error_text(producer, code);
    }
    if (coordinator_is_lost(code))
        transaction->coordinator.node = NULL;
    if (code == PST_ERR_NONE) {
        transaction->join_failures = 0;
    } else {
        transaction->join_at_us = client_now_us(producer->client) +
                                  transaction_backoff_us(producer, code, transaction->join_failures++);
        transaction_handle_error(producer, code, text);
    }
    pthread_mutex_lock(&producer->lock);
    transaction->joining = false;
    transaction->has_lost |= response == NULL; /* the request may arrive late and must have no effect then */
    for (size_t i = 0; code == PST_ERR_NONE && i < joining->count; i++)
        joining->queues[i]->joined = joining->transaction;
    pthread_mutex_unlock(&producer->lock);
    producer_pump(producer);
}

static int compare_partition_queues(const void *a, const void *b)
{
    const struct partition_queue *left = *(struct partition_queue *const *)a,
                                 *right = *(struct partition_queue *const *)b;

    return ((uintptr_t)left->topic_state > (uintptr_t)right->topic_state) -
           ((uintptr_t)left->topic_state < (uintptr_t)right->topic_state);
}

/* The caller holds the lock.  Returns NULL if there are no partitions to add, or if memory runs out. */
static struct joining *collect_joining(struct pst_producer *producer)
{
    struct joining *joining = calloc(1, sizeof *joining);
    size_t count = 0;

    LIST_FOR_EACH (link, &producer->active)
        count +=
            transaction_must_add(producer, partition_queue_of(CONTAINER_OF(link, struct batch_queue, link)));
    if (joining != NULL)
        joining->queues = calloc(count + 1, sizeof(struct partition_queue *));
    if (count == 0 || joining == NULL || joining->queues == NULL) {
        if (joining != NULL)
            free(joining->queues);
        free(joining);
        return NULL;
    }
    LIST_FOR_EACH (link, &producer->active) {
        struct partition_queue *queue = partition_queue_of(CONTAINER_OF(link, struct batch_queue, link));

        if (transaction_must_add(producer, queue))
            joining->queues[joining->count++] = queue;
    }
    qsort(joining->queues, joining->count, sizeof(struct partition_queue *), compare_partition_queues);
    joining->producer = producer;
    joining->transaction = producer->transaction.number;
    producer->transaction.is_known = true;
    producer->transaction.joining = true;
    return joining;
}

int64_t transaction_join(struct pst_producer *producer)
{
    struct transaction *transaction = &producer->transaction;
    struct joining *joining;

    if (transaction->joining)
        return INT64_MAX;
    if (client_now_us(producer->client) < transaction->join_at_us)
        return transaction->join_at_us;
    if (transaction->coordinator.node == NULL) {
        coordinator_seek(&transaction->coordinator);
        return transaction->coordinator.seeking ? INT64_MAX : transaction->coordinator.seek_at_us;
    }
    pthread_mutex_lock(&producer->lock);
    joining = collect_joining(producer);
    pthread_mutex_unlock(&producer->lock);
    if (joining == NULL)
        return INT64_MAX;
    joining->request = (struct request){.api_key = API_ADD_PARTITIONS_TO_TXN,
                                        .version_max = 3,
                                        .fill = fill_joining,
                                        .on_response = on_partitions_added,
                                        .free_request = free_joining};
    request_send(producer->client, &joining->request,
                 cluster_channel(&producer->client->cluster, transaction->coordinator.node, CHANNEL_CONTROL),
                 &producer->requests, client_option(producer->client, OPTION_REQUEST_TIMEOUT));
    return INT64_MAX;
}
