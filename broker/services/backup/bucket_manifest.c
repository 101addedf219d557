#include "broker/services/backup/bucket_manifest.h"

#include "broker/services/tier/remote/catalog.h"
#include "common/array.h"
#include "common/bisect.h"
#include "common/bytes.h"
#include "common/minmax.h"

#include <inttypes.h>
#include <stdlib.h>

#define RUN_DIGITS 16

/* ---- names ---- */

uint64_t run_of_incarnation(const struct uuid *incarnation)
{
    return (load_be64(incarnation->bytes) ^ load_be64(incarnation->bytes + 8)) | 1;
}

struct tier_key run_id_text(struct run_id id)
{
    return tier_key_of("%016" PRIx64 "-%" PRId64, id.run, id.number);
}

static bool take_name_number(struct str *rest, int64_t *ret)
{
    struct str word;

    return str_next_part(rest, '-', &word) && str_parse_i64(word, ret) && *ret < INT64_MAX;
}

/* The callers compare the text with its canonical form. */
static bool take_run_id(struct str *rest, struct run_id *ret)
{
    char digits[RUN_DIGITS + 1] = "";
    struct str word;

    if (!str_next_part(rest, '-', &word) || word.length != RUN_DIGITS)
        return false;
    memcpy(digits, word.at, RUN_DIGITS);
    ret->run = strtoull(digits, NULL, 16);
    return take_name_number(rest, &ret->number) && ret->run != 0 && ret->number > 0;
}

bool run_id_parse(struct str text, struct run_id *ret)
{
    struct str rest = text;

    return take_run_id(&rest, ret) && str_equal_text(text, run_id_text(*ret).text);
}

bool run_ids_has(const struct run_ids *ids, struct run_id id)
{
    for (size_t i = 0; i < ids->count; i++)
        if (run_id_equal(ids->at[i], id))
            return true;
    return false;
}

bool run_ids_reach(const struct run_ids *ids, struct run_id id)
{
    for (size_t i = 0; i < ids->count; i++)
        if (ids->at[i].run == id.run && ids->at[i].number >= id.number)
            return true;
    return false;
}

bool run_ids_add(struct run_ids *ids, struct run_id id)
{
    if (run_ids_has(ids, id))
        return true;
    if (!ARRAY_RESERVE(ids->at, ids->capacity, ids->count + 1))
        return false;
    ids->at[ids->count++] = id;
    return true;
}

bool run_ids_raise(struct run_ids *ids, struct run_id id)
{
    for (size_t i = 0; i < ids->count; i++) {
        if (ids->at[i].run == id.run) {
            ids->at[i].number = max_i64(ids->at[i].number, id.number);
            return true;
        }
    }
    return run_ids_add(ids, id);
}

bool run_ids_raise_all(struct run_ids *ids, const struct run_ids *others)
{
    for (size_t i = 0; i < others->count; i++)
        if (!run_ids_raise(ids, others->at[i]))
            return false;
    return true;
}

struct tier_key bucket_manifest_key(const char *cluster_id, const struct manifest_name *name)
{
    return tier_key_of("%s/" MANIFESTS_FOLDER "%013" PRId64 "-%s-%" PRId64, cluster_id, name->time_ms,
                       run_id_text(name->id).text, name->base);
}

bool manifest_name_parse(struct str text, struct manifest_name *ret)
{
    struct str rest = text;
    struct tier_key canonical;

    if (!take_name_number(&rest, &ret->time_ms) || !take_run_id(&rest, &ret->id) ||
        !take_name_number(&rest, &ret->base))
        return false;
    canonical = bucket_manifest_key("", ret);
    return ret->base > 0 && ret->base <= ret->id.number &&
           str_equal(text, tier_key_last_part(str_of(canonical.text)));
}

struct tier_key bucket_deletion_key(const char *cluster_id, struct str topic, const struct uuid *topic_id,
                                    uint64_t run)
{
    return tier_key_of("%sdeletion-%016" PRIx64, tier_topic_prefix(cluster_id, topic, topic_id).text, run);
}

struct tier_key bucket_pack_key(const char *cluster_id, struct run_id pack)
{
    return tier_key_of("%s/" PACKS_FOLDER "%s", cluster_id, run_id_text(pack).text);
}

struct tier_key bucket_topic_flag_key(const char *cluster_id, const char *folder, const struct uuid *topic_id)
{
    char id[UUID_TEXT_LENGTH + 1];

    uuid_format(topic_id, id);
    return tier_key_of("%s/%s%s", cluster_id, folder, id);
}

/* ---- contents ---- */

void manifest_header_free(struct manifest_header *header)
{
    free(header->ancestors.at);
    free(header->kept.at);
    free(header->registered.at);
    *header = (struct manifest_header){0};
}

void manifest_log_drop_copy(struct manifest_log *log)
{
    free(log->copy_texts);
    copy_list_free(&log->copy);
    copy_list_free(&log->pending);
    log->copy_texts = NULL;
    log->has_copy = log->is_final = false;
}

void manifest_log_free(struct manifest_log *log)
{
    free(log->objects);
    manifest_log_drop_copy(log);
    *log = (struct manifest_log){0};
}

void bucket_manifest_free(struct bucket_manifest *manifest)
{
    for (size_t i = 0; i < manifest->log_count; i++)
        manifest_log_free(&manifest->logs[i]);
    manifest_header_free(&manifest->header);
    buf_free(&manifest->metadata);
    free(manifest->topics);
    free(manifest->logs);
    *manifest = (struct bucket_manifest){0};
}

struct manifest_log *bucket_manifest_add_log(struct bucket_manifest *manifest, const struct uuid *topic_id,
                                             int32_t partition)
{
    if (!ARRAY_RESERVE(manifest->logs, manifest->log_capacity, manifest->log_count + 1))
        return NULL;
    manifest->logs[manifest->log_count] = (struct manifest_log){
        .topic_id = *topic_id, .partition = partition, .leader_epoch = -1, .local_bytes = -1};
    return &manifest->logs[manifest->log_count++];
}

bool bucket_manifest_add_topic(struct bucket_manifest *manifest, const struct uuid *topic_id)
{
    if (!ARRAY_RESERVE(manifest->topics, manifest->topic_capacity, manifest->topic_count + 1))
        return false;
    manifest->topics[manifest->topic_count++] = *topic_id;
    return true;
}

bool manifest_log_add_object(struct manifest_log *log, const struct tier_object *object)
{
    size_t index = log->object_count;

    if (!ARRAY_RESERVE(log->objects, log->object_capacity, log->object_count + 1))
        return false;
    for (; index > 0 && log->objects[index - 1].next_offset > object->next_offset; index--)
        log->objects[index] = log->objects[index - 1];
    log->objects[index] = *object;
    log->object_count++;
    return true;
}

static void *duplicate_with_room(const void *bytes, size_t size_bytes, size_t room_bytes)
{
    void *duplicate = malloc(size_bytes + room_bytes + 1);

    if (duplicate != NULL && size_bytes > 0)
        memcpy(duplicate, bytes, size_bytes);
    return duplicate;
}

bool manifest_log_set_copy(struct manifest_log *log, const struct copy_list *copy)
{
    struct copy_list *own = &log->copy;

    *own = *copy;
    own->parts = duplicate_with_room(copy->parts, copy->part_count * sizeof *copy->parts, 0);
    own->part_capacity = copy->part_count;
    own->aborted.txns =
        duplicate_with_room(copy->aborted.txns, copy->aborted.count * sizeof *copy->aborted.txns, 0);
    own->aborted.capacity = copy->aborted.count;
    log->copy_texts = duplicate_with_room(copy->epochs.at, copy->epochs.length, copy->producers.length);
    if (own->parts == NULL || own->aborted.txns == NULL || log->copy_texts == NULL) {
        manifest_log_drop_copy(log);
        return false;
    }
    if (copy->producers.length > 0)
        memcpy(log->copy_texts + copy->epochs.length, copy->producers.at, copy->producers.length);
    own->epochs = str_of_bytes(log->copy_texts, copy->epochs.length);
    own->producers = str_of_bytes(log->copy_texts + copy->epochs.length, copy->producers.length);
    log->has_copy = true;
    return true;
}

bool manifest_log_set_pending(struct manifest_log *log, const struct copy_list *list)
{
    struct copy_list own = *list;

    if (list->part_count == 0)
        return true;
    own.epochs = own.producers = STR_LITERAL("");
    own.aborted = (struct txn_index_found){0};
    own.parts = duplicate_with_room(list->parts, list->part_count * sizeof *list->parts, 0);
    own.part_capacity = list->part_count;
    if (own.parts != NULL)
        log->pending = own;
    return own.parts != NULL;
}

size_t manifest_log_part_count(const struct manifest_log *log)
{
    return log->copy.part_count + log->pending.part_count;
}

struct copy_part *manifest_log_part(const struct manifest_log *log, size_t index)
{
    return index < log->copy.part_count ? &log->copy.parts[index]
                                        : &log->pending.parts[index - log->copy.part_count];
}

const struct copy_list *manifest_log_latest_parts(const struct manifest_log *log)
{
    if (log != NULL && log->pending.part_count > 0)
        return &log->pending;
    return log != NULL && log->has_copy ? &log->copy : NULL;
}

static int compare_manifest_topics(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}

static int compare_manifest_logs(const void *left, const void *right)
{
    const struct manifest_log *a = left, *b = right;
    int order = compare_manifest_topics(&a->topic_id, &b->topic_id);

    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

void bucket_manifest_sort(struct bucket_manifest *manifest)
{
    if (manifest->topic_count > 0)
        qsort(manifest->topics, manifest->topic_count, sizeof *manifest->topics, compare_manifest_topics);
    if (manifest->log_count > 0)
        qsort(manifest->logs, manifest->log_count, sizeof *manifest->logs, compare_manifest_logs);
}

struct manifest_log *bucket_manifest_find(const struct bucket_manifest *manifest, const struct uuid *topic_id,
                                          int32_t partition)
{
    const struct manifest_log key = {.topic_id = *topic_id, .partition = partition};

    if (manifest->log_count == 0)
        return NULL;
    return bsearch(&key, manifest->logs, manifest->log_count, sizeof key, compare_manifest_logs);
}

bool bucket_manifest_has_topic(const struct bucket_manifest *manifest, const struct uuid *topic_id)
{
    return manifest->topic_count > 0 && bsearch(topic_id, manifest->topics, manifest->topic_count,
                                                sizeof *topic_id, compare_manifest_topics) != NULL;
}

int64_t bucket_manifest_bytes(const struct bucket_manifest *manifest)
{
    int64_t bytes = 0;

    for (size_t i = 0; i < manifest->log_count; i++) {
        const struct manifest_log *log = &manifest->logs[i];

        for (size_t k = 0; k < log->object_count; k++)
            bytes += log->objects[k].size_bytes;
        for (size_t k = 0; k < log->copy.part_count; k++)
            bytes += log->copy.parts[k].object.size_bytes;
    }
    return bytes;
}

bool manifest_log_names_object(const struct manifest_log *log, const struct tier_object *object)
{
    size_t at;

    BISECT(at, log->object_count, log->objects[at].next_offset < object->next_offset);
    for (; at < log->object_count && log->objects[at].next_offset == object->next_offset; at++)
        if (catalog_same_object(&log->objects[at], object))
            return true;
    return false;
}

int64_t manifest_log_named_end(const struct manifest_log *log)
{
    int64_t end = log->needed_from;

    for (size_t i = 0; i < log->object_count; i++)
        if (log->objects[i].first_offset <= end && end < log->objects[i].next_offset)
            end = log->objects[i].next_offset;
    return end;
}

int64_t manifest_log_saved_end(const struct manifest_log *log)
{
    int64_t end = log->has_copy ? log->copy.end_offset : log->start_offset;

    return log->object_count == 0 ? end : max_i64(end, log->objects[log->object_count - 1].next_offset);
}

/* A new leader's copy has all that was committed. Its first objects may not, so they rank by
 * their records. */
int64_t manifest_log_saved_epoch(const struct manifest_log *log)
{
    int64_t epoch = log->has_copy ? log->leader_epoch : -1;

    return log->object_count == 0 ? epoch : max_i64(epoch, log->objects[log->object_count - 1].last_epoch);
}

bool manifest_log_outranks(const struct manifest_log *a, const struct manifest_log *b)
{
    if (b == NULL)
        return true;
    if (manifest_log_saved_epoch(a) != manifest_log_saved_epoch(b))
        return manifest_log_saved_epoch(a) > manifest_log_saved_epoch(b);
    if (manifest_log_saved_end(a) != manifest_log_saved_end(b))
        return manifest_log_saved_end(a) > manifest_log_saved_end(b);
    if (a->has_copy != b->has_copy)
        return a->has_copy;
    return a->has_copy ? a->copy.time_ms > b->copy.time_ms : a->start_offset > b->start_offset;
}
