/* Commits a consumer's offsets in a producer's transaction.
 *
 * The records that poll has returned since the last commit are *pending*, and each cursor knows its first
 * one.  The transaction holds their output, so it may commit only with the offsets of all of them.  If a
 * cursor with pending records was unassigned, the partition's next owner reads them again, even if that is
 * the same consumer.  The coordinator cannot know that, so the transaction fails here.  The coordinator
 * refuses the offsets only after a rebalance that the application has not seen yet.
 *
 * Thread: the one that polls. */
#include "client/consumer/consumer.h"
#include "client/consumer/group_client.h"
#include "client/core/call.h"
#include "client/producer/producer.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define FLUSH_INTERVAL_US 10000

static struct transaction copy_transaction(struct pst_producer *producer)
{
    struct transaction copy = {0};

    pthread_mutex_lock(&producer->lock);
    copy.state = producer->transaction.state;
    copy.needs_rewind = producer->transaction.needs_rewind;
    copy.has_refused = producer->transaction.has_refused;
    copy.has_own_offsets = producer->transaction.has_own_offsets;
    pthread_mutex_unlock(&producer->lock);
    return copy;
}

/* From now on the transaction can only be aborted. */
static pst_err_t fail_transaction(struct pst_producer *producer, pst_err_t code, const char *text,
                                  struct pst_error *error)
{
    pthread_mutex_lock(&producer->lock);
    transaction_fail(producer, code, text);
    pthread_mutex_unlock(&producer->lock);
    return error_set(error, code, "the transaction must be aborted: %.200s", text);
}

/* ---- offsets that the library tracks ---- */

static pst_err_t pair_up(struct pst_producer *producer, struct pst_consumer *consumer,
                         struct pst_error *error)
{
    pst_err_t code = producer_check_blocking_call(producer, error);

    if (code == PST_ERR_NONE)
        code = consumer_check_blocking(consumer, error);
    if (code != PST_ERR_NONE)
        return code;
    if (client_option(consumer->client, OPTION_AUTO_COMMIT))
        return error_set(error, PST_ERR_INVALID_CONFIG,
                         "the consumer of a transaction needs enable.auto.commit=false");
    if (copy_transaction(producer).has_own_offsets)
        return error_set(error, PST_ERR_INVALID_ARGUMENT,
                         "this producer has used pst_transaction_send_offsets, so end its transactions with "
                         "pst_transaction_commit or pst_transaction_abort");
    consumer->has_transactions = true;
    return PST_ERR_NONE;
}

static int64_t left_ms(const struct pst_producer *producer, int64_t deadline_us)
{
    return deadline_us == INT64_MAX ? PST_TIMEOUT_INFINITE
                                    : max_i64(0, (deadline_us - client_now_us(producer->client)) / 1000);
}

/* The consumer, which may have another client and outlive the producer, cannot signal the producer's
 * descriptor.  So a timer does. */
static pst_err_t ask_for_repeat(struct pst_producer *producer, const char *text, struct pst_error *error)
{
    transaction_remind(producer, FLUSH_INTERVAL_US);
    return error_set(error, PST_ERR_TIMED_OUT, "%s", text);
}

/* Delivery callbacks may be what marks records, and the workers go on producing during the wait.  Their
 * records would stay in a batch for linger.ms, and after pst_producer_fd only this thread runs the callbacks.
 * So the wait flushes the producer again and again. */
static pst_err_t await_workers(struct pst_producer *producer, struct pst_consumer *consumer,
                               int64_t deadline_us, struct pst_error *error)
{
    struct pst_error why;
    int64_t until_us = 0;

    while (consumer_await_marks(consumer, until_us, &why) != PST_ERR_NONE) {
        if (until_us == deadline_us)
            return ask_for_repeat(producer, why.text, error);
        until_us = min_i64(deadline_us, client_now_us(producer->client) + FLUSH_INTERVAL_US);
        pst_producer_flush(producer, left_ms(producer, until_us), NULL);
    }
    return PST_ERR_NONE;
}

/* Fails the transaction if its output does not match the pending records. */
static pst_err_t check_pending(struct pst_producer *producer, struct pst_consumer *consumer,
                               struct pst_error *error)
{
    bool is_revoked, has_failed;

    pthread_mutex_lock(&consumer->lock);
    is_revoked = consumer->has_revoked_records;
    has_failed = consumer->has_failed_records;
    pthread_mutex_unlock(&consumer->lock);
    if (is_revoked)
        return fail_transaction(producer, PST_ERR_REVOKED, pst_err_text(PST_ERR_REVOKED), error);
    if (has_failed)
        return fail_transaction(producer, KAFKA_TRANSACTION_ABORTABLE, "a record was marked as failed",
                                error);
    if (copy_transaction(producer).needs_rewind)
        return fail_transaction(producer, KAFKA_TRANSACTION_ABORTABLE,
                                "an earlier one was aborted without pst_transaction_abort_and_rewind, or "
                                "refused output during its commit",
                                error);
    return PST_ERR_NONE;
}

/* Notes the offsets in their cursors.  Returns false if a partition with pending records has none. */
static bool note_sent(struct pst_consumer *consumer, const struct consumer_progress *progress)
{
    const struct pst_commit *next = progress->commits, *end = next + progress->count;
    bool is_complete = true;

    pthread_mutex_lock(&consumer->lock);
    for (size_t i = 0; i < consumer->cursor_count; i++) { /* both lists have the same order */
        struct cursor *cursor = consumer->sorted[i];

        cursor->sent = NO_OFFSET;
        if (next < end && next->topic == cursor->topic->name && next->partition == cursor->partition)
            cursor->sent = next++->offset;
        is_complete &= cursor->pending == NO_OFFSET || cursor->sent != NO_OFFSET;
    }
    pthread_mutex_unlock(&consumer->lock);
    return is_complete;
}

static bool is_lost_membership(pst_err_t code)
{
    return code == KAFKA_ILLEGAL_GENERATION || code == KAFKA_UNKNOWN_MEMBER_ID ||
           code == KAFKA_STALE_MEMBER_EPOCH || code == KAFKA_REBALANCE_IN_PROGRESS;
}

static pst_err_t add_progress(struct pst_producer *producer, struct pst_consumer *consumer,
                              const struct consumer_progress *progress, struct pst_error *error)
{
    struct pst_membership *group = NULL;
    pst_err_t code = consumer_membership(consumer, &group, error);

    if (group != NULL && transaction_add_offsets(producer, group, progress->commits, progress->count) == NULL)
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    pst_result_free(group);
    return code;
}

static pst_err_t add_pending_offsets(struct pst_producer *producer, struct pst_consumer *consumer,
                                     int64_t deadline_us, struct pst_error *error)
{
    struct consumer_progress progress;
    pst_err_t code = check_pending(producer, consumer, error); /* before the workers finish in vain */

    if (code == PST_ERR_NONE)
        code = await_workers(producer, consumer, deadline_us, error);
    if (code == PST_ERR_NONE)
        code = check_pending(producer, consumer, error);
    if (code != PST_ERR_NONE)
        return code;
    if (consumer_await_seeks(consumer, deadline_us, NULL) != PST_ERR_NONE)
        return ask_for_repeat(producer, "the position after a seek is not known yet", error);
    if (!consumer_list_progress(consumer, &progress))
        return error_set_code(error, PST_ERR_NO_MEMORY);
    if (!note_sent(consumer, &progress))
        code = fail_transaction(producer, KAFKA_TRANSACTION_ABORTABLE,
                                "a partition of its input was deleted, or has no position now", error);
    else if (progress.count > 0 && (progress.is_new || transaction_is_known(producer)))
        code = add_progress(producer, consumer, &progress, error);
    free(progress.commits);
    return code;
}

/* If the application has polled between two attempts to commit, these records stay pending.  Returns true if
 * there are any. */
static bool note_committed(struct pst_consumer *consumer)
{
    bool has_pending = false;

    pthread_mutex_lock(&consumer->lock);
    for (size_t i = 0; i < consumer->cursor_count; i++) {
        struct cursor *cursor = consumer->sorted[i];

        if (cursor->sent != NO_OFFSET) {
            cursor->is_polled = cursor->pending != NO_OFFSET && cursor->position > cursor->sent;
            cursor->pending = cursor->is_polled ? cursor->sent : NO_OFFSET;
            cursor->pending_epoch = -1;
            cursor->committed = cursor->sent;
            cursor->sent = NO_OFFSET;
        }
        has_pending |= cursor->pending != NO_OFFSET;
    }
    pthread_mutex_unlock(&consumer->lock);
    return has_pending;
}

static void set_needs_rewind(struct pst_producer *producer, bool needs_rewind)
{
    pthread_mutex_lock(&producer->lock);
    producer->transaction.needs_rewind = needs_rewind;
    pthread_mutex_unlock(&producer->lock);
}

pst_err_t pst_transaction_commit_consumed(struct pst_producer *producer, struct pst_consumer *consumer,
                                          int64_t timeout_ms, struct pst_error *error)
{
    pst_err_t code = pair_up(producer, consumer, error);
    struct pst_error why = {0};
    bool is_running = false;
    int64_t deadline_us;

    if (code != PST_ERR_NONE)
        return code;
    deadline_us = call_deadline_us(producer->client, timeout_ms);
    code = transaction_claim_commit(producer, consumer, &is_running, &why);
    if (code == PST_ERR_NONE && !is_running)
        code = add_pending_offsets(producer, consumer, deadline_us, &why);
    if (code == PST_ERR_NONE)
        code = transaction_commit(producer, consumer, deadline_us, &why);
    if (code == PST_ERR_NONE) {
        /* What was refused may be the output of records that were polled during the commit. */
        if (note_committed(consumer) && copy_transaction(producer).has_refused)
            set_needs_rewind(producer, true);
        return code;
    }
    if (is_lost_membership(code))
        return error_set(error, PST_ERR_REVOKED,
                         "the transaction must be aborted: the group has rebalanced since the last poll (%s)",
                         pst_err_name(code));
    /* After a failed login only another commit can tell the outcome, so the error must be retriable. */
    if (error_is_refusal(code) && copy_transaction(producer).state == TRANSACTION_COMMITTING)
        code = PST_ERR_TRANSPORT;
    return error_set(error, code, "%s", why.text);
}

static void rewind_pending(struct pst_consumer *consumer)
{
    pthread_mutex_lock(&consumer->lock);
    for (size_t i = 0; i < consumer->cursor_count; i++) {
        struct cursor *cursor = consumer->sorted[i];

        if (cursor->pending != NO_OFFSET) {
            cursor_move(consumer, cursor, cursor->pending);
            cursor_set_offset(cursor, cursor->pending, cursor->pending_epoch);
        }
        cursor->pending = cursor->sent = NO_OFFSET;
        cursor->is_polled = false;
    }
    consumer->has_revoked_records = consumer->has_failed_records = false;
    pthread_mutex_unlock(&consumer->lock);
    consumer->has_stale_offsets = false;
    consumer_wake(consumer);
}

pst_err_t pst_transaction_abort_and_rewind(struct pst_producer *producer, struct pst_consumer *consumer,
                                           int64_t timeout_ms, struct pst_error *error)
{
    pst_err_t code = pair_up(producer, consumer, error);
    int64_t deadline_us;

    if (code != PST_ERR_NONE)
        return code;
    deadline_us = call_deadline_us(producer->client, timeout_ms);
    /* The abort comes first, so that the workers' next records fail at once. */
    if (copy_transaction(producer).state != TRANSACTION_READY)
        code = pst_transaction_abort(producer, timeout_ms, error);
    if (code == PST_ERR_NONE)
        code = await_workers(producer, consumer, deadline_us, error);
    if (code != PST_ERR_NONE)
        return code;
    rewind_pending(consumer);
    set_needs_rewind(producer, false);
    return PST_ERR_NONE;
}

/* ---- offsets that the application tracks ---- */

struct ownership_query {
    struct pst_client *client;
    const struct pst_membership *group;
    const struct pst_commit *commits;
    size_t count;
    const struct pst_commit *revoked; /* the result; NULL if there is none */
};

static bool is_current_member(const struct pst_consumer *consumer, const struct pst_membership *group)
{
    return consumer != NULL && consumer->group != NULL && consumer->is_member &&
           consumer->group->membership.wanted && membership_is_in(&consumer->group->membership) &&
           strcmp(consumer->group->group_id, group->group_id) == 0 &&
           str_equal_text(str_of(group->member_id), consumer->group->membership.id);
}

static bool is_subscribed_to(const struct group_client *group, const char *topic)
{
    for (size_t i = 0; i < group->topic_count; i++)
        if (strcmp(group->topics[i], topic) == 0)
            return true;
    return false;
}

/* Reactor's thread, on which no consumer can be freed meanwhile.  A coordinator accepts offsets for any
 * partition from a member of the current generation.  While the rebalance callbacks run, the member has both
 * its old and its new partitions. */
static void find_revoked_commit(void *arg)
{
    struct ownership_query *query = arg;

    LIST_FOR_EACH (link, &query->client->cluster.listeners) {
        struct pst_consumer *consumer =
            consumer_of_listener(CONTAINER_OF(link, struct cluster_listener, link));

        if (!is_current_member(consumer, query->group))
            continue;
        pthread_mutex_lock(&consumer->lock);
        for (const struct pst_commit *it = query->commits; it < query->commits + query->count; it++)
            if (cursor_find(consumer, it->topic, it->partition) == NULL &&
                !partition_list_has(membership_owned(&consumer->group->membership), it->topic,
                                    it->partition) &&
                is_subscribed_to(consumer->group, it->topic))
                query->revoked = it;
        pthread_mutex_unlock(&consumer->lock);
    }
}

static pst_err_t refuse_stale_offsets(struct pst_producer *producer, const struct pst_membership *group,
                                      const struct pst_commit *commits, size_t count, struct pst_error *error)
{
    struct ownership_query query = {producer->client, group, commits, count, NULL};
    struct pst_error why;

    if (consumer_membership_is_stale(group))
        return fail_transaction(producer, KAFKA_ILLEGAL_GENERATION, pst_err_text(PST_ERR_REVOKED), error);
    reactor_run(&producer->client->reactor, find_revoked_commit, &query);
    if (query.revoked == NULL)
        return PST_ERR_NONE;
    error_set(&why, KAFKA_ILLEGAL_GENERATION, "%.150s-%d is not assigned to the consumer",
              query.revoked->topic, query.revoked->partition);
    return fail_transaction(producer, why.code, why.text, error);
}

pst_err_t pst_transaction_send_offsets(struct pst_producer *producer, const struct pst_membership *group,
                                       const struct pst_commit *commits, size_t count, int64_t timeout_ms,
                                       struct pst_error *error)
{
    struct transaction_offsets *offsets;
    pst_err_t code;

    if (group == NULL || group->group_id == NULL || (commits == NULL && count > 0))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "group and commits must be given");
    for (size_t i = 0; i < count; i++)
        if (commits[i].topic == NULL || commits[i].partition < 0 || commits[i].offset < 0)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "commit %zu has an invalid topic, partition or offset", i);
    code = transaction_check_open(producer, error);
    if (code != PST_ERR_NONE || count == 0)
        return code;
    pthread_mutex_lock(&producer->lock);
    producer->transaction.has_own_offsets = true;
    pthread_mutex_unlock(&producer->lock);
    code = refuse_stale_offsets(producer, group, commits, count, error);
    if (code != PST_ERR_NONE)
        return code;
    offsets = transaction_add_offsets(producer, group, commits, count);
    if (offsets == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    return transaction_await_offsets(producer, offsets, call_deadline_us(producer->client, timeout_ms),
                                     error);
}
