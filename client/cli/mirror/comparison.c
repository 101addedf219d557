#include "client/cli/mirror/comparison.h"

#include "common/arena.h"
#include "common/hashmap.h"
#include "protocol/record_stream.h"
#include "protocol/txn_marker.h"

#include <stdlib.h>

#define COMPARISON_ARENA_BYTES (1u << 30)
#define BATCH_MAGIC_AT         offsetof(struct record_batch_header, magic)
/* Compaction changes no other attribute. */
#define LASTING_ATTRIBUTES     (RECORD_BATCH_LOG_APPEND_TIME | RECORD_BATCH_TRANSACTIONAL | RECORD_BATCH_CONTROL)

/* A producer's transaction that has no marker yet. */
struct compared_transaction {
    bool has_records[SIDE_COUNT];
    bool *is_aborted; /* in the arena; NULL until an unmatched record refers to it */
};

/* The newest record of a key, if only one side has it. */
struct unmatched_record {
    int64_t offset;
    enum mirror_side side;
    const bool *is_aborted; /* NULL outside a transaction */
};

/* One side's batch, at its next record. */
struct compared_records {
    struct record_stream stream;
    struct record record;
    bool has_record;
};

static const char *const lacks_batch[SIDE_COUNT] = {
    [SIDE_SOURCE] = "the copy has a batch that the source lacks",
    [SIDE_COPY] = "the source has a batch that the copy lacks"};
static const char *const lacks_marker[SIDE_COUNT] = {
    [SIDE_SOURCE] = "the source lacks the marker of a transaction whose records it has",
    [SIDE_COPY] = "the copy lacks the marker of a transaction whose records it has"};
static const char *const has_extra_record[SIDE_COUNT] = {
    [SIDE_SOURCE] = "the source has a record that the copy lacks, and no later record has its key",
    [SIDE_COPY] = "the copy has a record that the source lacks, and no later record has its key"};
static const char *const has_damaged_batch[SIDE_COUNT] = {
    [SIDE_SOURCE] = "the source's batch is damaged", [SIDE_COPY] = "the copy's batch is damaged"};

static bool note_difference(struct comparison *comparison, int64_t offset, const char *text)
{
    if (comparison->difference == NULL || offset < comparison->difference_offset) {
        comparison->difference = text;
        comparison->difference_offset = offset;
    }
    return false;
}

static bool note_no_memory(struct comparison *comparison)
{
    comparison->is_out_of_memory = true;
    return false;
}

static bool prepare_for_compaction(struct comparison *comparison)
{
    if (comparison->arena != NULL)
        return true;
    comparison->unmatched = hashmap_new();
    comparison->producers = hashmap_new();
    if (comparison->unmatched != NULL && comparison->producers != NULL)
        comparison->arena = arena_new(COMPARISON_ARENA_BYTES);
    return comparison->arena != NULL || note_no_memory(comparison);
}

void comparison_clear(struct comparison *comparison)
{
    hashmap_free_with_values(comparison->unmatched);
    hashmap_free(comparison->producers);
    arena_free(comparison->arena);
    comparison->unmatched = comparison->producers = NULL;
    comparison->arena = NULL;
}

bool comparison_needs_more(const struct comparison *comparison)
{
    return comparison->unmatched != NULL && hashmap_count(comparison->unmatched) > 0;
}

void comparison_finish(struct comparison *comparison)
{
    struct str key;
    void *value;

    for (size_t cursor = 0;
         comparison->unmatched != NULL && hashmap_next(comparison->unmatched, &cursor, &key, &value);) {
        const struct unmatched_record *record = value;

        if (record->is_aborted == NULL || !*record->is_aborted)
            note_difference(comparison, record->offset, has_extra_record[record->side]);
    }
}

/* Returns NULL if memory has run out. */
static struct compared_transaction *transaction_of_batch(struct comparison *comparison,
                                                         const struct record_batch_info *batch)
{
    struct str key = str_of_bytes(&batch->producer_id, sizeof batch->producer_id);
    struct compared_transaction *transaction = hashmap_get(comparison->producers, key);

    if (transaction != NULL)
        return transaction;
    transaction = arena_alloc_zero(comparison->arena, sizeof *transaction);
    if (transaction != NULL && hashmap_put(comparison->producers, key, transaction) == PST_OK)
        return transaction;
    note_no_memory(comparison);
    return NULL;
}

/* `transaction` is NULL for a record outside a transaction. */
static bool keep_unmatched(struct comparison *comparison, enum mirror_side side, const struct record *record,
                           struct compared_transaction *transaction)
{
    struct unmatched_record *kept;

    /* Compaction removes tombstones and records without a key. */
    if (record->value.at == NULL || record->key.at == NULL)
        return true;
    if (transaction != NULL && transaction->is_aborted == NULL &&
        (transaction->is_aborted = arena_alloc_zero(comparison->arena, sizeof(bool))) == NULL)
        return note_no_memory(comparison);
    kept = malloc(sizeof *kept);
    if (kept == NULL)
        return note_no_memory(comparison);
    *kept = (struct unmatched_record){record->offset, side, transaction ? transaction->is_aborted : NULL};
    if (hashmap_put(comparison->unmatched, record->key, kept) == PST_OK)
        return true;
    free(kept);
    return note_no_memory(comparison);
}

static bool read_compared_record(struct comparison *comparison, enum mirror_side side,
                                 const struct stored_batch *batch, struct compared_records *records)
{
    enum pst_status status = record_stream_next(&records->stream, &records->record);

    records->has_record = status == PST_OK;
    if (status == PST_OK || status == PST_EOF)
        return true;
    return status == PST_CORRUPT
               ? note_difference(comparison, batch->info.base_offset, has_damaged_batch[side])
               : note_no_memory(comparison);
}

static bool are_same_bytes(struct str a, struct str b)
{
    return (a.at == NULL) == (b.at == NULL) && str_equal(a, b);
}

static bool are_same_records(const struct record *a, const struct record *b)
{
    return a->timestamp_ms == b->timestamp_ms && are_same_bytes(a->key, b->key) &&
           are_same_bytes(a->value, b->value) && str_equal(a->raw_headers, b->raw_headers);
}

/* Walks the records of both batches in the order of their offsets. */
static bool compare_records(struct comparison *comparison, const struct stored_batch *batches[SIDE_COUNT],
                            struct compared_transaction *transaction, bool keeps_unmatched)
{
    struct compared_records sides[SIDE_COUNT] = {0};
    struct compared_records *source = &sides[SIDE_SOURCE], *copy = &sides[SIDE_COPY];
    bool goes_on = true;

    for (enum mirror_side side = 0; goes_on && side < SIDE_COUNT; side++) {
        if (batches[side] == NULL)
            continue;
        record_stream_open(&sides[side].stream, &batches[side]->info, batches[side]->bytes);
        goes_on = read_compared_record(comparison, side, batches[side], &sides[side]);
    }
    while (goes_on && (source->has_record || copy->has_record)) {
        bool is_pair = source->has_record && copy->has_record && source->record.offset == copy->record.offset;
        enum mirror_side first =
            !copy->has_record || (source->has_record && source->record.offset <= copy->record.offset)
                ? SIDE_SOURCE
                : SIDE_COPY;
        const struct record *record = &sides[first].record;

        if (record->key.at != NULL)
            free(hashmap_remove(comparison->unmatched, record->key));
        if (is_pair && !are_same_records(record, &copy->record))
            goes_on = note_difference(comparison, record->offset, "the records differ");
        else if (is_pair)
            goes_on = read_compared_record(comparison, SIDE_COPY, batches[SIDE_COPY], copy);
        else if (keeps_unmatched)
            goes_on = keep_unmatched(comparison, first, record, transaction);
        goes_on = goes_on && read_compared_record(comparison, first, batches[first], &sides[first]);
    }
    record_stream_close(&source->stream);
    record_stream_close(&copy->stream);
    return goes_on;
}

/* Compaction removes a marker, or empties its batch, only after the records of its transaction. */
static bool compare_markers(struct comparison *comparison, const struct stored_batch *batches[SIDE_COUNT],
                            int64_t offset, struct compared_transaction *transaction, bool is_compared)
{
    struct txn_marker markers[SIDE_COUNT] = {0};
    bool has_marker[SIDE_COUNT];

    for (enum mirror_side side = 0; side < SIDE_COUNT; side++) {
        const struct stored_batch *batch = batches[side];

        has_marker[side] = batch != NULL && batch->info.record_count > 0 &&
                           txn_marker_read(batch->bytes, batch->info.size_bytes, &markers[side]);
        if (is_compared && !has_marker[side] && transaction->has_records[side])
            return note_difference(comparison, offset, lacks_marker[side]);
        if (has_marker[side] && transaction->is_aborted != NULL)
            *transaction->is_aborted = !markers[side].commit;
    }
    if (has_marker[SIDE_SOURCE] && has_marker[SIDE_COPY] &&
        markers[SIDE_SOURCE].commit != markers[SIDE_COPY].commit)
        return note_difference(comparison, offset, "one side commits a transaction that the other aborts");
    *transaction = (struct compared_transaction){0};
    return true;
}

static bool compare_compacted(struct comparison *comparison, const struct stored_batch *batches[SIDE_COUNT],
                              bool are_equal, bool is_compared)
{
    const struct record_batch_info *info = &batches[batches[SIDE_SOURCE] ? SIDE_SOURCE : SIDE_COPY]->info;
    struct compared_transaction *transaction = NULL;

    if (!prepare_for_compaction(comparison))
        return false;
    if ((info->attributes & RECORD_BATCH_TRANSACTIONAL) != 0 &&
        (transaction = transaction_of_batch(comparison, info)) == NULL)
        return false;
    if ((info->attributes & RECORD_BATCH_CONTROL) != 0)
        return transaction == NULL ||
               compare_markers(comparison, batches, info->base_offset, transaction, is_compared);
    for (enum mirror_side side = 0; transaction != NULL && side < SIDE_COUNT; side++)
        transaction->has_records[side] |= batches[side] != NULL && batches[side]->info.record_count > 0;
    return (are_equal && !comparison_needs_more(comparison)) ||
           compare_records(comparison, batches, transaction, is_compared);
}

/* Returns NULL if the batches agree in all that compaction keeps of a header. */
static const char *header_difference(const struct record_batch_info *a, const struct record_batch_info *b)
{
    if (a->last_offset != b->last_offset)
        return "the batches end at different offsets";
    if (a->producer_id != b->producer_id || a->producer_epoch != b->producer_epoch ||
        a->base_sequence != b->base_sequence)
        return "the batches have different producers or sequence numbers";
    if (((a->attributes ^ b->attributes) & LASTING_ATTRIBUTES) != 0)
        return "the batches have different attributes";
    return NULL;
}

bool comparison_add(struct comparison *comparison, const struct stored_batch *batches[SIDE_COUNT])
{
    const struct stored_batch *source = batches[SIDE_SOURCE], *copy = batches[SIDE_COPY];
    int64_t offset = batches[source != NULL ? SIDE_SOURCE : SIDE_COPY]->info.base_offset;
    bool are_equal = false;

    for (enum mirror_side side = 0; side < SIDE_COUNT; side++) {
        if (batches[side] == NULL && !comparison->is_compacted)
            return note_difference(comparison, offset, lacks_batch[side]);
        if (batches[side] != NULL &&
            !record_batch_crc_matches(batches[side]->bytes, batches[side]->info.size_bytes))
            return note_difference(comparison, offset, has_damaged_batch[side]);
    }
    if (source != NULL && copy != NULL) {
        const char *difference = header_difference(&source->info, &copy->info);

        if (difference != NULL)
            return note_difference(comparison, offset, difference);
        are_equal = source->info.size_bytes == copy->info.size_bytes &&
                    memcmp(source->bytes + BATCH_MAGIC_AT, copy->bytes + BATCH_MAGIC_AT,
                           source->info.size_bytes - BATCH_MAGIC_AT) == 0;
    }
    if (comparison->is_compacted)
        return compare_compacted(comparison, batches, are_equal, true);
    return are_equal || note_difference(comparison, offset, "the batches have different records");
}

bool comparison_add_later(struct comparison *comparison, enum mirror_side side,
                          const struct stored_batch *batch)
{
    const struct stored_batch *batches[SIDE_COUNT] = {0};

    batches[side] = batch;
    return compare_compacted(comparison, batches, false, false);
}
