#include "broker/core/log/log_manifest.h"

#include "broker/core/log/damage.h"
#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/segment_gap.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/text_line.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_start.h"
#include "broker/core/log/summary.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* ---- saving ---- */

static struct manifest_entry entry_of_segment(const struct segment *segment)
{
    return (struct manifest_entry){.base_offset = segment->base_offset,
                                   .size_bytes = segment->size_bytes,
                                   .aborted_count = segment_aborted_count(segment),
                                   .damaged_offset = segment->damage.last_offset,
                                   .end_offset = segment->end.offset,
                                   .last_crc = segment->end.crc};
}

static void lower_entry(struct manifest_entry *entry, const struct segment *replacement)
{
    struct manifest_entry other = entry_of_segment(replacement);

    entry->end_offset = 0;
    entry->size_bytes = min_i64(entry->size_bytes, other.size_bytes);
    entry->aborted_count = min_i64(entry->aborted_count, other.aborted_count);
}

/* Reads the last batch header of each segment that was sealed or replaced since the last save. The caller
 * holds files_lock, which keeps the segments in the list. */
static void read_new_ends(struct log *log)
{
    int64_t recovery_point = log_offsets(log).recovery_point;

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = 0; i + 1 < log->segment_count && log->segments[i + 1]->base_offset <= recovery_point;
         i++) {
        struct segment *segment = log->segments[i];

        if (segment->end.is_read || segment->incomplete)
            continue;
        pthread_mutex_unlock(&log->state_lock);
        segment->end = segment_read_end(log->path, segment, NULL);
        pthread_mutex_lock(&log->state_lock);
    }
    pthread_mutex_unlock(&log->state_lock);
}

/* Lists the segments below the recovery point, and the one after them. Returns false if closed segments are
 * left out. The caller holds state_lock. */
static bool list_sealed(const struct log *log, const struct segment *replacement, unsigned replaced_count,
                        struct manifest *to)
{
    struct log_offsets offsets = log_offsets(log);

    to->start_offset = offsets.local_start;
    to->has_remote_start = log->remote.start >= 0;
    to->remote_start = offsets.start;
    for (unsigned i = 0, next;; i = next) {
        const struct segment *segment = log->segments[i];
        bool is_replaced = replacement != NULL && segment->base_offset == replacement->base_offset;
        struct manifest_entry *entry = &to->entries[to->count++];

        next = i + (is_replaced ? replaced_count : 1);
        if (next >= log->segment_count || log->segments[next]->base_offset > offsets.recovery_point) {
            *entry = (struct manifest_entry){.base_offset = segment->base_offset,
                                             .damaged_offset = segment->damage.last_offset};
            return next >= log->segment_count;
        }
        *entry = entry_of_segment(segment);
        if (is_replaced)
            lower_entry(entry, replacement);
    }
}

/* `is_urgent` means that the old manifest is about to become untrue. */
static enum pst_status write_manifest(struct log *log, struct manifest *manifest, bool is_urgent)
{
    enum pst_status status;
    struct buf text;
    bool is_needed = log->manifest.exists || manifest->count > 1 || manifest->start_offset > 0 ||
                     manifest->has_remote_start || manifest->entries[0].damaged_offset >= 0;

    if (!is_needed) /* thousands of small partitions need no file */
        return PST_OK;
    manifest_encode(manifest, &text);
    status = text.status;
    if (status == PST_OK && (!log->manifest.exists || manifest->crc != log->manifest.crc))
        status = is_urgent ? text_file_force(log->env.files, log->path, MANIFEST_FILE, buf_view(&text))
                           : text_file_save(log->env.files, log->path, MANIFEST_FILE, &text);
    buf_free(&text);
    if (status == PST_OK) {
        log->manifest.exists = true;
        log->manifest.crc = manifest->crc;
        log->manifest.saved_start = manifest->remote_start;
    }
    return status;
}

static enum pst_status try_to_save(struct log *log, const struct segment *replacement, unsigned count,
                                   bool is_urgent)
{
    struct manifest manifest = {0};
    enum pst_status status = PST_NOMEM;
    enum pst_status remote_status = log_save_remote_start(log);
    bool is_whole = false;

    ASSERT(log_may_finish(log, LOG_SAVE));
    if (remote_status == PST_IO)
        return PST_IO;
    atomic_store(&log->manifest.is_stale, false);
    read_new_ends(log);
    if (log_save_summaries(log) != PST_OK)
        return PST_IO;
    pthread_mutex_lock(&log->state_lock);
    manifest.entries = malloc(log->segment_count * sizeof *manifest.entries);
    if (manifest.entries != NULL)
        is_whole = list_sealed(log, replacement, count, &manifest);
    pthread_mutex_unlock(&log->state_lock);
    if (manifest.entries != NULL)
        status = write_manifest(log, &manifest, is_urgent);
    free(manifest.entries);
    if (status != PST_OK || remote_status != PST_OK || !is_whole || replacement != NULL)
        atomic_store(&log->manifest.is_stale, true);
    return status;
}

enum pst_status log_remove_manifest(struct log *log)
{
    enum pst_status status = text_file_remove(log->env.files, log->path, MANIFEST_FILE);

    atomic_store(&log->manifest.is_stale, true);
    log->manifest.exists = false;
    log->manifest.saved_start = 0;
    if (status == PST_OK)
        return PST_OK;
    log_fail(log, "removing the manifest", status);
    return PST_OFFLINE;
}

enum pst_status log_save_manifest_for(struct log *log, const struct segment *replacement, unsigned count)
{
    enum pst_status status = log_is_offline(log) ? PST_OFFLINE : try_to_save(log, replacement, count, true);

    if (status == PST_OK || status == PST_OFFLINE)
        return status;
    /* Without a descriptor the removal cannot be synced, so the log would go offline without its start. */
    if (status != PST_IO && (log->remote.start < 0 || log->remote.has_file) &&
        (status != PST_NOMEM || file_sync_dir(log->env.files, log->path) == PST_OK))
        return log_remove_manifest(log);
    if (status == PST_NOMEM && replacement != NULL) /* nothing has changed yet, so the caller can give up */
        return status;
    log_fail(log, "saving the manifest", status);
    return PST_OFFLINE;
}

bool log_try_save_manifest(struct log *log)
{
    enum pst_status status = try_to_save(log, NULL, 0, true);

    if (status == PST_IO)
        log_fail(log, "saving the manifest", status);
    return status == PST_OK;
}

enum pst_status log_save_manifest(struct log *log)
{
    return log_save_manifest_for(log, NULL, 0);
}

/* Returns the offset below which all segments are sealed. */
static int64_t sealed_end_offset(struct log *log)
{
    int64_t end;

    pthread_mutex_lock(&log->state_lock);
    end = log->unsealed_from == INT64_MAX ? log_active(log)->base_offset : log->unsealed_from;
    pthread_mutex_unlock(&log->state_lock);
    return end;
}

void log_refresh_manifest(struct log *log)
{
    enum pst_status status;

    if (!log->manifest.is_stale || !log_may(log, LOG_SAVE))
        return;
    /* Until the gap is on the disk, the stored start may be the only evidence of the lost offsets. */
    if (log_is_in(log, LOG_SHORT) && log->start_offset < log->end.stored_start)
        return;
    log_flush_sealed(log, sealed_end_offset(log)); /* recovery seals segments without a flush */
    pthread_mutex_lock(&log->files_lock);
    status = log_may(log, LOG_SAVE) ? try_to_save(log, NULL, 0, false) : PST_OK;
    pthread_mutex_unlock(&log->files_lock);
    if (status == PST_IO) /* after other errors the old manifest is still true */
        log_fail(log, "saving the manifest", status);
}

/* ---- missing and shortened files ---- */

/* `size_bytes` is that of the file, or -1 if there is none. */
static void note_incomplete(struct log *log, struct segment *segment, int64_t size_bytes)
{
    int64_t end_offset = -1;

    pthread_mutex_lock(&log->state_lock);
    if (!segment->incomplete)
        end_offset = log_end_of_segment(log, log_segment_index(log, segment->base_offset));
    segment->incomplete = true;
    segment->missing = size_bytes < 0;
    pthread_mutex_unlock(&log->state_lock);
    if (end_offset < 0)
        return;
    LOG_ERROR("log.damaged",
              "file=%s reason=\"%s\" first_offset=%" PRId64 " end_offset=%" PRId64 LOG_DAMAGE_HELP,
              segment->path, size_bytes < 0 ? "the file is missing" : "the file has lost its end",
              segment->base_offset, end_offset);
    log_mark_damage(log, segment, segment->base_offset,
                    end_offset > segment->base_offset ? end_offset - 1 : end_offset);
}

bool log_check_file(struct log *log, struct segment *segment)
{
    int64_t size_bytes = segment->size_bytes; /* first, because the active segment grows */
    struct stat info;

    if (stat(segment->path, &info) != 0) {
        if (errno != ENOENT)
            return true;
        info.st_size = -1;
    }
    if (info.st_size < size_bytes)
        note_incomplete(log, segment, info.st_size);
    return info.st_size >= size_bytes;
}

void log_check_files(struct log *log)
{
    bool has_more = true;

    for (unsigned i = 0; has_more && log_may(log, LOG_SCAN); i++) {
        struct segment *segment;

        pthread_mutex_lock(&log->files_lock); /* keeps the segment in the list */
        pthread_mutex_lock(&log->state_lock);
        has_more = i < log->segment_count;
        segment = has_more ? log->segments[i] : NULL;
        pthread_mutex_unlock(&log->state_lock);
        if (segment != NULL && segment->size_bytes > 0)
            log_check_file(log, segment);
        pthread_mutex_unlock(&log->files_lock);
    }
}

bool log_find_incomplete(struct log *log, int64_t *offset, int64_t *ret_end_offset)
{
    bool is_found = false;

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = log_segment_index(log, *offset); i < log->segment_count && !is_found; i++) {
        is_found = log->segments[i]->incomplete && log->segments[i]->base_offset >= *offset;
        if (is_found) {
            *offset = log->segments[i]->base_offset;
            *ret_end_offset = log_end_of_segment(log, i);
        }
    }
    pthread_mutex_unlock(&log->state_lock);
    return is_found;
}

/* ---- stale files ----
 * Compaction merges segments under the first one's name, so an older file of that name looks intact, but has
 * old values and lacks offsets. */

/* The indexes go first, because a repair would trust them. */
static enum pst_status remove_stale_segment(struct log *log, unsigned index)
{
    struct segment *segment = log->segments[index];
    char *kept = segment_kept_path(log->path, segment->base_offset);
    enum pst_status status =
        kept == NULL ? PST_NOMEM : segment_unlink_files(log->path, segment, SEGMENT_FILE_COUNT - 1);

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
                            const struct manifest_entry *entry, const struct log_opening *opening)
{
    struct segment *segment = log->segments[index];
    int64_t position = 0;
    struct segment_end end = segment_read_end(log->path, segment, &position);

    if (end.offset == 0)
        return after;
    if (segment->size_bytes == entry->size_bytes && end.crc == entry->last_crc)
        return index + 1;
    if (!segment_has_intact_batch(segment, position))
        return after;
    if (segment->size_bytes == entry->size_bytes && end.offset == entry->end_offset)
        return index;
    if (end.offset > entry->end_offset)
        return after;
    /* The only file in this range is smaller than the manifest says, but ends with a whole batch. Damage
     * seldom leaves such an end. So if the file lacks offsets and the cleaner has reached the range, the file
     * is taken for one from before a compaction. */
    if (segment->size_bytes < entry->size_bytes && index + 1 == after)
        return end.offset < entry->end_offset && entry->base_offset < opening->cleaner_checkpoint ? index
                                                                                                  : after;
    /* A copy of a running broker can have all files from before a compaction, and the manifest from after. */
    return !opening->clean && cover_offsets(log, index, after, entry->end_offset) ? after : index;
}

/* Takes the stale files out of the log and renames them, so that their segments count as missing. */
static enum pst_status remove_stale_segments(struct log *log, const struct manifest *manifest,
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
        first = first_stale(log, index, after, entry, opening);
        while (after > first && status == PST_OK)
            status = remove_stale_segment(log, --after);
    }
    return status;
}

#define SKIPPED_START_FILE ".skipped-start"

void log_note_skipped_start(struct log *log, int64_t offset)
{
    struct buf text;

    buf_init(&text, 64);
    buf_printf(&text, "%" PRId64 "\n", offset);
    pthread_mutex_lock(&log->files_lock);
    if (!log_may(log, LOG_SAVE))
        buf_free(&text);
    else if (text_file_save(log->env.files, log->path, SKIPPED_START_FILE, &text) == PST_IO)
        log_fail(log, "saving " SKIPPED_START_FILE, PST_IO);
    pthread_mutex_unlock(&log->files_lock);
}

static enum pst_status remove_returned_segments(struct log *log, int64_t start_offset)
{
    enum pst_status status = PST_OK;
    int64_t skipped_to;
    struct str rest;
    size_t length;
    char *text;

    if (log->segments[0]->base_offset >= start_offset ||
        text_file_load(log->path, SKIPPED_START_FILE, 64, &text, &length, NULL) != PST_OK)
        return PST_OK;
    rest = str_of_bytes(text, length);
    if (!text_line_number(&rest, 0, INT64_MAX, &skipped_to))
        skipped_to = 0;
    free(text);
    while (status == PST_OK && log->segment_count > 1 && log->segments[0]->base_offset < skipped_to &&
           log->segments[1]->base_offset <= start_offset)
        status = remove_stale_segment(log, 0);
    return status;
}

/* ---- opening ---- */

/* Whether the segment's batches reach `end_offset`. A copy of a running broker's directory can have a
 * segment that was compacted after the manifest was copied. */
static bool reaches_offset(struct segment *segment, int64_t end_offset)
{
    struct record_batch_info batch = {.last_offset = -1};
    int64_t position = 0;

    if (segment->incomplete)
        return false;
    while (position < segment->size_bytes &&
           segment_read_header(segment, position, segment->size_bytes, true, &batch) == PST_OK)
        position += batch.size_bytes;
    segment_close_files(segment);
    return position == segment->size_bytes && batch.last_offset >= end_offset - 1;
}

/* Adds a segment without a file, in its place in the list. */
static enum pst_status insert_missing(struct log *log, int64_t base_offset, struct segment **ret)
{
    struct listed_segment listed = {.base_offset = base_offset, .has_txns = true};
    enum pst_status status =
        segment_new_listed(log->env.files, log->path, &listed, clock_wall_ms(log->env.clock), ret);

    if (status != PST_OK)
        return status;
    status = log_add_segment(log, *ret);
    if (status != PST_OK) {
        segment_unref(*ret);
        return status;
    }
    for (unsigned i = log->segment_count - 1; i > 0 && log->segments[i - 1]->base_offset > base_offset; i--) {
        log->segments[i] = log->segments[i - 1];
        log->segments[i - 1] = *ret;
    }
    (*ret)->sealed = true;
    return PST_OK;
}

/* Gives the segment the size that it should have, so that reads fail where bytes are missing. */
static void expect_bytes(struct log *log, struct segment *segment, const struct manifest_entry *entry,
                         int64_t file_bytes)
{
    atomic_store(&segment->size_bytes, entry->size_bytes > 0 ? entry->size_bytes : UNKNOWN_SEGMENT_BYTES);
    segment_forget_contents(segment);
    segment->txns_damaged = false; /* the repair rebuilds the index, once it has the markers */
    segment->aborted_expected = (unsigned)entry->aborted_count;
    note_incomplete(log, segment, file_bytes);
}

/* Handles a file that has all its bytes. A copy of a running broker's directory may have the file from before
 * its seal, with padding. A file is also longer than its entry if a compaction has replaced it. */
static enum pst_status settle_whole(struct segment *segment, const struct manifest_entry *entry)
{
    int64_t padding = segment->size_bytes > entry->size_bytes ? segment_find_padding(segment) : -1;
    enum pst_status status = PST_OK;

    if (padding >= entry->size_bytes) {
        atomic_store(&segment->size_bytes, padding);
        status = segment_trim(segment);
    }
    if (status == PST_OK && txn_index_count(segment->txns) < entry->aborted_count) {
        segment->txns_damaged = true;
        status = txn_index_clear(segment->txns);
        txn_index_set_checked(segment->txns, false);
    }
    segment_close_files(segment);
    return status;
}

/* Compares a segment before the last file with its entry. The segment should end at end_offset. */
static enum pst_status expect_segment(struct log *log, const struct manifest_entry *entry, bool is_sealed,
                                      int64_t end_offset)
{
    struct segment *segment = log->segments[log_segment_index(log, entry->base_offset)];
    bool is_listed = segment->base_offset == entry->base_offset;
    enum pst_status status;

    if (is_listed && segment->size_bytes >= entry->size_bytes)
        return is_sealed ? settle_whole(segment, entry) : PST_OK;
    if (segment->base_offset <= entry->base_offset && reaches_offset(segment, end_offset))
        return PST_OK;
    if (is_listed) {
        expect_bytes(log, segment, entry, segment->size_bytes);
        return PST_OK;
    }
    if (is_sealed && entry->size_bytes == 0) /* it had no records */
        return PST_OK;
    status = insert_missing(log, entry->base_offset, &segment);
    if (status == PST_OK)
        expect_bytes(log, segment, entry, -1);
    return status;
}

/* Returns the base offset of the first segment above `offset`, which must exist. */
static int64_t next_base_offset(const struct log *log, int64_t offset)
{
    unsigned index = log_segment_index(log, offset);

    if (log->segments[index]->base_offset <= offset)
        index++;
    return log->segments[index]->base_offset;
}

static enum pst_status expect_segments(struct log *log, const struct manifest *manifest,
                                       struct recovery_bounds *bounds)
{
    int64_t active_offset = log_active(log)->base_offset;
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < manifest->count && status == PST_OK; i++) {
        const struct manifest_entry *entry = &manifest->entries[i];
        bool is_sealed = i + 1 < manifest->count;
        unsigned count = log->segment_count;
        int64_t end_offset;

        if (entry->base_offset >= active_offset)
            break;
        end_offset = is_sealed ? entry[1].base_offset : next_base_offset(log, entry->base_offset);
        if (end_offset > bounds->start_offset)
            status = expect_segment(log, entry, is_sealed, end_offset);
        if (is_sealed || log->segment_count > count)
            bounds->sealed_end = end_offset;
    }
    return status;
}

/* Gives the segments their listed ends. Damage that was known before is looked at again once the log
 * is open. */
static void note_listed(struct log *log, const struct manifest *manifest)
{
    for (unsigned i = 0; i < manifest->count; i++) {
        const struct manifest_entry *entry = &manifest->entries[i];
        struct segment *segment = log->segments[log_segment_index(log, entry->base_offset)];

        if (segment->base_offset != entry->base_offset)
            continue;
        if (entry->end_offset > 0 && segment->size_bytes == entry->size_bytes && segment != log_active(log))
            segment->end = (struct segment_end){entry->end_offset, (uint32_t)entry->last_crc, true};
        if (!segment->incomplete)
            segment->damage.was_damaged = entry->damaged_offset >= 0;
    }
}

static enum pst_status apply_loaded(struct log *log, const struct manifest *manifest,
                                    const struct log_opening *opening, struct recovery_bounds *bounds)
{
    int64_t last_offset = manifest->entries[manifest->count - 1].base_offset;
    enum pst_status status = PST_OK;

    log_load_manifest_start(log, manifest);
    bounds->start_offset = max_i64(bounds->start_offset, manifest->start_offset);
    if (log->segment_count == 0 || log_active(log)->base_offset < last_offset) {
        bounds->lost_offset = last_offset;
        LOG_ERROR("log.end.missing", "path=%s reason=\"the segment at offset %" PRId64 " is missing\"",
                  log->path, last_offset);
    }
    if (log->segment_count == 0)
        return status;
    status = remove_returned_segments(log, bounds->start_offset);
    if (status == PST_OK)
        status = remove_stale_segments(log, manifest, opening);
    if (status == PST_OK)
        status = expect_segments(log, manifest, bounds);
    bounds->recovery_point = max_i64(bounds->recovery_point, bounds->sealed_end);
    note_listed(log, manifest);
    return status;
}

enum pst_status log_apply_manifest(struct log *log, const struct log_opening *opening,
                                   struct recovery_bounds *bounds)
{
    struct manifest manifest;
    enum pst_status status = manifest_load(log->path, &manifest);

    if (status != PST_OK)
        log_assume_remote_start(log, bounds->start_offset, opening->cleaner_checkpoint);
    atomic_store(&log->manifest.is_stale,
                 log->segment_count > 1 || log->remote.start >= 0 || status != PST_NOT_FOUND);
    if (status == PST_NOT_FOUND)
        return PST_OK;
    if (status == PST_NOMEM)
        return status;
    log->manifest.exists = true;
    if (status != PST_OK) {
        LOG_WARN("log.manifest.corrupt",
                 "path=%s reason=\"%s\" effect=\"the broker compares the offsets of the segments instead\"",
                 log->path, pst_status_text(status));
        return PST_OK;
    }
    log->manifest.crc = manifest.crc;
    status = apply_loaded(log, &manifest, opening, bounds);
    free(manifest.entries);
    return status;
}

/* ---- gaps that the manifest does not cover ---- */

/* Marks the offsets from `offset` to the end of segment `index` as lost. Nobody knows how many transactions
 * were aborted there, so a log with transactions expects one. */
static enum pst_status expect_lost_offsets(struct log *log, unsigned index, int64_t offset, bool has_txns)
{
    struct manifest_entry entry = {.base_offset = offset, .aborted_count = has_txns ? 1 : 0};
    struct segment *segment = log->segments[index];
    bool is_emptied = segment->base_offset == offset;
    enum pst_status status = is_emptied ? PST_OK : insert_missing(log, offset, &segment);

    if (status == PST_OK)
        expect_bytes(log, segment, &entry, is_emptied ? 0 : -1);
    return status;
}

void log_find_emptied(struct log *log, bool is_clean, struct recovery_bounds *bounds)
{
    for (unsigned i = 0; i + 1 < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        int64_t end_offset = log->segments[i + 1]->base_offset;
        struct manifest_entry entry = {.base_offset = segment->base_offset};

        /* A seal writes the snapshot last. Without it, a power loss may have emptied the file. */
        if (!is_clean && end_offset > bounds->recovery_point &&
            !producer_snapshot_exists(log->path, end_offset))
            return;
        if (segment->size_bytes > 0 || end_offset <= bounds->start_offset ||
            !segment_was_emptied(log->path, segment))
            continue;
        entry.aborted_count = txn_index_count(segment->txns);
        expect_bytes(log, segment, &entry, 0);
        bounds->recovery_point = max_i64(bounds->recovery_point, end_offset);
    }
}

/* Returns the first missing offset after segment `index`, or -1. */
static int64_t gap_after(const struct log *log, unsigned index)
{
    struct segment *segment = log->segments[index];
    struct segment *next = log->segments[index + 1];

    if (segment->incomplete || next->base_offset <= log->start_offset)
        return -1;
    if (next == log_active(log) &&
        next->size_bytes == 0) /* a follower may have stopped as it skipped ahead */
        return -1;
    return segment_gap_start(log->path, segment, next);
}

enum pst_status log_find_gaps(struct log *log, const struct log_opening *opening, int64_t sealed_end)
{
    struct segment_signs signs = {.was_compacted = log->config.compact || opening->cleaner_checkpoint > 0};
    enum pst_status status = PST_OK;
    unsigned first = log_segment_index(log, sealed_end);

    while (!signs.was_compacted && first + 1 < log->segment_count && gap_after(log, first) < 0)
        first++;
    if (first + 1 == log->segment_count)
        return PST_OK;
    for (unsigned i = 0; i < log->segment_count && !signs.was_compacted; i++) {
        bool is_before_gap = i >= first && i + 1 < log->segment_count && gap_after(log, i) >= 0;

        segment_add_signs(log->path, log->segments[i], is_before_gap, &signs);
        if (is_before_gap)
            segment_add_signs(log->path, log->segments[i + 1], true, &signs);
    }
    for (unsigned i = first; i + 1 < log->segment_count && !signs.was_compacted && status == PST_OK; i++) {
        int64_t offset = gap_after(log, i);

        if (offset >= 0)
            status = expect_lost_offsets(log, i, offset, signs.has_txns);
    }
    return status;
}
