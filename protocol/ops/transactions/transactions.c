#include "protocol/ops/transactions/transactions.h"

#include "common/array_length.h"
#include "common/minmax.h"
#include "protocol/api.h"

#include "msg/init_producer_id.h"
#include "msg/list_transactions.h"

#include <stdlib.h>

#define MARKERS_WAIT_US 10000000
#define MARKERS_POLL_US 20000

static bool is_txn_in_state(const struct described_txn *txn, const char *states)
{
    return str_list_has(str_of(states), txn->facts.transaction_state);
}

bool described_txn_is_open(const struct described_txn *txn)
{
    return !is_txn_in_state(txn, "Empty,CompleteCommit,CompleteAbort,Dead");
}

bool described_txn_is_abortable(const struct described_txn *txn)
{
    return is_txn_in_state(txn, "Ongoing");
}

int64_t described_txn_open_ms(const struct described_txn *txn, int64_t now_ms)
{
    int64_t started_ms = txn->facts.transaction_start_time_ms;

    return started_ms < 0 || !described_txn_is_open(txn) ? -1 : max_i64(now_ms - started_ms, 0);
}

/* ---- listing and describing ---- */

static enum kafka_error error_of_txn_listing(const void *response)
{
    return ((const struct list_transactions_response *)response)->error_code;
}

/* An id may expire after it was listed. */
static enum kafka_error error_of_txn_descriptions(const void *message)
{
    const struct describe_transactions_response *response = message;

    for (int32_t i = 0; i < response->transaction_states_count; i++) {
        enum kafka_error error = response->transaction_states[i].error_code;

        if (error != KAFKA_NONE && error != KAFKA_TRANSACTIONAL_ID_NOT_FOUND)
            return error;
    }
    return KAFKA_NONE;
}

static int compare_described_txns(const void *a, const void *b)
{
    const struct described_txn *left = a, *right = b;

    return str_compare(left->facts.transactional_id, right->facts.transactional_id);
}

static void free_txn_arena(void *arena)
{
    arena_free(arena);
}

/* Sends a request whose response lives as long as the client. */
static enum kafka_error ask_txn_coordinator(struct blocking_client *client, struct outgoing_request exchange,
                                            enum kafka_error (*error_of)(const void *response))
{
    exchange.arena = arena_new(BLOCKING_ARENA_BYTES);
    if (exchange.arena == NULL || arena_on_clear(client->arena, free_txn_arena, exchange.arena) != PST_OK) {
        arena_free(exchange.arena);
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
    return blocking_request(client, &(struct routed_request){exchange, error_of, .names_broker = true});
}

static enum kafka_error list_txn_ids(const struct txn_list *list, int32_t broker,
                                     struct describe_transactions_request *ret)
{
    struct str states[] = {STR_LITERAL("Ongoing"), STR_LITERAL("PrepareCommit"), STR_LITERAL("PrepareAbort"),
                           STR_LITERAL("PrepareEpochFence")};
    struct list_transactions_request body = {.state_filters = states,
                                             .state_filters_count =
                                                 list->includes_ended ? 0 : ARRAY_LENGTH(states),
                                             .producer_id_filters = list->producer_ids,
                                             .producer_id_filters_count = list->producer_count,
                                             .duration_filter = -1};
    struct list_transactions_response listed = {0};
    const struct outgoing_request exchange = {broker, API_LIST_TRANSACTIONS, .request = &body,
                                              .response = &listed};
    enum kafka_error error = ask_txn_coordinator(list->client, exchange, error_of_txn_listing);

    if (error != KAFKA_NONE)
        return error;
    ret->transactional_ids_count = listed.transaction_states_count;
    ret->transactional_ids =
        arena_array(list->client->arena, (size_t)listed.transaction_states_count, sizeof(struct str));
    for (int32_t i = 0; ret->transactional_ids != NULL && i < listed.transaction_states_count; i++)
        ret->transactional_ids[i] = listed.transaction_states[i].transactional_id;
    return ret->transactional_ids == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : KAFKA_NONE;
}

enum kafka_error txn_list_add(struct txn_list *list, int32_t broker)
{
    struct describe_transactions_request wanted = {0};
    struct describe_transactions_response found = {0};
    const struct outgoing_request exchange = {broker, API_DESCRIBE_TRANSACTIONS, .request = &wanted,
                                              .response = &found};
    enum kafka_error error = list_txn_ids(list, broker, &wanted);
    struct described_txn *all;

    if (error == KAFKA_NONE && wanted.transactional_ids_count > 0)
        error = ask_txn_coordinator(list->client, exchange, error_of_txn_descriptions);
    if (error != KAFKA_NONE)
        return error;
    all = arena_array(list->client->arena, list->count + (size_t)found.transaction_states_count, sizeof *all);
    if (all == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    if (list->count > 0)
        memcpy(all, list->at, list->count * sizeof *all);
    list->at = all;
    for (int32_t i = 0; i < found.transaction_states_count; i++) {
        const struct described_txn txn = {found.transaction_states[i], broker};

        if (txn.facts.error_code == KAFKA_NONE && (list->includes_ended || described_txn_is_open(&txn)))
            all[list->count++] = txn;
    }
    qsort(all, list->count, sizeof *all, compare_described_txns);
    return KAFKA_NONE;
}

static int compare_txn_topics(const void *a, const void *b)
{
    const struct describe_transactions_response_topic_data *left = a, *right = b;

    return str_compare(left->topic, right->topic);
}

static int compare_txn_partitions(const void *a, const void *b)
{
    const int32_t *left = a, *right = b;

    return (*left > *right) - (*left < *right);
}

static void sort_txn_partitions(struct describe_transactions_response_transaction_state *txn)
{
    if (txn->topics_count > 1)
        qsort(txn->topics, (size_t)txn->topics_count, sizeof *txn->topics, compare_txn_topics);
    for (int32_t i = 0; i < txn->topics_count; i++)
        if (txn->topics[i].partitions_count > 1)
            qsort(txn->topics[i].partitions, (size_t)txn->topics[i].partitions_count, sizeof(int32_t),
                  compare_txn_partitions);
}

enum kafka_error txn_find_described(struct blocking_client *client, struct str id, struct described_txn *ret)
{
    struct describe_transactions_request wanted = {.transactional_ids = &id, .transactional_ids_count = 1};
    struct describe_transactions_response found = {0};
    struct routed_request request = {
        {.api_key = API_DESCRIBE_TRANSACTIONS, .request = &wanted, .response = &found},
        error_of_txn_descriptions,
        .group = id,
        .is_transactional_id = true};
    enum kafka_error error;

    client->coordinator = -1;
    error = blocking_request(client, &request);
    if (error != KAFKA_NONE || found.transaction_states_count != 1)
        return error != KAFKA_NONE ? error : MALFORMED_RESPONSE;
    *ret = (struct described_txn){*found.transaction_states, client->coordinator};
    sort_txn_partitions(&ret->facts);
    ret->facts.transactional_id = id;
    return ret->facts.error_code;
}

/* ---- aborting ---- */

/* These two errors are outcomes: the transaction is ending, or it has ended. */
static enum kafka_error error_of_txn_abort(const void *response)
{
    enum kafka_error error = ((const struct init_producer_id_response *)response)->error_code;

    return error == KAFKA_CONCURRENT_TRANSACTIONS || error == KAFKA_INVALID_TXN_STATE ? KAFKA_NONE : error;
}

/* The producer may have ended the transaction a moment before, so only the coordinator knows the outcome. No
 * request waits for it. */
static enum abort_outcome await_abort_outcome(struct blocking_client *client,
                                              const struct described_txn *plan)
{
    int64_t end_us = clock_monotonic_us(client->clock) + MARKERS_WAIT_US;
    struct described_txn now = {0};

    do {
        if (txn_find_described(client, plan->facts.transactional_id, &now) != KAFKA_NONE ||
            now.facts.transaction_start_time_ms != plan->facts.transaction_start_time_ms)
            return ABORT_UNKNOWN;
    } while (described_txn_is_open(&now) && clock_monotonic_us(client->clock) < end_us &&
             client->sender->wait(client->sender, MARKERS_POLL_US));
    if (is_txn_in_state(&now, "CompleteAbort,PrepareAbort"))
        return described_txn_is_open(&now) ? ABORT_DECIDED : ABORT_COMPLETE;
    return is_txn_in_state(&now, "CompleteCommit,PrepareCommit") ? ABORT_TOO_LATE : ABORT_UNKNOWN;
}

/* Aborts as Kafka's forceTerminateTransaction does, with InitProducerId. It raises the producer's epoch, so
 * the producer cannot commit the rest of its work. */
enum kafka_error txn_abort_described(struct blocking_client *client, const struct described_txn *plan,
                                     enum abort_outcome *ret)
{
    struct init_producer_id_request body = {.transactional_id = plan->facts.transactional_id,
                                            .transaction_timeout_ms = 1, /* no producer uses this epoch */
                                            .producer_id = -1,
                                            .producer_epoch = -1,
                                            .only_txn_started_ms = plan->facts.transaction_start_time_ms};
    struct init_producer_id_response response = {0};
    struct routed_request request = {
        {.api_key = API_INIT_PRODUCER_ID, .version = 4, .request = &body, .response = &response},
        error_of_txn_abort,
        .group = body.transactional_id,
        .is_transactional_id = true};
    enum kafka_error error;

    client->coordinator = plan->coordinator;
    error = blocking_request(client, &request);
    if (error != KAFKA_NONE)
        return error;
    if (response.error_code == KAFKA_CONCURRENT_TRANSACTIONS || request.was_retried)
        *ret = await_abort_outcome(client, plan);
    else
        *ret = response.error_code == KAFKA_NONE ? ABORT_FENCED_TOO_LATE : ABORT_TOO_LATE;
    return KAFKA_NONE;
}

const char *abort_outcome_problem(enum abort_outcome outcome)
{
    static const char *const problems[] = {
        [ABORT_TOO_LATE] = "the transaction has ended in the meantime; nothing was aborted",
        [ABORT_FENCED_TOO_LATE] =
            "the producer has ended the transaction in the meantime; it is now fenced and must restart",
        [ABORT_UNKNOWN] = "the abort was requested, but the coordinator no longer shows how that transaction "
                          "ended; list the transactions again"};

    return problems[outcome];
}
