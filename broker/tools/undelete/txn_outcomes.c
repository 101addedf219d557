#include "broker/tools/undelete/txn_outcomes.h"

#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/coordinator_state.h"
#include "broker/tools/backup/history_records.h"
#include "broker/tools/undelete/old_positions.h"
#include "client/cli/ops/cli_sender.h"
#include "common/array.h"
#include "common/minmax.h"

#include "msg/transaction_log.h"

#include <inttypes.h>

#define ABORT_DELAY_MS 60000 /* after its timeout, a transaction has surely ended by then */

/* ---- the deletion record ---- */

static bool is_recorded_txn(const struct deletion_entry *entry, const struct unfinished_txn *txn)
{
    const struct log_producer *producer = &txn->producer;

    if (entry->kind != DELETION_TXN || entry->producer_id != producer->producer_id)
        return false;
    if (txn->has_position)
        return entry->partition == DELETION_OF_POSITIONS;
    return entry->partition == txn->history->index && entry->offset <= producer->txn_first_offset &&
           entry->first_epoch <= producer->producer_epoch && producer->producer_epoch <= entry->last_epoch;
}

/* Adds the transactions that commit positions, and then identifies all. */
static bool read_recorded_txns(struct deleted_topic *deleted)
{
    struct unfinished_txns *txns = &deleted->decided.unfinished;
    struct deletion_entry entry;
    int64_t shard_end = 0;

    for (struct wire_reader rest = deleted_topic_entries(deleted); deletion_entry_next(&rest, &entry);) {
        if (!ARRAY_RESERVE(txns->at, txns->capacity, txns->count + 1))
            return bucket_lacks_memory(&deleted->bucket);
        if (entry.kind == DELETION_COMMIT && entry.producer_id >= 0)
            txns->at[txns->count++] =
                (struct unfinished_txn){.producer.producer_id = entry.producer_id, .has_position = true};
    }
    for (struct wire_reader rest = deleted_topic_entries(deleted); deletion_entry_next(&rest, &entry);) {
        shard_end = entry.kind == DELETION_SHARD ? entry.offset : shard_end;
        for (struct unfinished_txn *txn = txns->at; txn < txns->at + txns->count; txn++) {
            if (!is_recorded_txn(&entry, txn))
                continue;
            txn->state_offset = shard_end;
            txn->started_ms = entry.started_ms;
            txn->timeout_ms = entry.timeout_ms;
            txn->outcome = entry.decision == DELETION_COMMITS  ? OUTCOME_COMMITTED
                           : entry.decision == DELETION_ABORTS ? OUTCOME_ABORTED
                                                               : OUTCOME_PENDING;
            if ((txn->transactional_id = arena_str_dup(deleted->decided.scratch, entry.name)) == NULL)
                return bucket_lacks_memory(&deleted->bucket);
        }
    }
    return true;
}

/* ---- the coordinator's log ---- */

struct outcome_reading {
    struct deleted_topic *deleted;
    bool identifies; /* it is the round after the deletion, until which the broker compacts nothing away */
};

/* From transaction.version 2 on, the epoch identifies a transaction that no deletion record names. */
static enum pst_status apply_logged_state(const struct outcome_reading *reading, struct unfinished_txn *txn,
                                          int64_t offset, struct str id,
                                          const struct transaction_log_value *state)
{
    int8_t status = state->transaction_status;
    bool infers = reading->identifies && reading->deleted->origin == ORIGIN_INFERRED;

    if (txn->transactional_id == NULL && txn->history != NULL &&
        (infers || (reading->identifies && state->client_transaction_version >= 2)) &&
        state->producer_id == txn->producer.producer_id &&
        logged_txn_fits(state, txn->history, &txn->producer)) {
        txn->transactional_id = arena_str_dup(reading->deleted->decided.scratch, id);
        txn->state_offset = offset;
        txn->started_ms = state->transaction_start_timestamp_ms;
        txn->timeout_ms = state->transaction_timeout_ms;
        if (txn->transactional_id == NULL)
            return PST_NOMEM;
    }
    if (txn->transactional_id == NULL || !str_equal_text(id, txn->transactional_id) ||
        (offset < txn->state_offset && status != LOGGED_ONGOING) ||
        state->transaction_start_timestamp_ms != txn->started_ms)
        return PST_OK;
    if (infers && inferred_txn_is_earlier(reading->deleted, txn, state)) {
        txn->transactional_id = NULL;
        txn->outcome = OUTCOME_UNKNOWN;
    } else if (txn->outcome <= OUTCOME_PENDING) {
        txn->outcome = status == LOGGED_ONGOING ? OUTCOME_PENDING
                       : status == LOGGED_PREPARE_COMMIT || status == LOGGED_COMPLETE_COMMIT
                           ? OUTCOME_COMMITTED
                           : OUTCOME_ABORTED;
    }
    return PST_OK;
}

static enum pst_status read_logged_state(void *arg, const struct record *record, struct store_error *error)
{
    const struct outcome_reading *reading = arg;
    const struct unfinished_txns *txns = &reading->deleted->decided.unfinished;
    struct arena *scratch = reading->deleted->scratch;
    struct transaction_log_value state;
    struct transaction_log_key key;
    enum pst_status status = PST_OK;

    (void)error;
    if (record->key.length < sizeof(int16_t) || load_be16(record->key.at) != 0 || str_is_null(record->value))
        return PST_OK;
    arena_clear(scratch);
    if (!latest_record_decode(record->key, &transaction_log_key_schema, true, scratch, &key) ||
        !latest_record_decode(record->value, &transaction_log_value_schema, false, scratch, &state))
        return PST_CORRUPT;
    for (size_t i = 0; i < txns->count && status == PST_OK; i++)
        status = apply_logged_state(reading, &txns->at[i], record->offset, key.transactional_id, &state);
    return status;
}

/* A pending outcome becomes unknown if the coordinator's log in later rounds lacks the transaction. */
static bool read_logged_states(struct deleted_topic *deleted, const struct bucket_contents *bucket)
{
    struct outcome_reading reading = {deleted, bucket == &deleted->bucket};
    struct bucket_histories states = {0};
    struct store_error error;
    bool is_read = bucket_histories_read(bucket, deleted->accepts_loss ? HISTORY_COPIES : HISTORY_NAMES,
                                         is_transaction_state, NULL, &states);

    for (size_t i = 0; i < deleted->decided.unfinished.count && !reading.identifies; i++)
        if (deleted->decided.unfinished.at[i].outcome == OUTCOME_PENDING)
            deleted->decided.unfinished.at[i].outcome = OUTCOME_UNKNOWN;
    for (size_t i = 0; i < states.count && is_read; i++)
        is_read =
            states.at[i].problems.length > 0 ||
            history_read_batches(&states.at[i], 0, NULL, history_walk_records,
                                 &(struct history_walk){read_logged_state, &reading}, &error) == PST_OK ||
            bucket_fail(bucket, &error);
    bucket_histories_free(&states);
    return is_read;
}

/* Returns the time by which all pending transactions must have ended, or 0 if there is none. */
static int64_t pending_until_ms(const struct unfinished_txns *txns)
{
    int64_t until_ms = 0;

    for (size_t i = 0; i < txns->count; i++)
        if (txns->at[i].outcome == OUTCOME_PENDING)
            until_ms = max_i64(until_ms, clamp_i64(txns->at[i].started_ms, 0, INT64_MAX / 2) +
                                             txns->at[i].timeout_ms + ABORT_DELAY_MS);
    return until_ms;
}

/* Reads the first round after this time, or else the last one. Compaction removes an outcome sooner
 * or later. */
static bool read_later_outcomes(struct deleted_topic *deleted, int64_t after_ms)
{
    const struct cli *cli = deleted->bucket.cli;
    struct store_flags flags = deleted->flags;
    struct bucket_contents later;
    bool is_read;

    if (pending_until_ms(&deleted->decided.unfinished) == 0)
        return true;
    flags.deleted_topic = NULL;
    is_read = bucket_open(cli, &flags, cli->argv[0], &later) == CLI_OK;
    for (size_t i = 0; i < later.index.count; i++)
        if (later.index.manifests[i].name.time_ms > after_ms)
            flags.at_ms = min_i64(flags.at_ms, later.index.manifests[i].name.time_ms);
    is_read = is_read && bucket_contents_read(&later) && read_logged_states(deleted, &later);
    bucket_close(&later);
    return is_read;
}

/* ---- the running coordinator ---- */

/* The coordinator describes only a producer's latest transaction, and only to a user who may describe its id.
 * In the other cases, the outcome stays pending. */
static void await_end_of_txn(const struct cli *cli, struct unfinished_txn *txn)
{
    const struct pst_transaction_info *info;
    struct pst_error error;
    bool is_open = true;

    for (int pauses = 0; is_open && pst_describe_transaction(cli->client, txn->transactional_id,
                                                             CLI_TIMEOUT_MS, &info, &error) == 0;
         pauses++) {
        bool is_same = info->started_ms == txn->started_ms;

        is_open = is_same && strcmp(info->state, "Ongoing") == 0;
        if (is_same && text_ends_with(info->state, "Commit"))
            txn->outcome = OUTCOME_COMMITTED;
        else if (is_same && text_ends_with(info->state, "Abort"))
            txn->outcome = OUTCOME_ABORTED;
        pst_result_free(info);
        if (is_open && pauses == 0)
            cli_error(cli, "waiting for the end of the transaction %s, which has a timeout of %d s",
                      txn->transactional_id, txn->timeout_ms / 1000);
        is_open = is_open && cli_sender_wait(NULL, ROUND_PAUSE_US);
    }
}

/* ---- the steps ---- */

/* Reports the transactions whose outcome is at most this. */
static bool report_lacking_outcomes(struct deleted_topic *deleted, enum txn_outcome lacking)
{
    bool is_whole = true;

    for (size_t i = 0; i < deleted->decided.unfinished.count; i++) {
        struct unfinished_txn *txn = &deleted->decided.unfinished.at[i];

        if (txn->outcome > lacking)
            continue;
        if (txn->has_position) {
            cli_error(deleted->bucket.cli,
                      "warning: an open transaction had a group's position in %s, and the backup does not "
                      "show whether it was committed; the group gets its earlier position, so it may process "
                      "records again",
                      deleted->topic->name);
            txn->outcome = OUTCOME_ABORTED;
            continue;
        }
        cli_error(
            deleted->bucket.cli,
            "%s-%d: a transaction was open from offset %" PRId64
            " on, and the backup does not show whether it was committed; %s",
            deleted->topic->name, txn->history->index, txn->producer.txn_first_offset,
            deleted->accepts_loss ? "its records are left out"
            : txn->outcome == OUTCOME_PENDING
                ? "run the command again after the next round, or add --accept-loss to leave out its records"
                : "add --accept-loss to leave out its records");
        txn->outcome = OUTCOME_ABORTED;
        is_whole = false;
    }
    return is_whole || deleted->accepts_loss;
}

static bool has_transaction_log(const struct bucket_contents *bucket)
{
    for (size_t i = 0; i < bucket->topic_count; i++)
        if (is_transaction_state(NULL, bucket->topics[i]))
            return true;
    return false;
}

bool txn_outcomes_find(struct deleted_topic *deleted, bool waits)
{
    const struct bucket_contents *bucket = &deleted->bucket;
    struct unfinished_txns *txns = &deleted->decided.unfinished;
    bool is_running = str_equal_text(str_of(deleted->running->cluster_id), bucket->cluster_id);
    struct store_error error;

    if (deleted->origin == ORIGIN_ROUND || !has_transaction_log(bucket))
        return true;
    for (int32_t i = 0; i < deleted->topic->partition_count; i++)
        if (history_find_unfinished(&deleted->partitions[i], txns, &error) != PST_OK)
            return bucket_fail(bucket, &error);
    if (!(deleted->origin == ORIGIN_INFERRED ? inferred_open_commits_find : read_recorded_txns)(deleted))
        return false;
    if (txns->count > 0 &&
        !(read_logged_states(deleted, bucket) && read_later_outcomes(deleted, pending_until_ms(txns))))
        return false;
    for (size_t i = 0; i < txns->count && waits && is_running; i++)
        if (txns->at[i].outcome == OUTCOME_PENDING)
            await_end_of_txn(bucket->cli, &txns->at[i]);
    return read_later_outcomes(deleted, BACKUP_LAST_ROUND) &&
           report_lacking_outcomes(deleted, is_running && deleted->flags.heads == NULL ? OUTCOME_UNKNOWN
                                                                                       : OUTCOME_PENDING);
}

bool txn_outcomes_await(struct deleted_topic *deleted)
{
    for (int pauses = 0; pending_until_ms(&deleted->decided.unfinished) > 0 && pauses < ROUND_PAUSES_MAX;
         pauses += 4) {
        cli_sender_wait(NULL, 4 * ROUND_PAUSE_US);
        if (!read_later_outcomes(deleted, BACKUP_LAST_ROUND))
            return false;
    }
    return report_lacking_outcomes(deleted, OUTCOME_PENDING) &&
           (deleted->decided.unfinished.count == 0 || old_positions_read(deleted));
}
