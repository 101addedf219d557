/* The format, with big-endian integers of 4 bytes unless noted:
 *
 *   header   magic, fields hash, from, to, end offset (8), last position, last CRC, last epoch, count, CRC
 *   bucket   index of its first entry, number of entries, CRC
 *   entry    hash, position
 *
 * A bucket's CRC continues the header's over the bucket's number, its first two fields and its entries. So
 * the remains of an earlier run at the same place never pass for a part of this one. */
#include "broker/core/log/files/key_index.h"

#include "broker/core/log/files/segment.h"
#include "common/bytes.h"
#include "common/crc32c.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define RUN_MAGIC        0x504b4931u /* "PKI1" */
#define RUN_HEADER_BYTES 44u
#define BUCKET_BYTES     12u
#define ENTRY_BYTES      8u
#define BUCKET_ENTRIES   128u /* at most, on average */
#define RUNS_BYTES_MAX   (4u << 20)

static unsigned bucket_bits(uint32_t count)
{
    unsigned bits = 0;

    while (count >> bits > BUCKET_ENTRIES)
        bits++;
    return bits;
}

static uint32_t bucket_of_hash(uint32_t hash, unsigned bits)
{
    return (uint32_t)((uint64_t)hash << bits >> 32);
}

/* Returns where the entry begins, counted from the start of the run. */
static size_t entry_place(const struct key_run *run, uint32_t entry)
{
    return RUN_HEADER_BYTES + ((size_t)BUCKET_BYTES << bucket_bits(run->count)) + (size_t)entry * ENTRY_BYTES;
}

static uint32_t bucket_crc(const struct key_run *run, uint32_t number, const uint8_t *bucket,
                           const uint8_t *entries)
{
    uint8_t head[12];

    store_be32(head, number);
    memcpy(head + 4, bucket, 8);
    return crc32c(crc32c(run->crc, head, sizeof head), entries, (size_t)load_be32(bucket + 4) * ENTRY_BYTES);
}

static bool bucket_is_within(const struct key_run *run, const uint8_t *bucket)
{
    return (uint64_t)load_be32(bucket) + load_be32(bucket + 4) <= run->count;
}

/* ---- reading ---- */

static bool read_index_bytes(const struct key_index *index, uint8_t *to, size_t length, int64_t position)
{
    return length == 0 || pread(index->fd, to, length, position) == (ssize_t)length;
}

static bool read_run_header(const struct key_index *index, int64_t file_position, struct key_run *ret)
{
    uint8_t header[RUN_HEADER_BYTES];

    if (!read_index_bytes(index, header, sizeof header, file_position))
        return false;
    *ret = (struct key_run){.from = load_be32(header + 8),
                            .to = load_be32(header + 12),
                            .end_offset = (int64_t)load_be64(header + 16),
                            .last_position = load_be32(header + 24),
                            .last_crc = load_be32(header + 28),
                            .last_epoch = (int32_t)load_be32(header + 32),
                            .count = load_be32(header + 36),
                            .crc = load_be32(header + 40),
                            .file_position = file_position};
    return load_be32(header) == RUN_MAGIC && load_be32(header + 4) == index->fields_hash &&
           ret->crc == crc32c(0, header, RUN_HEADER_BYTES - 4) && ret->from <= ret->last_position &&
           ret->last_position < ret->to && ret->count <= KEY_RUN_BYTES_MAX / ENTRY_BYTES;
}

bool key_index_open(struct key_index *index, const struct file_ops *files, const char *dir_path,
                    int64_t base_offset, uint32_t fields_hash)
{
    int64_t file_position = 0;
    uint32_t covered = 0;
    struct key_run run;

    *index = (struct key_index){.files = files,
                                .path = segment_file_path(dir_path, base_offset, KEY_INDEX_SUFFIX),
                                .fields_hash = fields_hash,
                                .fd = -1};
    buf_init(&index->runs, RUNS_BYTES_MAX);
    if (index->path == NULL)
        return false;
    index->fd = files->open(index->path, O_RDWR, 0);
    while (index->fd >= 0 && read_run_header(index, file_position, &run) && run.from == covered) {
        buf_append(&index->runs, &run, sizeof run);
        covered = run.to;
        file_position += (int64_t)entry_place(&run, run.count);
    }
    return index->runs.status == PST_OK;
}

void key_index_close(struct key_index *index)
{
    if (index->fd >= 0)
        index->files->close(index->fd);
    buf_free(&index->runs);
    free(index->path);
}

const struct key_run *key_index_runs(const struct key_index *index, size_t *ret_count)
{
    *ret_count = index->runs.length / sizeof(struct key_run);
    return (const void *)index->runs.at;
}

void key_index_forget(struct key_index *index)
{
    index->runs.length = 0;
}

static enum pst_status explain_bad_bucket(const struct key_index *index, const struct key_run *run)
{
    struct key_run now;

    return read_run_header(index, run->file_position, &now) && now.crc == run->crc ? PST_CORRUPT : PST_AGAIN;
}

enum pst_status key_index_find(const struct key_index *index, const struct key_run *run, uint32_t hash,
                               struct buf *positions)
{
    uint32_t number = bucket_of_hash(hash, bucket_bits(run->count));
    uint8_t bucket[BUCKET_BYTES];
    int64_t last = -1;
    uint8_t *entries;
    size_t length;
    bool is_valid;

    positions->length = 0;
    if (!read_index_bytes(index, bucket, sizeof bucket,
                          run->file_position + RUN_HEADER_BYTES + (int64_t)number * BUCKET_BYTES) ||
        !bucket_is_within(run, bucket))
        return explain_bad_bucket(index, run);
    length = (size_t)load_be32(bucket + 4) * ENTRY_BYTES;
    entries = malloc(length + 1);
    if (entries == NULL)
        return PST_NOMEM;
    is_valid = read_index_bytes(index, entries, length,
                                run->file_position + (int64_t)entry_place(run, load_be32(bucket))) &&
               bucket_crc(run, number, bucket, entries) == load_be32(bucket + 8);
    for (size_t at = 0; is_valid && at < length; at += ENTRY_BYTES) {
        uint32_t position = load_be32(entries + at + 4);

        if (load_be32(entries + at) == hash && position > last) {
            buf_append(positions, &position, sizeof position);
            last = position;
        }
    }
    free(entries);
    if (!is_valid)
        return explain_bad_bucket(index, run);
    return positions->status == PST_OK ? PST_OK : PST_NOMEM;
}

/* Reads all entries of the run, in the order of their buckets. Returns PST_CORRUPT or PST_NOMEM. */
static enum pst_status load_run_entries(const struct key_index *index, const struct key_run *run,
                                        struct key_entry *to)
{
    size_t length = entry_place(run, run->count);
    uint8_t *bytes = malloc(length);
    uint32_t next = 0;
    bool is_valid;

    if (bytes == NULL)
        return PST_NOMEM;
    is_valid = read_index_bytes(index, bytes, length, run->file_position);
    for (uint32_t i = 0; is_valid && i < 1u << bucket_bits(run->count); i++) {
        const uint8_t *bucket = bytes + RUN_HEADER_BYTES + (size_t)i * BUCKET_BYTES;

        is_valid = load_be32(bucket) == next && bucket_is_within(run, bucket) &&
                   bucket_crc(run, i, bucket, bytes + entry_place(run, next)) == load_be32(bucket + 8);
        next += load_be32(bucket + 4);
    }
    is_valid = is_valid && next == run->count;
    for (const uint8_t *entry = bytes + entry_place(run, 0); is_valid && entry < bytes + length;
         entry += ENTRY_BYTES)
        *to++ = (struct key_entry){.hash = load_be32(entry), .position = load_be32(entry + 4)};
    free(bytes);
    return is_valid ? PST_OK : PST_CORRUPT;
}

/* ---- writing ---- */

static void encode_run_header(const struct key_index *index, struct key_run *run, uint8_t *to)
{
    store_be32(to, RUN_MAGIC);
    store_be32(to + 4, index->fields_hash);
    store_be32(to + 8, run->from);
    store_be32(to + 12, run->to);
    store_be64(to + 16, (uint64_t)run->end_offset);
    store_be32(to + 24, run->last_position);
    store_be32(to + 28, run->last_crc);
    store_be32(to + 32, (uint32_t)run->last_epoch);
    store_be32(to + 36, run->count);
    run->crc = crc32c(0, to, RUN_HEADER_BYTES - 4);
    store_be32(to + 40, run->crc);
}

/* A stable counting sort, so the positions of one hash stay ascending. `to` is zeroed and has the header. */
static void encode_run_buckets(const struct key_run *run, const struct key_entry *entries, uint8_t *to)
{
    unsigned bits = bucket_bits(run->count);
    uint8_t *buckets = to + RUN_HEADER_BYTES;
    uint8_t *body = to + entry_place(run, 0);
    uint32_t end = 0;

    for (uint32_t i = 0; i < run->count; i++) {
        uint8_t *count = buckets + (size_t)bucket_of_hash(entries[i].hash, bits) * BUCKET_BYTES + 4;

        store_be32(count, load_be32(count) + 1);
    }
    for (uint8_t *bucket = buckets; bucket < body; bucket += BUCKET_BYTES) {
        end += load_be32(bucket + 4);
        store_be32(bucket, end);
    }
    for (uint32_t i = run->count; i-- > 0;) { /* fills each bucket from its end */
        uint8_t *bucket = buckets + (size_t)bucket_of_hash(entries[i].hash, bits) * BUCKET_BYTES;
        uint32_t at = load_be32(bucket) - 1;

        store_be32(bucket, at);
        store_be32(body + (size_t)at * ENTRY_BYTES, entries[i].hash);
        store_be32(body + (size_t)at * ENTRY_BYTES + 4, entries[i].position);
    }
    for (uint32_t i = 0; i < 1u << bits; i++) {
        uint8_t *bucket = buckets + (size_t)i * BUCKET_BYTES;

        store_be32(bucket + 8, bucket_crc(run, i, bucket, body + (size_t)load_be32(bucket) * ENTRY_BYTES));
    }
}

/* The header is written last, so that neither a reader nor a kill finds a run that is not whole. */
static enum pst_status write_run(struct key_index *index, struct key_run *run,
                                 const struct key_entry *entries)
{
    size_t length = entry_place(run, run->count);
    enum pst_status status;
    uint8_t *bytes;

    if (index->fd < 0)
        index->fd = index->files->open(index->path, O_RDWR | O_CREAT, 0644);
    if (index->fd < 0 || index->files->ftruncate(index->fd, run->file_position) != 0)
        return pst_status_of_errno(errno);
    bytes = calloc(1, length);
    if (bytes == NULL)
        return PST_NOMEM;
    encode_run_header(index, run, bytes);
    encode_run_buckets(run, entries, bytes);
    status = file_write_all(index->files, index->fd, bytes + RUN_HEADER_BYTES, length - RUN_HEADER_BYTES,
                            run->file_position + RUN_HEADER_BYTES);
    if (status == PST_OK)
        status = file_write_all(index->files, index->fd, bytes, RUN_HEADER_BYTES, run->file_position);
    if (status != PST_OK)
        (void)index->files->ftruncate(index->fd, run->file_position); /* gives the space back */
    free(bytes);
    return status;
}

/* An entry is rewritten only into a run that is half as large again, and so a logarithmic number of times.
 * Runs of a few entries are always merged, because that costs less than reading their headers. */
static bool should_merge(uint32_t earlier_count, uint32_t count)
{
    return earlier_count <= 2 * count + BUCKET_ENTRIES && earlier_count + count <= KEY_RUN_ENTRIES;
}

enum pst_status key_index_append(struct key_index *index, struct key_run run, const struct buf *entries)
{
    size_t count, kept;
    const struct key_run *runs = key_index_runs(index, &count);
    enum pst_status status = PST_OK;
    struct key_entry *all, *next;

    run.count = (uint32_t)(entries->length / sizeof *all);
    for (kept = count; kept > 0 && should_merge(runs[kept - 1].count, run.count); kept--) {
        run.count += runs[kept - 1].count;
        run.from = runs[kept - 1].from;
    }
    run.file_position = kept == 0 ? 0
                                  : runs[kept - 1].file_position +
                                        (int64_t)entry_place(&runs[kept - 1], runs[kept - 1].count);
    all = next = malloc(((size_t)run.count + 1) * sizeof *all);
    if (all == NULL)
        return PST_NOMEM;
    for (size_t i = kept; i < count && status == PST_OK; next += runs[i++].count)
        status = load_run_entries(index, &runs[i], next);
    if (status == PST_OK && entries->length > 0)
        memcpy(next, entries->at, entries->length);
    if (status == PST_OK)
        status = write_run(index, &run, all);
    else if (status == PST_CORRUPT) /* the next appends cover these batches again */
        status =
            index->files->ftruncate(index->fd, run.file_position) == 0 ? PST_OK : pst_status_of_errno(errno);
    free(all);
    return status;
}
