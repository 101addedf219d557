/* Sends the requests of the transactional calls, one at a time, and repeats each until it has a final
 * response.  The transaction's state decides which one is next.  Thread: the reactor's. */
#include "client/core/missing.h"
#include "client/producer/producer.h"
#include "common/minmax.h"
#include "msg/add_offsets_to_txn.h"
#include "msg/api_versions.h"
#include "msg/end_txn.h"
#include "msg/init_producer_id.h"
#include "msg/txn_offset_commit.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>

struct step_request {
    struct request request;
    struct pst_producer *producer;
    struct transaction_offsets *offsets; /* of TXN_STEP_ADD_GROUP and TXN_STEP_OFFSETS */
    bool commits;                        /* of TXN_STEP_END */
};

static struct step_request *step_request_of(struct request *request)
{
    return CONTAINER_OF(request, struct step_request, request);
}

static struct coordinator *coordinator_of_step(struct transaction *transaction)
{
    return transaction->step == TXN_STEP_OFFSETS ? &transaction->group_coordinator
                                                 : &transaction->coordinator;
}

/* ---- failures ---- */

/* The caller holds the lock. */
static void end_transaction_call(struct pst_producer *producer, pst_err_t code, const char *text)
{
    error_set(&producer->transaction.result, code, "%s", text);
    producer->transaction.call = TXN_CALL_ENDED;
    transaction_signal(producer);
}

/* Returns true if the coordinator has no such open transaction, or has forgotten the transactional.id. */
static bool is_transaction_gone(pst_err_t code)
{
    return code == KAFKA_INVALID_TXN_STATE || code == KAFKA_INVALID_PRODUCER_ID_MAPPING;
}

/* The caller holds the lock. */
static void fail_commit(struct pst_producer *producer, pst_err_t code, const char *text)
{
    struct transaction *transaction = &producer->transaction;

    if (pst_err_is_retriable(code) || error_is_refusal(code)) { /* only a repeat can tell the outcome */
        end_transaction_call(producer, code, text);
        return;
    }
    transaction->may_be_committed =
        !is_transaction_gone(code) || (transaction->end_requests > 1 && code != KAFKA_INVALID_TXN_STATE);
    transaction->state = TRANSACTION_OPEN;
    transaction_fail(producer, code, text);
}

/* Handles an error that repeating the request does not cure. */
static void fail_step(struct pst_producer *producer, pst_err_t code, const char *text)
{
    struct transaction *transaction = &producer->transaction;

    if (transaction->step != TXN_STEP_OFFSETS && error_action(code) == ERROR_FATAL)
        producer_end(producer, code, text);
    pthread_mutex_lock(&producer->lock);
    if (transaction->step == TXN_STEP_ADD_GROUP || transaction->step == TXN_STEP_OFFSETS)
        transaction_fail(producer, code, text);
    else if (transaction->state == TRANSACTION_COMMITTING)
        fail_commit(producer, code, text);
    else
        end_transaction_call(producer, code, text);
    pthread_mutex_unlock(&producer->lock);
    transaction->step = TXN_STEP_NONE;
}

/* Fails the step if the client cannot log in. */
static void check_step_login(struct pst_producer *producer)
{
    struct pst_error why;

    if (error_is_refusal(cluster_last_error(&producer->client->cluster, &why)))
        fail_step(producer, why.code, why.text);
}

static void repeat_step(struct pst_producer *producer, pst_err_t code, const char *text)
{
    struct transaction *transaction = &producer->transaction;

    if (coordinator_is_lost(code)) {
        coordinator_of_step(transaction)->node = NULL;
        cluster_refresh(&producer->client->cluster);
    }
    transaction->step_at_us = client_now_us(producer->client) +
                              transaction_backoff_us(producer, code, transaction->step_failures++);
    pthread_mutex_lock(&producer->lock);
    snprintf(transaction->obstacle, sizeof transaction->obstacle, "%s", text);
    pthread_mutex_unlock(&producer->lock);
    if (code == PST_ERR_TRANSPORT)
        check_step_login(producer);
}

/* ---- the steps; a `take` function returns the response's error ---- */

static bool fill_features(struct request *request, int16_t version, struct arena *arena, void *message)
{
    struct api_versions_request *it = message;

    (void)request, (void)version, (void)arena;
    it->client_software_name = STR_LITERAL("penstock");
    it->client_software_version = STR_LITERAL(PENSTOCK_VERSION);
    return true;
}

static pst_err_t take_features(struct step_request *sent, const void *message)
{
    const struct api_versions_response *response = message;
    struct transaction *transaction = &sent->producer->transaction;

    transaction->knows_features = response->error_code == KAFKA_NONE;
    for (int32_t i = 0; i < response->finalized_features_count; i++)
        if (str_equal_text(response->finalized_features[i].name, "transaction.version"))
            transaction->bumps_epochs = response->finalized_features[i].max_version_level >= 2;
    return response->error_code;
}

/* The new epoch has no transaction yet, and makes the brokers reject all earlier requests. */
static void begin_producer_epoch(struct pst_producer *producer, struct identity identity)
{
    producer->identity = identity;
    producer->transaction.has_lost = false;
    producer->transaction.is_known = false;
}

/* A new epoch fences any earlier producer with the transactional.id, and aborts its open transaction.  A
 * later request names the current producer id, so it fails if another producer has taken over. */
static bool fill_epoch(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct pst_producer *producer = step_request_of(request)->producer;
    struct init_producer_id_request *it = message;

    (void)version, (void)arena;
    it->transactional_id = str_of(producer->transaction.coordinator.key);
    it->transaction_timeout_ms = (int32_t)client_option(producer->client, OPTION_TRANSACTION_TIMEOUT);
    it->producer_id = producer->identity.producer_id;
    it->producer_epoch = producer->identity.epoch;
    return true;
}

static pst_err_t take_epoch(struct step_request *sent, const void *message)
{
    const struct init_producer_id_response *response = message;

    if (response->error_code == KAFKA_NONE)
        begin_producer_epoch(sent->producer,
                             (struct identity){response->producer_id, response->producer_epoch});
    return response->error_code;
}

static bool fill_add_group(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct step_request *sent = step_request_of(request);
    struct add_offsets_to_txn_request *it = message;

    (void)version, (void)arena;
    it->transactional_id = str_of(sent->producer->transaction.coordinator.key);
    it->producer_id = sent->producer->identity.producer_id;
    it->producer_epoch = sent->producer->identity.epoch;
    it->group_id = str_of(sent->offsets->group.group_id);
    return true;
}

static pst_err_t take_add_group(struct step_request *sent, const void *message)
{
    const struct add_offsets_to_txn_response *response = message;

    sent->offsets->has_group = response->error_code == KAFKA_NONE;
    return response->error_code;
}

static bool fill_offsets(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct step_request *sent = step_request_of(request);
    const struct pst_commit *commits = sent->offsets->commits;
    size_t count = sent->offsets->count;
    struct txn_offset_commit_request_partition *partitions = arena_array(arena, count, sizeof *partitions);
    struct txn_offset_commit_request *it = message;

    (void)version;
    it->transactional_id = str_of(sent->producer->transaction.coordinator.key);
    it->group_id = str_of(sent->offsets->group.group_id);
    it->producer_id = sent->producer->identity.producer_id;
    it->producer_epoch = sent->producer->identity.epoch;
    it->generation_id = sent->offsets->group.generation;
    it->member_id = str_of(sent->offsets->group.member_id);
    it->group_instance_id = str_of(sent->offsets->group.instance_id);
    it->topics = arena_array(arena, count, sizeof *it->topics);
    if (partitions == NULL || it->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || strcmp(commits[i].topic, commits[i - 1].topic) != 0) {
            message_init(&txn_offset_commit_request_topic_schema, &it->topics[it->topics_count]);
            it->topics[it->topics_count].name = str_of(commits[i].topic);
            it->topics[it->topics_count++].partitions = &partitions[i];
        }
        it->topics[it->topics_count - 1].partitions_count++;
        message_init(&txn_offset_commit_request_partition_schema, &partitions[i]);
        partitions[i].partition_index = commits[i].partition;
        partitions[i].committed_offset = commits[i].offset;
        partitions[i].committed_leader_epoch =
            cluster_commit_epoch(&sent->producer->client->cluster, &commits[i]);
        partitions[i].committed_metadata = str_of(commits[i].metadata != NULL ? commits[i].metadata : "");
    }
    return true;
}

static pst_err_t take_offsets(struct step_request *sent, const void *message)
{
    const struct txn_offset_commit_response *response = message;

    for (int32_t t = 0; t < response->topics_count; t++)
        for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
            if (response->topics[t].partitions[p].error_code != 0)
                return response->topics[t].partitions[p].error_code;
    sent->offsets->is_sent = true;
    if (sent->producer->transaction.state == TRANSACTION_OPEN)
        transaction_signal(sent->producer);
    return PST_ERR_NONE;
}

static bool fill_end(struct request *request, int16_t version, struct arena *arena, void *message)
{
    const struct step_request *sent = step_request_of(request);
    struct end_txn_request *it = message;

    (void)version, (void)arena;
    it->transactional_id = str_of(sent->producer->transaction.coordinator.key);
    it->producer_id = sent->producer->identity.producer_id;
    it->producer_epoch = sent->producer->identity.epoch;
    it->committed = sent->commits;
    sent->producer->transaction.end_requests++;
    return true;
}

static pst_err_t take_end(struct step_request *sent, const void *message)
{
    const struct end_txn_response *response = message;
    struct transaction *transaction = &sent->producer->transaction;

    if (!sent->commits && is_transaction_gone(response->error_code) && !transaction->may_be_committed)
        transaction->has_lost = true; /* a new epoch also ends a transaction that is unknown */
    else if (response->error_code != KAFKA_NONE)
        return response->error_code;
    else if (transaction->bumps_epochs && response->producer_id != NO_PRODUCER_ID)
        begin_producer_epoch(sent->producer,
                             (struct identity){response->producer_id, response->producer_epoch});
    transaction->is_known = false;
    return PST_ERR_NONE;
}

static const struct {
    const char *name;
    int16_t api_key;
    bool (*fill)(struct request *request, int16_t version, struct arena *arena, void *message);
    pst_err_t (*take)(struct step_request *sent, const void *response); /* under the lock */
} transaction_steps[] = {
    [TXN_STEP_FEATURES] = {"reading the cluster's features", API_API_VERSIONS, fill_features, take_features},
    [TXN_STEP_EPOCH] = {"getting a producer id", API_INIT_PRODUCER_ID, fill_epoch, take_epoch},
    [TXN_STEP_ADD_GROUP] = {"offsets", API_ADD_OFFSETS_TO_TXN, fill_add_group, take_add_group},
    [TXN_STEP_OFFSETS] = {"offsets", API_TXN_OFFSET_COMMIT, fill_offsets, take_offsets},
    [TXN_STEP_END] = {"ending the transaction", API_END_TXN, fill_end, take_end},
};

/* ---- responses ---- */

/* Sets the error that the application gets for a broker's error code. */
static void explain_step_error(const struct step_request *sent, pst_err_t code, struct pst_error *ret)
{
    struct pst_producer *producer = sent->producer;
    enum transaction_step step = producer->transaction.step;

    if (step != TXN_STEP_OFFSETS)
        code = transaction_coordinator_error(code);
    else if (code == KAFKA_PRODUCER_FENCED) /* the abort finds out whether it has only timed out */
        code = KAFKA_INVALID_PRODUCER_EPOCH;
    error_set(ret, code, "%.100s: %s",
              step == TXN_STEP_OFFSETS ? sent->offsets->group.group_id : transaction_steps[step].name,
              transaction_error_text(producer, code));
    if (step == TXN_STEP_END && !sent->commits && is_transaction_gone(code))
        error_set(ret, KAFKA_PRODUCER_FENCED,
                  "the transaction cannot be aborted, because its commit may have succeeded");
    if (step != TXN_STEP_OFFSETS || code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return;
    for (size_t i = 0; i < sent->offsets->count; i++) { /* if all exist, the coordinator is only behind */
        const struct pst_commit *it = &sent->offsets->commits[i];

        if (partition_is_missing(&producer->client->cluster, it->topic, it->partition)) {
            error_set(ret, KAFKA_TRANSACTION_ABORTABLE, "%.150s-%d no longer exists", it->topic,
                      it->partition);
            return;
        }
    }
}

static void on_step_response(struct request *request, pst_err_t code, const char *text, const void *response)
{
    struct step_request *sent = step_request_of(request);
    struct pst_producer *producer = sent->producer;
    struct transaction *transaction = &producer->transaction;
    struct pst_error why = {0};

    transaction->is_requesting = false;
    pthread_mutex_lock(&producer->lock);
    transaction->obstacle[0] = '\0';
    if (response != NULL) {
        code = transaction_steps[transaction->step].take(sent, response);
    } else if (sent->offsets != NULL) {
        transaction->has_lost = true; /* a late request must not join the next transaction */
    } else if (transaction->step == TXN_STEP_FEATURES && code == PST_ERR_UNSUPPORTED) {
        transaction->knows_features = true; /* the broker is older than features */
        code = PST_ERR_NONE;
    }
    pthread_mutex_unlock(&producer->lock);
    if (code != PST_ERR_NONE && response != NULL)
        explain_step_error(sent, code, &why);
    else if (code != PST_ERR_NONE)
        error_set(&why, code, "%s", text);
    if (why.code == PST_ERR_NONE)
        transaction->step_failures = 0;
    else if (error_action(why.code) == ERROR_RETRY)
        repeat_step(producer, why.code, why.text);
    else
        fail_step(producer, why.code, why.text);
    producer_pump(producer);
}

void transaction_coordinator_found(struct coordinator *coordinator, pst_err_t code, const char *text)
{
    struct pst_producer *producer =
        coordinator->kind == COORDINATES_GROUP
            ? CONTAINER_OF(coordinator, struct pst_producer, transaction.group_coordinator)
            : CONTAINER_OF(coordinator, struct pst_producer, transaction.coordinator);
    struct transaction *transaction = &producer->transaction;
    bool is_awaited = transaction->step != TXN_STEP_NONE && !transaction->is_requesting &&
                      coordinator == coordinator_of_step(transaction);

    if (is_awaited && code != PST_ERR_NONE)
        fail_step(producer, code, text);
    else if (is_awaited && coordinator->node == NULL)
        check_step_login(producer);
    else if (code != PST_ERR_NONE && coordinator == &transaction->coordinator)
        transaction_handle_error(producer, code, text);
    producer_pump(producer);
}

/* ---- sending ---- */

/* The caller holds the lock.  Ends the call if nothing is left to do. */
static enum transaction_step choose_step(struct pst_producer *producer,
                                         struct transaction_offsets **ret_offsets)
{
    struct transaction *transaction = &producer->transaction;

    if (producer->fatal.code != PST_ERR_NONE)
        return TXN_STEP_NONE;
    LIST_FOR_EACH (link, &transaction->offsets) {
        struct transaction_offsets *offsets = CONTAINER_OF(link, struct transaction_offsets, link);

        if (offsets->is_sent ||
            (transaction->state != TRANSACTION_OPEN && transaction->state != TRANSACTION_FLUSHING))
            continue;
        *ret_offsets = offsets;
        transaction->is_known = true;
        return offsets->has_group || transaction->bumps_epochs ? TXN_STEP_OFFSETS : TXN_STEP_ADD_GROUP;
    }
    if (transaction->call != TXN_CALL_RUNNING || !list_is_empty(&producer->all) || transaction->joining)
        return TXN_STEP_NONE;
    transaction_drop_offsets(transaction);
    if (transaction->state == TRANSACTION_FLUSHING) {
        transaction->state = TRANSACTION_COMMITTING;
        transaction->end_requests = 0;
    }
    if (!transaction->knows_features)
        return TXN_STEP_FEATURES;
    if (transaction->is_known)
        return TXN_STEP_END;
    if (producer->identity.producer_id == NO_PRODUCER_ID ||
        (transaction->state == TRANSACTION_ABORTING && transaction->has_lost))
        return TXN_STEP_EPOCH;
    end_transaction_call(producer, PST_ERR_NONE, "");
    return TXN_STEP_NONE;
}

static void set_step_versions(struct request *request, const struct step_request *sent)
{
    const struct transaction *transaction = &sent->producer->transaction;

    request->version_max = 4;
    if (transaction->step == TXN_STEP_FEATURES) {
        request->version_min = 3;
    } else if (transaction->step == TXN_STEP_EPOCH) { /* below version 3, a producer would fence itself */
        request->version_min = sent->producer->identity.producer_id == NO_PRODUCER_ID ? 0 : 3;
        request->version_max = 5;
    } else if (transaction->step == TXN_STEP_ADD_GROUP) {
        request->version_max = 3;
    } else if (transaction->bumps_epochs) {
        request->version_min = request->version_max = 5;
    } else if (sent->offsets != NULL) { /* versions below 3 cannot name a member */
        const struct pst_membership *group = &sent->offsets->group;

        if (str_of(group->member_id).length > 0 || group->generation != -1 || group->instance_id != NULL)
            request->version_min = 3;
    }
}

static void free_step_request(struct request *request)
{
    free(step_request_of(request));
}

static void send_step(struct pst_producer *producer, struct step_request what)
{
    struct transaction *transaction = &producer->transaction;
    struct step_request *sent = malloc(sizeof *sent);

    if (sent == NULL) {
        fail_step(producer, PST_ERR_NO_MEMORY, pst_err_text(PST_ERR_NO_MEMORY));
        return;
    }
    *sent = what;
    sent->request = (struct request){.api_key = transaction_steps[transaction->step].api_key,
                                     .fill = transaction_steps[transaction->step].fill,
                                     .on_response = on_step_response,
                                     .free_request = free_step_request};
    set_step_versions(&sent->request, sent);
    transaction->is_requesting = true;
    request_send(
        producer->client, &sent->request,
        cluster_channel(&producer->client->cluster, coordinator_of_step(transaction)->node, CHANNEL_CONTROL),
        &producer->requests, client_option(producer->client, OPTION_REQUEST_TIMEOUT));
}

/* Returns false if memory runs out. */
static bool aim_at_group(struct transaction *transaction, const char *group_id)
{
    struct coordinator *coordinator = &transaction->group_coordinator;

    /* During a search the node is unknown, so nothing is sent until the next call here. */
    if (coordinator->seeking ||
        (transaction->group_id != NULL && strcmp(transaction->group_id, group_id) == 0))
        return true;
    free(transaction->group_id);
    coordinator->key = transaction->group_id = strdup(group_id);
    coordinator->node = NULL;
    coordinator->seek_at_us = 0;
    return transaction->group_id != NULL;
}

/* Returns the time of the next check. */
static int64_t start_step(struct pst_producer *producer, int64_t now_us)
{
    struct transaction *transaction = &producer->transaction;
    struct step_request what = {.producer = producer};
    struct coordinator *coordinator;

    pthread_mutex_lock(&producer->lock);
    transaction->step = choose_step(producer, &what.offsets);
    what.commits = transaction->state == TRANSACTION_COMMITTING;
    pthread_mutex_unlock(&producer->lock);
    if (transaction->step == TXN_STEP_NONE)
        return INT64_MAX;
    if (now_us < transaction->step_at_us)
        return transaction->step_at_us;
    coordinator = coordinator_of_step(transaction);
    if (what.offsets != NULL && !aim_at_group(transaction, what.offsets->group.group_id)) {
        fail_step(producer, PST_ERR_NO_MEMORY, pst_err_text(PST_ERR_NO_MEMORY));
    } else if (coordinator->node != NULL) {
        send_step(producer, what);
    } else {
        coordinator_seek(coordinator);
        if (!coordinator->seeking)
            return coordinator->seek_at_us;
    }
    return INT64_MAX;
}

int64_t transaction_pump(struct pst_producer *producer)
{
    struct transaction *transaction = &producer->transaction;
    int64_t now_us, remind_at_us;

    if (!producer_is_transactional(producer))
        return INT64_MAX;
    now_us = client_now_us(producer->client);
    pthread_mutex_lock(&producer->lock);
    if (now_us >= transaction->remind_at_us) {
        transaction->remind_at_us = INT64_MAX;
        transaction_signal(producer);
    }
    remind_at_us = transaction->remind_at_us;
    pthread_mutex_unlock(&producer->lock);
    return transaction->is_requesting ? remind_at_us : min_i64(remind_at_us, start_step(producer, now_us));
}
