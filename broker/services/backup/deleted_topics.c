/* Saves the records of a deleted topic that no round has taken.
 *
 * The topic's folders get the file TRASH_UNSAVED_FILE, for which the trash spares them, also after a restart.
 * Before the first round without the topic, the broker publishes an empty manifest with the topic's metadata
 * and the ends of its logs. Only penstock undelete reads such a manifest.
 * The topic's deletion record goes to the bucket before that manifest, and stays on the disk until the round.
 *
 *   A folder that ...                                 is saved                          and then
 *   has the mark                                      before the first round without    deleted
 *                                                     its topic
 *   is a stray, because the broker was down or has    if the last round has its topic   left on the disk
 *   crashed during the deletion
 *   belongs to an erased topic                        never                             as above
 *   cannot be read                                    never                             renamed to a stray
 *   is on a full disk while the store fails           never                             deleted */
#include "broker/services/backup/backup_round.h"

#include "broker/core/coordinator/deletion_records.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/configs/queue_configs.h"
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

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define IN_USE_WAIT_US   30000000 /* a reader that hangs must not stop the backup of the other topics */

/* A mark has the log's first dirty offset, the deletion's offset in the metadata, in the topic's last folder
 * then a snapshot of the topic's metadata, and a CRC-32C. A power cut may leave the other marks empty. */
#define MARK_FRAME_BYTES (2 * sizeof(int64_t) + sizeof(uint32_t))

static void report_unsaved(const char *path, const char *reason, const char *effect)
{
    LOG_WARN("backup.deleted.unsaved",
             "path=%s reason=\"%s\" effect=\"penstock undelete may lack the last records of this deleted "
             "partition; %s\"",
             path, reason, effect);
}

/* ---- marking ---- */

/* Drops the reference to the partition. With an image, the mark gets the topic's metadata, and is synced. */
static void mark_deleted_partition(const struct backup_writer *writer, struct partition *partition,
                                   const struct metadata_image *image)
{
    const struct backup_settings *settings = writer->settings;
    enum pst_status status = PST_OK;
    struct buf mark;

    buf_init(&mark, BACKUP_OBJECT_BYTES_MAX);
    buf_put_be64(&mark, (uint64_t)partition_first_dirty(partition));
    buf_put_be64(&mark, (uint64_t)writer->deleted_offset);
    if (image != NULL)
        status = metadata_export_topic(image, metadata_topic_find_by_id(image, &partition->topic_id), &mark);
    buf_put_be32(&mark, crc32c(0, buf_view(&mark).at, mark.length));
    if (status == PST_OK)
        status = partition_mark_unsaved(partition, settings->logs, settings->files, buf_view(&mark),
                                        image != NULL);
    if (status != PST_OK)
        report_unsaved(tier_key_of("%s-%d", partition->topic, partition->index).text, pst_status_text(status),
                       "the folder is deleted");
    buf_free(&mark);
    partition_unref(partition);
}

/* A topic may have thousands of partitions, so only the last mark is synced. A journal then commits the
 * earlier ones too. A folder that loses its mark all the same becomes a stray. */
static void mark_deleted_topic(const struct backup_writer *writer, const struct metadata_image *image,
                               const struct metadata_topic *topic)
{
    struct partition *partition, *last = NULL;
    struct log_summary summary;
    bool is_open;
    /* A queue can come back only with all its topics, even if one is empty and no round has seen it. */
    bool is_of_queue = !str_is_null(queue_of_topic(image, metadata_topic_name(topic)));

    for (int32_t i = 0; i < topic->partition_count; i++) {
        if (partition_table_find_by_id(writer->settings->partition_table, &topic->id, i, &partition) !=
            PST_OK)
            continue;
        is_open = partition_summarize_log(partition, &summary);
        if (!is_open)
            report_unsaved(tier_key_of("%s-%d", topic->name, i).text, "its log is not open",
                           "the folder is renamed to *-stray, or deleted if its disk is full");
        if (!is_open || (summary.offsets.end == 0 && !(is_of_queue && i == 0))) {
            partition_unref(partition);
            continue;
        }
        if (last != NULL)
            mark_deleted_partition(writer, last, NULL);
        last = partition;
    }
    if (last != NULL)
        mark_deleted_partition(writer, last, image);
}

void deleted_topics_mark(struct backup_writer *writer, const struct metadata_image *image,
                         const struct metadata_delta *delta)
{
    for (unsigned i = 0; i < delta->topic_count && delta->topics[i].after == NULL; i++) {
        writer->deleted_us = clock_monotonic_us(&real_clock);
        writer->deleted_offset = metadata_image_offset(image);
        mark_deleted_topic(writer, delta->before, delta->topics[i].before);
    }
    deletion_records_open(writer->settings->deletions, image, delta);
}

bool deleted_topics_are_in_use(const struct backup_writer *writer)
{
    if (deletion_records_are_growing(writer->settings->deletions))
        return true;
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

static void add_stray_folders(struct unsaved_folders *folders, struct log_dir *dir)
{
    DIR *listing = log_dir_is_offline(dir) || log_dir_is_stalled(dir) ? NULL : opendir(log_dir_path(dir));
    enum set_aside_kind kind;
    char path[PATH_MAX];
    int64_t time_ms;

    if (listing == NULL)
        return;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;)
        if (text_ends_with(entry->d_name, "-stray") &&
            !set_aside_parse_name(entry->d_name, &kind, &time_ms) &&
            snprintf(path, sizeof path, "%s/%s", log_dir_path(dir), entry->d_name) < (int)sizeof path)
            add_unsaved_folder(folders, path, dir);
    closedir(listing);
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
        if (!log_dir_is_full(folders.at[i].dir) || log_dir_is_stalled(folders.at[i].dir))
            continue;
        report_unsaved(folders.at[i].path, "the disk is full, and the store has not taken the records",
                       "the folder is deleted");
        trash_release(log_manager_trash(settings->logs), folders.at[i].path);
    }
    free_unsaved_folders(&folders);
}

/* A folder that cannot be read is kept as long as other strays, so that the operator can salvage it. */
static void release_unsaved_folder(const struct backup_settings *settings,
                                   const struct unsaved_folder *folder)
{
    char stray[PATH_MAX];

    if (!text_ends_with(folder->path, DELETED_DIR_SUFFIX))
        return;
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

/* Returns the log's first dirty offset, and takes the topic's metadata if the mark has it. */
static int64_t read_unsaved_mark(const char *path, struct bucket_manifest *manifest)
{
    int64_t first_dirty = -1;
    size_t length;
    char *mark;

    if (text_file_load(path, TRASH_UNSAVED_FILE, BACKUP_OBJECT_BYTES_MAX, &mark, &length, NULL) != PST_OK)
        return -1;
    if (length >= MARK_FRAME_BYTES && backup_content_is_intact(str_of_bytes(mark, length))) {
        first_dirty = (int64_t)load_be64(mark);
        if (manifest->metadata.length == 0 && length > MARK_FRAME_BYTES) {
            manifest->metadata_offset = (int64_t)load_be64(mark + sizeof(int64_t));
            buf_append(&manifest->metadata, mark + 2 * sizeof(int64_t), length - MARK_FRAME_BYTES);
        }
    }
    free(mark);
    return first_dirty;
}

static enum pst_status capture_unsaved_log(struct topic_remainder *remainder,
                                           const struct unsaved_folder *folder,
                                           const struct manifest_log *own, int64_t from_offset,
                                           struct log_capture *ret)
{
    const struct log_opening opening = {.path = folder->path,
                                        .topic_id = folder->topic_id,
                                        .recovery_point = own != NULL ? manifest_log_saved_end(own) : 0,
                                        .log_start_checkpoint = -1,
                                        .cleaner_checkpoint =
                                            read_unsaved_mark(folder->path, &remainder->manifest),
                                        .is_being_restored = true};

    return log_capture_folder(remainder->writer->settings->log_env, &opening, from_offset, ret);
}

/* Uploads the capture, and fills the entry. `earlier` supplies the objects, and may be NULL. */
static enum pst_status enter_unsaved_log(struct topic_remainder *remainder, struct log_capture *capture,
                                         const struct copy_list *previous, const struct manifest_log *earlier,
                                         struct manifest_log *entry)
{
    struct copy_upload upload = {.packer = &remainder->packer,
                                 .previous = previous,
                                 .capture = capture,
                                 .node_id = remainder->writer->settings->node_id,
                                 .allowed_bytes = INT64_MAX};
    enum pst_status status = copy_upload_parts(&upload);

    if (status == PST_OK && !manifest_log_set_copy(entry, &upload.list))
        status = PST_NOMEM;
    copy_list_free(&upload.list);
    entry->start_offset = entry->needed_from = entry->copy.start_offset;
    entry->end_offset = entry->copy.end_offset;
    entry->copy.time_ms = remainder->manifest.name.time_ms;
    /* As in an election, the replica whose last record has the highest epoch has the right history. */
    entry->leader_epoch = (int32_t)max_i64(entry->leader_epoch, entry->copy.last_epoch);
    for (size_t i = 0; earlier != NULL && i < earlier->object_count && status == PST_OK; i++)
        if (earlier->objects[i].next_offset > entry->start_offset &&
            !manifest_log_add_object(entry, &earlier->objects[i]))
            status = PST_NOMEM;
    return status;
}

/* Returns the offset from which the log must be copied, because the entries' objects end there. */
static int64_t first_copied_offset(const struct manifest_log *earlier, const struct manifest_log *copied)
{
    int64_t offset = earlier != NULL && earlier->object_count > 0
                         ? earlier->objects[earlier->object_count - 1].next_offset
                         : 0;

    return copied != NULL ? min_i64(offset, copied->copy.first_base) : offset;
}

/* An older stray may have the same partition, and then the better entry stays. The caller frees *entry. */
static enum pst_status add_unsaved_log(struct bucket_manifest *manifest, struct manifest_log *entry)
{
    struct manifest_log *slot = NULL, other;

    for (size_t i = 0; i < manifest->log_count; i++)
        if (manifest->logs[i].partition == entry->partition)
            slot = &manifest->logs[i];
    if (slot != NULL && !manifest_log_outranks(entry, slot))
        return PST_OK;
    if (slot == NULL &&
        (slot = bucket_manifest_add_log(manifest, &entry->topic_id, entry->partition)) == NULL)
        return PST_NOMEM;
    other = *slot;
    *slot = *entry;
    *entry = other;
    return PST_OK;
}

/* Every replica saves its log, because the leader may have died just before the deletion. */
static enum pst_status save_unsaved_folder(struct topic_remainder *remainder,
                                           const struct unsaved_folder *folder)
{
    static const struct copy_list none;
    struct backup_writer *writer = remainder->writer;
    const char *name = strrchr(folder->path, '/') + 1, *dot = strrchr(name, '.');
    struct manifest_log entry = {.topic_id = folder->topic_id, .leader_epoch = -1};
    const struct manifest_log *own, *earlier, *copied;
    const struct peer_manifest *peer;
    struct log_capture capture;
    enum pst_status status;
    struct str topic;

    if (dot == NULL ||
        !log_dir_name_parse(str_of_bytes(name, (size_t)(dot - name)), &topic, &entry.partition))
        return PST_CORRUPT;
    own = bucket_manifest_find(&writer->publisher.last, &entry.topic_id, entry.partition);
    copied = peer_manifests_best(&writer->peers, &entry, true, &peer);
    if (own != NULL && own->has_copy && manifest_log_outranks(own, copied)) {
        copied = own;
        entry.leader_epoch = own->leader_epoch;
    } else if (copied != NULL && !publisher_add_source(&writer->publisher, &peer->base)) {
        return PST_NOMEM;
    }
    earlier = own != NULL ? own : copied;
    status = capture_unsaved_log(remainder, folder, own, first_copied_offset(earlier, copied), &capture);
    if (status == PST_OK && (copied == NULL || manifest_log_saved_end(copied) < capture.offsets.end ||
                             copied->start_offset < capture.offsets.start))
        status =
            enter_unsaved_log(remainder, &capture, copied != NULL ? &copied->copy : &none, earlier, &entry);
    log_capture_free(&capture);
    if (status == PST_OK && entry.has_copy)
        status = add_unsaved_log(&remainder->manifest, &entry);
    manifest_log_free(&entry);
    return status;
}

static enum pst_status publish_remainder(struct topic_remainder *remainder, const struct uuid *topic_id)
{
    struct backup_writer *writer = remainder->writer;
    struct bucket_manifest *manifest = &remainder->manifest;

    if (manifest->metadata.length == 0) /* no mark has it, but the last round may have the topic */
        buf_append_str(&manifest->metadata, buf_view(&writer->publisher.last.metadata));
    if (manifest->metadata.status != PST_OK || !bucket_manifest_add_topic(manifest, topic_id))
        return PST_NOMEM;
    bucket_manifest_sort(manifest);
    return publisher_open(&writer->publisher, manifest, &writer->error);
}

static enum pst_status note_erased_flag(void *is_erased, const struct store_entry *entry)
{
    (void)entry;
    *(bool *)is_erased = true;
    return PST_OK;
}

/* The operator may have erased the topic while this broker was away, and its records must not return. */
static enum pst_status find_erased_flag(struct backup_writer *writer, const struct uuid *topic_id, bool *ret)
{
    struct tier_key flag = bucket_topic_flag_key(writer->publisher.index.cluster_id, ERASED_FOLDER, topic_id);
    const struct store_listing listing = {.prefix = flag.text, .visit = note_erased_flag, .context = ret};

    *ret = false;
    return store_list(writer->publisher.index.store, &listing, &writer->error);
}

/* The round has the topic only if the metadata was put back since the deletion. */
static enum pst_status upload_deletion_record(void *arg, const struct uuid *topic_id, struct str topic,
                                              struct str sealed)
{
    const struct backup_round *round = arg;
    const struct publisher *publisher = &round->writer->publisher;
    bool is_erased;
    enum pst_status status = find_erased_flag(round->writer, topic_id, &is_erased);

    if (status != PST_OK || is_erased || bucket_manifest_has_topic(&round->manifest, topic_id))
        return status;
    return store_put_bytes(
        publisher->index.store,
        bucket_deletion_key(publisher->index.cluster_id, topic, topic_id, publisher->run).text, sealed,
        &round->writer->error);
}

static enum pst_status save_deleted_topic(struct backup_round *round, struct unsaved_folder *folders,
                                          size_t count)
{
    struct backup_writer *writer = round->writer;
    const struct bucket_manifest *last = &writer->publisher.last;
    struct topic_remainder remainder = {writer,
                                        {.name.time_ms = round->manifest.name.time_ms,
                                         .header = round->manifest.header,
                                         .metadata_offset = last->metadata_offset},
                                        {&writer->publisher, &writer->error, writer->uploaders}};
    bool is_erased = false;
    enum pst_status status = packer_plan(&remainder.packer, last, last, &writer->lost_packs)
                                 ? find_erased_flag(writer, &folders[0].topic_id, &is_erased)
                                 : PST_NOMEM;

    remainder.manifest.header.registered = (struct run_ids){0};
    buf_init(&remainder.manifest.metadata, BACKUP_OBJECT_BYTES_MAX);
    for (size_t i = 0; i < count && status == PST_OK && !is_erased; i++) {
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

/* The metadata of an old copy lacks topics that were never deleted, so its strays stay untouched. */
static bool may_have_missed_deletion(const struct backup_writer *writer)
{
    return !writer->has_saved_strays && writer->settings->logs != NULL &&
           writer->registered_offset > writer->publisher.last.metadata_offset;
}

static bool is_due_for_saving(const struct backup_round *round, const struct unsaved_folder *folder)
{
    bool is_in_round = bucket_manifest_has_topic(&round->manifest, &folder->topic_id);

    if (text_ends_with(folder->path,
                       DELETED_DIR_SUFFIX)) /* a deletion after the cut waits for a later round */
        return !is_in_round || round->writer->deleted_offset <= round->manifest.metadata_offset;
    return folder->status == PST_OK && !is_in_round &&
           bucket_manifest_has_topic(&round->writer->publisher.last, &folder->topic_id);
}

enum pst_status deleted_topics_save(struct backup_round *round)
{
    struct unsaved_folders folders = list_unsaved_folders(round->settings);
    enum pst_status status;
    size_t count = 0;

    for (unsigned i = 0;
         may_have_missed_deletion(round->writer) && i < log_manager_dir_count(round->settings->logs); i++)
        add_stray_folders(&folders, log_manager_dir(round->settings->logs, i));
    status = folders.lacks_memory
                 ? PST_NOMEM
                 : deletion_records_visit(round->settings->deletions, round->manifest.metadata_offset,
                                          upload_deletion_record, round);
    for (size_t i = 0; i < folders.count; i++) {
        struct unsaved_folder folder = folders.at[i];
        bool is_stalled = log_dir_is_stalled(folder.dir);
        const char *reason;

        if (!is_stalled)
            folder.status = partition_metadata_load(folder.path, &folder.topic_id, &reason);
        if (!is_stalled && is_due_for_saving(round, &folder))
            folders.at[count++] = folder;
        else
            free(folder.path);
    }
    folders.count = count;
    if (count > 0)
        qsort(folders.at, count, sizeof *folders.at, compare_unsaved_folders);
    for (size_t first = 0, end = 0; first < count && status == PST_OK; first = end) {
        while (end < count && uuid_equal(&folders.at[end].topic_id, &folders.at[first].topic_id))
            end++;
        status = save_deleted_topic(round, folders.at + first, end - first);
    }
    round->writer->has_saved_strays |= status == PST_OK;
    free_unsaved_folders(&folders);
    return status;
}
