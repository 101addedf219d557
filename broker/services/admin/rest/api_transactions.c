#include "broker/services/admin/rest/api_transactions.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/request/env.h"
#include "broker/core/security/audit.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/http/http_sender.h"
#include "broker/services/http/local_client.h"
#include "common/json/json_writer.h"
#include "protocol/ops/transactions/transactions.h"

#include <inttypes.h>

#define COORDINATOR_MS 5000
#define ANY_START      (-1)

struct txn_call {
    struct http_sender sender;
    struct blocking_client client;
};

static void run_txn_call(struct http_call *call,
                         void (*run)(struct txn_call *txns, const struct metadata_topic *topic))
{
    struct txn_call txns = {.sender = http_sender_of(call, COORDINATOR_MS)};
    const struct metadata_image *image = api_image(call);

    if (image == NULL)
        return;
    if (blocking_client_init(&txns.client, &txns.sender.base, call->admin->api->clock))
        run(&txns, metadata_topic_find(image, STR_LITERAL(TXN_STATE_TOPIC)));
    else
        api_no_memory(call);
    blocking_client_free(&txns.client);
}

/* ---- listing ---- */

static void put_open_txn(struct http_call *call, const struct described_txn *open)
{
    const struct describe_transactions_response_transaction_state *txn = &open->facts;
    struct buf *to = &call->response_body;

    json_open(to, NULL, '{');
    json_put_text(to, "id", txn->transactional_id);
    json_put_text(to, "state", txn->transaction_state);
    json_put_number(to, "producer_id", txn->producer_id);
    json_put_number(to, "producer_epoch", txn->producer_epoch);
    json_put_known(to, "started_ms", txn->transaction_start_time_ms);
    json_put_known(to, "open_ms", described_txn_open_ms(open, clock_wall_ms(call->admin->api->clock)));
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

static bool is_txn_wanted(const struct api_list *list, const struct described_txn *txn)
{
    for (int32_t i = 0; i < txn->facts.topics_count; i++)
        if (api_list_wants(list, txn->facts.topics[i].topic))
            return true;
    return api_list_wants(list, txn->facts.transactional_id);
}

/* The list names a coordinator that fails, and does not wait for it. */
static bool refuse_to_wait(struct request_sender *sender, int64_t wait_us)
{
    (void)sender, (void)wait_us;
    return false;
}

static void list_open_txns(struct txn_call *txns, const struct metadata_topic *topic)
{
    struct http_call *call = txns->sender.call;
    int32_t partitions = topic == NULL ? 0 : topic->partition_count, asked_count = 0, missed_count = 0;
    int32_t *asked = arena_array(call->arena, (size_t)partitions, sizeof *asked);
    int32_t *missed = arena_array(call->arena, (size_t)partitions, sizeof *missed);
    struct txn_list found = {.client = &txns->client};
    struct buf *to = &call->response_body;
    bool fits = asked != NULL && missed != NULL, all_led = true;
    struct api_list list;

    if (!api_list_begin(call, true, &list))
        return;
    txns->sender.base.wait = refuse_to_wait;
    for (int32_t i = 0; fits && i < partitions; i++) {
        int32_t leader = topic->partitions[i]->leader;

        all_led = all_led && leader != METADATA_NO_LEADER;
        if (leader == METADATA_NO_LEADER || metadata_ids_have(asked, asked_count, leader))
            continue;
        asked[asked_count++] = leader;
        if (txn_list_add(&found, leader) != KAFKA_NONE)
            missed[missed_count++] = leader;
    }
    for (size_t i = 0; fits && i < found.count; i++) {
        const struct described_txn *txn = &found.at[i];

        fits = !is_txn_wanted(&list, txn) || api_list_add(call, &list, -txn->facts.transaction_start_time_ms,
                                                          txn->facts.transactional_id, txn);
    }
    if (!fits) {
        api_no_memory(call);
        return;
    }
    api_list_select_page(&list);
    api_list_open(call, &list);
    json_put_bool(to, "complete", all_led && missed_count == 0);
    json_put_ids(to, "brokers_left_out", missed, (size_t)missed_count);
    json_open(to, "transactions", '[');
    for (size_t i = 0; i < list.page_count; i++)
        put_open_txn(call, list.page[i].item);
    json_close(to, ']');
    api_list_end(call);
}

void handle_get_transactions(struct http_call *call)
{
    run_txn_call(call, list_open_txns);
}

/* ---- aborting ---- */

static void refuse_txn_abort(struct http_call *call, enum kafka_error error)
{
    if (error == KAFKA_TRANSACTIONAL_ID_NOT_FOUND)
        http_problem(call, 404, kafka_error_name(error), NULL, "there is no transactional id '%.*s'",
                     STR_FORMAT(call->values[0]));
    else if (error == KAFKA_COORDINATOR_NOT_AVAILABLE)
        http_problem(call, 503, kafka_error_name(error), NULL,
                     "the transaction's coordinator is not available; try again");
    else
        http_kafka_problem(call, error, str_null(), NULL);
}

static void abort_planned_txn(struct txn_call *txns, const struct described_txn *plan)
{
    struct http_call *call = txns->sender.call;
    enum abort_outcome outcome = ABORT_UNKNOWN;
    enum kafka_error error;
    struct audit_text id;

    audit_change(call->principal, "txn.abort.requested", "id=\"%s\" producer_id=%" PRId64,
                 audit_escape(plan->facts.transactional_id, &id), plan->facts.producer_id);
    error = txn_abort_described(&txns->client, plan, &outcome);
    if (error != KAFKA_NONE)
        refuse_txn_abort(call, error);
    else if (abort_outcome_problem(outcome) != NULL)
        http_problem(call, 409, NULL, NULL, "%s", abort_outcome_problem(outcome));
    else
        http_respond(call, outcome == ABORT_COMPLETE ? 204 : 202, API_JSON);
}

static void abort_named_txn(struct txn_call *txns, const struct metadata_topic *topic)
{
    struct http_call *call = txns->sender.call;
    enum kafka_error error = KAFKA_TRANSACTIONAL_ID_NOT_FOUND;
    struct str id = call->values[0];
    struct described_txn txn = {0};
    int64_t started_ms;

    if (!api_number(call, "started_ms", ANY_START, 0, INT64_MAX, &started_ms))
        return;
    if (topic != NULL && id.length > 0 && id.length <= INT16_MAX) /* a lookup would create the topic */
        error = txn_find_described(&txns->client, id, &txn);
    if (error != KAFKA_NONE)
        refuse_txn_abort(call, error);
    else if (!described_txn_is_abortable(&txn))
        http_problem(call, 409, NULL, NULL, "the transaction is not open; its state is %.*s",
                     STR_FORMAT(txn.facts.transaction_state));
    else if (started_ms != ANY_START && started_ms != txn.facts.transaction_start_time_ms)
        http_problem(call, 409, NULL, "started_ms",
                     "that transaction has ended, and the producer has begun another; nothing was aborted");
    else
        abort_planned_txn(txns, &txn);
}

void handle_delete_transaction(struct http_call *call)
{
    if (api_require(call, ACL_WRITE, ACL_TXN_ID, call->values[0]) && api_require_audit(call))
        run_txn_call(call, abort_named_txn);
}
