#include "broker/tools/backup/history_records.h"

#include "broker/tools/backup/decided_txns.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "protocol/aborted_filter.h"
#include "protocol/txn_marker.h"

#include <stdlib.h>

struct history_reading {
    const struct partition_history *history;
    const struct decided_txns *decided;
    history_record_reader read;
    void *arg;
    struct store_error *error;
    int64_t offset; /* of the next record */
    int64_t end;
    struct aborted_filter filter; /* of the object or the copy that is being read */
    bool has_filter;
    struct hashmap *open_txns; /* a struct log_producer by its id */
    struct txn_index_found aborted;
};

typedef enum pst_status (*history_batch_reader)(struct history_reading *reading, const uint8_t *bytes,
                                                const struct record_batch_info *batch);

static enum pst_status read_range_batches(struct history_reading *reading, struct bucket_range range,
                                          history_batch_reader read)
{
    struct record_batch_info batch = {0};
    enum pst_status status;
    struct buf bytes;

    buf_init(&bytes, INT32_MAX);
    status = bucket_read_range(reading->history->bucket->store, &range,
                               (struct store_download){.buf = &bytes}, reading->error);
    if (status == PST_OK)
        reading->error->status = PST_OK;
    for (size_t at = 0; status == PST_OK && at < bytes.length; at += batch.size_bytes) {
        if (record_batch_read_header(bytes.at + at, bytes.length - at, &batch) != PST_OK ||
            batch.size_bytes > bytes.length - at)
            status = PST_CORRUPT;
        else
            status = read(reading, bytes.at + at, &batch);
    }
    buf_free(&bytes);
    return status == reading->error->status ? status : bucket_explain(range.key.text, status, reading->error);
}

static enum pst_status read_copy_batches(struct history_reading *reading, history_batch_reader read)
{
    const struct copy_list *copy = &reading->history->log.copy;
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < copy->part_count && status == PST_OK; i++)
        status = read_range_batches(reading, history_part_range(reading->history, &copy->parts[i]), read);
    return status;
}

/* ---- transactions ---- */

static enum pst_status stop_at_transaction(struct history_reading *reading, const uint8_t *bytes,
                                           const struct record_batch_info *batch)
{
    (void)reading;
    (void)bytes;
    return (batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0 ? PST_EOF : PST_OK;
}

enum pst_status history_has_transactions(const struct partition_history *history, bool *ret,
                                         struct store_error *error)
{
    enum pst_status status =
        read_copy_batches(&(struct history_reading){.history = history, .error = error}, stop_at_transaction);

    *ret = status == PST_EOF;
    return *ret ? PST_OK : status;
}

static enum pst_status hide_transactions(struct history_reading *reading, const struct aborted_txn *txns,
                                         unsigned count)
{
    if (!aborted_filter_reset(&reading->filter, count))
        return manifests_lack_memory(reading->error);
    for (unsigned i = 0; i < count; i++)
        aborted_filter_add(&reading->filter, txns[i].producer_id, txns[i].first_offset);
    reading->has_filter = true;
    return PST_OK;
}

static enum pst_status add_aborted_txn(struct txn_index_found *aborted, int64_t producer_id,
                                       int64_t first_offset)
{
    if (!ARRAY_RESERVE(aborted->txns, aborted->capacity, aborted->count + 1))
        return PST_NOMEM;
    aborted->txns[aborted->count++] =
        (struct aborted_txn){.producer_id = producer_id, .first_offset = first_offset};
    return PST_OK;
}

static enum pst_status follow_transaction(struct history_reading *reading, const uint8_t *bytes,
                                          const struct record_batch_info *batch)
{
    struct str id = str_of_bytes(&batch->producer_id, sizeof batch->producer_id);
    struct log_producer *open = hashmap_get(reading->open_txns, id);
    enum pst_status status = PST_OK;
    struct txn_marker marker;

    if ((batch->attributes & RECORD_BATCH_CONTROL) != 0) {
        if (open != NULL && batch->base_offset >= reading->history->log.copy.last_base &&
            batch->record_count > 0 && txn_marker_read(bytes, batch->size_bytes, &marker) && !marker.commit)
            status = add_aborted_txn(&reading->aborted, open->producer_id, open->txn_first_offset);
        free(hashmap_remove(reading->open_txns, id));
    } else if ((batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0 && open == NULL) {
        open = malloc(sizeof *open);
        if (open == NULL || hashmap_put(reading->open_txns, id, open) != PST_OK) {
            free(open);
            return PST_NOMEM;
        }
        *open = (struct log_producer){.producer_id = batch->producer_id,
                                      .producer_epoch = batch->producer_epoch,
                                      .txn_first_offset = batch->base_offset};
    }
    return status;
}

/* The copy's list lacks the outcomes in its last segment, so this reads the copy one more time. */
static enum pst_status hide_copy_transactions(struct history_reading *reading)
{
    const struct copy_list *copy = &reading->history->log.copy;
    enum pst_status status;
    size_t cursor = 0;
    struct str id;
    void *value;

    reading->open_txns = hashmap_new();
    if (reading->open_txns == NULL)
        return PST_NOMEM;
    status = read_copy_batches(reading, follow_transaction);
    while (hashmap_next(reading->open_txns, &cursor, &id, &value)) {
        const struct log_producer *open = value;

        if (status == PST_OK && !decided_txns_commits(reading->decided, reading->history, open))
            status = add_aborted_txn(&reading->aborted, open->producer_id, open->txn_first_offset);
        free(value);
    }
    hashmap_free(reading->open_txns);
    for (unsigned i = 0; i < copy->aborted.count && status == PST_OK; i++)
        if (copy->aborted.txns[i].last_offset >= copy->first_base)
            status = add_aborted_txn(&reading->aborted, copy->aborted.txns[i].producer_id,
                                     copy->aborted.txns[i].first_offset);
    return status == PST_OK ? hide_transactions(reading, reading->aborted.txns, reading->aborted.count)
                            : status;
}

/* ---- records ---- */

static enum pst_status read_committed_batch(struct history_reading *reading, const uint8_t *bytes,
                                            const struct record_batch_info *batch)
{
    enum pst_status status = PST_OK;
    struct record_walker *walker;
    struct record record;

    if ((batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0 && !reading->has_filter)
        status = hide_copy_transactions(reading);
    if (status != PST_OK || aborted_filter_hides(&reading->filter, batch) ||
        (batch->attributes & RECORD_BATCH_CONTROL) != 0)
        return status;
    status = record_walker_open(bytes, batch->size_bytes, BATCH_INFLATED_BYTES_MAX, &walker);
    if (status != PST_OK)
        return status;
    for (int32_t i = 0; i < batch->record_count && status == PST_OK; i++) {
        status = record_walker_next(walker, &record);
        if (status == PST_OK && record.offset >= reading->offset && record.offset < reading->end) {
            reading->offset = record.offset + 1;
            status = reading->read(reading->arg, &record, reading->error);
        }
    }
    record_walker_close(walker);
    return status;
}

static enum pst_status read_object_records(struct history_reading *reading, const struct tier_object *object)
{
    const struct partition_history *history = reading->history;
    struct tier_tail tail;
    enum pst_status status = bucket_read_tail(
        history->bucket->store, history_object_key(history, object).text, object, &tail, reading->error);

    if (status == PST_OK)
        status = hide_transactions(reading, tail.aborted, tail.aborted_count);
    for (unsigned i = 0; i < tail.chunk_count && status == PST_OK; i++)
        status = read_range_batches(reading, history_chunk_range(history, object, &tail.chunks[i]),
                                    read_committed_batch);
    tier_tail_free(&tail);
    aborted_filter_free(&reading->filter);
    reading->has_filter = false;
    return status;
}

/* Whether a later object has all of this one's records. */
static bool is_within_later_object(const struct manifest_log *log, size_t index)
{
    for (size_t i = index + 1; i < log->object_count; i++)
        if (log->objects[i].first_offset <= log->objects[index].first_offset)
            return true;
    return false;
}

enum pst_status history_read_records(const struct partition_history *history,
                                     const struct decided_txns *decided, history_record_reader read,
                                     void *arg, struct store_error *error)
{
    struct history_reading reading = {.history = history,
                                      .decided = decided,
                                      .read = read,
                                      .arg = arg,
                                      .error = error,
                                      .offset = history->start,
                                      .end = history_local_start(history)};
    const struct manifest_log *log = &history->log;
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < log->object_count && reading.offset < reading.end && status == PST_OK; i++)
        if (log->objects[i].first_offset < reading.end && !is_within_later_object(log, i))
            status = read_object_records(&reading, &log->objects[i]);
    reading.offset = max_i64(reading.offset, reading.end);
    reading.end = history->end;
    if (status == PST_OK)
        status = read_copy_batches(&reading, read_committed_batch);
    aborted_filter_free(&reading.filter);
    free(reading.aborted.txns);
    return status == PST_EOF ? PST_OK : status;
}
