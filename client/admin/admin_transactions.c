/* Lists, describes and aborts the transactions of other producers. */
#include "client/core/coordinator_call.h"
#include "client/core/leaders.h"
#include "client/core/partition_list.h"
#include "client/core/result.h"
#include "msg/describe_transactions.h"
#include "msg/init_producer_id.h"
#include "msg/list_transactions.h"
#include "msg/write_txn_markers.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

/* ---- list ---- */

/* Appends to `listings`, an array of struct pst_transaction_listing whose strings are in `arena`. */
static pst_err_t take_transaction_listings(const struct reply *reply, struct arena *arena,
                                           struct buf *listings, struct pst_error *error)
{
    const struct list_transactions_response *response = reply->message;

    if (response->error_code != 0)
        return error_set_code(error, response->error_code);
    for (int32_t i = 0; i < response->transaction_states_count; i++) {
        const struct list_transactions_response_transaction_state *from = &response->transaction_states[i];
        const struct pst_transaction_listing listing = {
            .transactional_id = arena_str_dup(arena, from->transactional_id),
            .state = arena_str_dup(arena, from->transaction_state),
            .producer_id = from->producer_id,
            .coordinator = reply->broker};

        buf_append(listings, &listing, sizeof listing);
        if (listing.transactional_id == NULL || listing.state == NULL || listings->status != PST_OK)
            return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    return PST_ERR_NONE;
}

static pst_err_t list_broker_transactions(struct pst_client *client, int32_t broker, int64_t deadline_us,
                                          struct arena *arena, struct buf *listings, struct pst_error *error)
{
    struct list_transactions_request request;
    const struct client_call call = {.target = CALL_BROKER,
                                     .broker = broker,
                                     .api_key = API_LIST_TRANSACTIONS,
                                     .version_max = 2,
                                     .request = &request,
                                     .deadline_us = deadline_us};

    message_init(&list_transactions_request_schema, &request);
    for (unsigned attempt = 0;; attempt++) {
        struct pst_error why;
        struct reply reply;
        pst_err_t code = call_send(client, &call, &reply, error);

        if (code != PST_ERR_NONE)
            return code;
        code = take_transaction_listings(&reply, arena, listings, &why);
        reply_free(&reply);
        if (error_action(code) != ERROR_RETRY)
            return code == PST_ERR_NONE ? code : error_set(error, code, "%s", why.text);
        code = call_pause(client, attempt, deadline_us, why.text, error);
        if (code != PST_ERR_NONE)
            return code;
    }
}

static int compare_transaction_listings(const void *a, const void *b)
{
    const struct pst_transaction_listing *left = a, *right = b;

    return strcmp(left->transactional_id, right->transactional_id);
}

pst_err_t pst_list_transactions(struct pst_client *client, int64_t timeout_ms,
                                const struct pst_transaction_list **ret, struct pst_error *error)
{
    struct pst_transaction_listing *items = NULL;
    struct pst_transaction_list *result;
    const struct pst_cluster *cluster;
    struct arena *arena;
    struct buf listings;
    int64_t deadline_us;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    deadline_us = call_deadline_us(client, timeout_ms);
    code = pst_describe_cluster(client, timeout_ms, &cluster, error);
    if (code != PST_ERR_NONE)
        return code;
    buf_init(&listings, SIZE_MAX / 2);
    result = result_new(sizeof *result, &arena);
    for (size_t i = 0; result != NULL && i < cluster->broker_count && code == PST_ERR_NONE; i++)
        code = list_broker_transactions(client, cluster->brokers[i].id, deadline_us, arena, &listings, error);
    pst_result_free(cluster);
    if (result != NULL && code == PST_ERR_NONE)
        items = arena_alloc(arena, listings.length);
    if (items == NULL) {
        pst_result_free(result);
        buf_free(&listings);
        return code != PST_ERR_NONE ? code : error_set_code(error, PST_ERR_NO_MEMORY);
    }
    memcpy(items, buf_view(&listings).at, listings.length);
    *result = (struct pst_transaction_list){items, listings.length / sizeof *items};
    qsort(items, result->count, sizeof *items, compare_transaction_listings);
    buf_free(&listings);
    *ret = result;
    return PST_ERR_NONE;
}

/* ---- describe ---- */

static pst_err_t described_transaction_error(const void *message, int16_t version)
{
    const struct describe_transactions_response *response = message;

    (void)version;
    return response->transaction_states_count == 1 ? response->transaction_states[0].error_code
                                                   : PST_ERR_BAD_RESPONSE;
}

static bool copy_transaction_partitions(struct arena *arena,
                                        const struct describe_transactions_response_transaction_state *from,
                                        struct pst_transaction_info *to)
{
    struct partition_list list = {0};

    for (int32_t i = 0; i < from->topics_count; i++)
        list.capacity += from->topics[i].partitions_count < 0 ? 0 : (size_t)from->topics[i].partitions_count;
    list.items = arena_array(arena, list.capacity, sizeof *list.items);
    if (list.items == NULL)
        return false;
    for (int32_t i = 0; i < from->topics_count; i++) {
        const char *topic = arena_str_dup(arena, from->topics[i].topic);

        if (topic == NULL)
            return false;
        for (int32_t k = 0; k < from->topics[i].partitions_count; k++)
            list.items[list.count++] = (struct pst_partition_name){topic, from->topics[i].partitions[k]};
    }
    partition_list_sort(&list);
    to->partitions = list.items;
    to->partition_count = list.count;
    return true;
}

static pst_err_t copy_transaction_info(const struct reply *reply, const struct pst_transaction_info **ret,
                                       struct pst_error *error)
{
    const struct describe_transactions_response *response = reply->message;
    const struct describe_transactions_response_transaction_state *from = response->transaction_states;
    pst_err_t code = described_transaction_error(response, reply->version);
    struct pst_transaction_info *result;
    struct arena *arena;

    if (code != PST_ERR_NONE)
        return error_set_code(error, code);
    result = result_new(sizeof *result, &arena);
    if (result != NULL)
        *result = (struct pst_transaction_info){.state = arena_str_dup(arena, from->transaction_state),
                                                .producer_id = from->producer_id,
                                                .producer_epoch = from->producer_epoch,
                                                .coordinator = reply->broker,
                                                .timeout_ms = from->transaction_timeout_ms,
                                                .started_ms = from->transaction_start_time_ms};
    if (result == NULL || result->state == NULL || !copy_transaction_partitions(arena, from, result)) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    *ret = result;
    return PST_ERR_NONE;
}

pst_err_t pst_describe_transaction(struct pst_client *client, const char *transactional_id,
                                   int64_t timeout_ms, const struct pst_transaction_info **ret,
                                   struct pst_error *error)
{
    struct describe_transactions_request request;
    struct str id = str_of(transactional_id);
    struct coordinator_call it = {.call = {.api_key = API_DESCRIBE_TRANSACTIONS, .request = &request},
                                  .kind = COORDINATES_TRANSACTIONS,
                                  .key = transactional_id,
                                  .error_of = described_transaction_error};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || id.length == 0 || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, transactional id and ret must be given");
    message_init(&describe_transactions_request_schema, &request);
    request.transactional_ids = &id;
    request.transactional_ids_count = 1;
    code = coordinator_call_send(client, &it, call_deadline_us(client, timeout_ms), &reply, NULL, error);
    if (code != PST_ERR_NONE)
        return code;
    code = copy_transaction_info(&reply, ret, error);
    reply_free(&reply);
    return code;
}

/* ---- abort ---- */

static pst_err_t fencing_error(const void *response, int16_t version)
{
    (void)version;
    return ((const struct init_producer_id_response *)response)->error_code;
}

pst_err_t pst_fence_producer(struct pst_client *client, const char *transactional_id, int64_t timeout_ms,
                             struct pst_error *error)
{
    struct init_producer_id_request request;
    struct coordinator_call it = {
        .call = {.api_key = API_INIT_PRODUCER_ID, .version_max = 5, .request = &request},
        .kind = COORDINATES_TRANSACTIONS,
        .key = transactional_id,
        .error_of = fencing_error};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || str_of(transactional_id).length == 0)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and transactional id must be given");
    message_init(&init_producer_id_request_schema, &request);
    request.transactional_id = str_of(transactional_id);
    request.transaction_timeout_ms = (int32_t)client_option(client, OPTION_REQUEST_TIMEOUT);
    code = coordinator_call_send(client, &it, call_deadline_us(client, timeout_ms), &reply, NULL, error);
    if (code != PST_ERR_NONE)
        return code;
    code = fencing_error(reply.message, reply.version);
    reply_free(&reply);
    return code == PST_ERR_NONE ? code : error_set_code(error, code);
}

/* `arg` is the request, which is the same for every leader. */
static void *build_abort_marker(struct arena *arena, const struct leader_item *items, const size_t *chosen,
                                size_t count, void *arg)
{
    (void)arena, (void)items, (void)chosen, (void)count;
    return arg;
}

static void take_abort_marker(const void *message, int16_t version, struct leader_item *items,
                              const size_t *chosen, size_t count, void *arg)
{
    const struct write_txn_markers_response *response = message;

    (void)version, (void)chosen, (void)count, (void)arg;
    if (response->markers_count == 1 && response->markers[0].topics_count == 1 &&
        response->markers[0].topics[0].partitions_count == 1)
        outcome_set(items->outcome, response->markers[0].topics[0].partitions[0].error_code, str_null());
}

pst_err_t pst_abort_hanging_transaction(struct pst_client *client, const char *topic, int32_t partition,
                                        const struct pst_producer_state *producer, int64_t timeout_ms,
                                        struct pst_error *error)
{
    struct write_txn_markers_request_writable_txn_marker_topic where = {
        .name = str_of(topic), .partition_indexes = &partition, .partition_indexes_count = 1};
    struct write_txn_markers_request_writable_txn_marker marker = {.topics = &where, .topics_count = 1};
    struct write_txn_markers_request request = {.markers = &marker, .markers_count = 1};
    struct pst_outcome outcome = {0};
    struct leader_item item = {.topic = topic, .partition = partition, .outcome = &outcome};
    struct leader_work work = {.call = {.api_key = API_WRITE_TXN_MARKERS, .version_min = 1, .version_max = 2},
                               .build = build_abort_marker,
                               .take = take_abort_marker,
                               .arg = &request};
    pst_err_t code;

    if (client == NULL || topic == NULL || partition < 0 || producer == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, partition and producer must be given");
    marker.producer_id = producer->producer_id;
    marker.producer_epoch = (int16_t)producer->producer_epoch;
    marker.coordinator_epoch = producer->coordinator_epoch < 0 ? 0 : producer->coordinator_epoch;
    code = leaders_do(client, &work, &item, 1, timeout_ms, error);
    return code != PST_ERR_NONE || outcome.code == PST_ERR_NONE
               ? code
               : error_set(error, outcome.code, "%s", outcome.text);
}
