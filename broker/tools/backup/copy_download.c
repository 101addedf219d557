/* Turns a copy into a partition's directory. All segments but the last are sealed and in the manifest, so
 * recovery accepts compaction's gaps, and verifies and replays the last one. */
#include "broker/services/backup/backup_reader.h"

#include "broker/core/log/files/epoch_cache.h"
#include "broker/core/log/files/manifest.h"
#include "broker/core/log/files/producer_state.h"
#include "broker/core/log/files/segment_reader.h"
#include "broker/core/log/files/text_file.h"
#include "broker/services/backup/backup_folder.h"

#include <stdlib.h>

#define INDEXING_BUFFER_BYTES (256u << 10)
#define INDEXED_EVERY_BYTES   4096 /* the default of index.interval.bytes */

struct copy_download {
    struct backup_folder folder;
    const struct copy_list *list;
    const char *dir_path;
    size_t next_part;
    unsigned next_abort;
    struct manifest manifest;
};

static enum pst_status explain_local_write(const struct copy_download *download, enum pst_status status)
{
    if (status == PST_OK)
        return PST_OK;
    return store_fail(download->folder.error, status, "check that disk and try again",
                      "cannot write the log in %s: %s", download->dir_path, pst_status_text(status));
}

/* Returns the base offset of the next part's segment, or of the last segment. */
static int64_t next_copied_base(const struct copy_download *download)
{
    const struct copy_list *list = download->list;

    if (download->next_part == list->part_count)
        return list->last_base;
    return list->parts[download->next_part].object.base_offset;
}

/* Without a time index, retention would count the segment's age from the restore. */
static enum pst_status index_downloaded(struct segment *segment)
{
    struct segment_reader reader;
    struct record_batch_info batch;
    const uint8_t *bytes;
    enum pst_status status;

    segment_reader_init(&reader, INDEXING_BUFFER_BYTES);
    segment_reader_start(&reader, segment, 0, segment->size_bytes);
    while ((status = segment_reader_next(&reader, &batch, &bytes)) == PST_OK)
        segment_note_append(segment, batch.last_offset, reader.position - batch.size_bytes, batch.size_bytes,
                            batch.max_timestamp_ms, INDEXED_EVERY_BYTES);
    segment_reader_free(&reader);
    return status == PST_EOF ? segment_write_indexes(segment) : status;
}

static enum pst_status seal_downloaded(struct copy_download *download, struct segment *segment,
                                       struct manifest_entry *entry)
{
    const struct txn_index_found *aborted = &download->list->aborted;
    enum pst_status status = index_downloaded(segment);

    while (status == PST_OK && download->next_abort < aborted->count &&
           aborted->txns[download->next_abort].last_offset < next_copied_base(download))
        status = txn_index_append(segment->txns, &aborted->txns[download->next_abort++]);
    entry->size_bytes = segment->size_bytes;
    entry->aborted_count = txn_index_count(segment->txns);
    return explain_local_write(download, status);
}

static enum pst_status download_copied_segment(struct copy_download *download, int64_t base_offset)
{
    const struct copy_list *list = download->list;
    struct manifest_entry *entry = &download->manifest.entries[download->manifest.count++];
    struct segment *segment;
    enum pst_status status =
        segment_open(&posix_files, download->dir_path, base_offset, true, list->time_ms, &segment);

    if (status != PST_OK)
        return explain_local_write(download, status);
    *entry = (struct manifest_entry){.base_offset = base_offset, .damaged_offset = -1};
    while (status == PST_OK && download->next_part < list->part_count &&
           next_copied_base(download) == base_offset) {
        const struct backup_object *part = &list->parts[download->next_part++].object;

        status = backup_folder_get_part(&download->folder, part, segment->fd);
        segment->size_bytes += part->size_bytes;
    }
    if (status == PST_OK && base_offset < list->last_base)
        status = seal_downloaded(download, segment, entry);
    segment_unref(segment);
    return status;
}

static enum pst_status write_copied_state(struct copy_download *download)
{
    const struct copy_list *list = download->list;
    enum pst_status status;
    struct buf text;

    buf_init(&text, BACKUP_OBJECT_BYTES_MAX);
    buf_append_str(&text, list->epochs);
    status = text_file_save(&posix_files, download->dir_path, EPOCH_CACHE_FILE, &text);
    if (status == PST_OK && list->producers_offset >= 0)
        status = producer_snapshot_write(&posix_files, download->dir_path, list->producers_offset,
                                         list->producers);
    if (status != PST_OK)
        return status;
    download->manifest.start_offset = list->local_start;
    download->manifest.has_remote_start = list->start_offset < list->local_start;
    download->manifest.remote_start = list->start_offset;
    manifest_encode(&download->manifest, &text);
    return text_file_save(&posix_files, download->dir_path, MANIFEST_FILE, &text);
}

enum pst_status backup_download_copy(struct store *store, const struct stored_copy *copy,
                                     const char *dir_path, struct store_error *error)
{
    struct copy_download download = {.folder = {.store = store, .error = error, .prefix = copy->prefix},
                                     .list = &copy->list,
                                     .dir_path = dir_path};
    int64_t base_offset = copy->list.first_base;
    enum pst_status status;

    download.manifest.entries = calloc(copy->list.part_count + 2, sizeof(struct manifest_entry));
    if (download.manifest.entries == NULL)
        return explain_local_write(&download, PST_NOMEM);
    status = download_copied_segment(&download, base_offset);
    while (status == PST_OK && base_offset < copy->list.last_base) {
        base_offset = next_copied_base(&download);
        status = download_copied_segment(&download, base_offset);
    }
    if (status == PST_OK)
        status = explain_local_write(&download, write_copied_state(&download));
    free(download.manifest.entries);
    return status;
}
