/* ListTransactions, DescribeTransactions. */
#include "broker/core/request/call_access.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/txn/admin.h"
#include "broker/core/txn/verdicts.h"
#include "common/text/regex.h"
#include "protocol/error_codes.h"

#include "msg/describe_transactions.h"
#include "msg/list_transactions.h"

/* ---- DescribeTransactions ---- */

typedef struct describe_transactions_response_transaction_state described_txn;

static void describe_txns_prepare(struct call_series *series)
{
    const struct describe_transactions_request *request = series->call->request;

    series->request.run = txn_describe;
    series->request.body = &request->transactional_ids[series->index];
    series->id = request->transactional_ids[series->index];
}

static void describe_txns_refused(struct call_series *series, enum kafka_error error)
{
    const struct describe_transactions_request *request = series->call->request;
    struct describe_transactions_response *response = series->response;
    described_txn *txn = &response->transaction_states[series->index];

    message_init(&describe_transactions_response_transaction_state_schema, txn);
    txn->error_code = error;
    txn->transactional_id = request->transactional_ids[series->index];
}

static void on_describe_txns_response(struct call_series *series, const void *shard_response)
{
    struct describe_transactions_response *response = series->response;
    described_txn *txn = &response->transaction_states[series->index];

    if (message_copy(&describe_transactions_response_transaction_state_schema, series->call->version,
                     shard_response, series->call->arena, txn) == PST_OK)
        txn->topics_count =
            call_sort_topics(series->call, ACL_DESCRIBE, txn->topics, txn->topics_count, sizeof *txn->topics);
    else
        describe_txns_refused(series, KAFKA_UNKNOWN_SERVER_ERROR);
}

static void respond_txns(struct call_series *series)
{
    call_respond(series->call, series->response);
}

void api_handle_describe_transactions(struct call *call)
{
    static const struct call_series_kind kind = {.prepare = describe_txns_prepare,
                                                 .on_response = on_describe_txns_response,
                                                 .refused = describe_txns_refused,
                                                 .end = respond_txns};
    const struct describe_transactions_request *request = call->request;
    struct describe_transactions_response *response = arena_alloc(call->arena, sizeof *response);

    if (response != NULL) {
        message_init(&describe_transactions_response_schema, response);
        response->transaction_states = arena_array(call->arena, (size_t)request->transactional_ids_count,
                                                   sizeof *response->transaction_states);
        response->transaction_states_count = request->transactional_ids_count;
    }
    if (response == NULL || response->transaction_states == NULL)
        call_fail(call, "out of memory");
    else
        txn_series_begin(call, &kind, request->transactional_ids_count, response);
}

/* ---- ListTransactions: queries every shard, then merges the lists ---- */

typedef struct list_transactions_response_transaction_state listed_txn;

struct txn_list_parts {
    struct list_transactions_response response;
    struct list_transactions_response *parts; /* one per shard */
    int32_t part_count;
    struct regex *pattern; /* NULL: every id */
};

static void list_txns_prepare(struct call_series *series)
{
    series->request.run = txn_list;
    series->partition = series->index;
}

static void list_txns_refused(struct call_series *series, enum kafka_error error)
{
    struct txn_list_parts *list = series->response;

    if (error != KAFKA_NOT_COORDINATOR) /* other brokers list their own transactions */
        list->response.error_code = error;
}

static void on_list_txns_response(struct call_series *series, const void *shard_response)
{
    struct txn_list_parts *list = series->response;

    if (message_copy(&list_transactions_response_schema, series->call->version, shard_response,
                     series->call->arena, &list->parts[series->index]) != PST_OK)
        list_txns_refused(series, KAFKA_UNKNOWN_SERVER_ERROR);
}

static void free_pattern(void *pattern)
{
    regex_free(pattern);
}

/* Thread: a worker, because matching a pattern may be slow. */
static void list_all(struct call *call)
{
    struct txn_list_parts *list = call->state;
    struct list_transactions_response *response = &list->response;
    size_t count = 0;

    for (int32_t i = 0; i < list->part_count && response->error_code == KAFKA_NONE; i++)
        count += (size_t)list->parts[i].transaction_states_count;
    response->transaction_states = arena_array(call->arena, count, sizeof *response->transaction_states);
    if (response->transaction_states == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    for (int32_t i = 0; i < list->part_count && response->error_code == KAFKA_NONE; i++) {
        for (int32_t k = 0; k < list->parts[i].transaction_states_count; k++) {
            const listed_txn *txn = &list->parts[i].transaction_states[k];

            if (call_may(call, ACL_DESCRIBE, ACL_TXN_ID, txn->transactional_id) &&
                (list->pattern == NULL || regex_match(list->pattern, txn->transactional_id) == PST_OK))
                response->transaction_states[response->transaction_states_count++] = *txn;
        }
    }
    call_respond(call, response);
}

static void list_txns_end(struct call_series *series)
{
    struct txn_list_parts *list = series->response;

    list->part_count = series->count;
    series->call->state = list;
    call_on_user_worker(series->call, list_all);
}

static bool fill_unknown_states(struct call *call, struct list_transactions_response *response)
{
    const struct list_transactions_request *request = call->request;

    response->unknown_state_filters = arena_array(call->arena, (size_t)request->state_filters_count,
                                                  sizeof *response->unknown_state_filters);
    if (response->unknown_state_filters == NULL)
        return false;
    for (int32_t i = 0; i < request->state_filters_count; i++) {
        if (!txn_state_exists(request->state_filters[i]))
            response->unknown_state_filters[response->unknown_state_filters_count++] =
                request->state_filters[i];
    }
    return true;
}

/* Returns false if the call has already ended with an error. */
static bool read_pattern(struct call *call, struct txn_list_parts *list)
{
    const struct list_transactions_request *request = call->request;
    char fault[REGEX_ERROR_BYTES];
    enum pst_status status;

    if (request->transactional_id_pattern.length == 0)
        return true;
    status = regex_new(request->transactional_id_pattern, &list->pattern, fault);
    if (status == PST_OK) {
        if (arena_on_clear(call->arena, free_pattern, list->pattern) == PST_OK)
            return true;
        regex_free(list->pattern);
    }
    if (status == PST_INVALID) {
        list->response.error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
        call_respond(call, &list->response);
    } else {
        call_fail(call, "out of memory");
    }
    return false;
}

/* ---- ListTransactions with OpenTxns, from a partition leader ---- */

static void run_txn_verdicts(struct shard *shard, struct shard_request *request)
{
    const struct call_series *series = CONTAINER_OF(request, struct call_series, request);

    txn_verdicts_add(shard, series->call->request, series->response);
    shard_done(shard, request);
}

static void txn_verdicts_prepare(struct call_series *series)
{
    series->request.run = run_txn_verdicts;
    series->partition = series->index;
}

static void txn_verdicts_refused(struct call_series *series, enum kafka_error error)
{
    struct list_transactions_response *response = series->response;

    (void)error;
    response->coordinator_epochs[series->index] = -1;
}

static void respond_with_txn_verdicts(struct call *call, int32_t partitions)
{
    static const struct call_series_kind kind = {
        .prepare = txn_verdicts_prepare, .refused = txn_verdicts_refused, .end = respond_txns};
    struct list_transactions_response *response = txn_verdicts_new(call->arena, call->request, partitions);

    if (response == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    response->error_code = call_authorize(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);
    if (response->error_code == KAFKA_NONE)
        txn_series_begin(call, &kind, partitions, response);
    else
        call_respond(call, response);
}

void api_handle_list_transactions(struct call *call)
{
    static const struct call_series_kind kind = {.prepare = list_txns_prepare,
                                                 .on_response = on_list_txns_response,
                                                 .refused = list_txns_refused,
                                                 .end = list_txns_end};
    const struct list_transactions_request *request = call->request;
    struct txn_list_parts *list = arena_alloc_zero(call->arena, sizeof *list);
    int32_t partitions = coordinator_partition_count(call->env->txns);

    if (request->open_txns_count > 0) {
        respond_with_txn_verdicts(call, partitions);
        return;
    }
    if (list != NULL) {
        message_init(&list_transactions_response_schema, &list->response);
        list->parts = arena_array(call->arena, (size_t)partitions, sizeof *list->parts);
    }
    if (list == NULL || list->parts == NULL || !fill_unknown_states(call, &list->response))
        call_fail(call, "out of memory");
    else if (read_pattern(call, list))
        txn_series_begin(call, &kind, partitions, list);
}
