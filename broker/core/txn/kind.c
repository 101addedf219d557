#include "broker/core/txn/kind.h"

#include "broker/core/metadata/files/deletion_entry.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/txn/markers.h"
#include "broker/core/txn/requests.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"
#include "protocol/wire.h"

#include "msg/transaction_log.h"

#include <stdlib.h>

/* ---- lifecycle ---- */

static enum pst_status open_txn_table(struct shard *shard)
{
    struct txn_table *table = calloc(1, sizeof *table);

    if (table == NULL)
        return PST_NOMEM;
    table->txns = hashmap_new();
    if (table->txns == NULL) {
        free(table);
        return PST_NOMEM;
    }
    list_init(&table->ending);
    shard->state = table;
    return PST_OK;
}

static void close_txn_table(struct shard *shard, enum kafka_error error)
{
    struct txn_table *table = txn_table(shard);
    size_t cursor = 0;
    struct str id;
    void *value;

    while (hashmap_next(table->txns, &cursor, &id, &value)) {
        struct txn *txn = value;

        if (txn->waiting != NULL)
            shard_refuse(shard, txn->waiting, error);
        if (txn->syncing != NULL)
            shard_refuse(shard, txn->syncing, error);
        txn_free(txn);
    }
    hashmap_free(table->txns);
    free(table);
}

/* ---- replay ---- */

static enum pst_status replay_txn_record(struct shard *shard, const struct record_batch_info *batch,
                                         const struct record *record)
{
    struct wire_reader reader = wire_reader_of(record->key.at, record->key.length);
    struct transaction_log_key key;
    enum pst_status status;
    struct txn *txn;

    if (str_is_null(record->key))
        return PST_CORRUPT;
    if ((batch->attributes & RECORD_BATCH_CONTROL) != 0 || wire_read_u16(&reader) != TXN_RECORD)
        return PST_OK;
    status = message_decode(&transaction_log_key_schema, 0, &reader, shard->scratch, &key);
    if (status != PST_OK)
        return status;
    txn = txn_find(shard, key.transactional_id);
    if (str_is_null(record->value)) {
        if (txn != NULL)
            txn_drop(shard, txn);
        return PST_OK;
    }
    txn = txn_get(shard, key.transactional_id);
    if (txn == NULL)
        return PST_NOMEM;
    txn->replayed_offset = record->offset;
    return txn_read(txn, shard->scratch, record->value);
}

/* ---- expiry of unused ids ---- */

static void expire_txn_ids(struct shard *shard, struct shard_timer *timer)
{
    const struct broker_options *options = shard->env->options;
    struct txn_table *table = txn_table(shard);
    int64_t before_ms = shard_now_ms(shard) - OPTION_NOW(options, transactional_id_expiration_ms);
    size_t count = shard_is_writable(shard) ? hashmap_count(table->txns) : 0;
    /* Collect the ids first, because dropping one changes the map. */
    struct txn **expired = calloc(count + 1, sizeof(struct txn *));
    size_t cursor = 0;
    size_t found = 0;
    void *value;

    shard_timer_start(shard, timer, options->transaction_remove_expired_interval_ms);
    if (expired == NULL)
        return;
    while (count > 0 && hashmap_next(table->txns, &cursor, NULL, &value)) {
        struct txn *txn = value;

        if (txn->state != TXN_ONGOING && !txn_is_ending(txn) && txn->syncing == NULL &&
            txn->update_ms <= before_ms)
            expired[found++] = txn;
    }
    for (size_t i = 0; i < found; i++) {
        txn_write_tombstone(shard, expired[i]);
        shard_end_operation(shard); /* one operation per id */
        txn_drop(shard, expired[i]);
    }
    free(expired);
    if (found > 0)
        LOG_INFO("txn.expired", "partition=%d ids=%zu", shard->partition, found);
}

static void txn_shard_loaded(struct shard *shard)
{
    struct txn_table *table = txn_table(shard);
    size_t cursor = 0;
    void *value;

    while (hashmap_next(table->txns, &cursor, NULL, &value)) {
        struct txn *txn = value;

        if (txn_is_ending(txn))
            txn_send_markers(shard, txn);
        else if (txn->state == TXN_ONGOING)
            txn_start_timeout(shard, txn);
    }
    shard_timer_init(&table->expiry, expire_txn_ids);
    shard_timer_start(shard, &table->expiry, shard->env->options->transaction_remove_expired_interval_ms);
}

/* A power loss may have taken records of the transaction, or its abort, and left no trace of that. If
 * another broker has been the coordinator since, it either kept its power or has applied this rule. */
static bool may_be_incomplete(const struct shard *shard, const struct txn *txn)
{
    const struct txn_context *context = txn_context(shard);

    return !shard->has_followed && shard->partition < context->power_loss_end_count &&
           txn->replayed_offset < context->power_loss_ends[shard->partition] &&
           (context->may_lack_synced || txn_synced_partitions(shard, txn) < txn->partitions.count);
}

/* Does the part of the load that needs the topics' settings, before the first request. */
static void resume_txns(struct shard *shard)
{
    struct txn_table *table = txn_table(shard);
    size_t cursor = 0;
    void *value;

    while (!table->has_resumed && hashmap_next(table->txns, &cursor, NULL, &value)) {
        struct txn *txn = value;

        /* The previous coordinator may have ended before its sync. */
        txn->is_synced = txn_synced_partitions(shard, txn) > 0;
        shard->wants_sync |= txn->is_synced;
        if (txn->state == TXN_ONGOING && may_be_incomplete(shard, txn)) {
            LOG_WARN("txn.interrupted",
                     "id=%s reason=\"a power loss may have taken some of its records, so the transaction is "
                     "aborted\"",
                     txn->id);
            txn_fence_epoch(shard, txn, txn->epoch);
            shard_end_operation(shard);
        }
    }
    table->has_resumed = true;
}

/* ---- deleted topics ---- */

/* A decision may have raised the producer's epoch. The coordinator does not know in which topics a
 * transaction commits offsets, so it records every transaction that commits any. */
static void record_txn_deletion(struct shard *shard, struct str topic, const struct uuid *topic_id,
                                struct buf *to)
{
    void *value;

    (void)topic_id;
    for (size_t cursor = 0; hashmap_next(txn_table(shard)->txns, &cursor, NULL, &value);) {
        const struct txn *txn = value;
        struct deletion_entry entry = {DELETION_TXN,
                                       .producer_id = txn->producer_id,
                                       .first_epoch = (int16_t)(txn->epoch - txn_is_ending(txn)),
                                       .last_epoch = txn->epoch,
                                       .started_ms = txn->start_ms,
                                       .timeout_ms = txn->timeout_ms,
                                       .name = txn_id(txn)};

        if (txn_is_ending(txn) && txn->decided_turn <= shard->committed_turn)
            entry.decision = txn->state == TXN_PREPARE_COMMIT ? DELETION_COMMITS : DELETION_ABORTS;
        for (uint32_t i = 0; i < txn->partitions.count; i++) {
            const struct named_partition *partition = &txn->partitions.items[i];
            bool has_positions = metadata_name_is_internal(partition->topic);

            entry.partition = has_positions ? DELETION_OF_POSITIONS : partition->index;
            entry.offset = has_positions ? -1 : partition->floor_offset;
            if (has_positions || str_equal(partition->topic, topic))
                deletion_entry_put(to, &entry);
        }
    }
}

/* Without its completion, the next start would write a transaction's markers again. */
static void write_deferred_completions(struct shard *shard)
{
    void *value;

    for (size_t cursor = 0; hashmap_next(txn_table(shard)->txns, &cursor, NULL, &value);)
        txn_complete_deferred(shard, value);
}

const struct shard_kind txn_shard_kind = {
    .topic = TXN_TOPIC,
    .name = "txn",
    .open = open_txn_table,
    .close = close_txn_table,
    .replay = replay_txn_record,
    .loaded = txn_shard_loaded,
    .image_changed = resume_txns,
    .record_deletion = record_txn_deletion,
    .committed = txn_decisions_committed,
    .stopping = write_deferred_completions,
};
