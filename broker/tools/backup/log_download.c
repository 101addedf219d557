/* All segments but the last are sealed and in the log's manifest, so recovery accepts their gaps. It verifies
 * and replays the last one. */
#include "broker/tools/backup/log_download.h"

#include "broker/core/log/files/cleaned_offset.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/producer_state.h"
#include "broker/core/log/files/segment_reader.h"
#include "broker/core/log/files/summary_file.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/manager/log_manager.h"
#include "common/array.h"
#include "common/bisect.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/disk_space.h"
#include "protocol/txn_marker.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_BUFFER_BYTES   (64u << 10)
#define INDEXED_EVERY_BYTES 4096 /* the default of index.interval.bytes */
#define LAST_SEGMENT        INT64_MAX

struct planned_segment {
    const struct partition_history *history;
    const struct tier_object *object; /* NULL: it consists of parts */
    size_t first_part;
    int64_t next_base; /* or LAST_SEGMENT */
    struct manifest_entry entry;
    struct summary_entry summary; /* without an end offset if there is none */
};

struct log_download {
    const struct bucket_contents *bucket;
    const char *path;
    bool downloads_all;
    struct planned_segment *segments; /* by partition, and each partition's from the last to the first */
    size_t count;
    size_t capacity;
    struct hashmap *paths; /* of the folders and the segments */
    int64_t missing_bytes;
};

static void folder_of_history(const struct log_download *download, const struct partition_history *history,
                              char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, "%s/%s-%d", download->path, history->topic->name, history->index);
}

static enum pst_status explain_local_write(const char *path, enum pst_status status,
                                           struct store_error *error)
{
    if (status == PST_OK)
        return PST_OK;
    return store_fail(error, status, "check that disk and try again", "cannot write %s: %s", path,
                      pst_status_text(status));
}

/* ---- the plan ---- */

/* Whether all the partition's objects come to the disk. */
static bool history_is_downloaded(const struct partition_history *history, bool downloads_all)
{
    return downloads_all || history->has_gap;
}

/* Returns the offset from which the records must come to the disk. */
static int64_t first_downloaded_offset(const struct partition_history *history, bool downloads_all)
{
    return history_is_downloaded(history, downloads_all)
               ? history->start
               : min_i64(history_local_start(history), history->unchanged_end);
}

static bool downloads_objects(const struct partition_history *history, bool downloads_all)
{
    return history_is_downloaded(history, downloads_all) ||
           history->unchanged_end < history_local_start(history);
}

/* Adds a segment before the one that `segment` describes. */
static bool plan_earlier_segment(struct log_download *download, const char *folder,
                                 struct planned_segment *segment, int64_t base_offset)
{
    char *path = segment_file_path(folder, base_offset, ".log");
    bool has_room = path != NULL && hashmap_put(download->paths, str_of(path), download) == PST_OK &&
                    ARRAY_RESERVE(download->segments, download->capacity, download->count + 1);

    segment->next_base = segment->entry.base_offset;
    segment->entry.base_offset = base_offset;
    if (has_room)
        download->segments[download->count++] = *segment;
    free(path);
    return has_room;
}

static bool plan_copied_segments(struct log_download *download, const char *folder,
                                 struct planned_segment *segment)
{
    const struct copy_list *copy = &segment->history->log.copy;
    int64_t base_offset = copy->last_base;

    segment->first_part = copy->part_count;
    while (base_offset < segment->entry.base_offset) {
        while (segment->first_part > 0 &&
               copy->parts[segment->first_part - 1].object.base_offset == base_offset)
            segment->first_part--;
        if (!plan_earlier_segment(download, folder, segment, base_offset))
            return false;
        base_offset = segment->first_part > 0 ? copy->parts[segment->first_part - 1].object.base_offset
                                              : copy->first_base;
    }
    return true;
}

static bool plan_partition(struct log_download *download, const struct partition_history *history)
{
    struct planned_segment segment = {.history = history,
                                      .entry = {.base_offset = LAST_SEGMENT, .damaged_offset = -1}};
    bool takes_objects = downloads_objects(history, download->downloads_all);
    int64_t first = first_downloaded_offset(history, download->downloads_all);
    char folder[PATH_MAX];
    bool has_room;

    folder_of_history(download, history, folder);
    has_room = hashmap_put(download->paths, str_of(folder), download) == PST_OK;
    if (history->source == HISTORY_FROM_COPY)
        has_room &= plan_copied_segments(download, folder, &segment);
    else if (history->source == HISTORY_FROM_OBJECTS && takes_objects)
        has_room &= plan_earlier_segment(download, folder, &segment, history->end);
    for (size_t i = history->log.object_count; takes_objects && i > 0 && segment.entry.base_offset > first;
         i--) {
        segment.object = &history->log.objects[i - 1];
        if (segment.object->first_offset < segment.entry.base_offset)
            has_room &= plan_earlier_segment(download, folder, &segment, segment.object->first_offset);
    }
    return has_room;
}

static enum pst_status remove_unplanned_files(struct log_download *download, const char *folder)
{
    enum pst_status status = PST_OK;
    DIR *listing = opendir(folder);
    const struct dirent *entry;

    if (listing == NULL)
        return pst_status_of_errno(errno);
    while (status == PST_OK && (entry = readdir(listing)) != NULL) {
        bool is_top = folder == download->path;
        char path[PATH_MAX + NAME_MAX + 2];
        struct stat about;
        struct str topic;
        int32_t index;

        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
            (is_top && !log_dir_name_parse(str_of(entry->d_name), &topic, &index)))
            continue;
        snprintf(path, sizeof path, "%s/%s", folder, entry->d_name);
        if (hashmap_get(download->paths, str_of(path)) == NULL || lstat(path, &about) != 0 ||
            S_ISLNK(about.st_mode)) {
            trash_remove_now(&posix_files, path);
            status = access(path, F_OK) != 0 ? PST_OK : PST_IO;
        } else if (is_top) {
            status = remove_unplanned_files(download, path);
        } else {
            download->missing_bytes -= about.st_size;
        }
    }
    closedir(listing);
    return status;
}

static enum pst_status create_partition_folder(const struct log_download *download,
                                               const struct partition_history *history)
{
    char folder[PATH_MAX];

    folder_of_history(download, history, folder);
    if (mkdir(folder, 0755) != 0 && errno != EEXIST)
        return pst_status_of_errno(errno);
    if (history->source != HISTORY_FROM_OBJECTS || downloads_objects(history, download->downloads_all))
        return PST_OK;
    return log_create_from_tail(&posix_files, folder, history->start, &history->tail);
}

/* Returns INT64_MAX if the file system does not tell. */
static int64_t free_bytes_at(const char *path)
{
    struct disk_space disk;

    return disk_space_measure(path, &disk) == PST_OK ? disk.free_bytes : INT64_MAX;
}

static int64_t downloaded_object_bytes(const struct partition_history *history, bool downloads_all)
{
    int64_t covered = history_local_start(history), bytes = 0;

    if (history_is_downloaded(history, downloads_all))
        return history->object_bytes;
    for (size_t i = history->log.object_count; i > 0 && covered > history->unchanged_end; i--) {
        const struct tier_object *object = &history->log.objects[i - 1];

        if (object->first_offset < covered)
            bytes += object->log_bytes;
        covered = min_i64(covered, object->first_offset);
    }
    return bytes;
}

int64_t logs_download_bytes(const struct bucket_histories *histories, bool downloads_all)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < histories->count; i++) {
        const struct partition_history *history = &histories->at[i];

        bytes += history->copy_bytes + downloaded_object_bytes(history, downloads_all);
    }
    return bytes;
}

/* penstock recover downloads logs too, but has no such flag. */
static const char *advice_on_space(const struct cli *cli, const struct bucket_histories *histories,
                                   bool downloads_all)
{
    return strcmp(cli->command, "restore") == 0 &&
                   logs_download_bytes(histories, false) < logs_download_bytes(histories, downloads_all)
               ? "make room, use another disk, or restore without --download, which leaves the closed "
                 "segments in the bucket"
               : "make room, or use another disk";
}

void logs_warn_of_space(const struct bucket_contents *bucket, const struct bucket_histories *histories,
                        const char *path, bool downloads_all)
{
    char parent[PATH_MAX], needed[UNITS_TEXT_BYTES], usable[UNITS_TEXT_BYTES];
    int64_t needed_bytes = logs_download_bytes(histories, downloads_all), free_bytes;

    snprintf(parent, sizeof parent, "%s", path);
    free_bytes = free_bytes_at(access(path, F_OK) == 0 ? path : dirname(parent));
    if (needed_bytes > free_bytes)
        cli_error(bucket->cli,
                  "warning: %s: the restore takes %s in all, and the disk has %s of free space; %s", path,
                  units_format_size(needed_bytes, needed), units_format_size(free_bytes, usable),
                  advice_on_space(bucket->cli, histories, downloads_all));
}

static enum pst_status prepare_log_download(struct log_download *download,
                                            const struct bucket_histories *histories,
                                            struct store_error *error)
{
    enum pst_status status = download->paths == NULL ? PST_NOMEM : PST_OK;
    char size[UNITS_TEXT_BYTES];

    download->missing_bytes = logs_download_bytes(histories, download->downloads_all);
    for (size_t i = 0; i < histories->count && status == PST_OK; i++)
        status = plan_partition(download, &histories->at[i]) ? PST_OK : PST_NOMEM;
    if (status == PST_OK)
        status = remove_unplanned_files(download, download->path);
    if (status == PST_OK && free_bytes_at(download->path) < download->missing_bytes)
        return store_fail(error, PST_NOSPACE,
                          advice_on_space(download->bucket->cli, histories, download->downloads_all),
                          "%s: the restore needs at least %s of free space", download->path,
                          units_format_size(download->missing_bytes, size));
    for (size_t i = 0; i < histories->count && status == PST_OK; i++)
        status = create_partition_folder(download, &histories->at[i]);
    return explain_local_write(download->path, status, error);
}

/* ---- one segment ---- */

static enum pst_status download_segment_bytes(const struct planned_segment *planned, struct segment *segment,
                                              struct tier_tail *tail, struct store_error *error)
{
    struct entry_reader reader = history_reader(planned->history, error);
    const struct copy_list *copy = &planned->history->log.copy;
    enum pst_status status = PST_OK;

    reader.fd = segment->fd;
    reader.limit = planned->next_base;
    if (planned->object != NULL)
        status = entry_read_object(&reader, planned->object, tail);
    else
        for (size_t i = planned->first_part;
             i < copy->part_count && copy->parts[i].object.base_offset == segment->base_offset &&
             status == PST_OK;
             i++)
            status = entry_read_part(&reader, &copy->parts[i]);
    segment->size_bytes = reader.file_bytes;
    return status;
}

/* Returns the first undone commit whose marker is in this segment or a later one, and in *ret_end the first
 * in a later one. */
static const struct aborted_txn *undone_in_segment(const struct planned_segment *planned,
                                                   const struct aborted_txn **ret_end)
{
    const struct txn_index_found *undone = &planned->history->undone;
    size_t first, end;

    *ret_end = NULL;
    if (undone->count == 0 || !history_rewrites_markers(planned->history))
        return NULL;
    BISECT(first, undone->count, undone->txns[first].last_offset < planned->entry.base_offset);
    BISECT(end, undone->count, undone->txns[end].last_offset < planned->next_base);
    *ret_end = undone->txns + end;
    return undone->txns + first;
}

/* The marker keeps its size, its offset and its leader epoch. */
static enum pst_status overwrite_with_abort(const struct segment *segment, int64_t position,
                                            const uint8_t *bytes, const struct record_batch_info *batch)
{
    struct txn_marker marker = {.producer_id = batch->producer_id, .producer_epoch = batch->producer_epoch};
    const size_t kept_bytes = sizeof batch->base_offset + sizeof(int32_t) + sizeof batch->leader_epoch;
    uint8_t aborting[TXN_MARKER_BYTES];

    if (batch->size_bytes != sizeof aborting || !txn_marker_read(bytes, batch->size_bytes, &marker))
        return PST_UNSUPPORTED;
    marker.commit = false;
    txn_marker_encode(&marker, batch->max_timestamp_ms, aborting);
    memcpy(aborting, bytes, kept_bytes);
    return file_write_all(&posix_files, segment->fd, aborting, sizeof aborting, position);
}

static enum pst_status abort_undone_commits(const struct planned_segment *planned,
                                            const struct segment *segment)
{
    const struct aborted_txn *end, *txn = undone_in_segment(planned, &end);
    enum pst_status status = PST_OK;
    struct segment_reader reader;
    struct record_batch_info batch;
    const uint8_t *bytes;

    segment_reader_init(&reader, READ_BUFFER_BYTES);
    segment_reader_start(&reader, segment, 0, segment->size_bytes);
    while (txn != end && status == PST_OK) {
        status = segment_reader_next(&reader, &batch, &bytes);
        if (status != PST_OK || batch.base_offset != txn->last_offset)
            continue;
        status = overwrite_with_abort(segment, reader.position - batch.size_bytes, bytes, &batch);
        txn++;
    }
    segment_reader_free(&reader);
    return status;
}

/* Without a time index, retention would count the segment's age from the restore. Objects of two leaders may
 * overlap, so this also finds the segment's end. */
static enum pst_status index_downloaded(struct segment *segment, int64_t next_base)
{
    struct segment_reader reader;
    struct record_batch_info batch;
    const uint8_t *bytes;
    enum pst_status status;

    segment_clear_indexes(segment);
    segment_reader_init(&reader, READ_BUFFER_BYTES);
    segment_reader_start(&reader, segment, 0, segment->size_bytes);
    while ((status = segment_reader_next(&reader, &batch, &bytes)) == PST_OK &&
           batch.base_offset < next_base) {
        segment_note_append(segment, batch.last_offset, reader.position - batch.size_bytes, batch.size_bytes,
                            batch.max_timestamp_ms, INDEXED_EVERY_BYTES);
        segment->end = (struct segment_end){batch.last_offset + 1, batch.crc, true};
    }
    if (status == PST_OK)
        segment->size_bytes = reader.position - batch.size_bytes;
    segment_reader_free(&reader);
    return status == PST_OK || status == PST_EOF ? segment_write_indexes(segment) : status;
}

static enum pst_status seal_downloaded(struct planned_segment *planned, struct segment *segment,
                                       const struct tier_tail *tail)
{
    const struct txn_index_found *copied = &planned->history->log.copy.aborted;
    const struct aborted_txn *aborted = planned->object != NULL ? tail->aborted : copied->txns;
    unsigned count = planned->object != NULL ? tail->aborted_count : copied->count;
    const struct aborted_txn *undone_end, *undone = undone_in_segment(planned, &undone_end);
    enum pst_status status = index_downloaded(segment, planned->next_base);

    for (unsigned i = 0; i < count && aborted[i].last_offset < planned->next_base && status == PST_OK; i++) {
        while (undone != undone_end && undone->last_offset < aborted[i].last_offset && status == PST_OK)
            status = txn_index_append(segment->txns, undone++);
        if (aborted[i].last_offset >= segment->base_offset && status == PST_OK)
            status = txn_index_append(segment->txns, &aborted[i]);
    }
    while (undone != undone_end && status == PST_OK)
        status = txn_index_append(segment->txns, undone++);
    planned->entry.size_bytes = segment->size_bytes;
    planned->entry.aborted_count = txn_index_count(segment->txns);
    planned->summary = summary_entry_of(segment);
    return status;
}

static enum pst_status download_planned_segment(void *arg, size_t index, struct store_error *error)
{
    const struct log_download *download = arg;
    struct planned_segment *planned = &download->segments[index];
    struct tier_tail tail = {0};
    struct segment *segment;
    enum pst_status status;
    char folder[PATH_MAX];

    folder_of_history(download, planned->history, folder);
    status = segment_open(&posix_files, folder, planned->entry.base_offset, true, 0, &segment);
    if (status != PST_OK)
        return explain_local_write(folder, status, error);
    status = download_segment_bytes(planned, segment, &tail, error);
    if (bucket_is_damage(status))
        error->advice = "put back an intact object, or add --accept-loss and --download";
    if (status == PST_OK)
        status = explain_local_write(folder, abort_undone_commits(planned, segment), error);
    if (status == PST_OK && planned->next_base != LAST_SEGMENT)
        status = explain_local_write(folder, seal_downloaded(planned, segment, &tail), error);
    if (status == PST_OK && ftruncate(segment->fd, segment->size_bytes) != 0)
        status = explain_local_write(folder, pst_status_of_errno(errno), error);
    tier_tail_free(&tail);
    segment_unref(segment);
    return status;
}

/* ---- a log's other files ---- */

static enum pst_status write_log_summaries(const struct planned_segment *segments, unsigned count,
                                           const char *folder)
{
    enum pst_status status = PST_OK;
    struct buf entries;

    buf_init(&entries, SUMMARY_FILE_BYTES_MAX);
    for (unsigned i = 0; i < count; i++)
        if (segments[i].summary.end_offset > 0)
            summary_entry_encode(&segments[i].summary, &entries);
    if (entries.length > 0)
        status = summary_file_write(&posix_files, folder, 0, &entries);
    buf_free(&entries);
    return status;
}

static enum pst_status write_log_manifest(const struct log_download *download,
                                          const struct planned_segment *last, const char *folder)
{
    const struct partition_history *history = last->history;
    struct manifest manifest = {.remote_start = history->start, .count = 1};
    enum pst_status status;
    struct buf text;

    while (last + manifest.count < download->segments + download->count &&
           last[manifest.count].history == history)
        manifest.count++;
    manifest.start_offset = first_downloaded_offset(history, download->downloads_all);
    if (manifest.start_offset < history_local_start(history)) /* the objects of two leaders may overlap */
        manifest.start_offset =
            clamp_i64(last[manifest.count - 1].entry.base_offset, history->start, manifest.start_offset);
    manifest.has_remote_start = history->start < manifest.start_offset;
    manifest.entries = calloc(manifest.count, sizeof *manifest.entries);
    if (manifest.entries == NULL)
        return PST_NOMEM;
    for (unsigned i = 0; i < manifest.count; i++)
        manifest.entries[i] = last[manifest.count - 1 - i].entry;
    manifest_encode(&manifest, &text);
    free(manifest.entries);
    status = text_file_save(&posix_files, folder, MANIFEST_FILE, &text);
    return status == PST_OK ? write_log_summaries(last, manifest.count, folder) : status;
}

static enum pst_status write_downloaded_state(void *arg, size_t index, struct store_error *error)
{
    const struct log_download *download = arg;
    const struct planned_segment *last = &download->segments[index];
    const struct partition_history *history = last->history;
    const struct copy_list *copy = &history->log.copy;
    bool is_copy = history->source == HISTORY_FROM_COPY;
    int64_t producers_offset = is_copy ? copy->producers_offset : history->end;
    enum pst_status status;
    char folder[PATH_MAX];
    struct buf text;

    if (last->next_base != LAST_SEGMENT)
        return PST_OK;
    folder_of_history(download, history, folder);
    buf_init(&text, BACKUP_OBJECT_BYTES_MAX);
    buf_append_str(&text, is_copy ? copy->epochs : buf_view(&history->tail.epochs));
    status = text_file_save(&posix_files, folder, EPOCH_CACHE_FILE, &text);
    if (status == PST_OK && producers_offset >= 0)
        status = producer_snapshot_write(&posix_files, folder, producers_offset,
                                         is_copy ? copy->producers : buf_view(&history->tail.snapshot));
    if (status == PST_OK && is_copy && copy->names_cleaned_offset && copy->cleaned_offset >= 0)
        status = cleaned_offset_save(&posix_files, folder, copy->cleaned_offset);
    if (status == PST_OK)
        status = write_log_manifest(download, last, folder);
    return explain_local_write(folder, status, error);
}

bool logs_download(const struct bucket_contents *bucket, const struct bucket_histories *histories,
                   const char *path, bool downloads_all)
{
    struct log_download download = {
        .bucket = bucket, .path = path, .downloads_all = downloads_all, .paths = hashmap_new()};
    struct store_error error;
    bool is_done =
        (prepare_log_download(&download, histories, &error) == PST_OK || bucket_fail(bucket, &error)) &&
        bucket_run_parallel(bucket, "segments", download.count, download_planned_segment, &download) &&
        bucket_run_parallel(bucket, "segments", download.count, write_downloaded_state, &download);

    hashmap_free(download.paths);
    free(download.segments);
    return is_done;
}
