#include "client/producer/transaction.h"

#include "client/core/coordinator_call.h"
#include "client/core/missing.h"
#include "client/producer/producer.h"
#include "msg/add_offsets_to_txn.h"
#include "msg/end_txn.h"
#include "msg/init_producer_id.h"
#include "msg/txn_offset_commit.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdio.h>

static const char *transactional_id_of(const struct pst_producer *producer)
{
    return producer->client->config->text[OPTION_TRANSACTIONAL_ID];
}

pst_err_t transaction_coordinator_error(pst_err_t code)
{
    return code == KAFKA_INVALID_PRODUCER_EPOCH ? KAFKA_PRODUCER_FENCED : code;
}

/* Returns true if the coordinator has no such open transaction, or has forgotten the transactional.id. */
static bool is_transaction_gone(pst_err_t code)
{
    return code == KAFKA_INVALID_TXN_STATE || code == KAFKA_INVALID_PRODUCER_ID_MAPPING;
}

const char *transaction_error_text(const struct pst_producer *producer, pst_err_t code)
{
    if (producer_is_transactional(producer) &&
        (code == KAFKA_INVALID_PRODUCER_EPOCH || code == KAFKA_PRODUCER_FENCED))
        return "the transaction took longer than transaction.timeout.ms, or another producer has its id";
    if (code == KAFKA_INVALID_TXN_STATE)
        return "the transaction is not open on the broker; it may have taken longer than "
               "transaction.timeout.ms";
    return pst_err_text(code);
}

void transaction_fail(struct pst_producer *producer, pst_err_t code, const char *text)
{
    struct transaction *transaction = &producer->transaction;

    if (transaction->state != TRANSACTION_OPEN && transaction->state != TRANSACTION_FLUSHING)
        return;
    transaction->state = TRANSACTION_FAILED;
    /* An error that is retriable for a record is final for its transaction. */
    transaction->failure = pst_err_is_retriable(code) ? KAFKA_TRANSACTION_ABORTABLE : code;
    snprintf(transaction->text, sizeof transaction->text, "%s", text);
    pthread_cond_broadcast(&producer->progress);
    producer_wake(producer);
}

void transaction_drop_records(struct pst_producer *producer)
{
    const struct transaction *transaction = &producer->transaction;
    char text[PST_ERROR_TEXT_BYTES];
    pst_err_t code = PST_ERR_NONE;

    if (!producer_is_transactional(producer))
        return;
    pthread_mutex_lock(&producer->lock);
    if (transaction->state == TRANSACTION_FAILED)
        code = transaction->failure;
    memcpy(text, transaction->text, sizeof text);
    pthread_mutex_unlock(&producer->lock);
    if (code != PST_ERR_NONE)
        producer_fail_batches(producer, BATCHES_WAITING, code, text);
}

void transaction_handle_error(struct pst_producer *producer, pst_err_t code, const char *text)
{
    if (error_action(code) == ERROR_FATAL) {
        producer_end(producer, code, text);
    } else if (error_action(code) == ERROR_REPORT) {
        pthread_mutex_lock(&producer->lock);
        transaction_fail(producer, code, text);
        pthread_mutex_unlock(&producer->lock);
    }
}

bool transaction_is_known(struct pst_producer *producer)
{
    bool known;

    pthread_mutex_lock(&producer->lock);
    known = producer->transaction.is_known;
    pthread_mutex_unlock(&producer->lock);
    return known;
}

static pst_err_t abort_required_error(const struct pst_producer *producer, struct pst_error *error)
{
    return error_set(error, producer->transaction.failure, "the transaction must be aborted: %.200s",
                     producer->transaction.text);
}

/* Returns the error for a call that the current state does not allow. */
static pst_err_t refuse_txn_call(const struct pst_producer *producer, struct pst_error *error)
{
    static const char *const texts[] = {
        [TRANSACTIONS_NONE] = "transactional.id is not set",
        [TRANSACTIONS_UNREADY] = "call pst_transactions_init first",
        [TRANSACTION_READY] = "no transaction has begun",
        [TRANSACTION_OPEN] = "a transaction is open",
        [TRANSACTION_FLUSHING] = "the transaction is being committed",
        [TRANSACTION_COMMITTING] = "the transaction is being committed: retry the commit",
        [TRANSACTION_ABORTING] = "the transaction is being aborted: retry the abort",
    };

    if (producer->fatal.code != PST_ERR_NONE)
        return producer_fatal_error(producer, error);
    if (producer->transaction.state == TRANSACTION_FAILED)
        return abort_required_error(producer, error);
    return error_set(error, KAFKA_INVALID_TXN_STATE, "%s", texts[producer->transaction.state]);
}

pst_err_t transaction_check(const struct pst_producer *producer, struct pst_error *error)
{
    enum transaction_state state = producer->transaction.state;

    return state == TRANSACTIONS_NONE || state == TRANSACTION_OPEN ? PST_ERR_NONE
                                                                   : refuse_txn_call(producer, error);
}

static void on_txn_coordinator_found(struct coordinator *coordinator, pst_err_t code, const char *text)
{
    struct pst_producer *producer = CONTAINER_OF(coordinator, struct pst_producer, transaction.coordinator);

    if (code != PST_ERR_NONE)
        transaction_handle_error(producer, code, text);
    producer_pump(producer);
}

void transaction_init(struct pst_producer *producer)
{
    struct transaction *transaction = &producer->transaction;

    if (!producer_is_transactional(producer))
        return;
    transaction->state = TRANSACTIONS_UNREADY;
    transaction->coordinator_id = -1;
    transaction->coordinator = (struct coordinator){.client = producer->client,
                                                    .kind = COORDINATES_TRANSACTIONS,
                                                    .key = transactional_id_of(producer),
                                                    .in_flight = &producer->requests,
                                                    .on_response = on_txn_coordinator_found};
}

/* ---- blocking requests to the coordinator ---- */

#define IN(state) (1u << (state))

/* Changes the state to `to` if it is in the set `from`.  *ret_before is the previous state. */
static pst_err_t enter_txn_call(struct pst_producer *producer, unsigned from, enum transaction_state to,
                                enum transaction_state *ret_before, struct pst_error *error)
{
    pst_err_t code = producer_check_blocking_call(producer, error);

    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    *ret_before = producer->transaction.state;
    if (producer->fatal.code == PST_ERR_NONE && (from & IN(*ret_before)) != 0)
        producer->transaction.state = to;
    else
        code = refuse_txn_call(producer, error);
    pthread_mutex_unlock(&producer->lock);
    return code;
}

/* Keeps a failure that occurred during the call. */
static void leave_txn_call(struct pst_producer *producer, enum transaction_state to)
{
    pthread_mutex_lock(&producer->lock);
    if (producer->transaction.state != TRANSACTION_FAILED)
        producer->transaction.state = to;
    pthread_mutex_unlock(&producer->lock);
}

struct ending {
    struct pst_producer *producer;
    pst_err_t code;
    const char *text;
};

static void end_producer(void *arg)
{
    const struct ending *ending = arg;

    producer_end(ending->producer, ending->code, ending->text);
}

/* Handles a coordinator's error code.  A fatal error stops the producer. */
static pst_err_t check_txn_error(struct pst_producer *producer, pst_err_t code, const char *what,
                                 struct pst_error *error)
{
    const char *text = transaction_error_text(producer, code);
    struct ending ending = {producer, code, text};

    if (code == PST_ERR_NONE)
        return code;
    if (error_action(code) == ERROR_FATAL)
        reactor_run(&producer->client->reactor, end_producer, &ending);
    return error_set(error, code, "%s: %.200s", what, text);
}

static pst_err_t error_of_init(const void *response, int16_t version)
{
    (void)version;
    return ((const struct init_producer_id_response *)response)->error_code;
}

static pst_err_t call_txn_coordinator(struct pst_producer *producer, struct coordinator_call *call,
                                      int64_t deadline_us, struct reply *ret, const char *what,
                                      struct pst_error *error)
{
    pst_err_t code;

    call->kind = COORDINATES_TRANSACTIONS;
    call->key = transactional_id_of(producer);
    call->remembered = &producer->transaction.coordinator_id;
    code = coordinator_call_send(producer->client, call, deadline_us, ret, NULL, error);
    if (code != PST_ERR_NONE) {
        check_txn_error(producer, code, what, NULL);
        return code;
    }
    code = check_txn_error(
        producer, transaction_coordinator_error(call->error_of(ret->message, ret->version)), what, error);
    if (code != PST_ERR_NONE)
        reply_free(ret);
    return code;
}

/* The new epoch has no transaction yet, and makes the brokers reject all earlier requests. */
static void begin_producer_epoch(struct pst_producer *producer, struct identity identity)
{
    pthread_mutex_lock(&producer->lock);
    producer->identity = identity;
    producer->transaction.has_lost = false;
    producer->transaction.is_known = false;
    pthread_mutex_unlock(&producer->lock);
}

/* Gets a new epoch, in which sequence numbers start at 0.  This fences any earlier producer with the
 * transactional.id and aborts its open transaction. */
static pst_err_t bump_producer_epoch(struct pst_producer *producer, int64_t deadline_us,
                                     struct pst_error *error)
{
    struct init_producer_id_request request;
    struct coordinator_call call = {
        .call = {.api_key = API_INIT_PRODUCER_ID, .version_max = 5, .request = &request},
        .error_of = error_of_init};
    const struct init_producer_id_response *response;
    struct reply reply;
    pst_err_t code;

    message_init(&init_producer_id_request_schema, &request);
    request.transactional_id = str_of(transactional_id_of(producer));
    request.transaction_timeout_ms = (int32_t)client_option(producer->client, OPTION_TRANSACTION_TIMEOUT);
    if (producer->identity.producer_id != NO_PRODUCER_ID) {
        call.call.version_min = 3; /* with older versions, a producer would fence itself */
        request.producer_id = producer->identity.producer_id;
        request.producer_epoch = producer->identity.epoch;
    }
    code = call_txn_coordinator(producer, &call, deadline_us, &reply, "getting a producer id", error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    begin_producer_epoch(producer, (struct identity){response->producer_id, response->producer_epoch});
    reply_free(&reply);
    return code;
}

static pst_err_t error_of_end(const void *response, int16_t version)
{
    (void)version;
    return ((const struct end_txn_response *)response)->error_code;
}

static pst_err_t send_end_txn(struct pst_producer *producer, bool commit, int64_t deadline_us,
                              struct pst_error *error)
{
    bool bumps_epochs = producer->transaction.bumps_epochs;
    const struct end_txn_response *response;
    struct end_txn_request request;
    struct coordinator_call call = {.call = {.api_key = API_END_TXN,
                                             .version_min = bumps_epochs ? 5 : 0,
                                             .version_max = bumps_epochs ? 5 : 4,
                                             .request = &request},
                                    .error_of = error_of_end};
    struct reply reply;
    pst_err_t code;

    if (!transaction_is_known(producer))
        return PST_ERR_NONE;
    message_init(&end_txn_request_schema, &request);
    request.transactional_id = str_of(transactional_id_of(producer));
    request.producer_id = producer->identity.producer_id;
    request.producer_epoch = producer->identity.epoch;
    request.committed = commit;
    code = call_txn_coordinator(producer, &call, deadline_us, &reply, commit ? "commit" : "abort", error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    if (bumps_epochs && response->producer_id != NO_PRODUCER_ID)
        begin_producer_epoch(producer, (struct identity){response->producer_id, response->producer_epoch});
    reply_free(&reply);
    pthread_mutex_lock(&producer->lock);
    producer->transaction.is_known = false;
    pthread_mutex_unlock(&producer->lock);
    return code;
}

static pst_err_t read_transaction_version(struct pst_producer *producer, int64_t timeout_ms,
                                          struct pst_error *error)
{
    const struct pst_features *found;
    struct pst_error why;
    pst_err_t code = pst_describe_features(producer->client, -1, timeout_ms, &found, &why);

    if (code == PST_ERR_UNSUPPORTED) /* the broker is older than features */
        return PST_ERR_NONE;
    if (code != PST_ERR_NONE)
        return error_set(error, code, "%s", why.text);
    pthread_mutex_lock(&producer->lock);
    for (size_t i = 0; i < found->count; i++)
        if (strcmp(found->features[i].name, "transaction.version") == 0)
            producer->transaction.bumps_epochs = found->features[i].level >= 2;
    pthread_mutex_unlock(&producer->lock);
    pst_result_free(found);
    return PST_ERR_NONE;
}

/* A new epoch also ends a transaction that the coordinator does not know.  The request names the current
 * producer id, so it fails if another producer has taken over the transactional.id. */
static pst_err_t abort_at_coordinator(struct pst_producer *producer, int64_t deadline_us,
                                      struct pst_error *error)
{
    struct pst_error why;
    pst_err_t code = send_end_txn(producer, false, deadline_us, &why);

    if (code != PST_ERR_NONE && !is_transaction_gone(code))
        return error_set(error, code, "%s", why.text);
    if (code != PST_ERR_NONE && producer->transaction.may_be_committed) {
        struct ending ending = {producer, KAFKA_PRODUCER_FENCED,
                                "the transaction cannot be aborted, because its commit may have succeeded"};

        reactor_run(&producer->client->reactor, end_producer, &ending);
        return error_set(error, ending.code, "%s", ending.text);
    }
    pthread_mutex_lock(&producer->lock);
    producer->transaction.is_known = false; /* a repeated abort must not send the old epoch again */
    producer->transaction.has_lost |= code != PST_ERR_NONE;
    pthread_mutex_unlock(&producer->lock);
    return producer->transaction.has_lost ? bump_producer_epoch(producer, deadline_us, error) : PST_ERR_NONE;
}

/* ---- the transaction API ---- */

pst_err_t pst_transactions_init(struct pst_producer *producer, int64_t timeout_ms, struct pst_error *error)
{
    enum transaction_state before;
    int64_t deadline_us;
    pst_err_t code = enter_txn_call(producer, IN(TRANSACTIONS_UNREADY), TRANSACTIONS_UNREADY, &before, error);

    if (code != PST_ERR_NONE)
        return code;
    deadline_us = call_deadline_us(producer->client, timeout_ms);
    code = read_transaction_version(producer, timeout_ms, error);
    if (code == PST_ERR_NONE)
        code = bump_producer_epoch(producer, deadline_us, error);
    if (code == PST_ERR_NONE)
        leave_txn_call(producer, TRANSACTION_READY);
    return code;
}

pst_err_t pst_transaction_begin(struct pst_producer *producer, struct pst_error *error)
{
    pst_err_t code;

    if (producer == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "producer must be given");
    code = client_check(producer->client, error);
    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    if (producer->fatal.code == PST_ERR_NONE && producer->transaction.state == TRANSACTION_READY) {
        producer->transaction.state = TRANSACTION_OPEN;
        producer->transaction.number++;
        producer->transaction.may_be_committed = false;
    } else {
        code = refuse_txn_call(producer, error);
    }
    pthread_mutex_unlock(&producer->lock);
    return code;
}

/* Waits until every record has a result, or returns PST_ERR_TIMED_OUT. */
static pst_err_t flush_transaction(struct pst_producer *producer, int64_t deadline_us,
                                   struct pst_error *error)
{
    pst_err_t code = PST_ERR_NONE;

    pthread_mutex_lock(&producer->lock);
    producer_hurry(producer);
    while (code == PST_ERR_NONE && producer->transaction.state != TRANSACTION_FAILED &&
           (!list_is_empty(&producer->all) || producer->transaction.joining))
        if (!producer_wait_progress(producer, deadline_us))
            code = error_set(error, PST_ERR_TIMED_OUT, "%zu bytes are still waiting for delivery",
                             producer->buffered_bytes);
    if (code == PST_ERR_NONE && producer->transaction.state == TRANSACTION_FAILED)
        code = abort_required_error(producer, error);
    pthread_mutex_unlock(&producer->lock);
    return code;
}

pst_err_t pst_transaction_commit(struct pst_producer *producer, int64_t timeout_ms, struct pst_error *error)
{
    enum transaction_state before;
    int64_t deadline_us;
    pst_err_t code = enter_txn_call(producer, IN(TRANSACTION_OPEN) | IN(TRANSACTION_COMMITTING),
                                    TRANSACTION_FLUSHING, &before, error);

    if (code != PST_ERR_NONE)
        return code;
    deadline_us = call_deadline_us(producer->client, timeout_ms);
    code = flush_transaction(producer, deadline_us, error); /* a retried commit has nothing to flush */
    if (code == PST_ERR_TIMED_OUT)
        leave_txn_call(producer, before);
    if (code != PST_ERR_NONE)
        return code;
    leave_txn_call(producer, TRANSACTION_COMMITTING);
    code = send_end_txn(producer, true, deadline_us, error);
    if (code == PST_ERR_NONE) {
        leave_txn_call(producer, TRANSACTION_READY);
    } else if (!pst_err_is_retriable(code) &&
               !error_is_refusal(code)) { /* otherwise it may be committed; only a retry can tell */
        leave_txn_call(producer, TRANSACTION_OPEN);
        pthread_mutex_lock(&producer->lock);
        producer->transaction.may_be_committed =
            !is_transaction_gone(code) ||
            (before == TRANSACTION_COMMITTING && code != KAFKA_INVALID_TXN_STATE);
        transaction_fail(producer, code, transaction_error_text(producer, code));
        pthread_mutex_unlock(&producer->lock);
    }
    return code;
}

static void drop_queued(void *arg)
{
    producer_fail_batches(arg, BATCHES_WAITING, PST_ERR_ABORTED, pst_err_text(PST_ERR_ABORTED));
}

pst_err_t pst_transaction_abort(struct pst_producer *producer, int64_t timeout_ms, struct pst_error *error)
{
    enum transaction_state before;
    int64_t deadline_us;
    pst_err_t code =
        enter_txn_call(producer, IN(TRANSACTION_OPEN) | IN(TRANSACTION_FAILED) | IN(TRANSACTION_ABORTING),
                       TRANSACTION_ABORTING, &before, error);

    if (code != PST_ERR_NONE)
        return code;
    deadline_us = call_deadline_us(producer->client, timeout_ms);
    pthread_mutex_lock(&producer->lock);
    producer->transaction.needs_rewind = true;
    pthread_mutex_unlock(&producer->lock);
    reactor_run(&producer->client->reactor, drop_queued, producer);
    code = flush_transaction(producer, deadline_us, error);
    if (code == PST_ERR_NONE)
        code = abort_at_coordinator(producer, deadline_us, error);
    if (code == PST_ERR_NONE)
        leave_txn_call(producer, TRANSACTION_READY);
    return code;
}

/* ---- offsets ---- */

static pst_err_t error_of_add(const void *response, int16_t version)
{
    (void)version;
    return ((const struct add_offsets_to_txn_response *)response)->error_code;
}

static pst_err_t announce_group(struct pst_producer *producer, const char *group_id, int64_t deadline_us,
                                struct pst_error *error)
{
    struct add_offsets_to_txn_request request;
    struct coordinator_call call = {
        .call = {.api_key = API_ADD_OFFSETS_TO_TXN, .version_max = 3, .request = &request},
        .error_of = error_of_add};
    struct reply reply;
    pst_err_t code;

    message_init(&add_offsets_to_txn_request_schema, &request);
    request.transactional_id = str_of(transactional_id_of(producer));
    request.producer_id = producer->identity.producer_id;
    request.producer_epoch = producer->identity.epoch;
    request.group_id = str_of(group_id);
    pthread_mutex_lock(&producer->lock);
    producer->transaction.is_known = true;
    pthread_mutex_unlock(&producer->lock);
    if (producer->transaction.bumps_epochs)
        return PST_ERR_NONE;
    code = call_txn_coordinator(producer, &call, deadline_us, &reply, "offsets", error);
    if (code == PST_ERR_NONE)
        reply_free(&reply);
    return code;
}

/* Returns the first error of any partition. */
static pst_err_t error_of_offsets(const void *message, int16_t version)
{
    const struct txn_offset_commit_response *response = message;

    (void)version;
    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
            if (response->topics[t].partitions[p].error_code != 0)
                return response->topics[t].partitions[p].error_code;
    return PST_ERR_NONE;
}

static bool fill_offsets(struct cluster *cluster, struct txn_offset_commit_request *request,
                         struct arena *arena, const struct pst_commit *commits, size_t count)
{
    struct txn_offset_commit_request_partition *partitions = arena_array(arena, count, sizeof *partitions);

    request->topics = arena_array(arena, count, sizeof *request->topics);
    if (partitions == NULL || request->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || strcmp(commits[i].topic, commits[i - 1].topic) != 0) {
            message_init(&txn_offset_commit_request_topic_schema, &request->topics[request->topics_count]);
            request->topics[request->topics_count].name = str_of(commits[i].topic);
            request->topics[request->topics_count++].partitions = &partitions[i];
        }
        request->topics[request->topics_count - 1].partitions_count++;
        message_init(&txn_offset_commit_request_partition_schema, &partitions[i]);
        partitions[i].partition_index = commits[i].partition;
        partitions[i].committed_offset = commits[i].offset;
        partitions[i].committed_leader_epoch = cluster_commit_epoch(cluster, &commits[i]);
        partitions[i].committed_metadata = str_of(commits[i].metadata != NULL ? commits[i].metadata : "");
    }
    return true;
}

static pst_err_t send_txn_offsets(struct pst_producer *producer, const struct pst_membership *group,
                                  const struct pst_commit *commits, size_t count, int64_t deadline_us,
                                  struct pst_error *error)
{
    bool bumps_epochs = producer->transaction.bumps_epochs;
    bool is_member =
        str_of(group->member_id).length > 0 || group->generation != -1 || group->instance_id != NULL;
    int16_t oldest_version = is_member ? 3 : 0; /* older versions cannot name a member */
    struct txn_offset_commit_request request;
    struct coordinator_call call = {.call = {.api_key = API_TXN_OFFSET_COMMIT,
                                             .version_min = bumps_epochs ? 5 : oldest_version,
                                             .version_max = bumps_epochs ? 5 : 4,
                                             .request = &request},
                                    .kind = COORDINATES_GROUP,
                                    .key = group->group_id,
                                    .error_of = error_of_offsets};
    struct arena *arena = arena_new((size_t)1 << 28);
    struct reply reply;
    pst_err_t code;

    message_init(&txn_offset_commit_request_schema, &request);
    request.transactional_id = str_of(transactional_id_of(producer));
    request.group_id = str_of(group->group_id);
    request.producer_id = producer->identity.producer_id;
    request.producer_epoch = producer->identity.epoch;
    request.generation_id = group->generation;
    request.member_id = str_of(group->member_id);
    request.group_instance_id = str_of(group->instance_id);
    if (arena == NULL || !fill_offsets(&producer->client->cluster, &request, arena, commits, count))
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    else
        code = coordinator_call_send(producer->client, &call, deadline_us, &reply, NULL, error);
    arena_free(arena);
    if (code != PST_ERR_NONE)
        return code;
    code = error_of_offsets(reply.message, reply.version);
    reply_free(&reply);
    if (code == PST_ERR_NONE)
        return code;
    if (code == KAFKA_PRODUCER_FENCED) /* the abort finds out whether the transaction has only timed out */
        code = KAFKA_INVALID_PRODUCER_EPOCH;
    return error_set(error, code, "%s: %.200s", group->group_id, transaction_error_text(producer, code));
}

/* Called when the coordinator does not know one of the partitions.  Returns PST_ERR_NONE if its metadata
 * may just be stale. */
static pst_err_t check_missing(struct pst_producer *producer, const struct pst_commit *commits, size_t count,
                               struct pst_error *error)
{
    for (size_t i = 0; i < count; i++)
        if (partition_is_missing(&producer->client->cluster, commits[i].topic, commits[i].partition))
            return error_set(error, KAFKA_TRANSACTION_ABORTABLE, "%.150s-%d no longer exists",
                             commits[i].topic, commits[i].partition);
    return PST_ERR_NONE;
}

/* Retries while the coordinator's metadata may just be stale. */
static pst_err_t deliver_offsets(struct pst_producer *producer, const struct pst_membership *group,
                                 const struct pst_commit *commits, size_t count, int64_t deadline_us,
                                 struct pst_error *error)
{
    pst_err_t code;

    for (unsigned attempt = 0;; attempt++) {
        code = send_txn_offsets(producer, group, commits, count, deadline_us, error);
        if (code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
            return code;
        code = check_missing(producer, commits, count, error);
        if (code == PST_ERR_NONE)
            code = call_pause(producer->client, attempt, deadline_us, "a topic is unknown", error);
        if (code != PST_ERR_NONE)
            return code;
    }
}

pst_err_t transaction_check_open(struct pst_producer *producer, struct pst_error *error)
{
    enum transaction_state before;

    return enter_txn_call(producer, IN(TRANSACTION_OPEN), TRANSACTION_OPEN, &before, error);
}

pst_err_t transaction_send_offsets(struct pst_producer *producer, const struct pst_membership *group,
                                   const struct pst_commit *commits, size_t count, int64_t deadline_us,
                                   struct pst_error *error)
{
    struct pst_error why;
    pst_err_t code = transaction_check_open(producer, error);

    if (code != PST_ERR_NONE || count == 0)
        return code;
    code = announce_group(producer, group->group_id, deadline_us, &why);
    if (code == PST_ERR_NONE)
        code = deliver_offsets(producer, group, commits, count, deadline_us, &why);
    if (code == PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    if (pst_err_is_retriable(code) || error_is_refusal(code))
        producer->transaction.has_lost = true; /* a late request must not join the next transaction */
    else
        transaction_fail(producer, code, why.text);
    pthread_mutex_unlock(&producer->lock);
    return error_set(error, code, "%s", why.text);
}
