/* "Transaction states" in README.md shows the states and their events. txn_begin_producer leads to Empty,
 * txn_partitions_added to Ongoing, txn_prepare to PrepareCommit or PrepareAbort, and txn_complete from
 * there to CompleteCommit or CompleteAbort. */
#include "broker/core/txn/txn.h"

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"
#include "protocol/error_codes.h"

#include "msg/transaction_log.h"

#include <stdlib.h>

#define VALUE_VERSION_FLEXIBLE 1 /* from transaction.version 1 on */

static const char *const state_names[TXN_STATE_COUNT] = {
    [TXN_EMPTY] = "Empty",
    [TXN_ONGOING] = "Ongoing",
    [TXN_PREPARE_COMMIT] = "PrepareCommit",
    [TXN_PREPARE_ABORT] = "PrepareAbort",
    [TXN_COMPLETE_COMMIT] = "CompleteCommit",
    [TXN_COMPLETE_ABORT] = "CompleteAbort",
};

const char *txn_state_name(enum txn_state state)
{
    return state_names[state];
}

bool txn_state_exists(struct str name)
{
    for (int i = 0; i < TXN_STATE_COUNT; i++) {
        if (str_equal_text(name, state_names[i]))
            return true;
    }
    return str_equal_text(name, "Dead") || str_equal_text(name, "PrepareEpochFence");
}

bool txn_topic_is_synced(const struct shard *shard, struct str topic)
{
    int64_t messages;

    if (shard->env->options->log_durable)
        return true;
    if (shard->image == NULL)
        return false;
    if (!str_parse_i64(config_own_value(TOPIC_FLUSH_MESSAGES,
                                        metadata_configs_find(shard->image, METADATA_RESOURCE_TOPIC, topic)),
                       &messages))
        messages = OPTION_NOW(shard->env->options, log_flush_interval_messages);
    return messages == 1;
}

uint32_t txn_synced_partitions(const struct shard *shard, const struct txn *txn)
{
    const struct named_partition *items = txn->partitions.items;
    bool is_synced = false;
    uint32_t count = 0;

    for (uint32_t i = 0; i < txn->partitions.count; i++) {
        if (i == 0 || !str_equal(items[i].topic, items[i - 1].topic))
            is_synced = txn_topic_is_synced(shard, items[i].topic);
        count += is_synced;
    }
    return count;
}

/* ---- lifecycle ---- */

struct txn *txn_new(struct str id)
{
    struct txn *txn = calloc(1, sizeof *txn + id.length + 1);

    if (txn == NULL)
        return NULL;
    txn->producer_id = -1;
    txn->previous_producer_id = -1;
    txn->next_producer_id = -1;
    txn->start_ms = -1;
    txn->epoch = -1;
    txn->last_epoch = -1;
    txn->forgotten_epoch = -1;
    list_init(&txn->ending);
    txn->id_length = (uint32_t)id.length;
    memcpy(txn->id, id.at, id.length);
    return txn;
}

void txn_free(struct txn *txn)
{
    partition_names_clear(&txn->partitions);
    free(txn);
}

/* ---- records ---- */

static struct transaction_log_key txn_record_key(const struct txn *txn)
{
    return (struct transaction_log_key){.transactional_id = txn_id(txn)};
}

static bool fill_partitions(struct shard *shard, const struct txn *txn, struct transaction_log_value *value)
{
    int32_t count;
    struct named_topic *topics = partition_names_by_topic(&txn->partitions, shard->scratch, &count);

    value->transaction_partitions =
        topics == NULL ? NULL
                       : arena_array(shard->scratch, (size_t)count, sizeof *value->transaction_partitions);
    if (value->transaction_partitions == NULL)
        return false;
    value->transaction_partitions_count = count;
    for (int32_t i = 0; i < count; i++) {
        value->transaction_partitions[i].topic = topics[i].name;
        value->transaction_partitions[i].partition_ids = topics[i].partitions;
        value->transaction_partitions[i].partition_ids_count = topics[i].count;
        if (txn->state == TXN_PREPARE_COMMIT && txn->version < TXN_VERSION_EPOCHS) {
            value->transaction_partitions[i].floor_offsets = topics[i].floor_offsets;
            value->transaction_partitions[i].floor_offsets_count = topics[i].count;
        }
    }
    return true;
}

static void write_record(struct shard *shard, const struct txn *txn)
{
    int16_t version =
        shard->image != NULL && metadata_feature_level(shard->image, STR_LITERAL("transaction.version")) >= 1
            ? VALUE_VERSION_FLEXIBLE
            : 0;
    struct transaction_log_key key = txn_record_key(txn);
    struct transaction_log_value value;

    message_init(&transaction_log_value_schema, &value);
    value.producer_id = txn->producer_id;
    value.producer_epoch = txn->epoch;
    value.transaction_timeout_ms = txn->timeout_ms;
    value.transaction_status = (int8_t)txn->state;
    value.transaction_last_update_timestamp_ms = txn->update_ms;
    value.transaction_start_timestamp_ms = txn->start_ms;
    value.transaction_partitions_count = -1; /* null */
    if (version >= VALUE_VERSION_FLEXIBLE) {
        value.previous_producer_id = txn->previous_producer_id;
        value.next_producer_id = txn->next_producer_id;
        value.client_transaction_version = txn->version;
    }
    if (txn->state != TXN_EMPTY && !fill_partitions(shard, txn, &value))
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    else
        shard_write(shard, TXN_RECORD, &transaction_log_key_schema, &key, &transaction_log_value_schema,
                    version, &value);
    arena_clear(shard->scratch);
}

void txn_write_tombstone(struct shard *shard, const struct txn *txn)
{
    struct transaction_log_key key = txn_record_key(txn);

    shard_write(shard, TXN_RECORD, &transaction_log_key_schema, &key, NULL, 0, NULL);
}

/* Returns true for -1, or a timestamp small enough that adding a timeout cannot overflow. */
static bool is_time(int64_t ms)
{
    return ms >= -1 && ms <= INT64_MAX / 2;
}

enum pst_status txn_read(struct txn *txn, struct arena *scratch, struct str bytes)
{
    struct wire_reader reader = wire_reader_of(bytes.at, bytes.length);
    int16_t version = (int16_t)wire_read_u16(&reader);
    struct transaction_log_value value;
    enum pst_status status = message_decode(&transaction_log_value_schema, version, &reader, scratch, &value);

    if (status != PST_OK)
        return status;
    if (value.transaction_status < 0 || value.transaction_status >= TXN_STATE_COUNT ||
        value.producer_id < 0 || value.next_producer_id < -1 ||
        !is_time(value.transaction_start_timestamp_ms) ||
        !is_time(value.transaction_last_update_timestamp_ms))
        return PST_CORRUPT;
    txn->producer_id = value.producer_id;
    txn->previous_producer_id = value.previous_producer_id;
    txn->next_producer_id = value.next_producer_id;
    txn->epoch = value.producer_epoch;
    txn->last_epoch = -1;
    txn->timeout_ms = value.transaction_timeout_ms;
    txn->state = (enum txn_state)value.transaction_status;
    txn->start_ms = value.transaction_start_timestamp_ms;
    txn->update_ms = value.transaction_last_update_timestamp_ms;
    txn->version = value.client_transaction_version;
    partition_names_clear(&txn->partitions);
    for (int32_t i = 0; i < value.transaction_partitions_count; i++) {
        const struct transaction_log_value_partitions_schema *topic = &value.transaction_partitions[i];

        for (int32_t k = 0; k < topic->partition_ids_count && status == PST_OK; k++) {
            status = partition_names_add(&txn->partitions, topic->topic, topic->partition_ids[k]);
            if (status == PST_OK && k < topic->floor_offsets_count)
                partition_names_find(&txn->partitions, topic->topic, topic->partition_ids[k])->floor_offset =
                    topic->floor_offsets[k];
        }
    }
    return status;
}

/* ---- transitions ---- */

static void change(struct shard *shard, struct txn *txn, enum txn_state state)
{
    txn->update_ms = shard_now_ms(shard);
    txn->state = state;
    write_record(shard, txn);
}

void txn_begin_producer(struct shard *shard, struct txn *txn, int64_t producer_id, int16_t epoch,
                        int16_t last_epoch, int32_t timeout_ms)
{
    txn->previous_producer_id = txn->producer_id;
    txn->producer_id = producer_id;
    txn->epoch = epoch;
    txn->last_epoch = last_epoch;
    txn->timeout_ms = timeout_ms;
    txn->start_ms = -1;
    change(shard, txn, TXN_EMPTY);
}

void txn_partitions_added(struct shard *shard, struct txn *txn, int16_t version)
{
    if (txn->state != TXN_ONGOING)
        txn->start_ms = shard_now_ms(shard);
    txn->previous_producer_id = txn->producer_id;
    txn->version = version;
    shard->wants_sync |= txn_synced_partitions(shard, txn) > 0;
    change(shard, txn, TXN_ONGOING);
}

void txn_prepare(struct shard *shard, struct txn *txn, bool commit, int16_t version, int64_t next_producer_id)
{
    if (txn->state != TXN_ONGOING) /* since version 2, an empty transaction may be aborted */
        txn->start_ms = shard_now_ms(shard);
    if (version >= TXN_VERSION_EPOCHS) {
        txn->last_epoch = txn->epoch;
        txn->epoch = (int16_t)(txn->epoch < INT16_MAX ? txn->epoch + 1 : txn->epoch);
    }
    txn->previous_producer_id = txn->producer_id;
    txn->next_producer_id = next_producer_id;
    txn->version = version;
    txn->is_synced = txn_synced_partitions(shard, txn) > 0;
    shard->wants_sync |= txn->is_synced;
    change(shard, txn, commit ? TXN_PREPARE_COMMIT : TXN_PREPARE_ABORT);
}

void txn_next_producer(const struct txn *txn, int64_t *ret_producer_id, int16_t *ret_epoch)
{
    bool changes = txn->version >= TXN_VERSION_EPOCHS && txn->next_producer_id != -1;

    *ret_producer_id = changes ? txn->next_producer_id : txn->producer_id;
    *ret_epoch = changes ? 0 : txn->epoch;
}

void txn_complete(struct shard *shard, struct txn *txn)
{
    if (txn->next_producer_id != -1)
        txn->forgotten_epoch = -1;
    txn->previous_producer_id = txn->producer_id;
    txn_next_producer(txn, &txn->producer_id, &txn->epoch);
    txn->next_producer_id = -1;
    partition_names_clear(&txn->partitions);
    change(shard, txn, txn->state == TXN_PREPARE_COMMIT ? TXN_COMPLETE_COMMIT : TXN_COMPLETE_ABORT);
}

void txn_skip_forgotten_epoch(struct shard *shard, struct txn *txn)
{
    int16_t epoch = txn->forgotten_epoch;

    txn->forgotten_epoch = -1;
    if (epoch >= 0 && epoch >= txn->epoch && epoch < INT16_MAX)
        txn_begin_producer(shard, txn, txn->producer_id, (int16_t)(epoch + 1), epoch, txn->timeout_ms);
}
