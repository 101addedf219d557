#include "tests/harness/faults/manifest_edits.h"

#include "broker/services/backup/manifest_index.h"
#include "common/bug.h"

static struct bucket_manifest get_manifest(const struct manifest_index *index, const char *text)
{
    struct bucket_manifest manifest;
    struct store_error error;
    struct run_id id;

    BUG_ON(!run_id_parse(str_of(text), &id) || manifest_index_get(index, id, &manifest, &error) != PST_OK);
    return manifest;
}

static void drop_last_batch(const struct manifest_index *index, struct manifest_log *log)
{
    struct copy_part *part = &log->copy.parts[log->copy.part_count - 1];
    struct store_download rest = {
        .position = part->pack_position, .length = part->last_position - part->object.position, .fd = -1};
    struct store_error error;

    BUG_ON(store_get(index->store, bucket_pack_key(index->cluster_id, part->pack).text, &rest, &error) !=
           PST_OK);
    part->object.size_bytes = rest.length;
    part->object.crc = rest.crc;
    part->last_position = part->object.position;
    part->next_offset = log->end_offset = --log->copy.end_offset;
    log->copy.part_count -= rest.length == 0;
}

static void edit_log(const struct manifest_index *index, const char *edit, struct manifest_log *log,
                     const struct bucket_manifest *earlier)
{
    struct manifest_log *old = bucket_manifest_find(earlier, &log->topic_id, 0);
    struct manifest_log replaced = *log;

    if (strcmp(edit, "batch") == 0) {
        drop_last_batch(index, log);
    } else if (strcmp(edit, "object") == 0) {
        BUG_ON(log->object_count == 0);
        log->object_count = 1;
        log->end_offset = log->objects[0].next_offset;
        log->has_copy = false;
    } else if (strcmp(edit, "nothing") == 0) {
        log->has_copy = false;
    } else if (strcmp(edit, "unreadable") == 0) {
        log->has_copy = false;
        log->end_offset = MANIFEST_UNKNOWN_END;
    } else if (old != NULL) {
        *log = *old;
        *old = replaced;
    } else {
        *log = (struct manifest_log){.topic_id = replaced.topic_id};
        manifest_log_free(&replaced);
    }
    log->is_final = false;
}

enum pst_status edit_manifest(struct store *store, char **fields, struct store_error *error)
{
    struct manifest_index index = {.store = store, .cluster_id = fields[0]};
    struct bucket_manifest last, earlier;
    enum pst_status status;
    struct uuid topic_id;
    struct buf stored;

    BUG_ON(manifest_index_read(&index, error) != PST_OK);
    last = get_manifest(&index, fields[1]);
    earlier = get_manifest(&index, fields[3]);
    if (strcmp(fields[2], "metadata") == 0) {
        buf_reset(&last.metadata);
        buf_append_str(&last.metadata, buf_view(&earlier.metadata));
    } else {
        BUG_ON(!uuid_parse(str_of(fields[4]), &topic_id));
        edit_log(&index, fields[2], bucket_manifest_find(&last, &topic_id, 0), &earlier);
    }
    last.is_one_moment &= strcmp(fields[2], "batch") == 0;
    last.name.base = ++last.name.id.number;
    BUG_ON(bucket_manifest_store(&last, &stored) != PST_OK);
    status =
        store_put_bytes(store, bucket_manifest_key(fields[0], &last.name).text, buf_view(&stored), error);
    buf_free(&stored);
    bucket_manifest_free(&earlier);
    bucket_manifest_free(&last);
    manifest_index_free(&index);
    return status;
}
