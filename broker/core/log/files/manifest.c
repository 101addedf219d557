#include "broker/core/log/files/manifest.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/text_line.h"
#include "common/crc32c.h"

#include <inttypes.h>
#include <stdlib.h>

#define MANIFEST_BYTES_MAX (256u << 20)
#define ENTRY_BYTES_MIN    8

static bool parse_entry_end(struct str line, struct manifest_entry *ret)
{
    struct str rest = line;
    struct str more;

    if (!text_word_next(&rest, &more))
        return true;
    return text_number_next(&line, 1, INT64_MAX, &ret->end_offset) &&
           text_number_next(&line, 0, UINT32_MAX, &ret->last_crc) && !text_word_next(&line, &more);
}

static bool parse_manifest_entry(struct str *rest, int64_t previous_offset, struct manifest_entry *ret)
{
    struct str line;

    return text_line_next(rest, &line) &&
           text_number_next(&line, previous_offset + 1, INT64_MAX - 1, &ret->base_offset) &&
           text_number_next(&line, 0, INT32_MAX, &ret->size_bytes) &&
           text_number_next(&line, 0, INT32_MAX, &ret->aborted_count) &&
           text_number_next(&line, -1, INT64_MAX - 1, &ret->damaged_offset) && parse_entry_end(line, ret);
}

/* Parses the entries and the CRC. `rest` is the end of `text`. */
static bool parse_manifest_body(struct str text, struct str rest, struct manifest *manifest)
{
    int64_t previous_offset = -1;
    int64_t stored_crc;

    for (unsigned i = 0; i < manifest->count; i++) {
        if (!parse_manifest_entry(&rest, previous_offset, &manifest->entries[i]))
            return false;
        previous_offset = manifest->entries[i].base_offset;
    }
    manifest->crc = crc32c(0, text.at, text.length - rest.length);
    return text_line_number(&rest, 0, UINT32_MAX, &stored_crc) && stored_crc == manifest->crc &&
           rest.length == 0;
}

enum pst_status manifest_parse(struct str text, struct manifest *ret)
{
    struct manifest manifest = {0};
    struct str rest = text;
    int64_t version, count;

    if (!text_line_number(&rest, 0, 1, &version) ||
        !text_line_number(&rest, 0, INT64_MAX - 1, &manifest.start_offset) ||
        (version == 1 && !text_line_number(&rest, 0, manifest.start_offset, &manifest.remote_start)) ||
        !text_line_number(&rest, 1, (int64_t)(text.length / ENTRY_BYTES_MIN), &count))
        return PST_CORRUPT;
    manifest.has_remote_start = version == 1;
    manifest.count = (unsigned)count;
    manifest.entries = calloc(manifest.count, sizeof *manifest.entries);
    if (manifest.entries == NULL)
        return PST_NOMEM;
    if (!parse_manifest_body(text, rest, &manifest)) {
        free(manifest.entries);
        return PST_CORRUPT;
    }
    *ret = manifest;
    return PST_OK;
}

enum pst_status manifest_load(const char *dir_path, struct manifest *ret)
{
    char *text;
    size_t length;
    enum pst_status status =
        text_file_load(dir_path, MANIFEST_FILE, MANIFEST_BYTES_MAX, &text, &length, NULL);

    if (status != PST_OK)
        return status;
    status = manifest_parse(str_of_bytes(text, length), ret);
    free(text);
    return status;
}

void manifest_encode(struct manifest *manifest, struct buf *to)
{
    buf_init(to, MANIFEST_BYTES_MAX);
    buf_printf(to, "%d\n%" PRId64 "\n", manifest->has_remote_start ? 1 : 0, manifest->start_offset);
    if (manifest->has_remote_start)
        buf_printf(to, "%" PRId64 "\n", manifest->remote_start);
    buf_printf(to, "%u\n", manifest->count);
    for (unsigned i = 0; i < manifest->count; i++) {
        const struct manifest_entry *entry = &manifest->entries[i];

        buf_printf(to, "%" PRId64 " %" PRId64 " %" PRId64 " %" PRId64, entry->base_offset, entry->size_bytes,
                   entry->aborted_count, entry->damaged_offset);
        if (entry->end_offset > 0)
            buf_printf(to, " %" PRId64 " %" PRId64, entry->end_offset, entry->last_crc);
        buf_append_text(to, "\n");
    }
    manifest->crc = to->status == PST_OK ? crc32c(0, to->at, to->length) : 0;
    buf_printf(to, "%" PRIu32 "\n", manifest->crc);
}
