#include "broker/core/txn/add_partitions.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/add_partitions_to_txn.h"

#include <pthread.h>
#include <stdlib.h>

#define VERSION_OF_BATCHES   4    /* has several transactions per request, and verify_only */
#define VERSION_OF_ABORTABLE 5    /* knows TRANSACTION_ABORTABLE */
#define CALLS_MAX            1000 /* per request */
#define REQUEST_BYTES_MAX    (64u << 20)
#define RESPONSE_TIMEOUT_MS  30000 /* as long as clients wait for their response */

typedef struct add_partitions_to_txn_request_transaction request_txn;
typedef struct add_partitions_to_txn_response_result response_txn;

/* The queue for one remote coordinator, guarded by the manager's lock. While is_busy is set, `sent`
 * belongs to the peers' thread. */
struct coordinator_queue {
    struct coordinator_queue *next;
    struct add_partitions_manager *manager;
    int32_t broker_id;
    bool is_busy;
    struct list waiting; /* struct add_partitions_call */
    struct peer_batch sent;
};

struct add_partitions_manager {
    struct add_partitions_settings settings;
    pthread_mutex_t lock;
    struct coordinator_queue *queues;
    /* owned by the peers' thread */
    struct list retrying; /* struct add_partitions_call, waiting for a retry */
    bool is_stopped;
};

struct add_partitions_manager *add_partitions_new(const struct add_partitions_settings *settings)
{
    struct add_partitions_manager *manager = calloc(1, sizeof *manager);

    if (manager == NULL)
        return NULL;
    manager->settings = *settings;
    pthread_mutex_init(&manager->lock, NULL);
    list_init(&manager->retrying);
    return manager;
}

void add_partitions_free(struct add_partitions_manager *manager)
{
    struct coordinator_queue *next;

    if (manager == NULL)
        return;
    for (struct coordinator_queue *queue = manager->queues; queue != NULL; queue = next) {
        next = queue->next;
        arena_free(queue->sent.arena);
        free(queue);
    }
    pthread_mutex_destroy(&manager->lock);
    free(manager);
}

/* ---- results and retries ---- */

static bool is_concurrent_txn(const struct add_partitions_call *call, enum kafka_error error)
{
    for (uint32_t i = 0; i < call->wanted.count && error == KAFKA_NONE; i++)
        error = call->wanted.partitions[i].error;
    return error == KAFKA_CONCURRENT_TRANSACTIONS;
}

static void fail_retrying_call(struct add_partitions_call *call)
{
    call->is_remote = true; /* tells the owner that this is the peers' thread */
    call->on_response(call, KAFKA_CONCURRENT_TRANSACTIONS);
}

static void retry_add_partitions_call(struct timer *timer)
{
    struct add_partitions_call *call = CONTAINER_OF(timer, struct add_partitions_call, timer);

    list_remove(&call->item.link);
    for (uint32_t i = 0; i < call->wanted.count; i++)
        call->wanted.partitions[i].error = KAFKA_NONE;
    add_partitions_submit(call->manager, call);
}

static void schedule_call_retry(struct mail *mail)
{
    struct add_partitions_call *call = CONTAINER_OF(mail, struct add_partitions_call, mail);
    struct add_partitions_manager *manager = call->manager;
    struct reactor *reactor = peers_reactor(manager->settings.peers);

    if (manager->is_stopped) {
        fail_retrying_call(call);
        return;
    }
    list_push_back(&manager->retrying, &call->item.link);
    timer_init(&call->timer, retry_add_partitions_call);
    reactor_arm(reactor, &call->timer,
                reactor_now_us(reactor) +
                    manager->settings.options->add_partitions_to_txn_retry_backoff_ms * 1000);
}

static void finish_or_retry_call(struct add_partitions_call *call, enum kafka_error error)
{
    const struct add_partitions_settings *settings = &call->manager->settings;

    if (!in_cluster(settings->peers) || call->wanted.verify_only || !is_concurrent_txn(call, error) ||
        reactor_now_us(peers_reactor(settings->peers)) - call->first_attempt_us >=
            settings->options->add_partitions_to_txn_retry_backoff_max_ms * 1000) {
        call->on_response(call, error);
        return;
    }
    call->mail.deliver = schedule_call_retry;
    reactor_post(peers_reactor(settings->peers), &call->mail);
}

static void fail_all_retrying_calls(void *arg)
{
    struct add_partitions_manager *manager = arg;

    manager->is_stopped = true;
    for (struct peer_item *item; (item = peer_items_pop(&manager->retrying)) != NULL;) {
        struct add_partitions_call *call = CONTAINER_OF(item, struct add_partitions_call, item);

        reactor_disarm(peers_reactor(manager->settings.peers), &call->timer);
        fail_retrying_call(call);
    }
}

void add_partitions_stop(struct add_partitions_manager *manager)
{
    if (manager != NULL && in_cluster(manager->settings.peers))
        reactor_run(peers_reactor(manager->settings.peers), fail_all_retrying_calls, manager);
}

/* ---- the local coordinator ---- */

static void local_call_done(struct shard_request *request, enum kafka_error error)
{
    finish_or_retry_call(CONTAINER_OF(request, struct add_partitions_call, request), error);
}

static void submit_to_local_coordinator(const struct add_partitions_manager *manager,
                                        struct add_partitions_call *call)
{
    struct coordinator *txns = manager->settings.txns;
    enum kafka_error error;

    call->request =
        (struct shard_request){.run = txn_add_partitions, .body = &call->wanted, .sent = local_call_done};
    error = coordinator_submit(txns, coordinator_partition_of(txns, call->wanted.txn_id), &call->request);
    if (error != KAFKA_NONE)
        call->on_response(call, error);
}

/* ---- a remote coordinator: the request ---- */

/* A transactional id may appear only once in a request. */
static bool is_new_txn_id(const struct peer_batch *batch, const struct peer_item *item)
{
    struct str txn_id = CONTAINER_OF(item, struct add_partitions_call, item)->wanted.txn_id;

    LIST_FOR_EACH (link, &batch->items) {
        if (str_equal(CONTAINER_OF(link, struct add_partitions_call, item.link)->wanted.txn_id, txn_id))
            return false;
    }
    return true;
}

static void clear_names(void *names)
{
    partition_names_clear(names);
}

/* Returns false if out of memory. */
static bool fill_request_txn(struct arena *arena, const struct txn_partitions_wanted *wanted,
                             request_txn *ret)
{
    struct partition_names *names = arena_alloc_zero(arena, sizeof *names);
    struct named_topic *topics;

    if (names == NULL || arena_on_clear(arena, clear_names, names) != PST_OK)
        return false;
    for (uint32_t i = 0; i < wanted->count; i++) {
        const struct txn_named_partition *partition = &wanted->partitions[i];

        if (partition_names_add(names, partition->topic, partition->index) != PST_OK)
            return false;
        partition_names_find(names, partition->topic, partition->index)->floor_offset =
            partition->floor_offset;
    }
    message_init(&add_partitions_to_txn_request_transaction_schema, ret);
    ret->transactional_id = wanted->txn_id;
    ret->producer_id = wanted->producer_id;
    ret->producer_epoch = wanted->producer_epoch;
    ret->verify_only = wanted->verify_only;
    ret->topics = arena_array(arena, names->count, sizeof *ret->topics);
    topics = partition_names_by_topic(names, arena, &ret->topics_count);
    if (ret->topics == NULL || topics == NULL)
        return false;
    for (int32_t i = 0; i < ret->topics_count; i++) {
        ret->topics[i].name = topics[i].name;
        ret->topics[i].partitions = topics[i].partitions;
        ret->topics[i].partitions_count = topics[i].count;
        ret->topics[i].floor_offsets = topics[i].floor_offsets;
        ret->topics[i].floor_offsets_count = wanted->verify_only ? topics[i].count : 0;
    }
    return true;
}

static void on_add_partitions_response(struct peer_request *request, link_err_t code, const char *text,
                                       const void *body);

static bool build_add_partitions_request(struct peer_batch *batch)
{
    struct add_partitions_to_txn_request *body = arena_alloc(batch->arena, sizeof *body);
    request_txn *txn = arena_array(batch->arena, batch->count, sizeof *txn);

    if (body == NULL || txn == NULL)
        return false;
    message_init(&add_partitions_to_txn_request_schema, body);
    body->transactions = txn;
    body->transactions_count = (int32_t)batch->count;
    LIST_FOR_EACH (link, &batch->items) {
        const struct add_partitions_call *call = CONTAINER_OF(link, struct add_partitions_call, item.link);

        if (!fill_request_txn(batch->arena, &call->wanted, txn++))
            return false;
    }
    batch->request = (struct peer_request){.api_key = API_ADD_PARTITIONS_TO_TXN,
                                           .version_min = VERSION_OF_BATCHES,
                                           .version_max = VERSION_OF_ABORTABLE,
                                           .body = body,
                                           .timeout_ms = RESPONSE_TIMEOUT_MS,
                                           .on_response = on_add_partitions_response};
    return true;
}

static const struct peer_batch_kind add_partitions_batches = {.items_max = CALLS_MAX,
                                                              .bytes_max = REQUEST_BYTES_MAX,
                                                              .fits = is_new_txn_id,
                                                              .build = build_add_partitions_request};

/* ---- a remote coordinator: the response ---- */

static const response_txn *find_txn_result(const struct add_partitions_to_txn_response *response,
                                           struct str txn_id)
{
    for (int32_t i = 0; response != NULL && i < response->results_by_transaction_count; i++)
        if (str_equal(response->results_by_transaction[i].transactional_id, txn_id))
            return &response->results_by_transaction[i];
    return NULL;
}

static enum kafka_error error_of_partition(const response_txn *result,
                                           const struct txn_named_partition *partition)
{
    for (int32_t i = 0; i < result->topic_results_count; i++) {
        const struct add_partitions_to_txn_response_topic_result *topic = &result->topic_results[i];

        if (!str_equal(topic->name, partition->topic))
            continue;
        for (int32_t k = 0; k < topic->results_by_partition_count; k++)
            if (topic->results_by_partition[k].partition_index == partition->index)
                return topic->results_by_partition[k].partition_error_code;
    }
    return KAFKA_COORDINATOR_NOT_AVAILABLE;
}

static void finish_remote_call(struct add_partitions_call *call, const response_txn *result,
                               enum kafka_error error)
{
    if (error == KAFKA_NONE && result == NULL)
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    for (uint32_t i = 0; i < call->wanted.count && error == KAFKA_NONE; i++)
        call->wanted.partitions[i].error = error_of_partition(result, &call->wanted.partitions[i]);
    call->is_remote = true;
    finish_or_retry_call(call, error);
}

static void finish_sent_calls(struct coordinator_queue *queue,
                              const struct add_partitions_to_txn_response *response, enum kafka_error error)
{
    for (struct peer_item *item; (item = peer_items_pop(&queue->sent.items)) != NULL;) {
        struct add_partitions_call *call = CONTAINER_OF(item, struct add_partitions_call, item);

        finish_remote_call(call, find_txn_result(response, call->wanted.txn_id), error);
    }
}

/* Sends the waiting calls. If `error` is set, fails them all with it instead. */
static void send_coordinator_queue(struct coordinator_queue *queue, enum kafka_error error)
{
    struct add_partitions_manager *manager = queue->manager;

    for (;;) {
        bool has_calls;

        pthread_mutex_lock(&manager->lock);
        has_calls = peer_batch_take(&queue->sent, &add_partitions_batches, &queue->waiting);
        queue->is_busy = has_calls;
        pthread_mutex_unlock(&manager->lock);
        if (!has_calls || (error == KAFKA_NONE && peer_batch_send(&queue->sent, manager->settings.peers)))
            return;
        finish_sent_calls(queue, NULL, error == KAFKA_NONE ? KAFKA_COORDINATOR_NOT_AVAILABLE : error);
    }
}

/* Runs on the peers' thread. */
static void on_add_partitions_response(struct peer_request *request, link_err_t code, const char *text,
                                       const void *body)
{
    struct coordinator_queue *queue = CONTAINER_OF(request, struct coordinator_queue, sent.request);
    const struct add_partitions_to_txn_response *response = body;
    enum kafka_error error = KAFKA_NONE;

    if (code != 0) {
        LOG_WARN("txn.ask", "coordinator=%d reason=\"%s\"", queue->broker_id, text);
        error = KAFKA_NETWORK_EXCEPTION;
    } else if (response->error_code != KAFKA_NONE) {
        LOG_ERROR("txn.ask", "coordinator=%d reason=%s", queue->broker_id,
                  kafka_error_name(response->error_code));
        error = response->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED ? KAFKA_INVALID_TXN_STATE
                                                                           : response->error_code;
    }
    finish_sent_calls(queue, response, error);
    /* LINK_ERR_CLOSED means that the broker is stopping. */
    send_coordinator_queue(queue, code == LINK_ERR_CLOSED ? error : KAFKA_NONE);
}

/* ---- finding the coordinator ---- */

/* The caller holds the manager's lock. Returns NULL if out of memory. */
static struct coordinator_queue *coordinator_queue_to(struct add_partitions_manager *manager,
                                                      int32_t broker_id)
{
    struct coordinator_queue *queue = manager->queues;

    while (queue != NULL && queue->broker_id != broker_id)
        queue = queue->next;
    if (queue != NULL)
        return queue;
    queue = calloc(1, sizeof *queue);
    if (queue == NULL)
        return NULL;
    queue->next = manager->queues;
    manager->queues = queue;
    queue->manager = manager;
    queue->broker_id = broker_id;
    list_init(&queue->waiting);
    return queue;
}

static void submit_to_remote_coordinator(struct add_partitions_manager *manager, int32_t broker_id,
                                         struct add_partitions_call *call)
{
    struct coordinator_queue *queue;
    bool is_first = false;

    call->item.broker_id = broker_id;
    pthread_mutex_lock(&manager->lock);
    queue = coordinator_queue_to(manager, broker_id);
    if (queue != NULL) {
        list_push_back(&queue->waiting, &call->item.link);
        is_first = !queue->is_busy;
        queue->is_busy = true;
    }
    pthread_mutex_unlock(&manager->lock);
    if (queue == NULL)
        finish_remote_call(call, NULL, KAFKA_COORDINATOR_NOT_AVAILABLE);
    else if (is_first)
        send_coordinator_queue(queue, KAFKA_NONE);
}

void add_partitions_submit(struct add_partitions_manager *manager, struct add_partitions_call *call)
{
    int32_t leader = manager->settings.node_id;

    call->manager = manager;
    call->is_remote = false;
    if (in_cluster(manager->settings.peers)) {
        leader = coordinator_broker_of(manager->settings.metadata, TXN_TOPIC, call->wanted.txn_id);
        if (call->first_attempt_us == 0)
            call->first_attempt_us = reactor_now_us(peers_reactor(manager->settings.peers));
    }
    if (leader == manager->settings.node_id)
        submit_to_local_coordinator(manager, call);
    else if (leader == METADATA_NO_LEADER)
        finish_remote_call(call, NULL, KAFKA_COORDINATOR_NOT_AVAILABLE);
    else
        submit_to_remote_coordinator(manager, leader, call);
}
