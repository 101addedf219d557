#include "broker/services/backup/bucket_needs.h"

#include "common/array.h"
#include "common/hashmap.h"
#include "common/minmax.h"

#include <stdlib.h>

struct needed_range {
    int64_t from;
    int64_t end;
};

struct needed_partition {
    struct needed_range *ranges;
    size_t count;
    size_t capacity;
    int64_t highest_start;
    int64_t cleaned_offset; /* the highest of all copies */
    int64_t named_end;      /* the lowest manifest_log_named_end */
    int64_t held_end;       /* the lowest held_end_of */
    int64_t copy_epoch;     /* the lowest in which a copy was made */
    bool has_copy;
};

struct needed_key { /* has no padding */
    struct uuid topic_id;
    int64_t index;
};

bool key_list_add(struct key_list *list, struct str key)
{
    return ARRAY_RESERVE(list->at, list->capacity, list->count + 1) &&
           (list->at[list->count++] = str_dup(key)) != NULL;
}

void key_list_free(struct key_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        free(list->at[i]);
    free(list->at);
}

bool topic_set_add(struct hashmap *set, const struct uuid *topic_id)
{
    return hashmap_put(set, str_of_bytes(topic_id, sizeof *topic_id), set) == PST_OK;
}

bool topic_set_has(const struct hashmap *set, const struct uuid *topic_id)
{
    return hashmap_get(set, str_of_bytes(topic_id, sizeof *topic_id)) != NULL;
}

enum pst_status bucket_flag_topic(const struct manifest_index *index, const char *folder,
                                  const struct uuid *topic_id, struct store_error *error)
{
    return store_put_bytes(index->store, bucket_topic_flag_key(index->cluster_id, folder, topic_id).text,
                           STR_LITERAL(""), error);
}

bool bucket_needs_init(struct bucket_needs *needs)
{
    *needs = (struct bucket_needs){.partitions = hashmap_new(),
                                   .packs = hashmap_new(),
                                   .keys = hashmap_new(),
                                   .has_every_segment = false,
                                   .topics = hashmap_new(),
                                   .dropped = hashmap_new(),
                                   .stored = hashmap_new(),
                                   .complete = hashmap_new(),
                                   .segments = hashmap_new()};
    return needs->partitions != NULL && needs->packs != NULL && needs->keys != NULL &&
           needs->topics != NULL && needs->dropped != NULL && needs->stored != NULL &&
           needs->segments != NULL && needs->complete != NULL;
}

void bucket_needs_free(struct bucket_needs *needs)
{
    size_t cursor = 0;
    struct str key;
    void *value;

    while (needs->partitions != NULL && hashmap_next(needs->partitions, &cursor, &key, &value)) {
        free(((struct needed_partition *)value)->ranges);
        free(value);
    }
    hashmap_free(needs->topics);
    hashmap_free(needs->partitions);
    hashmap_free(needs->packs);
    hashmap_free(needs->keys);
    hashmap_free(needs->dropped);
    hashmap_free(needs->stored);
    hashmap_free(needs->segments);
    hashmap_free(needs->complete);
}

static struct needed_partition *find_needed(const struct bucket_needs *needs, struct needed_key key)
{
    return hashmap_get(needs->partitions, str_of_bytes(&key, sizeof key));
}

static bool add_needed_range(struct needed_partition *partition, int64_t from, int64_t end)
{
    partition->highest_start = max_i64(partition->highest_start, from);
    for (size_t i = 0; i < partition->count; i++) {
        struct needed_range *range = &partition->ranges[i];

        if (from <= range->end && range->from <= end) {
            *range =
                (struct needed_range){.from = min_i64(from, range->from), .end = max_i64(end, range->end)};
            return true;
        }
    }
    if (!ARRAY_RESERVE(partition->ranges, partition->capacity, partition->count + 1))
        return false;
    partition->ranges[partition->count++] = (struct needed_range){.from = from, .end = end};
    return true;
}

static bool add_named_segments(struct bucket_needs *needs, const struct manifest_log *log)
{
    for (size_t i = 0; i < log->object_count; i++) {
        char name[TIER_OBJECT_NAME_BYTES];

        tier_object_format(&log->objects[i], name);
        if (hashmap_put(needs->segments, str_of(name), needs) != PST_OK)
            return false;
    }
    return true;
}

/* Returns the offset from which the entry may depend on segments that it does not name. In a cluster with a
 * backup, only the leader has a copy, and its entry speaks for the followers. */
static int64_t held_end_of(const struct manifest_header *header, const struct manifest_log *log)
{
    int64_t named_end = manifest_log_named_end(log);
    bool is_held = log->has_copy ? named_end >= log->copy.local_start
                                 : header->has_backup && !header->is_standalone &&
                                       log->end_offset != MANIFEST_UNKNOWN_END;

    return is_held ? INT64_MAX : named_end;
}

static bool add_needed_log(struct bucket_needs *needs, const struct manifest_header *header,
                           const struct manifest_log *log, int64_t end)
{
    struct needed_key key = {log->topic_id, log->partition};
    struct needed_partition *partition = find_needed(needs, key);

    if (partition == NULL) {
        partition = calloc(1, sizeof *partition);
        if (partition == NULL ||
            hashmap_put(needs->partitions, str_of_bytes(&key, sizeof key), partition) != PST_OK) {
            free(partition);
            return false;
        }
        partition->named_end = partition->held_end = partition->copy_epoch = INT64_MAX;
    }
    partition->has_copy |= log->has_copy;
    partition->cleaned_offset = max_i64(partition->cleaned_offset, log->copy.cleaned_offset);
    partition->named_end = min_i64(partition->named_end, manifest_log_named_end(log));
    partition->held_end = min_i64(partition->held_end, held_end_of(header, log));
    if (log->has_copy)
        partition->copy_epoch = min_i64(partition->copy_epoch, log->leader_epoch);
    for (size_t i = 0; i < manifest_log_part_count(log); i++)
        if (hashmap_put(needs->packs, str_of_bytes(&manifest_log_part(log, i)->pack, sizeof(struct run_id)),
                        needs) != PST_OK)
            return false;
    return add_named_segments(needs, log) && add_needed_range(partition, log->needed_from, end);
}

bool bucket_needs_add(struct bucket_needs *needs, const struct bucket_manifest *first,
                      const struct bucket_manifest *last)
{
    for (size_t i = 0; i < first->topic_count; i++)
        if (!topic_set_add(needs->topics, &first->topics[i]) ||
            (first->is_one_moment && !topic_set_add(needs->complete, &first->topics[i])))
            return false;
    for (size_t i = 0; i < first->log_count; i++) {
        const struct manifest_log *log = &first->logs[i];
        const struct manifest_log *later =
            last == NULL ? NULL : bucket_manifest_find(last, &log->topic_id, log->partition);

        if (!add_needed_log(needs, &first->header, log, later == NULL ? INT64_MAX : later->end_offset))
            return false;
        /* Earlier releases have replaced segments within a series. */
        if (later != NULL && !add_named_segments(needs, later))
            return false;
    }
    return true;
}

bool bucket_needs_is_dropped(const struct bucket_needs *needs, const struct uuid *topic_id)
{
    return !topic_set_has(needs->topics, topic_id) && topic_set_has(needs->dropped, topic_id);
}

bool bucket_needs_no_trace_of(const struct bucket_needs *needs, const struct uuid *topic_id)
{
    return !topic_set_has(needs->topics, topic_id) && !topic_set_has(needs->stored, topic_id);
}

bool bucket_needs_pack(const struct bucket_needs *needs, struct run_id pack)
{
    return hashmap_get(needs->packs, str_of_bytes(&pack, sizeof pack)) != NULL;
}

bool bucket_needs_object(const struct bucket_needs *needs, const struct partition_key *key,
                         const struct tier_object *object)
{
    const struct needed_partition *partition = find_needed(needs, (struct needed_key){key->id, key->index});

    if (partition == NULL || partition->highest_start < object->next_offset)
        return true;
    for (size_t i = 0; i < partition->count; i++)
        if (partition->ranges[i].from < object->next_offset &&
            object->first_offset < partition->ranges[i].end)
            return true;
    return false;
}

bool bucket_needs_is_superseded(const struct bucket_needs *needs, const struct partition_key *key,
                                const struct tier_object *object)
{
    const struct needed_partition *partition = find_needed(needs, (struct needed_key){key->id, key->index});

    return partition != NULL && object->first_offset < partition->cleaned_offset &&
           object->next_offset <= partition->named_end && hashmap_get(needs->segments, key->name) == NULL;
}

/* A copy covers the segments that its leader is uploading too, so it counts only against earlier leaders. */
bool bucket_needs_is_abandoned(const struct bucket_needs *needs, const struct partition_key *key,
                               const struct tier_object *object)
{
    const struct needed_partition *partition = find_needed(needs, (struct needed_key){key->id, key->index});

    if (partition == NULL)
        return topic_set_has(needs->complete, &key->id);
    if (hashmap_get(needs->segments, key->name) != NULL)
        return false;
    return object->next_offset <= partition->named_end ||
           (partition->has_copy && object->next_offset <= partition->held_end &&
            object->uploader_epoch < partition->copy_epoch);
}

bool bucket_needs_has_copy(const struct bucket_needs *needs, const struct partition_key *key)
{
    const struct needed_partition *partition = find_needed(needs, (struct needed_key){key->id, key->index});

    return partition != NULL && partition->has_copy;
}
