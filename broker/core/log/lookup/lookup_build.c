/* Builds the key indexes of a log, one run at a time. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/lookup/lookup.h"
#include "broker/core/log/lookup/lookup_internal.h"
#include "common/os/logger.h"
#include "protocol/record_stream.h"

#define STEP_BYTES          (32u << 20) /* of the log; a step delays the partition's deletion and other logs */
#define STEP_INFLATED_BYTES (128u << 20) /* after decompression; the last batch may go beyond it */
#define INDEX_RETRY_US      INT64_C(10000000)
#define PASS_PAUSE_US       INT64_C(500000)
#define HEADERS_MAX         34u /* those of a setting, and two that a service adds */

struct indexed_fields {
    bool has_key;
    unsigned header_count;
    struct str headers[HEADERS_MAX];
};

static void parse_indexed_fields(struct str fields, struct indexed_fields *ret)
{
    struct str rest = str_items(fields);
    struct str field;

    ret->has_key = false;
    ret->header_count = 0;
    while (str_next_item(&rest, &field)) {
        struct str name = lookup_header_name(field);

        if (str_is_null(name))
            ret->has_key = true;
        else if (ret->header_count < HEADERS_MAX)
            ret->headers[ret->header_count++] = name;
    }
}

static void add_key_entry(struct buf *entries, struct str name, struct str value, uint32_t position)
{
    struct key_entry entry = {.position = position};

    if (str_is_null(value))
        return;
    entry.hash = lookup_hash(name, value);
    if (entries->length == 0 ||
        memcmp(entries->at + entries->length - sizeof entry, &entry, sizeof entry) != 0)
        buf_append(entries, &entry, sizeof entry);
}

static enum pst_status add_batch_entries(const struct indexed_fields *fields, const uint8_t *bytes,
                                         const struct record_batch_info *info, uint32_t position,
                                         struct buf *entries, size_t *inflated_bytes)
{
    struct record_stream records;
    struct record record;
    enum pst_status status;

    record_stream_open(&records, info, bytes);
    records.value_max = STREAM_SMALL_VALUE_BYTES;
    while ((status = record_stream_next(&records, &record)) == PST_OK) {
        struct record_header header;

        if (fields->has_key)
            add_key_entry(entries, str_null(), record.key, position);
        while (fields->header_count > 0 && record_header_next(&record.raw_headers, &header)) {
            for (unsigned i = 0; i < fields->header_count; i++) {
                if (str_equal(header.key, fields->headers[i]))
                    add_key_entry(entries, fields->headers[i], header.value, position);
            }
        }
    }
    *inflated_bytes += records.inflated_bytes;
    record_stream_close(&records);
    return status == PST_EOF ? entries->status : status;
}

/* Extends the run over the following batches. Returns PST_OK if the run is full, PST_EOF at the end of the
 * segment, PST_AGAIN at `end_offset`, or why the next batch cannot be indexed. */
static enum pst_status fill_run(const struct indexed_segment *indexed, struct str setting, int64_t end_offset,
                                struct key_run *run, struct buf *entries)
{
    enum pst_status status = PST_OK;
    struct indexed_fields fields;
    struct segment_reader reader;
    size_t inflated_bytes = 0;

    parse_indexed_fields(setting, &fields);
    segment_reader_init(&reader, LOOKUP_SCAN_BYTES);
    segment_reader_start(&reader, indexed->segment, run->from, indexed->size_bytes);
    while (run->to - run->from < STEP_BYTES && inflated_bytes < STEP_INFLATED_BYTES &&
           entries->length < KEY_RUN_ENTRIES * sizeof(struct key_entry)) {
        size_t length = entries->length;
        struct record_batch_info info;
        const uint8_t *bytes;

        status = segment_reader_next(&reader, &info, &bytes);
        if (status == PST_OK && info.last_offset >= end_offset)
            status = PST_AGAIN;
        if (status == PST_OK && (info.attributes & RECORD_BATCH_CONTROL) == 0)
            status = add_batch_entries(&fields, bytes, &info, run->to, entries, &inflated_bytes);
        if (status != PST_OK) {
            entries->length = length;
            break;
        }
        run->last_position = run->to;
        run->last_crc = info.crc;
        run->last_epoch = info.leader_epoch;
        run->end_offset = info.last_offset + 1;
        run->to += info.size_bytes;
    }
    segment_reader_free(&reader);
    return status;
}

/* A move waits only for jobs, so each change of a file counts as one. Returns false if the state
 * forbids it. */
static bool begin_key_index_change(struct log *log)
{
    log_job_started(log);
    if (log_may(log, LOG_SCAN))
        return true;
    log_job_ended(log);
    return false;
}

static void end_key_index_change(struct log *log)
{
    ASSERT(log_may_finish(log, LOG_SCAN));
    log_job_ended(log);
}

/* Appends one run to the index. Returns as fill_run does, or the error of the write. */
static enum pst_status index_next_run(struct log *log, struct indexed_segment *indexed, struct str fields,
                                      int64_t end_offset)
{
    size_t count;
    const struct key_run *runs = key_index_runs(&indexed->index, &count);
    struct key_run run = {.from = count == 0 ? 0 : runs[count - 1].to};
    enum pst_status status;
    struct buf entries;

    run.to = run.from;
    if (run.from == indexed->size_bytes)
        return PST_EOF;
    buf_init(&entries, KEY_RUN_BYTES_MAX);
    status = fill_run(indexed, fields, end_offset, &run, &entries);
    if (run.to > run.from) { /* the next step finds out again why the run has ended */
        status = PST_BUSY;
        if (begin_key_index_change(log)) {
            status = key_index_append(&indexed->index, run, &entries);
            indexed->segment->is_measured = false;
            end_key_index_change(log);
        }
    }
    buf_free(&entries);
    return status;
}

static bool has_segment_at(struct log *log, int64_t base_offset)
{
    bool found;

    pthread_mutex_lock(&log->state_lock);
    found = log->segments[log_segment_index(log, base_offset)]->base_offset == base_offset;
    pthread_mutex_unlock(&log->state_lock);
    return found;
}

/* Removes a key index if the topic has none, or its segment is gone: Kafka deletes segments and leaves these
 * files. */
static enum pst_status remove_unused_key_index(void *arg, const char *name)
{
    struct log *log = arg;
    char path[PATH_BYTES];
    int64_t base_offset = -1;

    if (strcmp(segment_name_parse(name, &base_offset), KEY_INDEX_SUFFIX) == 0 &&
        (log->keys.fields_hash == 0 || !has_segment_at(log, base_offset)))
        file_unlink(log->env.files, path_join(path, log->path, name));
    return PST_OK;
}

/* Starts again at the first segment if the setting or the segments have changed. Indexes that are still
 * valid are only opened. */
static void restart_indexing_if_due(struct log *log, struct str fields)
{
    struct key_index_progress *keys = &log->keys;
    uint32_t fields_hash = fields.length == 0 ? 0 : lookup_fields_hash(fields);
    unsigned truncations = log->truncations;
    bool has_gaps = atomic_exchange(&keys->has_gaps, false);

    if (!has_gaps && fields_hash == keys->fields_hash && truncations == keys->truncations)
        return;
    keys->fields_hash = fields_hash;
    folder_each(log->path, remove_unused_key_index, log);
    keys->truncations = truncations;
    keys->segment_offset = 0;
    keys->target_offset = 0;
    keys->end_offset = 0;
}

bool log_index_step(struct log *log, struct str fields)
{
    struct key_index_progress *keys = &log->keys;
    int64_t now_us = clock_monotonic_us(log->env.clock);
    struct indexed_segment indexed;
    enum pst_status status;

    if (!begin_key_index_change(log))
        return false;
    restart_indexing_if_due(log, fields);
    end_key_index_change(log);
    /* a pass has a fixed end, or a busy log would be indexed a few records at a time, without a pause */
    if (keys->target_offset == keys->end_offset)
        keys->target_offset = log_offsets(log).high_watermark;
    if (fields.length == 0 || keys->end_offset == keys->target_offset || now_us < keys->retry_us ||
        (log->dir != NULL && log_dir_is_full(log->dir)))
        return false;
    status = indexed_segment_open(log, keys->segment_offset, fields, &indexed);
    if (status == PST_OK) {
        status = index_next_run(log, &indexed, fields, keys->target_offset);
        indexed_segment_close(&indexed);
    }
    if (status == PST_OK)
        return true;
    if (status == PST_BUSY) { /* other readers hold the memory, or the log has changed its state */
        keys->retry_us = now_us + PASS_PAUSE_US;
        return false;
    }
    /* A batch that cannot be read ends the segment's index. Lookups report it, and a repair starts again. */
    if (status != PST_EOF && status != PST_AGAIN && status != PST_CORRUPT && status != PST_FULL) {
        LOG_WARN("log.keyindex.failed", "dir=%s reason=\"%s\" action=\"%s\"", log->path,
                 pst_status_text(status), "lookups scan the new records until a retry succeeds");
        keys->retry_us = now_us + INDEX_RETRY_US;
        return false;
    }
    if (status != PST_AGAIN && indexed.end_offset != INT64_MAX) {
        keys->segment_offset = indexed.end_offset;
        return true;
    }
    keys->end_offset = keys->target_offset;
    keys->retry_us = now_us + PASS_PAUSE_US;
    return false;
}
