#include "broker/services/backup/copy_sweep.h"

#include <stdlib.h>

bool copy_is_kept(const struct backup_folder *folder, const struct backup_version *version)
{
    return backup_folder_find(folder, &(struct backup_object){.kind = BACKUP_KEEP, .version = *version}) !=
           NULL;
}

/* `is_needed` has an element for each listed object. A damaged list may need any part that is not newer. */
static enum pst_status mark_needed_parts(const struct backup_folder *folder, const struct backup_object *list,
                                         bool *is_needed)
{
    struct stored_copy copy;
    enum pst_status status = backup_folder_get_copy(folder, list, &copy);

    for (size_t i = 0; i < copy.list.part_count && status == PST_OK; i++) {
        const struct backup_object *part = backup_folder_find(folder, &copy.list.parts[i].object);

        if (part != NULL)
            is_needed[part - folder->objects] = true;
    }
    stored_copy_free(&copy);
    if (status != PST_CORRUPT)
        return status;
    for (size_t i = 0; i < folder->count; i++)
        if (backup_version_compare(&folder->objects[i].version, &list->version) <= 0)
            is_needed[i] = true;
    return PST_OK;
}

/* A list takes its old parts from its predecessor. So of the lists that one node has written in a row, only
 * the first has to be read. */
static enum pst_status mark_needed_objects(const struct backup_folder *folder,
                                           const struct backup_version *oldest, bool *is_needed)
{
    const struct backup_object *newest = backup_folder_newest(folder, BACKUP_LIST);
    enum pst_status status = PST_OK;
    int64_t writer = -1;

    for (size_t i = 0; i < folder->count && status == PST_OK; i++) {
        const struct backup_object *object = &folder->objects[i];
        bool is_recent = backup_version_compare(&object->version, oldest) >= 0;
        bool is_kept = object->kind != BACKUP_PART && copy_is_kept(folder, &object->version);

        is_needed[i] |= is_recent || is_kept;
        if (object->kind != BACKUP_LIST || !is_needed[i])
            continue;
        if (is_kept || object == newest || object->version.node_id != writer)
            status = mark_needed_parts(folder, object, is_needed);
        writer = is_recent ? object->version.node_id : -1;
    }
    return status;
}

enum pst_status copy_sweep(const struct backup_task *task, const struct backup_folder *folder,
                           const struct backup_version *oldest)
{
    bool *is_needed = calloc(folder->count + 1, sizeof *is_needed);
    enum pst_status status;

    if (is_needed == NULL)
        return PST_NOMEM;
    status = mark_needed_objects(folder, oldest, is_needed);
    for (size_t i = 0; i < folder->count && status == PST_OK; i++) /* lists are sorted before parts */
        if (!is_needed[i])
            status = backup_task_delete(task, folder, &folder->objects[i]);
    free(is_needed);
    return status;
}
