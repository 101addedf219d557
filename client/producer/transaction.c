#include "client/producer/transaction.h"

#include "client/core/call.h"
#include "client/producer/producer.h"
#include "common/arena.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>

#define MARKERS_PAUSE_US    20000 /* backoff while the previous transaction's markers are written */
#define OFFSETS_ARENA_BYTES ((size_t)1 << 30)

pst_err_t transaction_coordinator_error(pst_err_t code)
{
    return code == KAFKA_INVALID_PRODUCER_EPOCH ? KAFKA_PRODUCER_FENCED : code;
}

int64_t transaction_backoff_us(const struct pst_producer *producer, pst_err_t code, unsigned failures)
{
    int64_t pause_us = config_backoff_us(producer->client->config, failures);

    return code == KAFKA_CONCURRENT_TRANSACTIONS ? min_i64(pause_us, MARKERS_PAUSE_US) : pause_us;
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

void transaction_signal(struct pst_producer *producer)
{
    ready_fd_set(&producer->ready, true);
    pthread_cond_broadcast(&producer->progress);
}

void transaction_fail(struct pst_producer *producer, pst_err_t code, const char *text)
{
    struct transaction *transaction = &producer->transaction;

    if (transaction->state != TRANSACTION_OPEN && transaction->state != TRANSACTION_FLUSHING)
        return;
    transaction->state = TRANSACTION_FAILED;
    transaction->call = TXN_CALL_NONE;
    /* An error that is retriable for a record is final for its transaction. */
    transaction->failure = pst_err_is_retriable(code) ? KAFKA_TRANSACTION_ABORTABLE : code;
    snprintf(transaction->text, sizeof transaction->text, "%s", text);
    transaction_signal(producer);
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
    if (transaction->state == TRANSACTION_FAILED) {
        code = transaction->failure;
        memcpy(text, transaction->text, sizeof text);
    } else if (transaction->state == TRANSACTION_ABORTING) {
        code = PST_ERR_ABORTED;
        snprintf(text, sizeof text, "%s", pst_err_text(code));
    }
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
static pst_err_t refuse_txn_call(struct pst_producer *producer, struct pst_error *error)
{
    static const char *const texts[] = {
        [TRANSACTIONS_NONE] = "transactional.id is not set",
        [TRANSACTIONS_UNREADY] = "call pst_transactions_init first",
        [TRANSACTION_READY] = "no transaction has begun",
        [TRANSACTION_OPEN] = "a transaction is open",
        [TRANSACTION_FLUSHING] = "the transaction is being committed: retry the commit",
        [TRANSACTION_COMMITTING] = "the transaction is being committed: retry the commit",
        [TRANSACTION_ABORTING] = "the transaction is being aborted: retry the abort",
    };

    if (producer->fatal.code != PST_ERR_NONE)
        return producer_fatal_error(producer, error);
    if (producer->transaction.state == TRANSACTION_FAILED)
        return abort_required_error(producer, error);
    producer->transaction.has_refused |= transaction_is_committing(producer->transaction.state);
    return error_set(error, KAFKA_INVALID_TXN_STATE, "%s", texts[producer->transaction.state]);
}

pst_err_t transaction_check(struct pst_producer *producer, struct pst_error *error)
{
    enum transaction_state state = producer->transaction.state;

    return state == TRANSACTIONS_NONE || state == TRANSACTION_OPEN ? PST_ERR_NONE
                                                                   : refuse_txn_call(producer, error);
}

void transaction_init(struct pst_producer *producer)
{
    struct transaction *transaction = &producer->transaction;

    list_init(&transaction->offsets);
    if (!producer_is_transactional(producer))
        return;
    transaction->state = TRANSACTIONS_UNREADY;
    transaction->remind_at_us = INT64_MAX;
    transaction->group_coordinator = (struct coordinator){.client = producer->client,
                                                          .kind = COORDINATES_GROUP,
                                                          .in_flight = &producer->requests,
                                                          .on_response = transaction_coordinator_found};
    transaction->coordinator = transaction->group_coordinator;
    transaction->coordinator.kind = COORDINATES_TRANSACTIONS;
    transaction->coordinator.key = producer->client->config->text[OPTION_TRANSACTIONAL_ID];
}

void transaction_destroy(struct transaction *transaction)
{
    transaction_drop_offsets(transaction);
    free(transaction->group_id);
}

/* ---- calls that the reactor carries out; the caller holds the lock ---- */

static pst_err_t report_unfinished_call(struct pst_producer *producer, struct pst_error *error)
{
    const char *obstacle = producer->transaction.obstacle;
    struct pst_error trouble;

    if (!list_is_empty(&producer->all))
        return error_set(error, PST_ERR_TIMED_OUT, "%zu bytes are still waiting for delivery",
                         producer->buffered_bytes);
    if (cluster_last_error(&producer->client->cluster, &trouble) != PST_ERR_NONE)
        obstacle = trouble.text;
    return error_set(error, PST_ERR_TIMED_OUT, "timed out waiting for the coordinator%s%.180s",
                     obstacle[0] == '\0' ? "" : "; last error: ", obstacle);
}

/* Returns false if the deadline passes first. */
static bool await_txn_call(struct pst_producer *producer, int64_t deadline_us)
{
    while (producer->transaction.call == TXN_CALL_RUNNING && producer->fatal.code == PST_ERR_NONE)
        if (!producer_wait_progress(producer, deadline_us))
            return false;
    return true;
}

/* Starts the call that the state stands for, unless this is its repeat, and collects its result. */
static pst_err_t collect_txn_call(struct pst_producer *producer, int64_t deadline_us, struct pst_error *error)
{
    struct transaction *transaction = &producer->transaction;

    if (transaction->call == TXN_CALL_NONE) {
        transaction->call = TXN_CALL_RUNNING;
        producer_hurry(producer);
    }
    if (!await_txn_call(producer, deadline_us))
        return report_unfinished_call(producer, error);
    if (transaction->call != TXN_CALL_ENDED)
        return refuse_txn_call(producer, error);
    transaction->call = TXN_CALL_NONE;
    if (transaction->result.code != PST_ERR_NONE)
        return error_set(error, transaction->result.code, "%s", transaction->result.text);
    transaction->state = TRANSACTION_READY;
    return PST_ERR_NONE;
}

/* `to` is TRANSACTION_FLUSHING or TRANSACTION_ABORTING.  An abort can replace a commit that is flushing. */
static pst_err_t end_open_transaction(struct pst_producer *producer, enum transaction_state to,
                                      int64_t deadline_us, struct pst_error *error)
{
    struct transaction *transaction = &producer->transaction;

    transaction->call = TXN_CALL_NONE;
    if (list_is_empty(&producer->all) && list_is_empty(&transaction->offsets) && !transaction->is_known &&
        !transaction->has_lost) { /* no broker has heard of it */
        transaction->state = TRANSACTION_READY;
        return PST_ERR_NONE;
    }
    transaction->state = to;
    return collect_txn_call(producer, deadline_us, error);
}

/* ---- the transaction API ---- */

pst_err_t pst_transactions_init(struct pst_producer *producer, int64_t timeout_ms, struct pst_error *error)
{
    pst_err_t code = producer_check_blocking_call(producer, error);

    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    code = producer->transaction.state == TRANSACTIONS_UNREADY
               ? collect_txn_call(producer, call_deadline_us(producer->client, timeout_ms), error)
               : refuse_txn_call(producer, error);
    pthread_mutex_unlock(&producer->lock);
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
        producer->transaction.may_be_committed = producer->transaction.has_refused = false;
        producer->transaction.consumer = NULL;
    } else {
        code = refuse_txn_call(producer, error);
    }
    pthread_mutex_unlock(&producer->lock);
    return code;
}

/* The caller holds the lock.  A commit that went on with other offsets than it began with could separate
 * them from their output. */
static pst_err_t claim_commit(struct pst_producer *producer, const struct pst_consumer *consumer,
                              struct pst_error *error)
{
    struct transaction *transaction = &producer->transaction;
    bool is_committing = transaction_is_committing(transaction->state);

    if (!is_committing && (transaction->state != TRANSACTION_OPEN || producer->fatal.code != PST_ERR_NONE))
        return refuse_txn_call(producer, error);
    if ((is_committing || transaction->consumer != NULL) && transaction->consumer != consumer)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "a commit has timed out: repeat %s",
                         transaction->consumer == NULL
                             ? "pst_transaction_commit"
                             : "pst_transaction_commit_consumed with the same consumer");
    transaction->consumer = consumer;
    return PST_ERR_NONE;
}

pst_err_t transaction_claim_commit(struct pst_producer *producer, const struct pst_consumer *consumer,
                                   bool *ret_is_running, struct pst_error *error)
{
    pst_err_t code;

    pthread_mutex_lock(&producer->lock);
    code = claim_commit(producer, consumer, error);
    *ret_is_running = transaction_is_committing(producer->transaction.state);
    pthread_mutex_unlock(&producer->lock);
    return code;
}

pst_err_t transaction_commit(struct pst_producer *producer, const struct pst_consumer *consumer,
                             int64_t deadline_us, struct pst_error *error)
{
    pst_err_t code;

    pthread_mutex_lock(&producer->lock);
    code = claim_commit(producer, consumer, error);
    if (code == PST_ERR_NONE)
        code = producer->transaction.state == TRANSACTION_OPEN
                   ? end_open_transaction(producer, TRANSACTION_FLUSHING, deadline_us, error)
                   : collect_txn_call(producer, deadline_us, error);
    pthread_mutex_unlock(&producer->lock);
    return code;
}

pst_err_t pst_transaction_commit(struct pst_producer *producer, int64_t timeout_ms, struct pst_error *error)
{
    pst_err_t code = producer_check_blocking_call(producer, error);

    return code != PST_ERR_NONE
               ? code
               : transaction_commit(producer, NULL, call_deadline_us(producer->client, timeout_ms), error);
}

pst_err_t pst_transaction_abort(struct pst_producer *producer, int64_t timeout_ms, struct pst_error *error)
{
    enum transaction_state state;
    int64_t deadline_us;
    pst_err_t code = producer_check_blocking_call(producer, error);

    if (code != PST_ERR_NONE)
        return code;
    deadline_us = call_deadline_us(producer->client, timeout_ms);
    pthread_mutex_lock(&producer->lock);
    state = producer->transaction.state;
    if (state == TRANSACTION_ABORTING) {
        code = collect_txn_call(producer, deadline_us, error);
    } else if (producer->fatal.code == PST_ERR_NONE &&
               (state == TRANSACTION_OPEN || state == TRANSACTION_FLUSHING || state == TRANSACTION_FAILED)) {
        producer->transaction.needs_rewind = true;
        code = end_open_transaction(producer, TRANSACTION_ABORTING, deadline_us, error);
    } else {
        code = refuse_txn_call(producer, error);
    }
    pthread_mutex_unlock(&producer->lock);
    return code;
}

void transaction_close(struct pst_producer *producer, int64_t timeout_ms)
{
    int64_t deadline_us = call_deadline_us(producer->client, timeout_ms);
    bool must_end;

    pthread_mutex_lock(&producer->lock);
    must_end = producer->transaction.is_known || producer->transaction.state == TRANSACTION_FLUSHING;
    pthread_mutex_unlock(&producer->lock);
    if (!must_end)
        return;
    pst_transaction_abort(producer, timeout_ms, NULL);
    pthread_mutex_lock(&producer->lock);
    await_txn_call(producer, deadline_us); /* of a commit that is beyond an abort */
    pthread_mutex_unlock(&producer->lock);
}

void transaction_remind(struct pst_producer *producer, int64_t after_us)
{
    pthread_mutex_lock(&producer->lock);
    producer->transaction.remind_at_us =
        min_i64(producer->transaction.remind_at_us, client_now_us(producer->client) + after_us);
    producer_wake(producer);
    pthread_mutex_unlock(&producer->lock);
}

/* ---- offsets ---- */

static void free_txn_offsets(struct transaction_offsets *offsets)
{
    list_remove(&offsets->link);
    arena_free(offsets->arena);
}

void transaction_drop_offsets(struct transaction *transaction)
{
    LIST_FOR_EACH (link, &transaction->offsets)
        free_txn_offsets(CONTAINER_OF(link, struct transaction_offsets, link));
}

/* Replaces the string, which may be NULL, with a copy.  Returns false if memory runs out. */
static bool copy_txn_text(struct arena *arena, const char **text)
{
    if (*text == NULL)
        return true;
    *text = arena_str_dup(arena, str_of(*text));
    return *text != NULL;
}

/* Returns NULL if memory runs out. */
static struct transaction_offsets *copy_txn_offsets(const struct pst_membership *group,
                                                    const struct pst_commit *commits, size_t count)
{
    struct arena *arena = arena_new(OFFSETS_ARENA_BYTES);
    struct transaction_offsets *offsets = arena == NULL ? NULL : arena_alloc(arena, sizeof *offsets);
    struct pst_commit *copies = offsets == NULL ? NULL : arena_array(arena, count, sizeof *copies);
    bool is_copied = copies != NULL;

    if (is_copied) {
        *offsets =
            (struct transaction_offsets){.arena = arena, .group = *group, .commits = copies, .count = count};
        is_copied = copy_txn_text(arena, &offsets->group.group_id) &&
                    copy_txn_text(arena, &offsets->group.member_id) &&
                    copy_txn_text(arena, &offsets->group.instance_id);
    }
    for (size_t i = 0; is_copied && i < count; i++) {
        copies[i] = commits[i];
        is_copied = copy_txn_text(arena, &copies[i].topic) && copy_txn_text(arena, &copies[i].metadata);
    }
    if (is_copied)
        return offsets;
    arena_free(arena);
    return NULL;
}

static bool is_same_text(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static bool are_same_offsets(const struct transaction_offsets *a, const struct transaction_offsets *b)
{
    bool is_same = a->count == b->count && a->group.generation == b->group.generation &&
                   is_same_text(a->group.group_id, b->group.group_id) &&
                   is_same_text(a->group.member_id, b->group.member_id);

    for (size_t i = 0; is_same && i < a->count; i++)
        is_same = a->commits[i].partition == b->commits[i].partition &&
                  a->commits[i].offset == b->commits[i].offset &&
                  a->commits[i].leader_epoch == b->commits[i].leader_epoch &&
                  is_same_text(a->commits[i].topic, b->commits[i].topic) &&
                  is_same_text(a->commits[i].metadata, b->commits[i].metadata);
    return is_same;
}

/* The caller holds the lock. */
static pst_err_t check_open(struct pst_producer *producer, struct pst_error *error)
{
    return producer->fatal.code == PST_ERR_NONE && producer->transaction.state == TRANSACTION_OPEN
               ? PST_ERR_NONE
               : refuse_txn_call(producer, error);
}

pst_err_t transaction_check_open(struct pst_producer *producer, struct pst_error *error)
{
    pst_err_t code = producer_check_blocking_call(producer, error);

    if (code != PST_ERR_NONE)
        return code;
    pthread_mutex_lock(&producer->lock);
    code = check_open(producer, error);
    pthread_mutex_unlock(&producer->lock);
    return code;
}

struct transaction_offsets *transaction_add_offsets(struct pst_producer *producer,
                                                    const struct pst_membership *group,
                                                    const struct pst_commit *commits, size_t count)
{
    struct transaction_offsets *offsets = copy_txn_offsets(group, commits, count), *earlier = NULL;

    if (offsets == NULL)
        return NULL;
    pthread_mutex_lock(&producer->lock);
    LIST_FOR_EACH (link, &producer->transaction.offsets)
        if (are_same_offsets(offsets, CONTAINER_OF(link, struct transaction_offsets, link)))
            earlier = CONTAINER_OF(link, struct transaction_offsets, link);
    if (earlier == NULL) {
        list_push_back(&producer->transaction.offsets, &offsets->link);
        producer_wake(producer);
    }
    pthread_mutex_unlock(&producer->lock);
    if (earlier == NULL)
        return offsets;
    arena_free(offsets->arena);
    return earlier;
}

pst_err_t transaction_await_offsets(struct pst_producer *producer, struct transaction_offsets *offsets,
                                    int64_t deadline_us, struct pst_error *error)
{
    pst_err_t code;

    pthread_mutex_lock(&producer->lock);
    code = check_open(producer, error);
    while (code == PST_ERR_NONE && !offsets->is_sent)
        code = producer_wait_progress(producer, deadline_us) ? check_open(producer, error)
                                                             : report_unfinished_call(producer, error);
    if (code == PST_ERR_NONE)
        free_txn_offsets(offsets);
    pthread_mutex_unlock(&producer->lock);
    return code;
}
