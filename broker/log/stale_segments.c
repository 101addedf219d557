#include "broker/log/stale_segments.h"

#include "broker/log/files/segment_gap.h"
#include "broker/log/files/segment_reader.h"
#include "broker/log/log_internal.h"
#include "common/os/logger.h"

#include <errno.h>
#include <stdlib.h>

/* The indexes go first, because a repair would trust them. */
static enum pst_status remove_stale_segment(struct log *log, unsigned index)
{
    struct segment *segment = log->segments[index];
    char *kept = segment_kept_path(log->path, segment->base_offset);
    enum pst_status status = kept == NULL ? PST_NOMEM : PST_OK;

    for (unsigned i = 0; i + 1 < SEGMENT_FILE_COUNT && status == PST_OK; i++) {
        char *path = segment_file_path(log->path, segment->base_offset, segment_suffixes[i]);

        if (path == NULL || (log->env.files->unlink(path) != 0 && errno != ENOENT))
            status = pst_status_of_errno(errno);
        free(path);
    }
    if (status == PST_OK && log->env.files->rename(segment->path, kept) != 0)
        status = pst_status_of_errno(errno);
    if (status == PST_OK) {
        LOG_ERROR("log.segment.stale",
                  "file=%s kept_as=%s reason=\"the file is from another state of the log, such as a backup\"",
                  segment->path, kept);
        log->segment_count--;
        memmove(log->segments + index, log->segments + index + 1,
                (log->segment_count - index) * sizeof(struct segment *));
        segment_unref(segment);
        status = file_sync_dir(log->env.files, log->path);
    }
    free(kept);
    return status;
}

static bool has_intact_batch_at(struct segment *segment, int64_t position)
{
    struct record_batch_info batch;
    struct segment_reader reader;
    const uint8_t *bytes;
    bool is_intact;

    segment_reader_init(&reader, RECORD_BATCH_HEADER_BYTES);
    segment_reader_start(&reader, segment, position, segment->size_bytes);
    is_intact = segment_reader_next(&reader, &batch, &bytes) == PST_OK;
    segment_reader_free(&reader);
    segment_close_files(segment);
    return is_intact;
}

/* Whether the segments [index, after) follow each other without a gap, up to end_offset. */
static bool cover_offsets(const struct log *log, unsigned index, unsigned after, int64_t end_offset)
{
    for (unsigned i = index; i < after; i++) {
        int64_t wanted = i + 1 < after ? log->segments[i + 1]->base_offset : end_offset;

        if (segment_read_end(log->path, log->segments[i], NULL).offset < wanted)
            return false;
    }
    return true;
}

/* The segments [index, after) lie within the offsets of `entry`. Returns the index of the first stale one, or
 * `after`. A file that is merely damaged or cut short is not stale, because the rest of it is good. */
static unsigned first_stale(const struct log *log, unsigned index, unsigned after,
                            const struct manifest_entry *entry, bool is_clean)
{
    struct segment *segment = log->segments[index];
    int64_t position = 0;
    struct segment_end end = segment_read_end(log->path, segment, &position);

    if (end.offset == 0)
        return after;
    if (segment->size_bytes == entry->size_bytes && end.crc == entry->last_crc)
        return index + 1;
    if (!has_intact_batch_at(segment, position))
        return after;
    if (segment->size_bytes == entry->size_bytes && end.offset == entry->end_offset)
        return index;
    if (end.offset > entry->end_offset || (segment->size_bytes < entry->size_bytes && index + 1 == after))
        return after;
    /* A copy of a running broker can have all files from before a compaction, and the manifest from after. */
    return !is_clean && cover_offsets(log, index, after, entry->end_offset) ? after : index;
}

enum pst_status log_remove_stale_segments(struct log *log, const struct manifest *manifest,
                                          const struct log_opening *opening)
{
    bool is_compacted = log->config.compact || opening->cleaner_checkpoint > 0;
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i + 1 < manifest->count && status == PST_OK; i++) {
        const struct manifest_entry *entry = &manifest->entries[i];
        unsigned index = log_segment_index(log, entry->base_offset);
        unsigned after = log_segment_index(log, entry->end_offset - 1) + 1;
        unsigned first;

        if (entry->end_offset <= entry->base_offset || entry->end_offset > entry[1].base_offset ||
            after >= log->segment_count || log->segments[index]->base_offset != entry->base_offset)
            continue;
        /* Without compaction a segment only grows, so the start need not read thousands of files. */
        if (!is_compacted && index + 1 == after && log->segments[index]->size_bytes == entry->size_bytes)
            continue;
        first = first_stale(log, index, after, entry, opening->clean);
        while (after > first && status == PST_OK)
            status = remove_stale_segment(log, --after);
    }
    return status;
}
