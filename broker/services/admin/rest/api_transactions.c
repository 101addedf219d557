/* Requests to other coordinators carry this broker's identity, so this file checks the user's ACLs. */
#include "broker/services/admin/rest/api_transactions.h"

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/request/env.h"
#include "broker/core/security/audit.h"
#include "broker/core/txn/table.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/local_client.h"
#include "broker/services/http/other_brokers.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/describe_transactions.h"
#include "msg/init_producer_id.h"
#include "msg/list_transactions.h"

#include <inttypes.h>

#define COORDINATOR_MS 5000
#define ABORT_WAIT_MS  10000 /* for the markers */
#define ABORT_POLL_US  20000
#define ANY_START      (-1)

typedef struct describe_transactions_response_transaction_state described_txn;

static enum kafka_error send_to_txn_coordinator(struct http_call *call, int32_t broker_id, int16_t api_key,
                                                int16_t version, const void *request, void *ret_response)
{
    enum pst_status status =
        http_send_to_broker(call, broker_id, COORDINATOR_MS, api_key, version, request, ret_response);

    return error_of_send(call->admin->api, api_key, status);
}

static bool is_txn_open(const described_txn *txn)
{
    return str_equal_text(txn->transaction_state, "Ongoing");
}

static bool is_txn_ending(const described_txn *txn)
{
    return str_starts_with(txn->transaction_state, "Prepare");
}

/* ---- listing ---- */

/* Adds the open transactions of one coordinator, the oldest first. Returns false if some may be missing. */
static bool list_txns_of_broker(struct http_call *call, int32_t broker_id, struct api_list *list)
{
    struct str states[] = {STR_LITERAL("Ongoing"), STR_LITERAL("PrepareCommit"), STR_LITERAL("PrepareAbort"),
                           STR_LITERAL("PrepareEpochFence")};
    const struct list_transactions_request request = {.state_filters = states,
                                                      .state_filters_count = sizeof states / sizeof states[0],
                                                      .duration_filter = -1};
    struct list_transactions_response listed;
    struct describe_transactions_request wanted = {0};
    struct describe_transactions_response described;
    bool complete = true;

    if (send_to_txn_coordinator(call, broker_id, API_LIST_TRANSACTIONS, 0, &request, &listed) != KAFKA_NONE ||
        listed.error_code != KAFKA_NONE)
        return false;
    wanted.transactional_ids =
        arena_array(call->arena, (size_t)listed.transaction_states_count, sizeof(struct str));
    if (wanted.transactional_ids == NULL)
        return false;
    for (int32_t i = 0; i < listed.transaction_states_count; i++) {
        struct str id = listed.transaction_states[i].transactional_id;

        if (api_list_wants(list, id))
            wanted.transactional_ids[wanted.transactional_ids_count++] = id;
    }
    if (wanted.transactional_ids_count == 0)
        return true;
    if (send_to_txn_coordinator(call, broker_id, API_DESCRIBE_TRANSACTIONS, 0, &wanted, &described) !=
        KAFKA_NONE)
        return false;
    for (int32_t i = 0; i < described.transaction_states_count; i++) {
        const described_txn *txn = &described.transaction_states[i];

        if (txn->error_code != KAFKA_NONE)
            complete = complete && txn->error_code == KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
        else if ((is_txn_open(txn) || is_txn_ending(txn)) &&
                 !api_list_add(call, list, -txn->transaction_start_time_ms, txn->transactional_id, txn))
            return false;
    }
    return complete;
}

static void put_open_txn(struct http_call *call, const described_txn *txn, int64_t now_ms)
{
    struct buf *to = &call->response_body;
    int64_t started_ms = txn->transaction_start_time_ms;

    json_open(to, NULL, '{');
    json_put_text(to, "id", txn->transactional_id);
    json_put_text(to, "state", txn->transaction_state);
    json_put_number(to, "producer_id", txn->producer_id);
    json_put_number(to, "producer_epoch", txn->producer_epoch);
    json_put_known(to, "started_ms", started_ms);
    json_put_known(to, "open_ms", started_ms < 0 ? -1 : now_ms > started_ms ? now_ms - started_ms : 0);
    json_put_number(to, "timeout_ms", txn->transaction_timeout_ms);
    json_put_bool(to, "can_abort", api_may(call, ACL_WRITE, ACL_TXN_ID, txn->transactional_id));
    json_open(to, "topics", '[');
    for (int32_t i = 0; i < txn->topics_count; i++) {
        json_open(to, NULL, '{');
        json_put_text(to, "topic", txn->topics[i].topic);
        json_open(to, "partitions", '[');
        for (int32_t k = 0; k < txn->topics[i].partitions_count; k++)
            json_put_number(to, NULL, txn->topics[i].partitions[k]);
        json_close(to, ']');
        json_close(to, '}');
    }
    json_close(to, ']');
    json_close(to, '}');
}

void handle_get_transactions(struct http_call *call)
{
    const struct metadata_image *image = api_image(call);
    const struct metadata_topic *topic =
        image == NULL ? NULL : metadata_topic_find(image, STR_LITERAL(TXN_TOPIC));
    int32_t partitions = topic == NULL ? 0 : topic->partition_count, asked_count = 0, missed_count = 0;
    struct buf *to = &call->response_body;
    int32_t *asked, *missed;
    struct api_list list;
    bool all_led = true;

    if (image == NULL || !api_list_begin(call, true, &list))
        return;
    asked = arena_array(call->arena, (size_t)partitions, sizeof *asked);
    missed = arena_array(call->arena, (size_t)partitions, sizeof *missed);
    if (asked == NULL || missed == NULL) {
        api_no_memory(call);
        return;
    }
    for (int32_t i = 0; i < partitions; i++) {
        int32_t leader = topic->partitions[i]->leader;

        all_led = all_led && leader != METADATA_NO_LEADER;
        if (leader == METADATA_NO_LEADER || metadata_ids_have(asked, asked_count, leader))
            continue;
        asked[asked_count++] = leader;
        if (!list_txns_of_broker(call, leader, &list))
            missed[missed_count++] = leader;
    }
    api_list_select_page(&list);
    api_list_open(call, &list);
    json_put_bool(to, "complete", all_led && missed_count == 0);
    json_put_ids(to, "brokers_left_out", missed, (size_t)missed_count);
    json_open(to, "transactions", '[');
    for (size_t i = 0; i < list.page_count; i++)
        put_open_txn(call, list.page[i].item, clock_wall_ms(call->admin->api->clock));
    json_close(to, ']');
    api_list_end(call);
}

/* ---- aborting ---- */

struct txn_abort {
    struct http_call *call;
    struct str id;
    int32_t coordinator;
};

/* Returns a Kafka error code. */
static enum kafka_error describe_aborted_txn(const struct txn_abort *job, described_txn *ret)
{
    struct str id = job->id;
    const struct describe_transactions_request request = {.transactional_ids = &id,
                                                          .transactional_ids_count = 1};
    struct describe_transactions_response response;
    enum kafka_error error = send_to_txn_coordinator(job->call, job->coordinator, API_DESCRIBE_TRANSACTIONS,
                                                     0, &request, &response);

    if (error != KAFKA_NONE)
        return error;
    if (response.transaction_states_count != 1)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    *ret = response.transaction_states[0];
    return ret->error_code;
}

static void refuse_txn_abort(const struct txn_abort *job, enum kafka_error error)
{
    if (error == KAFKA_TRANSACTIONAL_ID_NOT_FOUND)
        http_problem(job->call, 404, kafka_error_name(error), NULL, "there is no transactional id '%.*s'",
                     STR_FORMAT(job->id));
    else if (error == KAFKA_COORDINATOR_NOT_AVAILABLE)
        http_problem(job->call, 503, kafka_error_name(error), NULL,
                     "the transaction's coordinator is not available; try again");
    else
        http_kafka_problem(job->call, error, str_null(), NULL);
}

/* Finds the coordinator and the open transaction. Ends the call and returns false if there is none. */
static bool find_txn_to_abort(struct txn_abort *job, int64_t started_ms, described_txn *ret)
{
    const struct metadata_image *image = api_image(job->call);
    const struct metadata_topic *topic =
        image == NULL ? NULL : metadata_topic_find(image, STR_LITERAL(TXN_TOPIC));
    enum kafka_error error = KAFKA_TRANSACTIONAL_ID_NOT_FOUND;

    if (image == NULL)
        return false;
    if (topic != NULL && job->id.length > 0 && job->id.length <= INT16_MAX) {
        job->coordinator = coordinator_broker_of(job->call->admin->api->metadata, TXN_TOPIC, job->id);
        error = job->coordinator == METADATA_NO_LEADER ? KAFKA_COORDINATOR_NOT_AVAILABLE
                                                       : describe_aborted_txn(job, ret);
    }
    if (error != KAFKA_NONE)
        refuse_txn_abort(job, error);
    else if (!is_txn_open(ret))
        http_problem(job->call, 409, NULL, NULL, "the transaction is not open; its state is %.*s",
                     STR_FORMAT(ret->transaction_state));
    else if (started_ms != ANY_START && started_ms != ret->transaction_start_time_ms)
        http_problem(job->call, 409, NULL, "started_ms",
                     "that transaction has ended, and the producer has begun another; nothing was aborted");
    else
        return true;
    return false;
}

/* The producer may have ended the transaction a moment before, so only the coordinator knows the outcome. */
static void respond_abort_outcome(const struct txn_abort *job, const described_txn *before)
{
    const struct clock *clock = job->call->admin->api->clock;
    int64_t end_us = clock_monotonic_us(clock) + ABORT_WAIT_MS * INT64_C(1000);
    described_txn now;
    bool is_same;

    for (;;) {
        is_same = describe_aborted_txn(job, &now) == KAFKA_NONE &&
                  now.transaction_start_time_ms == before->transaction_start_time_ms;
        if (!is_same || !(is_txn_open(&now) || is_txn_ending(&now)) || clock_monotonic_us(clock) >= end_us)
            break;
        if (!http_stream_wait(job->call, ABORT_POLL_US)) /* no request waits for a transaction to end */
            break;
    }
    if (is_same && str_equal_text(now.transaction_state, "CompleteAbort"))
        http_respond(job->call, 204, API_JSON);
    else if (is_same && str_equal_text(now.transaction_state, "PrepareAbort"))
        http_respond(job->call, 202, API_JSON);
    else if (is_same && (str_equal_text(now.transaction_state, "PrepareCommit") ||
                         str_equal_text(now.transaction_state, "CompleteCommit")))
        http_problem(job->call, 409, NULL, NULL,
                     "the producer has committed the transaction in the meantime");
    else
        http_problem(
            job->call, 409, NULL, NULL,
            "the abort was requested, but the coordinator no longer shows how that transaction ended; "
            "list the transactions again");
}

/* Aborts as Kafka's forceTerminateTransaction does, with InitProducerId. It raises the producer's epoch, so
 * the producer cannot commit the rest of its work. */
void handle_delete_transaction(struct http_call *call)
{
    struct txn_abort job = {.call = call, .id = call->values[0]};
    struct init_producer_id_request request;
    struct init_producer_id_response response;
    struct audit_text id;
    enum kafka_error error;
    described_txn txn;
    int64_t started_ms;

    if (!api_require(call, ACL_WRITE, ACL_TXN_ID, job.id) || !api_require_audit(call) ||
        !api_number(call, "started_ms", ANY_START, 0, INT64_MAX, &started_ms) ||
        !find_txn_to_abort(&job, started_ms, &txn))
        return;
    message_init(&init_producer_id_request_schema, &request);
    request.transactional_id = job.id;
    request.transaction_timeout_ms = 1; /* no producer will use this epoch */
    request.only_txn_started_ms = txn.transaction_start_time_ms;
    audit_change(call->principal, "txn.abort.requested", "id=\"%s\" producer_id=%" PRId64,
                 audit_escape(job.id, &id), txn.producer_id);
    error = send_to_txn_coordinator(call, job.coordinator, API_INIT_PRODUCER_ID, 4, &request, &response);
    if (error != KAFKA_NONE)
        refuse_txn_abort(&job, error);
    else if (response.error_code == KAFKA_CONCURRENT_TRANSACTIONS) /* the transaction is ending */
        respond_abort_outcome(&job, &txn);
    else if (response.error_code == KAFKA_INVALID_TXN_STATE)
        http_problem(call, 409, NULL, NULL, "the transaction has ended in the meantime; nothing was aborted");
    else if (response.error_code == KAFKA_NONE) /* Apache Kafka ignores the start time */
        http_problem(
            call, 409, NULL, NULL,
            "the producer has ended the transaction in the meantime; it is now fenced and must restart");
    else
        refuse_txn_abort(&job, response.error_code);
}
