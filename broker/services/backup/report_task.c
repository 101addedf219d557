#include "broker/services/backup/report_task.h"

#include "broker/core/metadata/metadata.h"
#include "broker/services/backup/backup_reader.h"
#include "broker/services/tier/tier.h"

#include <stdlib.h>

/* An entry from a clock that was ahead would outrank all new ones. */
static void drop_outdated_entries(const struct backup_settings *settings, struct backup_report *report)
{
    const struct metadata_image *image = metadata_acquire(settings->metadata);
    int64_t now_ms = clock_wall_ms(settings->clock);
    size_t kept = 0;

    for (size_t i = 0; i < report->count; i++)
        if (report->entries[i].complete_ms <= now_ms &&
            metadata_topic_find_by_id(image, &report->entries[i].topic_id) != NULL)
            report->entries[kept++] = report->entries[i];
    report->count = kept;
    metadata_release(image);
}

static enum pst_status add_earlier_entries(struct report_task *reporting, const struct backup_folder *folder,
                                           const struct backup_version *version)
{
    const struct backup_object *newest = backup_folder_newest(folder, BACKUP_REPORT);
    struct backup_report earlier;
    enum pst_status status;

    if (newest == NULL || newest->version.generation != version->generation ||
        newest->version.timeline != version->timeline)
        return PST_OK;
    status = backup_folder_get_report(folder, newest, &earlier);
    drop_outdated_entries(reporting->task.settings, &earlier);
    for (size_t i = 0; i < earlier.count; i++)
        earlier.entries[i].is_final = false;
    if (status == PST_OK && !backup_report_merge(&reporting->report, &earlier))
        status = PST_NOMEM;
    free(earlier.entries);
    return status == PST_CORRUPT ? PST_OK : status;
}

/* A restore may choose an earlier timeline of the last generation. */
static bool is_report_replaced(const struct backup_version *old, const struct backup_version *version)
{
    return backup_version_compare(old, version) < 0 &&
           (old->generation != version->generation || old->timeline == version->timeline);
}

static enum pst_status delete_old_reports(const struct backup_task *task, const struct backup_folder *folder,
                                          const struct backup_version *version)
{
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < folder->count && status == PST_OK; i++)
        if (is_report_replaced(&folder->objects[i].version, version))
            status = backup_task_delete(task, folder, &folder->objects[i]);
    return status;
}

enum pst_status report_task_run(struct backup_task *task, struct backup_folder *folder)
{
    struct report_task *reporting = CONTAINER_OF(task, struct report_task, task);
    struct backup_object object = {.kind = BACKUP_REPORT, .version = backup_task_version(task)};
    struct buf content;
    enum pst_status status;

    folder->prefix = backup_report_prefix(tier_cluster_id(task->settings->tier), task->settings->node_id);
    status = backup_folder_list(folder);
    if (status == PST_OK)
        status = add_earlier_entries(reporting, folder, &object.version);
    if (status != PST_OK)
        return status;
    object.version.time_ms =
        backup_folder_next_time(folder, BACKUP_REPORT, clock_wall_ms(task->settings->clock));
    backup_report_encode(&reporting->report, &content);
    status = backup_task_put(task, folder, &object, &content);
    if (status == PST_OK)
        backup_note_cleanup(folder, delete_old_reports(task, folder, &object.version));
    return status;
}
