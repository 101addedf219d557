#include "broker/core/txn/admin.h"

#include "broker/core/txn/markers.h"
#include "protocol/error_codes.h"

#include "msg/describe_transactions.h"
#include "msg/list_transactions.h"

/* ---- ListTransactions ---- */

static bool has_state(const struct list_transactions_request *list, const struct txn *txn)
{
    for (int32_t i = 0; i < list->state_filters_count; i++) {
        if (str_equal_text(list->state_filters[i], txn_state_name(txn->state)))
            return true;
    }
    return list->state_filters_count <= 0;
}

static bool has_producer(const struct list_transactions_request *list, const struct txn *txn)
{
    for (int32_t i = 0; i < list->producer_id_filters_count; i++) {
        if (list->producer_id_filters[i] == txn->producer_id)
            return true;
    }
    return list->producer_id_filters_count <= 0;
}

void txn_list(struct shard *shard, struct shard_request *request)
{
    const struct list_transactions_request *list = request->body;
    const struct hashmap *txns = txn_table(shard)->txns;
    int64_t now_ms = shard_now_ms(shard);
    struct list_transactions_response response;
    size_t cursor = 0;
    void *value;

    message_init(&list_transactions_response_schema, &response);
    response.transaction_states =
        arena_array(request->arena, hashmap_count(txns), sizeof *response.transaction_states);
    if (response.transaction_states == NULL) {
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    while (hashmap_next(txns, &cursor, NULL, &value)) {
        const struct txn *txn = txn_complete_deferred(shard, value);

        if (has_state(list, txn) && has_producer(list, txn) &&
            (list->duration_filter < 0 || now_ms - txn->start_ms > list->duration_filter))
            response.transaction_states[response.transaction_states_count++] =
                (struct list_transactions_response_transaction_state){.transactional_id = txn_id(txn),
                                                                      .producer_id = txn->producer_id,
                                                                      .transaction_state =
                                                                          str_of(txn_state_name(txn->state))};
    }
    shard_respond(shard, request, &response);
}

/* ---- DescribeTransactions ---- */

static bool fill_txn_topics(struct arena *arena, const struct txn *txn,
                            struct describe_transactions_response_transaction_state *ret)
{
    int32_t count;
    struct named_topic *topics = partition_names_by_topic(&txn->partitions, arena, &count);

    ret->topics = topics == NULL ? NULL : arena_array(arena, (size_t)count, sizeof *ret->topics);
    if (ret->topics == NULL)
        return false;
    ret->topics_count = count;
    for (int32_t i = 0; i < count; i++) {
        ret->topics[i].topic = topics[i].name;
        ret->topics[i].partitions = topics[i].partitions;
        ret->topics[i].partitions_count = topics[i].count;
    }
    return true;
}

void txn_describe(struct shard *shard, struct shard_request *request)
{
    const struct str *id = request->body;
    const struct txn *txn = txn_complete_deferred(shard, txn_find(shard, *id));
    struct describe_transactions_response_transaction_state response;

    message_init(&describe_transactions_response_transaction_state_schema, &response);
    if (txn == NULL) {
        shard_refuse(shard, request,
                     id->length == 0 ? KAFKA_INVALID_REQUEST : KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
        return;
    }
    response.transactional_id = *id;
    response.transaction_state = str_of(txn_state_name(txn->state));
    response.transaction_timeout_ms = txn->timeout_ms;
    response.transaction_start_time_ms = txn->start_ms;
    response.producer_id = txn->producer_id;
    response.producer_epoch = txn->epoch;
    if (fill_txn_topics(request->arena, txn, &response))
        shard_respond(shard, request, &response);
    else
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
}
