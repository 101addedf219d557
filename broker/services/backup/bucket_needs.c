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
    bool has_copy;
};

struct needed_key { /* has no padding */
    struct uuid topic_id;
    int64_t index;
};

bool bucket_needs_init(struct bucket_needs *needs)
{
    *needs = (struct bucket_needs){hashmap_new(), hashmap_new(), hashmap_new()};
    return needs->topics != NULL && needs->partitions != NULL && needs->packs != NULL;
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
            *range = (struct needed_range){min_i64(from, range->from), max_i64(end, range->end)};
            return true;
        }
    }
    if (!ARRAY_RESERVE(partition->ranges, partition->capacity, partition->count + 1))
        return false;
    partition->ranges[partition->count++] = (struct needed_range){from, end};
    return true;
}

static bool add_needed_log(struct bucket_needs *needs, const struct manifest_log *log, int64_t end)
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
    }
    partition->has_copy |= log->has_copy;
    for (size_t i = 0; i < manifest_log_part_count(log); i++)
        if (hashmap_put(needs->packs, str_of_bytes(&manifest_log_part(log, i)->pack, sizeof(struct run_id)),
                        needs) != PST_OK)
            return false;
    return add_needed_range(partition, log->needed_from, end);
}

bool bucket_needs_add(struct bucket_needs *needs, const struct bucket_manifest *first,
                      const struct bucket_manifest *last)
{
    for (size_t i = 0; i < first->topic_count; i++)
        if (hashmap_put(needs->topics, str_of_bytes(&first->topics[i], sizeof(struct uuid)), needs) != PST_OK)
            return false;
    for (size_t i = 0; i < first->log_count; i++) {
        const struct manifest_log *log = &first->logs[i];
        const struct manifest_log *later =
            last == NULL ? NULL : bucket_manifest_find(last, &log->topic_id, log->partition);

        if (!add_needed_log(needs, log, later == NULL ? INT64_MAX : later->end_offset))
            return false;
    }
    return true;
}

bool bucket_needs_topic(const struct bucket_needs *needs, const struct uuid *topic_id)
{
    return hashmap_get(needs->topics, str_of_bytes(topic_id, sizeof *topic_id)) != NULL;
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

bool bucket_needs_has_copy(const struct bucket_needs *needs, const struct partition_key *key)
{
    const struct needed_partition *partition = find_needed(needs, (struct needed_key){key->id, key->index});

    return partition != NULL && partition->has_copy;
}
