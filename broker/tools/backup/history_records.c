#include "broker/tools/backup/history_records.h"

#include "broker/tools/backup/decided_txns.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/list.h"
#include "common/minmax.h"
#include "protocol/aborted_filter.h"
#include "protocol/txn_marker.h"

#include <stdlib.h>

struct history_reading {
    struct entry_reader reader;
    const struct partition_history *history;
    const struct decided_txns *decided;
    enum pst_status (*visit)(struct history_reading *reading, uint8_t *bytes,
                             const struct record_batch_info *batch);
    history_batch_reader read;
    void *arg;
    struct aborted_filter filter; /* of the object or the copy that is being read */
    bool has_filter;
    struct hashmap
        *open_txns; /* a struct unfinished_txn by its producer id; its first offset is -1 after a marker */
    struct txn_index_found aborted;
};

static enum pst_status visit_history_batches(struct entry_reader *reader, uint8_t *bytes, size_t size_bytes)
{
    struct history_reading *reading = CONTAINER_OF(reader, struct history_reading, reader);
    struct record_batch_info batch;
    enum pst_status status = PST_OK;

    reader->error->status = PST_OK;
    for (size_t at = 0;
         status == PST_OK && record_batch_read_header(bytes + at, size_bytes - at, &batch) == PST_OK;
         at += batch.size_bytes)
        status = reading->visit(reading, bytes + at, &batch);
    return status == reader->error->status ? status
                                           : bucket_explain(reader->prefix.text, status, reader->error);
}

static enum pst_status read_history(struct history_reading *reading, int64_t first)
{
    enum pst_status status;

    reading->reader.take = visit_history_batches;
    status = entry_read(&reading->reader, first, reading->history->end);
    return status == PST_NOMEM ? manifests_lack_memory(reading->reader.error) : status;
}

/* ---- transactions ---- */

static enum pst_status stop_at_transaction(struct history_reading *reading, uint8_t *bytes,
                                           const struct record_batch_info *batch)
{
    (void)reading;
    (void)bytes;
    return (batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0 ? PST_EOF : PST_OK;
}

enum pst_status history_has_transactions(const struct partition_history *history, bool *ret,
                                         struct store_error *error)
{
    enum pst_status status = read_history(&(struct history_reading){.reader = history_reader(history, error),
                                                                    .history = history,
                                                                    .visit = stop_at_transaction},
                                          history->log.copy.local_start);

    *ret = status == PST_EOF;
    return *ret ? PST_OK : status;
}

/* The reader skips what lies before its offset, so the filter must not wait for a marker from there. */
static enum pst_status hide_transactions(struct history_reading *reading, const struct aborted_txn *txns,
                                         unsigned count)
{
    if (!aborted_filter_reset(&reading->filter, count))
        return PST_NOMEM;
    for (unsigned i = 0; i < count; i++)
        if (txns[i].last_offset >= reading->reader.offset)
            aborted_filter_add(&reading->filter, txns[i].producer_id, txns[i].first_offset);
    return PST_OK;
}

static enum pst_status add_aborted_txn(struct txn_index_found *aborted, int64_t producer_id,
                                       int64_t first_offset, int64_t last_offset)
{
    if (!ARRAY_RESERVE(aborted->txns, aborted->capacity, aborted->count + 1))
        return PST_NOMEM;
    aborted->txns[aborted->count++] = (struct aborted_txn){
        .producer_id = producer_id, .first_offset = first_offset, .last_offset = last_offset};
    return PST_OK;
}

static enum pst_status follow_transaction(struct history_reading *reading, uint8_t *bytes,
                                          const struct record_batch_info *batch)
{
    struct str id = str_of_bytes(&batch->producer_id, sizeof batch->producer_id);
    struct unfinished_txn *txn = hashmap_get(reading->open_txns, id);
    enum pst_status status = PST_OK;
    struct txn_marker marker;

    if ((batch->attributes & (RECORD_BATCH_CONTROL | RECORD_BATCH_TRANSACTIONAL)) == 0)
        return PST_OK;
    if (txn == NULL) {
        txn = malloc(sizeof *txn);
        if (txn == NULL || hashmap_put(reading->open_txns, id, txn) != PST_OK) {
            free(txn);
            return PST_NOMEM;
        }
        *txn =
            (struct unfinished_txn){.history = reading->history,
                                    .producer = {.producer_id = batch->producer_id, .txn_first_offset = -1},
                                    .marker_offset = -1,
                                    .marker_ms = -1};
    }
    if ((batch->attributes & RECORD_BATCH_CONTROL) != 0) {
        if (txn->producer.txn_first_offset >= 0 &&
            batch->base_offset >= reading->history->log.copy.last_base && batch->record_count > 0 &&
            txn_marker_read(bytes, batch->size_bytes, &marker) && !marker.commit)
            status = add_aborted_txn(&reading->aborted, batch->producer_id, txn->producer.txn_first_offset,
                                     batch->base_offset);
        txn->producer.txn_first_offset = -1;
        txn->marker_offset = batch->base_offset;
        txn->marker_ms = batch->max_timestamp_ms;
    } else if (txn->producer.txn_first_offset < 0) {
        txn->producer.producer_epoch = batch->producer_epoch;
        txn->producer.txn_first_offset = batch->base_offset;
    }
    return status;
}

/* Adds to both lists. `aborted` gets the transactions whose abort markers are in the copy's last segment. */
static enum pst_status follow_copy_transactions(const struct partition_history *history,
                                                struct txn_index_found *aborted,
                                                struct unfinished_txns *unfinished, struct store_error *error)
{
    struct history_reading ahead = {.reader = history_reader(history, error),
                                    .history = history,
                                    .visit = follow_transaction,
                                    .open_txns = hashmap_new(),
                                    .aborted = *aborted};
    enum pst_status status;
    void *value;

    if (ahead.open_txns == NULL)
        return manifests_lack_memory(error);
    status = read_history(&ahead, history->log.copy.local_start);
    for (size_t cursor = 0; hashmap_next(ahead.open_txns, &cursor, NULL, &value); free(value)) {
        const struct unfinished_txn *txn = value;

        if (txn->producer.txn_first_offset < 0)
            continue;
        if (ARRAY_RESERVE(unfinished->at, unfinished->capacity, unfinished->count + 1))
            unfinished->at[unfinished->count++] = *txn;
        else
            status = manifests_lack_memory(error);
    }
    hashmap_free(ahead.open_txns);
    *aborted = ahead.aborted;
    return status;
}

enum pst_status history_find_unfinished(const struct partition_history *history, struct unfinished_txns *to,
                                        struct store_error *error)
{
    struct txn_index_found aborted = {0};
    enum pst_status status = history->source == HISTORY_FROM_COPY
                                 ? follow_copy_transactions(history, &aborted, to, error)
                                 : PST_OK;

    free(aborted.txns);
    return status;
}

/* The copy's list lacks the outcomes in its last segment, so this reads the copy one more time. */
static enum pst_status hide_copy_transactions(struct history_reading *reading)
{
    const struct copy_list *copy = &reading->history->log.copy;
    struct unfinished_txns unfinished = {0};
    struct txn_index_found aborted = {0};
    enum pst_status status =
        follow_copy_transactions(reading->history, &aborted, &unfinished, reading->reader.error);

    for (size_t i = 0; i < unfinished.count && status == PST_OK; i++) {
        const struct log_producer *open = &unfinished.at[i].producer;

        if (!decided_txns_commits(reading->decided, reading->history, open))
            status = add_aborted_txn(&aborted, open->producer_id, open->txn_first_offset, INT64_MAX);
    }
    free(unfinished.at);
    for (unsigned i = 0; i < copy->aborted.count && status == PST_OK; i++)
        status = add_aborted_txn(&aborted, copy->aborted.txns[i].producer_id,
                                 copy->aborted.txns[i].first_offset, copy->aborted.txns[i].last_offset);
    if (status == PST_OK)
        status = hide_transactions(reading, aborted.txns, aborted.count);
    free(aborted.txns);
    reading->has_filter = true;
    return status;
}

static enum pst_status enter_history_source(struct entry_reader *reader, const struct tier_tail *tail)
{
    struct history_reading *reading = CONTAINER_OF(reader, struct history_reading, reader);

    aborted_filter_free(&reading->filter);
    reading->has_filter = tail != NULL;
    return tail != NULL ? hide_transactions(reading, tail->aborted, tail->aborted_count) : PST_OK;
}

/* ---- committed batches and records ---- */

static enum pst_status read_committed_batch(struct history_reading *reading, uint8_t *bytes,
                                            const struct record_batch_info *batch)
{
    bool is_marker = (batch->attributes & RECORD_BATCH_CONTROL) != 0 && batch->producer_id != NO_PRODUCER_ID;
    enum pst_status status = PST_OK;

    if (batch->last_offset < reading->reader.offset || batch->base_offset >= reading->reader.limit)
        return PST_OK;
    if ((batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0 && !reading->has_filter)
        status = hide_copy_transactions(reading);
    if (status != PST_OK || aborted_filter_hides(&reading->filter, batch) || is_marker)
        return status;
    return reading->read(reading->arg, bytes, batch, reading->reader.error);
}

enum pst_status history_read_batches(const struct partition_history *history, int64_t first,
                                     const struct decided_txns *decided, history_batch_reader read, void *arg,
                                     struct store_error *error)
{
    struct history_reading reading = {.reader = history_reader(history, error),
                                      .history = history,
                                      .decided = decided,
                                      .visit = read_committed_batch,
                                      .read = read,
                                      .arg = arg};
    enum pst_status status;

    reading.reader.enter = enter_history_source;
    status = read_history(&reading, max_i64(first, history->start));
    aborted_filter_free(&reading.filter);
    return status;
}

enum pst_status history_walk_records(void *walk, uint8_t *bytes, const struct record_batch_info *batch,
                                     struct store_error *error)
{
    const struct history_walk *to = walk;
    struct record_walker *walker;
    struct record record;
    enum pst_status status;

    if ((batch->attributes & RECORD_BATCH_CONTROL) != 0)
        return PST_OK;
    status = record_walker_open(bytes, batch->size_bytes, BATCH_INFLATED_BYTES_MAX, &walker);
    if (status != PST_OK)
        return status;
    for (int32_t i = 0; i < batch->record_count && status == PST_OK; i++) {
        status = record_walker_next(walker, &record);
        if (status == PST_OK)
            status = to->read(to->arg, &record, error);
    }
    record_walker_close(walker);
    return status;
}
