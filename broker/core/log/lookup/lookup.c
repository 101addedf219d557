#include "broker/core/log/lookup/lookup.h"

#include "broker/core/log/lookup/lookup_internal.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/record_stream.h"

#define HEADER_PREFIX     "header:"
#define CANDIDATE_BYTES   (16u << 10) /* the buffer for a batch that an index names; it grows if necessary */
#define POSITIONS_SKIPPED 16u         /* with more, it pays to find the position of the first offset */

uint32_t lookup_fields_hash(struct str fields)
{
    return crc32c(0, fields.at, fields.length) | 1;
}

struct str lookup_header_name(struct str field)
{
    size_t length = sizeof HEADER_PREFIX - 1;

    return field.length < length ? str_null() : str_of_bytes(field.at + length, field.length - length);
}

/* The CRC is fast but linear, and the multiplication spreads similar keys over the buckets. */
uint32_t lookup_hash(struct str name, struct str value)
{
    uint32_t seed = str_is_null(name) ? 0 : crc32c(1, name.at, name.length);

    return crc32c(seed, value.at, value.length) * 0x9e3779b1u;
}

/* Truncation, compaction and repair move or replace batches. If the index's last batch is still at its place,
 * with the same offset and leader epoch, then so are all before it. */
static bool index_describes_segment(const struct indexed_segment *indexed)
{
    size_t count;
    const struct key_run *runs = key_index_runs(&indexed->index, &count);
    const struct key_run *last = count == 0 ? NULL : &runs[count - 1];
    struct record_batch_info info;

    return last != NULL && last->to <= indexed->size_bytes &&
           segment_read_header(indexed->segment, last->last_position, last->to, true, &info) == PST_OK &&
           info.crc == last->last_crc && info.leader_epoch == last->last_epoch &&
           info.last_offset + 1 == last->end_offset && last->last_position + info.size_bytes == last->to;
}

enum pst_status indexed_segment_open(struct log *log, int64_t offset, struct str fields,
                                     struct indexed_segment *ret)
{
    enum pst_status status;
    unsigned at;

    log_make_room(log);
    pthread_mutex_lock(&log->files_lock); /* keeps compaction from putting another file under the name */
    pthread_mutex_lock(&log->state_lock);
    at = log_segment_index(log, offset);
    ret->segment = log->segments[at];
    ret->segment->file_used = open_files_clock();
    segment_ref(ret->segment);
    ret->end_offset = at + 1 < log->segment_count ? log->segments[at + 1]->base_offset : INT64_MAX;
    pthread_mutex_unlock(&log->state_lock);
    status = segment_ready(ret->segment);
    pthread_mutex_unlock(&log->files_lock);
    if (status != PST_OK) {
        segment_unref(ret->segment);
        return status == PST_NOT_FOUND ? PST_CORRUPT : status;
    }
    if (!key_index_open(&ret->index, log->env.files, log->path, ret->segment->base_offset,
                        lookup_fields_hash(fields))) {
        indexed_segment_close(ret);
        return PST_NOMEM;
    }
    ret->size_bytes = ret->segment->size_bytes; /* after the index, which may have grown meanwhile */
    if (!index_describes_segment(ret))
        key_index_forget(&ret->index);
    return PST_OK;
}

void indexed_segment_close(struct indexed_segment *indexed)
{
    key_index_close(&indexed->index);
    segment_unref(indexed->segment);
}

/* ---- a lookup ---- */

struct finder {
    struct log *log;
    struct log_lookup *lookup;
    struct str name; /* of the header; null for the key */
    int64_t first_offset;
    struct indexed_segment indexed;
    struct segment_reader reader;
    struct buf positions;
};

static bool lookup_has_ended(const struct finder *finder)
{
    const struct log_lookup *lookup = finder->lookup;

    return lookup->count == lookup->limit || lookup->offset >= lookup->end_offset ||
           (lookup->offset > finder->first_offset &&
            clock_monotonic_us(finder->log->env.clock) >= lookup->deadline_us);
}

static void pass_offsets_below(struct log_lookup *lookup, int64_t offset)
{
    if (offset > lookup->offset)
        lookup->offset = min_i64(offset, lookup->end_offset);
}

bool log_lookup_matches(const struct log_lookup *lookup, const struct record *record)
{
    struct str name = lookup_header_name(lookup->field);
    struct str rest = record->raw_headers;
    struct record_header header;

    if (str_is_null(name))
        return !str_is_null(record->key) && str_equal(record->key, lookup->value);
    while (record_header_next(&rest, &header)) {
        if (!str_is_null(header.value) && str_equal(header.key, name) &&
            str_equal(header.value, lookup->value))
            return true;
    }
    return false;
}

/* Compares the records of the reader's next batch. Returns PST_EOF if there is none. */
static enum pst_status compare_next_batch(struct finder *finder)
{
    struct log_lookup *lookup = finder->lookup;
    struct record_batch_info info;
    struct record_stream records;
    struct record record;
    const uint8_t *bytes;
    enum pst_status status = segment_reader_next(&finder->reader, &info, &bytes);

    if (status != PST_OK || info.last_offset < lookup->offset)
        return status;
    if ((info.attributes & RECORD_BATCH_CONTROL) == 0) {
        record_stream_open_keys(&records, bytes, info.size_bytes);
        records.first_offset = lookup->offset;
        while (lookup->count < lookup->limit && (status = record_stream_next(&records, &record)) == PST_OK) {
            if (record.offset >= lookup->offset && record.offset < lookup->end_offset &&
                log_lookup_matches(finder->lookup, &record)) {
                lookup->found[lookup->count++] = record.offset;
                lookup->offset = record.offset + 1;
            }
        }
        record_stream_close(&records);
        if (status != PST_EOF) /* an error, or the limit is reached */
            return status;
    }
    pass_offsets_below(lookup, info.last_offset + 1);
    return PST_OK;
}

/* Returns a position in the segment before which all batches are below the lookup's offset. */
static int64_t position_of_lookup(const struct finder *finder)
{
    const struct log_lookup *lookup = finder->lookup;
    struct log_slice slice;
    int64_t position;

    if (lookup->offset <= finder->indexed.segment->base_offset)
        return 0;
    log_read_warm(finder->log, lookup->offset, lookup->end_offset);
    if (log_read(finder->log, lookup->offset, lookup->end_offset, 1, true, &slice) != PST_OK ||
        slice.length_bytes == 0)
        return 0;
    position = slice.segment == finder->indexed.segment ? slice.position_bytes : 0;
    segment_unref(slice.segment);
    return position;
}

static enum pst_status compare_candidates(struct finder *finder, const struct key_run *run)
{
    const uint32_t *positions = (const void *)finder->positions.at;
    size_t count = finder->positions.length / sizeof *positions;
    int64_t first = count > POSITIONS_SKIPPED ? position_of_lookup(finder) : 0;

    for (size_t i = 0; i < count; i++) {
        enum pst_status status;

        if (positions[i] < first)
            continue;
        if (positions[i] >= run->to)
            return PST_CORRUPT;
        segment_reader_start(&finder->reader, finder->indexed.segment, positions[i], run->to);
        status = compare_next_batch(finder);
        if (status != PST_OK || lookup_has_ended(finder))
            return status;
    }
    pass_offsets_below(finder->lookup, run->end_offset);
    return PST_OK;
}

static enum pst_status scan_unindexed(struct finder *finder, int64_t position)
{
    enum pst_status status = PST_OK;

    if (finder->indexed.size_bytes - position > LOOKUP_SCAN_BYTES) {
        int64_t first = position_of_lookup(finder);

        position = max_i64(first, position);
        segment_reader_free(&finder->reader);
        segment_reader_init(&finder->reader, LOOKUP_SCAN_BYTES);
    }
    segment_reader_start(&finder->reader, finder->indexed.segment, position, finder->indexed.size_bytes);
    while (status == PST_OK && !lookup_has_ended(finder))
        status = compare_next_batch(finder);
    finder->lookup->scanned_bytes += (uint64_t)(finder->reader.position - position);
    if (status != PST_EOF)
        return status;
    pass_offsets_below(finder->lookup, finder->indexed.end_offset);
    return PST_OK;
}

static enum pst_status look_up_in_segment(struct finder *finder)
{
    const struct key_index *index = &finder->indexed.index;
    uint32_t hash = lookup_hash(finder->name, finder->lookup->value);
    size_t count;
    const struct key_run *runs = key_index_runs(index, &count);
    int64_t covered = 0;

    for (size_t i = 0; i < count; covered = runs[i++].to) {
        enum pst_status status;

        if (runs[i].end_offset <= finder->lookup->offset)
            continue;
        status = key_index_find(index, &runs[i], hash, &finder->positions);
        if (status == PST_CORRUPT) {
            LOG_WARN("log.keyindex.damaged", "file=%s action=\"it is built again\"", index->path);
            (void)index->files->unlink(index->path);
        }
        if (status != PST_OK)
            break;
        status = compare_candidates(finder, &runs[i]);
        if (status != PST_OK || lookup_has_ended(finder))
            return status;
    }
    /* the indexer believes that it has covered these records */
    if (covered < finder->indexed.size_bytes && finder->lookup->offset < finder->log->keys.end_offset)
        finder->log->keys.has_gaps = true;
    return scan_unindexed(finder, covered);
}

enum pst_status log_lookup(struct log *log, struct log_lookup *lookup)
{
    struct finder finder = {.log = log, .lookup = lookup, .name = lookup_header_name(lookup->field)};
    enum pst_status status = PST_OK;

    lookup->count = 0;
    lookup->scanned_bytes = 0;
    finder.first_offset = lookup->offset;
    pass_offsets_below(lookup, log_offsets(log).start);
    buf_init(&finder.positions, KEY_RUN_BYTES_MAX);
    while (status == PST_OK && !lookup_has_ended(&finder)) {
        status = indexed_segment_open(log, lookup->offset, lookup->fields, &finder.indexed);
        if (status != PST_OK)
            break;
        if (lookup->offset < log_offsets(log).local_start) { /* its segment has just left the disk */
            indexed_segment_close(&finder.indexed);
            break;
        }
        segment_reader_init(&finder.reader, CANDIDATE_BYTES);
        status = look_up_in_segment(&finder);
        segment_reader_free(&finder.reader);
        indexed_segment_close(&finder.indexed);
    }
    buf_free(&finder.positions);
    return status;
}
