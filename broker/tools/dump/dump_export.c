/* penstock dump --export: prints the records of segments in the form that `penstock produce -J` reads.
 *
 * The segments of a folder are read twice. The first pass collects the markers, which say whether the
 * records of a transaction count. */
#include "broker/tools/dump/dump.h"
#include "client/cli/core/json_line.h"
#include "common/array.h"
#include "common/bisect.h"
#include "common/utf8.h"
#include "protocol/txn_marker.h"

#include <stdlib.h>
#include <string.h>

struct export_marker {
    int64_t producer_id;
    int64_t offset;
    bool commit;
};

static int by_producer_and_offset(const void *a, const void *b)
{
    const struct export_marker *left = a;
    const struct export_marker *right = b;

    if (left->producer_id != right->producer_id)
        return left->producer_id < right->producer_id ? -1 : 1;
    return (left->offset > right->offset) - (left->offset < right->offset);
}

/* Returns N for a path that ends in "TOPIC-N" or "TOPIC-N.ID-stray", and otherwise -1. */
static int32_t partition_of_folder(const char *path)
{
    struct str name = str_of(path);
    size_t digits = 0;
    int64_t partition;

    while (name.length > 0 && name.at[name.length - 1] == '/')
        name.length--;
    if (name.length > 6 && memcmp(name.at + name.length - 6, "-stray", 6) == 0) {
        const char *dot = memrchr(name.at, '.', name.length);

        name.length = dot == NULL ? 0 : (size_t)(dot - name.at);
    }
    while (digits < name.length && name.at[name.length - 1 - digits] != '-')
        digits++;
    if (digits == name.length ||
        !str_parse_i64(str_of_bytes(name.at + name.length - digits, digits), &partition))
        return -1;
    return partition >= 0 && partition <= INT32_MAX ? (int32_t)partition : -1;
}

void export_begin(struct dump *dump, const char *path)
{
    dump->export.is_first_pass = true;
    dump->export.marker_count = 0;
    dump->export.partition = partition_of_folder(path);
}

void export_begin_printing(struct dump *dump)
{
    struct dump_export *export = &dump->export;

    export->is_first_pass = false;
    if (export->marker_count > 0)
        qsort(export->markers, export->marker_count, sizeof *export->markers, by_producer_and_offset);
}

static void note_export_marker(struct dump_export *export, const uint8_t *bytes,
                               const struct record_batch_info *batch)
{
    struct txn_marker marker;

    if (batch->record_count == 0 || !txn_marker_read(bytes, batch->size_bytes, &marker))
        return;
    if (!ARRAY_RESERVE(export->markers, export->marker_capacity, export->marker_count + 1)) {
        export->lacks_memory = true;
        return;
    }
    export->markers[export->marker_count++] = (struct export_marker){
        .producer_id = batch->producer_id, .offset = batch->base_offset, .commit = marker.commit};
}

/* Returns the marker that ends the batch's transaction, or NULL. */
static const struct export_marker *marker_after(const struct dump_export *export,
                                                const struct record_batch_info *batch)
{
    const struct export_marker key = {.producer_id = batch->producer_id, .offset = batch->last_offset};
    size_t at;

    BISECT(at, export->marker_count, by_producer_and_offset(&export->markers[at], &key) <= 0);
    if (at == export->marker_count || export->markers[at].producer_id != batch->producer_id)
        return NULL;
    return &export->markers[at];
}

bool export_wants_batch(struct dump *dump, const uint8_t *bytes, const struct record_batch_info *batch)
{
    struct dump_export *export = &dump->export;
    bool is_control = (batch->attributes & RECORD_BATCH_CONTROL) != 0;
    const struct export_marker *marker;

    if (export->is_first_pass && is_control)
        note_export_marker(export, bytes, batch);
    if (export->is_first_pass || is_control || export->lacks_memory)
        return false;
    if ((batch->attributes & RECORD_BATCH_TRANSACTIONAL) == 0)
        return true;
    marker = marker_after(export, batch);
    if (marker == NULL && !export->includes_open)
        export->open_count += batch->record_count;
    return marker == NULL ? export->includes_open : marker->commit;
}

/* Returns whether the text has kept every byte. */
static bool put_header_list(struct buf *json, const char *name, struct str rest,
                            void (*put)(struct buf *json, const char *name, struct str text))
{
    struct record_header header;
    bool is_text = true;

    json_open(json, name, '[');
    while (record_header_next(&rest, &header)) {
        put(json, NULL, header.key);
        put(json, NULL, header.value);
        is_text = is_text && utf8_is_valid(header.key) && utf8_is_valid(header.value);
    }
    json_close(json, ']');
    return is_text;
}

void export_record(const struct dump *dump, const struct record *record)
{
    struct buf *json = json_line_begin();

    if (dump->export.partition >= 0)
        json_put_number(json, "partition", dump->export.partition);
    json_put_number(json, "offset", record->offset);
    if (record->timestamp_ms >= 0)
        json_put_number(json, "ts", record->timestamp_ms);
    if (!put_header_list(json, "headers", record->raw_headers, json_put_text))
        put_header_list(json, "headers_base64", record->raw_headers, json_put_base64);
    json_put_lossless(json, "key", record->key);
    json_put_lossless(json, "payload", record->value);
    json_line_end(stdout);
}

bool export_end(struct dump *dump)
{
    struct dump_export *export = &dump->export;

    free(export->markers);
    if (export->lacks_memory)
        cli_error(&dump->cli, "out of memory for the transaction markers");
    if (export->open_count > 0 && !dump->cli.quiet)
        cli_error(&dump->cli,
                  "left out %lld records whose transactions have no marker in these files; "
                  "--open-transactions includes them",
                  (long long)export->open_count);
    return !export->lacks_memory;
}
