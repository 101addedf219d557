#include "broker/services/backup/snapshot_task.h"

#include "broker/core/metadata/export.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/services/backup/backup_reader.h"
#include "broker/services/tier/tier.h"
#include "common/os/logger.h"

struct topic_comparison {
    const struct metadata_image *image;
    bool has_all;
};

static bool find_stored_topic(void *arg, const struct metadata_topic *topic)
{
    struct topic_comparison *comparison = arg;

    comparison->has_all &= metadata_topic_find_by_id(comparison->image, &topic->id) != NULL;
    return comparison->has_all;
}

static bool has_stored_topics(const struct metadata_image *image, const struct stored_snapshot *stored)
{
    struct topic_comparison comparison = {.image = image, .has_all = true};
    const struct metadata_image *earlier;
    struct store_error error;

    if (backup_load_image(stored, &earlier, &error) != PST_OK)
        return false;
    metadata_topic_each(earlier, find_stored_topic, &comparison);
    metadata_release(earlier);
    return comparison.has_all;
}

/* Every snapshot from this broker's registration on has its random incarnation id. One that lacks the id
 * comes from a metadata log that was longer before the data directories were put back. Such a log may also
 * have been overtaken while the backup was off or failed, so an earlier snapshot is judged by its topics. */
static enum pst_status check_snapshot_history(const struct backup_settings *settings,
                                              const struct backup_folder *folder,
                                              const struct metadata_image *image, bool *ret_diverges)
{
    const struct backup_object *newest = backup_folder_newest(folder, BACKUP_SNAPSHOT);
    const struct metadata_broker *self = metadata_broker_find(image, settings->node_id);
    struct stored_snapshot stored;
    enum pst_status status;

    *ret_diverges = false;
    if (self == NULL)
        return PST_OK;
    status = backup_folder_get_snapshot(folder, newest, &stored);
    if (status != PST_OK)
        *ret_diverges = true;
    else if (newest->version.offset < self->epoch)
        *ret_diverges = !has_stored_topics(image, &stored);
    else
        *ret_diverges = memmem(stored.bytes.at, stored.bytes.length, &self->incarnation,
                               sizeof self->incarnation) == NULL;
    buf_free(&stored.bytes);
    return status == PST_CORRUPT ? PST_OK : status;
}

static enum pst_status put_image_snapshot(const struct backup_task *task, const struct backup_folder *folder,
                                          const struct metadata_image *image)
{
    struct backup_object object = {.kind = BACKUP_SNAPSHOT, .version = backup_task_version(task)};
    struct buf records, content;
    enum pst_status status;

    object.version.offset = metadata_image_offset(image);
    object.version.time_ms =
        backup_folder_next_time(folder, BACKUP_SNAPSHOT, clock_wall_ms(task->settings->clock));
    buf_init(&records, BACKUP_OBJECT_BYTES_MAX);
    status = metadata_export_new(image, NULL, NULL, str_null(), &records);
    if (status == PST_OK)
        backup_snapshot_encode(&(struct backup_snapshot){task->settings->has_authorizer, buf_view(&records)},
                               &content);
    buf_free(&records);
    return status == PST_OK ? backup_task_put(task, folder, &object, &content) : status;
}

static void begin_timeline(struct backup_task *task, const struct backup_folder *folder)
{
    struct tier_key key =
        backup_object_key(folder->prefix.text, backup_folder_newest(folder, BACKUP_SNAPSHOT));

    task->timeline++;
    LOG_WARN("backup.metadata.kept",
             "reason=\"the bucket's metadata may have changes that this broker lacks\" help=\"the backup "
             "continues "
             "with the broker's metadata, and keeps %s\"",
             key.text);
}

static enum pst_status update_snapshot(struct snapshot_task *snapshot, const struct backup_folder *folder,
                                       const struct metadata_image *image)
{
    struct backup_task *task = &snapshot->task;
    const struct backup_object *newest = backup_folder_newest(folder, BACKUP_SNAPSHOT);
    bool is_first = task->timeline < 0, diverges = false;
    enum pst_status status = PST_OK;

    if (newest == NULL || newest->version.generation != tier_generation(task->settings->tier) ||
        newest->version.timeline < task->timeline) {
        task->timeline = is_first ? 0 : task->timeline;
        return put_image_snapshot(task, folder, image);
    }
    task->timeline = newest->version.timeline;
    if (is_first)
        status = check_snapshot_history(task->settings, folder, image, &diverges);
    if (status != PST_OK || (!diverges && newest->version.offset >= snapshot->wanted_offset))
        return status;
    if (diverges)
        begin_timeline(task, folder);
    snapshot->has_leftovers = true;
    return put_image_snapshot(task, folder, image);
}

/* The last snapshot of each generation and timeline stays. */
static enum pst_status delete_old_snapshots(struct snapshot_task *snapshot,
                                            const struct backup_folder *folder)
{
    const struct backup_settings *settings = snapshot->task.settings;
    int64_t until_ms = clock_wall_ms(settings->clock) - settings->options->tier_delete_delay_ms;
    enum pst_status status = PST_OK;

    for (size_t i = 1; i < folder->count && folder->objects[i].kind == BACKUP_SNAPSHOT && status == PST_OK;
         i++) {
        const struct backup_object *old = &folder->objects[i - 1];
        const struct backup_version *next = &folder->objects[i].version;

        if (next->generation != old->version.generation || next->timeline != old->version.timeline)
            continue;
        if (next->time_ms > until_ms)
            snapshot->has_leftovers = true;
        else
            status = backup_task_delete(&snapshot->task, folder, old);
    }
    return status;
}

enum pst_status snapshot_task_run(struct backup_task *task, struct backup_folder *folder)
{
    struct snapshot_task *snapshot = CONTAINER_OF(task, struct snapshot_task, task);
    const struct metadata_image *image;
    enum pst_status status;

    folder->prefix = backup_metadata_prefix(tier_cluster_id(task->settings->tier));
    status = backup_folder_list(folder);
    if (status != PST_OK)
        return status;
    snapshot->has_leftovers = false;
    image = metadata_acquire(task->settings->metadata);
    status = update_snapshot(snapshot, folder, image);
    metadata_release(image);
    if (status == PST_OK && backup_note_cleanup(folder, delete_old_snapshots(snapshot, folder)))
        snapshot->has_leftovers = true;
    return status;
}
