#include "broker/services/backup/backup_folder.h"

#include "common/array.h"
#include "common/minmax.h"

#include <stdlib.h>

#define DOWNLOAD_ATTEMPTS 3 /* damage may have happened on the way */

void backup_folder_free(struct backup_folder *folder)
{
    free(folder->objects);
}

/* ---- the listing ---- */

static int compare_backup_objects(const void *left, const void *right)
{
    const struct backup_object *a = left, *b = right;
    int order = backup_version_compare(&a->version, &b->version);

    if (a->kind != b->kind)
        return a->kind < b->kind ? -1 : 1;
    if (order != 0)
        return order;
    if (a->base_offset != b->base_offset)
        return a->base_offset < b->base_offset ? -1 : 1;
    if (a->position != b->position)
        return a->position < b->position ? -1 : 1;
    return (a->crc > b->crc) - (a->crc < b->crc);
}

static enum pst_status add_backup_object(void *context, const struct store_entry *entry)
{
    struct backup_folder *folder = context;
    struct backup_object object;

    if (!backup_object_parse(tier_key_last_part(entry->key), &object))
        return PST_OK;
    if (!ARRAY_RESERVE(folder->objects, folder->capacity, folder->count + 1))
        return PST_NOMEM;
    object.size_bytes = entry->size_bytes;
    folder->objects[folder->count++] = object;
    return PST_OK;
}

enum pst_status backup_folder_list(struct backup_folder *folder)
{
    struct store_listing listing = {
        .prefix = folder->prefix.text, .visit = add_backup_object, .context = folder};
    enum pst_status status;

    folder->count = 0;
    status = store_list(folder->store, &listing, folder->error);
    if (folder->count > 0)
        qsort(folder->objects, folder->count, sizeof *folder->objects, compare_backup_objects);
    return status;
}

const struct backup_object *backup_folder_find(const struct backup_folder *folder,
                                               const struct backup_object *object)
{
    if (folder->count == 0)
        return NULL;
    return bsearch(object, folder->objects, folder->count, sizeof *object, compare_backup_objects);
}

const struct backup_object *backup_folder_newest(const struct backup_folder *folder, enum backup_kind kind)
{
    for (size_t i = folder->count; i > 0; i--)
        if (folder->objects[i - 1].kind == kind)
            return &folder->objects[i - 1];
    return NULL;
}

bool backup_folder_has(const struct backup_folder *folder, const struct backup_object *object)
{
    const struct backup_object *listed = backup_folder_find(folder, object);

    return listed != NULL && listed->size_bytes == object->size_bytes;
}

static const char *advice_for_damage(enum backup_kind kind)
{
    if (kind == BACKUP_REPORT)
        return "delete that object, which only says up to when the partitions are complete";
    if (kind == BACKUP_SNAPSHOT)
        return "put back an intact object; or move it out of the bucket if its folder has an earlier one, "
               "whose users and ACLs then apply";
    return "put back an intact object from another copy of the bucket";
}

static enum pst_status fail_backup_object(const struct backup_folder *folder,
                                          const struct backup_object *object, const char *problem)
{
    struct tier_key key = backup_object_key(folder->prefix.text, object);

    return store_fail(folder->error, PST_CORRUPT, advice_for_damage(object->kind), "%s %s", key.text,
                      problem);
}

enum pst_status backup_folder_check_parts(const struct backup_folder *folder, const struct copy_list *list)
{
    for (size_t i = 0; i < list->part_count; i++) {
        const struct backup_object *part = &list->parts[i].object;

        if (backup_folder_find(folder, part) == NULL)
            return fail_backup_object(folder, part, "is missing");
        if (!backup_folder_has(folder, part))
            return fail_backup_object(folder, part, "has the wrong size");
    }
    return PST_OK;
}

int64_t backup_folder_next_time(const struct backup_folder *folder, enum backup_kind kind, int64_t now_ms)
{
    const struct backup_object *newest = backup_folder_newest(folder, kind);

    return newest == NULL ? now_ms : max_i64(now_ms, newest->version.time_ms + 1);
}

/* ---- downloads ---- */

static enum pst_status get_backup_content(const struct backup_folder *folder,
                                          const struct backup_object *object, struct buf *ret)
{
    struct tier_key key = backup_object_key(folder->prefix.text, object);
    enum pst_status status;
    unsigned attempts = 0;

    buf_init(ret, BACKUP_OBJECT_BYTES_MAX);
    do {
        buf_reset(ret);
        status = store_get_bytes(folder->store, key.text, 0, STORE_TO_END, ret, folder->error);
    } while (status == PST_OK && !backup_content_is_intact(buf_view(ret)) && ++attempts < DOWNLOAD_ATTEMPTS);
    return status == PST_NOT_FOUND ? PST_AGAIN : status;
}

static enum pst_status explain_decoding(const struct backup_folder *folder,
                                        const struct backup_object *object, enum pst_status status)
{
    if (status == PST_CORRUPT)
        return fail_backup_object(folder, object, "is damaged");
    if (status == PST_UNSUPPORTED)
        return store_fail(folder->error, status, "use the release that has written the backup",
                          "%s has an object of a later format", folder->prefix.text);
    return status == PST_OK ? PST_OK : store_fail(folder->error, status, "try again", "out of memory");
}

enum pst_status backup_folder_get_snapshot(const struct backup_folder *folder,
                                           const struct backup_object *object, struct stored_snapshot *ret)
{
    enum pst_status status;

    *ret = (struct stored_snapshot){.version = object->version};
    status = get_backup_content(folder, object, &ret->bytes);
    if (status != PST_OK)
        return status;
    return explain_decoding(folder, object, backup_snapshot_decode(buf_view(&ret->bytes), &ret->snapshot));
}

enum pst_status backup_folder_get_report(const struct backup_folder *folder,
                                         const struct backup_object *object, struct backup_report *ret)
{
    struct buf bytes;
    enum pst_status status = get_backup_content(folder, object, &bytes);

    *ret = (struct backup_report){0};
    if (status == PST_OK)
        status = explain_decoding(folder, object, backup_report_decode(buf_view(&bytes), ret));
    buf_free(&bytes);
    return status;
}

enum pst_status backup_folder_get_copy(const struct backup_folder *folder, const struct backup_object *object,
                                       struct stored_copy *ret)
{
    enum pst_status status;

    *ret = (struct stored_copy){.prefix = folder->prefix, .version = object->version};
    status = get_backup_content(folder, object, &ret->bytes);
    if (status != PST_OK)
        return status;
    return explain_decoding(folder, object, copy_list_decode(buf_view(&ret->bytes), &ret->list));
}

enum pst_status backup_folder_get_part(const struct backup_folder *folder, const struct backup_object *part,
                                       int fd)
{
    struct tier_key key = backup_object_key(folder->prefix.text, part);

    for (unsigned i = 0; i < DOWNLOAD_ATTEMPTS; i++) {
        struct store_download download = {
            .length = part->size_bytes, .fd = fd, .fd_position = part->position};
        enum pst_status status = store_get(folder->store, key.text, &download, folder->error);

        if (status == PST_NOT_FOUND)
            return fail_backup_object(folder, part, "is missing");
        if (status == PST_OUT_OF_RANGE)
            return fail_backup_object(folder, part, "has the wrong size");
        if (status != PST_OK || download.crc == part->crc)
            return status;
    }
    return fail_backup_object(folder, part, "is damaged");
}

/* ---- changes ---- */

enum pst_status backup_folder_put(const struct backup_folder *folder, const struct backup_object *object,
                                  struct buf *content)
{
    struct tier_key key = backup_object_key(folder->prefix.text, object);
    enum pst_status status = content->status;

    if (status == PST_OK)
        status = store_put_bytes(folder->store, key.text, buf_view(content), folder->error);
    buf_free(content);
    return status;
}

enum pst_status backup_folder_put_part(const struct backup_folder *folder, const struct backup_object *part,
                                       int fd)
{
    struct tier_key key = backup_object_key(folder->prefix.text, part);
    struct store_body body = {.fd = fd,
                              .position = part->position,
                              .file_bytes = part->size_bytes,
                              .has_crc = true,
                              .crc = part->crc};

    return store_put(folder->store, key.text, &body, folder->error);
}

enum pst_status backup_folder_delete(const struct backup_folder *folder, const struct backup_object *object)
{
    struct tier_key key = backup_object_key(folder->prefix.text, object);

    return store_delete(folder->store, key.text, folder->error);
}
