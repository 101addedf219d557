/* Dumps and checks the record batches of a segment or a metadata snapshot. */
#include "broker/core/log/files/tier_object.h"
#include "broker/tools/dump/dump.h"
#include "client/cli/core/json_line.h"
#include "common/array.h"
#include "common/minmax.h"

#include <stdlib.h>
#include <string.h>

/* The limit on one decompressed batch, far above what any broker accepts. */
#define INFLATED_MAX ((size_t)1 << 30)

struct batch_scan {
    struct dump *dump;
    FILE *file;
    int64_t position; /* of the current batch */
    int64_t file_bytes;
    uint8_t *bytes; /* the current batch */
    size_t capacity;
    int64_t next_offset; /* the lowest offset the next batch may have */
    int64_t shown;
};

static void print_batch_text(const struct batch_scan *scan, const struct record_batch_info *info)
{
    printf("batch offset %lld-%lld  records %d  position %lld  size %u  time %lld  codec %s  epoch %d",
           (long long)info->base_offset, (long long)info->last_offset, info->record_count,
           (long long)scan->position, info->size_bytes, (long long)info->max_timestamp_ms,
           compress_name((enum compress_codec)(info->attributes & RECORD_BATCH_CODEC_MASK)),
           info->leader_epoch);
    if (info->producer_id != NO_PRODUCER_ID)
        printf("  producer %lld/%d  sequence %d", (long long)info->producer_id, info->producer_epoch,
               info->base_sequence);
    printf("%s%s%s%s\n", info->attributes & RECORD_BATCH_LOG_APPEND_TIME ? "  append-time" : "",
           info->attributes & RECORD_BATCH_TRANSACTIONAL ? "  transactional" : "",
           info->attributes & RECORD_BATCH_CONTROL ? "  control" : "",
           info->attributes & RECORD_BATCH_DELETE_HORIZON ? "  delete-horizon" : "");
}

static void print_batch_json(const struct batch_scan *scan, const struct record_batch_info *info)
{
    struct buf *json = json_line_begin();

    json_put_number(json, "baseOffset", info->base_offset);
    json_put_number(json, "lastOffset", info->last_offset);
    json_put_number(json, "records", info->record_count);
    json_put_number(json, "position", scan->position);
    json_put_number(json, "size", info->size_bytes);
    json_put_number(json, "baseTimestamp", info->base_timestamp_ms);
    json_put_number(json, "maxTimestamp", info->max_timestamp_ms);
    json_put_text(json, "compression",
                  str_of(compress_name((enum compress_codec)(info->attributes & RECORD_BATCH_CODEC_MASK))));
    json_put_number(json, "leaderEpoch", info->leader_epoch);
    json_put_number(json, "producerId", info->producer_id);
    json_put_number(json, "producerEpoch", info->producer_epoch);
    json_put_number(json, "baseSequence", info->base_sequence);
    json_put_bool(json, "appendTime", (info->attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0);
    json_put_bool(json, "transactional", (info->attributes & RECORD_BATCH_TRANSACTIONAL) != 0);
    json_put_bool(json, "control", (info->attributes & RECORD_BATCH_CONTROL) != 0);
    json_put_number(json, "crc", info->crc);
    json_line_end(stdout);
}

static void walk_records(struct batch_scan *scan, const struct record_batch_info *info)
{
    struct record_walker *walker;
    struct record record;
    enum pst_status status = record_walker_open(scan->bytes, info->size_bytes, INFLATED_MAX, &walker);

    if (status != PST_OK) {
        dump_problem(scan->dump, scan->position, "cannot decompress the records: %s",
                     pst_status_text(status));
        return;
    }
    while ((status = record_walker_next(walker, &record)) == PST_OK) {
        if (record.offset < scan->dump->from_offset)
            continue;
        if (scan->dump->export.is_on)
            export_record(scan->dump, &record);
        else if (scan->dump->records && !scan->dump->problems)
            dump_record(scan->dump, info, &record);
    }
    if (status != PST_EOF)
        dump_problem(scan->dump, scan->position, "malformed records: %s", pst_status_text(status));
    record_walker_close(walker);
}

static void show_batch(struct batch_scan *scan, const struct record_batch_info *info)
{
    struct dump *dump = scan->dump;

    if (!record_batch_crc_matches(scan->bytes, info->size_bytes)) {
        dump_problem(dump, scan->position, "batch of offset %lld: the CRC does not match",
                     (long long)info->base_offset);
        return;
    }
    if (info->base_offset < scan->next_offset)
        dump_problem(dump, scan->position, "batch of offset %lld, expected more than %lld",
                     (long long)info->base_offset, (long long)scan->next_offset - 1);
    scan->next_offset = info->last_offset + 1;
    if (info->last_offset < dump->from_offset)
        return;
    if (dump->export.is_on && !export_wants_batch(dump, scan->bytes, info))
        return;
    scan->shown++;
    if (!dump->problems && dump->cli.json)
        print_batch_json(scan, info);
    else if (!dump->problems)
        print_batch_text(scan, info);
    walk_records(scan, info);
}

/* Returns whether the file has only zeros from the current position on. */
static bool is_preallocated_space(struct batch_scan *scan)
{
    uint8_t block[65536];
    size_t length, left = (size_t)(scan->file_bytes - scan->position);

    if (fseeko(scan->file, scan->position, SEEK_SET) != 0)
        return false;
    while ((length = fread(block, 1, min_size(left, sizeof block), scan->file)) > 0) {
        left -= length;
        for (size_t i = 0; i < length; i++) {
            if (block[i] != 0)
                return false;
        }
    }
    return true;
}

/* Reports what follows the last batch: space that a running or killed broker preallocated, or a torn
 * batch. */
static void show_tail(struct batch_scan *scan, const char *why)
{
    int64_t left = scan->file_bytes - scan->position;

    if (left > 0 && is_preallocated_space(scan)) {
        if (!scan->dump->problems && !scan->dump->cli.json)
            printf("%lld bytes of preallocated space\n", (long long)left);
    } else if (left > 0) {
        dump_problem(scan->dump, scan->position, "%lld bytes are not a batch: %s", (long long)left, why);
    }
}

/* Reads the batch at the current position. Returns NULL on success, or else the reason. */
static const char *read_dump_batch(struct batch_scan *scan, struct record_batch_info *ret)
{
    uint8_t header[RECORD_BATCH_HEADER_BYTES];
    enum pst_status status;

    if (fread(header, 1, sizeof header, scan->file) < sizeof header)
        return "too short for a header";
    status = record_batch_read_header(header, sizeof header, ret);
    if (status == PST_UNSUPPORTED)
        return "magic is not 2";
    if (status != PST_OK)
        return pst_status_text(status);
    if (ret->size_bytes > scan->file_bytes - scan->position)
        return "the batch is longer than the rest of the file";
    if (!ARRAY_RESERVE(scan->bytes, scan->capacity, ret->size_bytes))
        return "out of memory";
    memcpy(scan->bytes, header, sizeof header);
    if (fread(scan->bytes + sizeof header, 1, ret->size_bytes - sizeof header, scan->file) <
        ret->size_bytes - sizeof header)
        return "cannot be read";
    return NULL;
}

/* An object of tiered storage has a tail after its batches, which `penstock bucket verify` checks. */
static void leave_out_object_tail(struct batch_scan *scan)
{
    const char *slash = strrchr(scan->dump->path, '/');
    struct tier_object object;

    if (tier_object_parse(str_of(slash == NULL ? scan->dump->path : slash + 1), &object) &&
        object.size_bytes == scan->file_bytes)
        scan->file_bytes = object.log_bytes;
}

bool dump_batches(struct dump *dump, FILE *file)
{
    struct batch_scan scan = {.dump = dump, .file = file};
    bool is_segment = strcmp(dump->path + strlen(dump->path) - strlen(".log"), ".log") == 0;
    struct record_batch_info info;
    const char *why = NULL;

    if (fseeko(file, 0, SEEK_END) != 0 || (scan.file_bytes = ftello(file)) < 0 ||
        fseeko(file, 0, SEEK_SET) != 0) {
        cli_error(&dump->cli, "%s: cannot be read", dump->path);
        return false;
    }
    leave_out_object_tail(&scan);
    if (dump->end_position >= 0 && dump->end_position < scan.file_bytes)
        scan.file_bytes = dump->end_position;
    if (is_segment && dump->verify) { /* the name gives the base offset, and segments must not overlap */
        int64_t base_offset = base_offset_of(dump->path);

        if (base_offset < dump->next_offset)
            dump_problem(dump, 0, "the segment overlaps the previous one, which ends at offset %lld",
                         (long long)dump->next_offset - 1);
        scan.next_offset = base_offset;
    }
    while (scan.position < scan.file_bytes && (dump->count_max < 0 || scan.shown < dump->count_max)) {
        why = read_dump_batch(&scan, &info);
        if (why != NULL)
            break;
        show_batch(&scan, &info);
        scan.position += info.size_bytes;
        dump->bytes += info.size_bytes;
        cli_progress_show(&dump->progress, dump->file_count, dump->bytes, dump->bytes, dump->bytes_total);
    }
    if (is_segment)
        dump->next_offset = scan.next_offset;
    if (why != NULL)
        show_tail(&scan, why);
    free(scan.bytes);
    return true;
}
