#include "broker/services/backup/backup_reader.h"

#include "broker/core/metadata/image/replay.h"
#include "broker/core/metadata/image/snapshot_file.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/backup/backup_folder.h"
#include "common/array.h"

#include <inttypes.h>
#include <stdlib.h>

#define READ_ATTEMPTS 5 /* a running broker may replace an object between the listing and the download */

static enum pst_status list_newest(struct backup_folder *folder, enum backup_kind kind,
                                   const struct backup_object **ret)
{
    enum pst_status status = backup_folder_list(folder);

    *ret = backup_folder_newest(folder, kind);
    if (status == PST_OK && *ret == NULL)
        return store_fail(folder->error, PST_NOT_FOUND,
                          "check the URL, and that the broker has penstock.tier.backup=true",
                          "the store has no backup in %s", folder->prefix.text);
    return status;
}

/* ---- the metadata ---- */

static enum pst_status get_timeline_snapshot(const struct backup_folder *folder,
                                             const struct backup_object *newest, int64_t timeline,
                                             struct stored_snapshot *ret)
{
    const struct backup_object *chosen = timeline == BACKUP_LAST_TIMELINE ? newest : NULL;
    enum pst_status status;

    for (const struct backup_object *object = folder->objects; object <= newest; object++)
        if (object->version.generation == newest->version.generation && object->version.timeline == timeline)
            chosen = object;
    if (chosen == NULL)
        return store_fail(folder->error, PST_INVALID, "choose another one",
                          "the backup has no timeline %" PRId64 ", and its last is %" PRId64, timeline,
                          newest->version.timeline);
    status = backup_folder_get_snapshot(folder, chosen, ret);
    ret->last_timeline = newest->version.timeline;
    return status;
}

enum pst_status backup_read_snapshot(struct store *store, const char *cluster_id, int64_t timeline,
                                     struct stored_snapshot *ret, struct store_error *error)
{
    struct backup_folder folder = {
        .store = store, .error = error, .prefix = backup_metadata_prefix(cluster_id)};
    const struct backup_object *newest;
    enum pst_status status = PST_AGAIN;

    *ret = (struct stored_snapshot){0};
    for (unsigned i = 0; i < READ_ATTEMPTS && status == PST_AGAIN; i++) {
        buf_free(&ret->bytes);
        status = list_newest(&folder, BACKUP_SNAPSHOT, &newest);
        if (status == PST_OK)
            status = get_timeline_snapshot(&folder, newest, timeline, ret);
    }
    backup_folder_free(&folder);
    return status;
}

static enum pst_status refuse_snapshot_transaction(struct replay *replay)
{
    (void)replay;
    return PST_CORRUPT;
}

enum pst_status backup_load_image(const struct stored_snapshot *stored, const struct metadata_image **ret,
                                  struct store_error *error)
{
    struct str snapshot = stored->snapshot.content;
    struct replay replay = {.settle = refuse_snapshot_transaction};
    struct metadata_image *empty = image_new();
    enum pst_status status = empty == NULL ? PST_NOMEM : replay_from(&replay, empty);
    char reason[METADATA_REASON_MAX] = "";

    metadata_release(empty);
    if (status == PST_OK)
        status = snapshot_read(snapshot.at, snapshot.length, replay_on_batch, &replay, reason);
    if (status == PST_OK)
        status = image_change_finish(&replay.change);
    if (status == PST_OK) {
        *ret = replay.change.next;
        replay.change.next = NULL;
    } else {
        store_fail(error, status, "use the release that made the backup",
                   "the backup's metadata cannot be read: %s",
                   reason[0] != '\0' ? reason : pst_status_text(status));
    }
    image_change_end(&replay.change);
    return status;
}

/* ---- progress ---- */

static int compare_reported_partitions(const void *left, const void *right)
{
    const struct backup_progress *a = left, *b = right;
    int order = memcmp(&a->topic_id, &b->topic_id, sizeof a->topic_id);

    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

/* Sorts the entries, and keeps the latest one of each partition. */
static void keep_latest_progress(struct backup_report *report)
{
    size_t last = 0;

    if (report->count == 0)
        return;
    qsort(report->entries, report->count, sizeof *report->entries, compare_reported_partitions);
    for (size_t i = 1; i < report->count; i++) {
        const struct backup_progress *entry = &report->entries[i];

        if (compare_reported_partitions(entry, &report->entries[last]) != 0)
            report->entries[++last] = *entry;
        else if (entry->complete_ms + entry->is_final > report->entries[last].complete_ms)
            report->entries[last] = *entry;
    }
    report->count = last + 1;
}

bool backup_report_merge(struct backup_report *to, const struct backup_report *from)
{
    if (!ARRAY_RESERVE(to->entries, to->capacity, to->count + from->count))
        return false;
    for (size_t i = 0; i < from->count; i++)
        to->entries[to->count++] = from->entries[i];
    keep_latest_progress(to);
    return true;
}

static enum pst_status add_stored_report(const struct backup_folder *all, const char *cluster_id,
                                         const struct backup_object *object, struct backup_report *to)
{
    struct backup_folder folder = *all;
    struct backup_report report;
    enum pst_status status;

    folder.prefix = backup_report_prefix(cluster_id, object->version.node_id);
    status = backup_folder_get_report(&folder, object, &report);
    if (status == PST_OK && !backup_report_merge(to, &report))
        status = store_fail(all->error, PST_NOMEM, "try again", "out of memory");
    free(report.entries);
    return status;
}

/* A broker reports only after it has written a snapshot in that generation and timeline. */
static enum pst_status require_reported_metadata(const struct backup_folder *reports, const char *cluster_id,
                                                 const struct stored_snapshot *metadata)
{
    const struct backup_object *newest = backup_folder_newest(reports, BACKUP_REPORT);
    struct backup_version next = {.generation = metadata->version.generation,
                                  .timeline = metadata->last_timeline + 1};

    if (newest == NULL || backup_version_compare(&newest->version, &next) < 0)
        return PST_OK;
    return store_fail(
        reports->error, PST_CORRUPT,
        "put it back; or delete progress/ to use earlier metadata, whose users and ACLs then apply",
        "the last snapshot in %s is missing", backup_metadata_prefix(cluster_id).text);
}

enum pst_status backup_read_progress(struct store *store, const char *cluster_id,
                                     const struct stored_snapshot *metadata, struct backup_report *ret,
                                     struct store_error *error)
{
    struct backup_folder folder = {
        .store = store, .error = error, .prefix = backup_progress_prefix(cluster_id)};
    enum pst_status status = PST_AGAIN;

    *ret = (struct backup_report){0};
    for (unsigned attempt = 0; attempt < READ_ATTEMPTS && status == PST_AGAIN; attempt++) {
        status = backup_folder_list(&folder);
        if (status == PST_OK)
            status = require_reported_metadata(&folder, cluster_id, metadata);
        for (size_t i = 0; i < folder.count && status == PST_OK; i++) {
            const struct backup_object *object = &folder.objects[i];

            if (object->version.generation == metadata->version.generation &&
                object->version.timeline >= metadata->version.timeline)
                status = add_stored_report(&folder, cluster_id, object, ret);
        }
    }
    backup_folder_free(&folder);
    return status;
}

const struct backup_progress *backup_find_progress(const struct backup_report *report,
                                                   const struct uuid *topic_id, int32_t partition)
{
    struct backup_progress key = {.topic_id = *topic_id, .partition = partition};

    if (report->count == 0)
        return NULL;
    return bsearch(&key, report->entries, report->count, sizeof key, compare_reported_partitions);
}

/* ---- copies ---- */

enum pst_status backup_read_copy(struct store *store, const char *prefix, struct stored_copy *ret,
                                 struct store_error *error)
{
    struct backup_folder folder = {.store = store, .error = error, .prefix = tier_key_of("%s", prefix)};
    const struct backup_object *newest;
    enum pst_status status = PST_AGAIN;

    *ret = (struct stored_copy){0};
    for (unsigned i = 0; i < READ_ATTEMPTS && status == PST_AGAIN; i++) {
        stored_copy_free(ret);
        status = list_newest(&folder, BACKUP_LIST, &newest);
        if (status == PST_OK)
            status = backup_folder_get_copy(&folder, newest, ret);
    }
    backup_folder_free(&folder);
    return status;
}

bool backup_prefers_copy(const struct stored_copy *copy, int32_t last_epoch, int64_t next_offset)
{
    int64_t epoch = copy->list.last_epoch >= 0 ? copy->list.last_epoch : copy->version.epoch;

    return epoch != last_epoch ? epoch > last_epoch : copy->list.end_offset >= next_offset;
}

enum pst_status backup_verify_copy(struct store *store, const struct stored_copy *copy, bool reads_all,
                                   struct store_error *error)
{
    struct backup_folder folder = {.store = store, .error = error, .prefix = copy->prefix};
    enum pst_status status = backup_folder_list(&folder);

    if (status == PST_OK)
        status = backup_folder_check_parts(&folder, &copy->list);
    for (size_t i = 0; reads_all && i < copy->list.part_count && status == PST_OK; i++)
        status = backup_folder_get_part(&folder, &copy->list.parts[i].object, -1);
    backup_folder_free(&folder);
    return status;
}
