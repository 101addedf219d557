/* ListTransactions, DescribeTransactions. */
#include "broker/request/call_access.h"
#include "broker/request/coordinator_call.h"
#include "broker/request/handlers.h"
#include "broker/txn/admin.h"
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

static void describe_txns_refused(struct call_series *series, int16_t error)
{
    const struct describe_transactions_request *request = series->call->request;
    struct describe_transactions_response *response = series->response;
    described_txn *txn = &response->transaction_states[series->index];

    message_init(&describe_transactions_response_transaction_state_schema, txn);
    txn->error_code = error;
    txn->transactional_id = request->transactional_ids[series->index];
}

static void describe_txns_answered(struct call_series *series, const void *answer)
{
    struct describe_transactions_response *response = series->response;
    described_txn *txn = &response->transaction_states[series->index];

    if (call_series_keep(series, &describe_transactions_response_transaction_state_schema,
                         series->call->version, answer, txn))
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
                                                 .answered = describe_txns_answered,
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

struct listing {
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

static void list_txns_refused(struct call_series *series, int16_t error)
{
    struct listing *listing = series->response;

    if (error != KAFKA_NOT_COORDINATOR) /* other brokers list their own transactions */
        listing->response.error_code = error;
}

static void list_txns_answered(struct call_series *series, const void *answer)
{
    struct listing *listing = series->response;

    if (!call_series_keep(series, &list_transactions_response_schema, series->call->version, answer,
                          &listing->parts[series->index]))
        list_txns_refused(series, KAFKA_UNKNOWN_SERVER_ERROR);
}

static void free_pattern(void *pattern)
{
    regex_free(pattern);
}

/* Thread: a worker, because matching a pattern may be slow. */
static void list_all(struct call *call)
{
    struct listing *listing = call->state;
    struct list_transactions_response *response = &listing->response;
    size_t count = 0;

    for (int32_t i = 0; i < listing->part_count && response->error_code == KAFKA_NONE; i++)
        count += (size_t)listing->parts[i].transaction_states_count;
    response->transaction_states = arena_array(call->arena, count, sizeof *response->transaction_states);
    if (response->transaction_states == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    for (int32_t i = 0; i < listing->part_count && response->error_code == KAFKA_NONE; i++) {
        for (int32_t k = 0; k < listing->parts[i].transaction_states_count; k++) {
            const listed_txn *txn = &listing->parts[i].transaction_states[k];

            if (call_may(call, ACL_DESCRIBE, ACL_TXN_ID, txn->transactional_id) &&
                (listing->pattern == NULL || regex_match(listing->pattern, txn->transactional_id) == PST_OK))
                response->transaction_states[response->transaction_states_count++] = *txn;
        }
    }
    call_respond(call, response);
}

static void list_txns_end(struct call_series *series)
{
    struct listing *listing = series->response;

    listing->part_count = series->count;
    series->call->state = listing;
    call_on_worker(series->call, list_all);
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
static bool read_pattern(struct call *call, struct listing *listing)
{
    const struct list_transactions_request *request = call->request;
    char fault[REGEX_ERROR_BYTES];
    enum pst_status status;

    if (request->transactional_id_pattern.length == 0)
        return true;
    status = regex_new(request->transactional_id_pattern, &listing->pattern, fault);
    if (status == PST_OK) {
        if (arena_on_clear(call->arena, free_pattern, listing->pattern) == PST_OK)
            return true;
        regex_free(listing->pattern);
    }
    if (status == PST_INVALID) {
        listing->response.error_code = KAFKA_INVALID_REGULAR_EXPRESSION;
        call_respond(call, &listing->response);
    } else {
        call_fail(call, "out of memory");
    }
    return false;
}

void api_handle_list_transactions(struct call *call)
{
    static const struct call_series_kind kind = {.prepare = list_txns_prepare,
                                                 .answered = list_txns_answered,
                                                 .refused = list_txns_refused,
                                                 .end = list_txns_end};
    struct listing *listing = arena_alloc_zero(call->arena, sizeof *listing);
    int32_t partitions = coordinator_partition_count(call->env->txns);

    if (listing != NULL) {
        message_init(&list_transactions_response_schema, &listing->response);
        listing->parts = arena_array(call->arena, (size_t)partitions, sizeof *listing->parts);
    }
    if (listing == NULL || listing->parts == NULL || !fill_unknown_states(call, &listing->response))
        call_fail(call, "out of memory");
    else if (read_pattern(call, listing))
        txn_series_begin(call, &kind, partitions, listing);
}
