/* Saves the records of a deleted topic that no round has taken.
 *
 * The topic's folders get the file TRASH_UNSAVED_FILE, for which the trash spares them, also after a restart.
 * Before the first round without the topic, the broker publishes an empty manifest with the topic's metadata
 * and the ends of its logs. Only penstock undelete reads such a manifest. */
#include "broker/services/backup/backup_round.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/export.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_pins.h"
#include "broker/core/partition/partition_table.h"
#include "broker/services/backup/copy_parts.h"
#include "common/array.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define IN_USE_WAIT_US   30000000 /* a reader that hangs must not stop the backup of the other topics */

/* A mark has the log's cleaned offset, in the topic's first folder then a snapshot of the topic's metadata,
 * and a CRC-32C. A power cut may leave the other marks empty. */
#define MARK_FRAME_BYTES (sizeof(int64_t) + sizeof(uint32_t))

static void report_unsaved(const char *path, const char *reason, const char *effect)
{
    LOG_WARN("backup.deleted.unsaved",
             "path=%s reason=\"%s\" effect=\"penstock undelete may lack the last records of this deleted "
             "partition; %s\"",
             path, reason, effect);
}

/* ---- marking ---- */

/* Only the mark with the metadata is synced, because a topic may have thousands of partitions. */
static enum pst_status write_unsaved_mark(const struct file_ops *files, const struct log *log,
                                          const struct metadata_image *image,
                                          const struct metadata_topic *described)
{
    enum pst_status status = PST_OK;
    char path[PATH_MAX];
    struct buf mark;
    int fd;

    buf_init(&mark, BACKUP_OBJECT_BYTES_MAX);
    buf_put_be64(&mark, (uint64_t)log_cleaned_offset(log));
    if (described != NULL && metadata_export_topic(image, described, &mark) != PST_OK)
        mark.status = PST_NOMEM;
    buf_put_be32(&mark, crc32c(0, buf_view(&mark).at, mark.length));
    if (described != NULL)
        return text_file_save(files, log_path(log), TRASH_UNSAVED_FILE, &mark);
    snprintf(path, sizeof path, "%s/" TRASH_UNSAVED_FILE, log_path(log));
    fd = files->open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0)
        status = PST_IO;
    else
        status = file_write_all(files, fd, mark.at, mark.length, 0);
    if (fd >= 0)
        files->close(fd);
    buf_free(&mark);
    return status;
}

static void mark_deleted_topic(const struct backup_settings *settings, const struct metadata_image *image,
                               const struct metadata_topic *topic)
{
    const struct metadata_topic *undescribed = topic;

    for (int32_t i = 0; i < topic->partition_count; i++) {
        struct partition *partition;
        enum pst_status status;
        const struct log *log;

        if (partition_table_find_by_id(settings->partition_table, &topic->id, i, &partition) != PST_OK)
            continue;
        log = log_manager_find(settings->logs, metadata_topic_name(topic), i);
        partition_unref(partition);
        if (log == NULL || log_offsets(log).end == 0)
            continue;
        status = log_is_offline(log) || log_dir_is_stalled(log_dir_of(log)) ||
                         log_manager_deletion_would_hang(settings->logs, log)
                     ? PST_OFFLINE
                     : write_unsaved_mark(settings->files, log, image, undescribed);
        if (status != PST_OK) {
            report_unsaved(log_path(log), pst_status_text(status), "the folder is deleted");
            continue;
        }
        log_manager_mark_deleted(settings->logs, log);
        undescribed = NULL;
    }
}

void deleted_topics_mark(struct backup_writer *writer, const struct metadata_image *image,
                         const struct metadata_delta *delta)
{
    for (unsigned i = 0; i < delta->topic_count && delta->topics[i].after == NULL; i++) {
        writer->deleted_us = clock_monotonic_us(&real_clock);
        writer->deleted_offset = metadata_image_offset(image);
        mark_deleted_topic(writer->settings, delta->before, delta->topics[i].before);
    }
}

bool deleted_topics_are_in_use(const struct backup_writer *writer)
{
    return writer->deleted_us != 0 && writer->publisher.last.metadata_offset < writer->deleted_offset &&
           clock_monotonic_us(&real_clock) - writer->deleted_us < IN_USE_WAIT_US &&
           (metadata_seen_offset(writer->settings->metadata) < writer->deleted_offset ||
            !pin_waits_are_done());
}

/* ---- the folders ---- */

struct unsaved_folder {
    struct uuid topic_id; /* zero if it is unreadable */
    char *path;
    struct log_dir *dir;
    enum pst_status status; /* of reading it */
};

struct unsaved_folders {
    struct unsaved_folder *at;
    size_t count;
    size_t capacity;
    bool lacks_memory;
};

static void add_unsaved_folder(void *arg, const char *path, struct log_dir *dir)
{
    struct unsaved_folders *folders = arg;
    char *copy = ARRAY_RESERVE(folders->at, folders->capacity, folders->count + 1) ? strdup(path) : NULL;

    if (copy != NULL)
        folders->at[folders->count++] = (struct unsaved_folder){.path = copy, .dir = dir};
    folders->lacks_memory |= copy == NULL;
}

static struct unsaved_folders list_unsaved_folders(const struct backup_settings *settings)
{
    struct unsaved_folders folders = {0};

    if (settings->logs != NULL)
        trash_each_unsaved(log_manager_trash(settings->logs), add_unsaved_folder, &folders);
    return folders;
}

static void free_unsaved_folders(struct unsaved_folders *folders)
{
    for (size_t i = 0; i < folders->count; i++)
        free(folders->at[i].path);
    free(folders->at);
}

bool deleted_topics_are_unsaved(const struct backup_settings *settings)
{
    struct unsaved_folders folders = list_unsaved_folders(settings);

    free_unsaved_folders(&folders);
    return folders.count > 0;
}

void deleted_topics_make_room(const struct backup_settings *settings)
{
    struct unsaved_folders folders = list_unsaved_folders(settings);

    for (size_t i = 0; i < folders.count; i++) {
        if (!log_dir_is_full(folders.at[i].dir))
            continue;
        report_unsaved(folders.at[i].path, "the disk is full, and the store fails", "the folder is deleted");
        trash_release(log_manager_trash(settings->logs), folders.at[i].path);
    }
    free_unsaved_folders(&folders);
}

/* A folder that cannot be read is kept as long as other strays, so that the operator can salvage it. */
static void release_unsaved_folder(const struct backup_settings *settings,
                                   const struct unsaved_folder *folder)
{
    char stray[PATH_MAX];

    snprintf(stray, sizeof stray, "%.*s-stray", (int)(strlen(folder->path) - strlen(DELETED_DIR_SUFFIX)),
             folder->path);
    if (folder->status != PST_OK)
        report_unsaved(folder->path, pst_status_text(folder->status),
                       !log_dir_is_full(folder->dir) &&
                               text_file_remove(settings->files, folder->path, TRASH_UNSAVED_FILE) ==
                                   PST_OK &&
                               set_aside_rename(settings->files, folder->path, stray) == 0
                           ? "the folder is renamed to *-stray"
                           : "the folder is deleted");
    trash_release(log_manager_trash(settings->logs), folder->path);
}

/* ---- saving ---- */

struct topic_remainder {
    struct backup_writer *writer;
    struct bucket_manifest manifest;
    struct packer packer;
};

/* Returns the log's cleaned offset, and takes the topic's metadata if the mark has it. */
static int64_t read_unsaved_mark(const char *path, struct buf *metadata)
{
    int64_t cleaned_offset = -1;
    size_t length;
    char *mark;

    if (text_file_load(path, TRASH_UNSAVED_FILE, BACKUP_OBJECT_BYTES_MAX, &mark, &length, NULL) != PST_OK)
        return -1;
    if (length >= MARK_FRAME_BYTES && backup_content_is_intact(str_of_bytes(mark, length))) {
        cleaned_offset = (int64_t)load_be64(mark);
        if (metadata->length == 0)
            buf_append(metadata, mark + sizeof(int64_t), length - MARK_FRAME_BYTES);
    }
    free(mark);
    return cleaned_offset;
}

/* The log is recovered as after a kill. It has no directory, so that its errors concern nothing else. */
static enum pst_status open_unsaved_log(struct topic_remainder *remainder,
                                        const struct unsaved_folder *folder,
                                        const struct manifest_log *earlier, struct log **ret)
{
    const struct log_opening opening = {
        .path = folder->path,
        .topic_id = folder->topic_id,
        .recovery_point = earlier != NULL ? manifest_log_saved_end(earlier) : 0,
        .log_start_checkpoint = -1,
        .cleaner_checkpoint = read_unsaved_mark(folder->path, &remainder->manifest.metadata),
        .is_being_restored = true};
    struct log_env env = *remainder->writer->settings->log_env;
    const struct log_config config = {.segment_bytes = INT32_MAX,
                                      .segment_ms = INT64_MAX,
                                      .segment_index_bytes = 10 << 20,
                                      .index_interval_bytes = 4096,
                                      .flush_messages = INT64_MAX,
                                      .flush_ms = INT64_MAX,
                                      .producer_id_expiration_ms = INT64_MAX / 2,
                                      .uploads = true};
    enum pst_status status;
    char *text;

    env.replicated = env.map_appends = false; /* acks=1 acknowledges records above the high watermark */
    status = log_open(&env, NULL, &opening, &config, ret, &text);
    free(text);
    return status;
}

static bool has_whole_log(const struct manifest_log *entry, const struct log_offsets *offsets)
{
    return entry != NULL && manifest_log_saved_end(entry) >= offsets->end &&
           entry->start_offset >= offsets->start;
}

/* `earlier` supplies the objects, and `copied` the parts. Either may be NULL. */
static enum pst_status enter_unsaved_log(struct topic_remainder *remainder, struct log *log,
                                         const struct manifest_log *key, const struct manifest_log *earlier,
                                         const struct manifest_log *copied)
{
    static const struct copy_list none;
    size_t object_count = earlier != NULL ? earlier->object_count : 0;
    int64_t from = object_count > 0 ? earlier->objects[object_count - 1].next_offset : 0;
    struct manifest_log *entry = NULL;
    struct log_capture capture;
    struct copy_upload upload = {.packer = &remainder->packer,
                                 .previous = copied != NULL ? &copied->copy : &none,
                                 .capture = &capture,
                                 .node_id = remainder->writer->settings->node_id,
                                 .allowed_bytes = INT64_MAX};
    enum pst_status status = log_capture(log, copied != NULL ? min_i64(from, copied->copy.first_base) : from,
                                         LOG_NO_CUT, &capture);

    if (status == PST_OK)
        status = copy_upload_parts(&upload);
    if (status == PST_OK) {
        entry = bucket_manifest_add_log(&remainder->manifest, &key->topic_id, key->partition);
        status = entry != NULL && manifest_log_set_copy(entry, &upload.list) ? PST_OK : PST_NOMEM;
    }
    if (status == PST_OK) {
        entry->start_offset = entry->needed_from = entry->copy.start_offset;
        entry->end_offset = entry->copy.end_offset;
        entry->copy.time_ms = remainder->manifest.name.time_ms;
        /* As in an election, the replica whose last record has the highest epoch has the right history. */
        entry->leader_epoch =
            (int32_t)max_i64(entry->copy.last_epoch, copied == earlier && copied ? copied->leader_epoch : -1);
    }
    for (size_t i = 0; i < object_count && status == PST_OK; i++)
        if (earlier->objects[i].next_offset > entry->start_offset &&
            !manifest_log_add_object(entry, &earlier->objects[i]))
            status = PST_NOMEM;
    copy_list_free(&upload.list);
    log_capture_free(&capture);
    return status;
}

/* Every replica saves its log, because the leader may be down without anybody knowing it yet. */
static enum pst_status save_unsaved_folder(struct topic_remainder *remainder,
                                           const struct unsaved_folder *folder)
{
    struct backup_writer *writer = remainder->writer;
    const char *name = strrchr(folder->path, '/') + 1, *dot = strrchr(name, '.');
    struct manifest_log key = {.topic_id = folder->topic_id};
    const struct manifest_log *own, *copied;
    const struct peer_manifest *peer;
    struct log_offsets offsets;
    enum pst_status status;
    struct str topic;
    struct log *log;

    if (dot == NULL || !log_dir_name_parse(str_of_bytes(name, (size_t)(dot - name)), &topic, &key.partition))
        return PST_CORRUPT;
    own = bucket_manifest_find(&writer->publisher.last, &key.topic_id, key.partition);
    copied = peer_manifests_best(&writer->peers, &key, true, &peer);
    if (own != NULL && own->has_copy && manifest_log_outranks(own, copied))
        copied = own;
    else if (copied != NULL && !publisher_add_source(&writer->publisher, &peer->base))
        return PST_NOMEM;
    status = open_unsaved_log(remainder, folder, own, &log);
    if (status != PST_OK)
        return status;
    offsets = log_offsets(log);
    if (!has_whole_log(copied, &offsets))
        status = enter_unsaved_log(remainder, log, &key, own != NULL ? own : copied, copied);
    (void)!log_close(log); /* a failure leaves the folder as it was found */
    return status;
}

static enum pst_status publish_remainder(struct topic_remainder *remainder, const struct uuid *topic_id)
{
    struct backup_writer *writer = remainder->writer;
    struct bucket_manifest *manifest = &remainder->manifest;

    if (manifest->metadata.length == 0) /* the mark is damaged, but the last round may have the topic */
        buf_append_str(&manifest->metadata, buf_view(&writer->publisher.last.metadata));
    if (manifest->metadata.status != PST_OK || !bucket_manifest_add_topic(manifest, topic_id))
        return PST_NOMEM;
    bucket_manifest_sort(manifest);
    buf_free(&writer->publisher.base_content); /* it is a series of its own */
    return publisher_open(&writer->publisher, manifest, &writer->error);
}

static enum pst_status save_deleted_topic(struct backup_round *round, struct unsaved_folder *folders,
                                          size_t count)
{
    struct backup_writer *writer = round->writer;
    const struct bucket_manifest *last = &writer->publisher.last;
    struct topic_remainder remainder = {writer,
                                        {.name.time_ms = round->manifest.name.time_ms,
                                         .header = round->manifest.header,
                                         .metadata_offset = round->manifest.metadata_offset},
                                        {&writer->publisher, &writer->error, writer->uploaders}};
    enum pst_status status =
        packer_plan(&remainder.packer, last, last, &writer->lost_packs) ? PST_OK : PST_NOMEM;

    remainder.manifest.header.registered = (struct run_ids){0};
    buf_init(&remainder.manifest.metadata, BACKUP_OBJECT_BYTES_MAX);
    for (size_t i = 0; i < count && status == PST_OK; i++) {
        if (folders[i].status == PST_OK)
            folders[i].status = save_unsaved_folder(&remainder, &folders[i]);
        status = folders[i].status == PST_NOMEM ? PST_NOMEM : remainder.packer.status;
    }
    if (packer_finish(&remainder.packer, &remainder.manifest) != PST_OK)
        status = remainder.packer.status;
    if (status == PST_OK && remainder.manifest.log_count > 0)
        status = publish_remainder(&remainder, &folders[0].topic_id);
    for (size_t i = 0; i < count && status == PST_OK; i++)
        release_unsaved_folder(round->settings, &folders[i]);
    packer_free(&remainder.packer);
    bucket_manifest_free(&remainder.manifest);
    return status;
}

static int compare_unsaved_folders(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

enum pst_status deleted_topics_save(struct backup_round *round)
{
    struct unsaved_folders folders = list_unsaved_folders(round->settings);
    enum pst_status status = folders.lacks_memory ? PST_NOMEM : PST_OK;
    size_t count = 0;

    for (size_t i = 0; i < folders.count; i++) {
        struct unsaved_folder folder = folders.at[i];
        bool is_stalled = log_dir_is_stalled(folder.dir);
        const char *reason;

        if (!is_stalled)
            folder.status = partition_metadata_load(folder.path, &folder.topic_id, &reason);
        if (is_stalled || (round->writer->deleted_offset > round->manifest.metadata_offset &&
                           bucket_manifest_has_topic(&round->manifest, &folder.topic_id)))
            free(folder.path); /* a later round takes it */
        else
            folders.at[count++] = folder;
    }
    folders.count = count;
    if (count > 0)
        qsort(folders.at, count, sizeof *folders.at, compare_unsaved_folders);
    for (size_t first = 0, end = 0; first < count && status == PST_OK; first = end) {
        while (end < count && uuid_equal(&folders.at[end].topic_id, &folders.at[first].topic_id))
            end++;
        status = save_deleted_topic(round, folders.at + first, end - first);
    }
    free_unsaved_folders(&folders);
    return status;
}
