#include "broker/core/group/core/partition_set.h"

#include <stdlib.h>

int partition_compare(const struct owned_partition *a, const struct owned_partition *b)
{
    int order = memcmp(a->topic_id.bytes, b->topic_id.bytes, sizeof a->topic_id.bytes);

    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static int compare_items(const void *a, const void *b)
{
    return partition_compare(a, b);
}

void partition_set_sort(struct partition_set *set)
{
    size_t kept = 0;
    bool sorted = true;

    for (size_t i = 1; i < set->count && sorted; i++)
        sorted = partition_compare(&set->items[i - 1], &set->items[i]) < 0;
    if (sorted)
        return;
    qsort(set->items, set->count, sizeof *set->items, compare_items);
    for (size_t i = 1; i < set->count; i++)
        if (partition_compare(&set->items[kept], &set->items[i]) != 0)
            set->items[++kept] = set->items[i];
    set->count = kept + 1;
}

enum pst_status partition_set_assign(struct partition_set *set, const struct partition_set *from)
{
    struct owned_partition *items = NULL;

    if (from->count > 0) {
        items = malloc(from->count * sizeof *items);
        if (items == NULL)
            return PST_NOMEM;
        memcpy(items, from->items, from->count * sizeof *items);
    }
    free(set->items);
    set->items = items;
    set->count = from->count;
    return PST_OK;
}

void partition_set_free(struct partition_set *set)
{
    free(set->items);
    *set = (struct partition_set){NULL, 0};
}

const struct owned_partition *partition_set_find(const struct partition_set *set, const struct uuid *topic_id,
                                                 int32_t partition)
{
    struct owned_partition key = {.topic_id = *topic_id, .partition = partition, .epoch = 0};

    return set->count == 0 ? NULL : bsearch(&key, set->items, set->count, sizeof *set->items, compare_items);
}

bool partition_set_equal(const struct partition_set *a, const struct partition_set *b)
{
    if (!partition_set_same(a, b))
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (a->items[i].epoch != b->items[i].epoch)
            return false;
    return true;
}

bool partition_set_same(const struct partition_set *a, const struct partition_set *b)
{
    return a->count == b->count && partition_set_within(a, b);
}

bool partition_set_within(const struct partition_set *a, const struct partition_set *b)
{
    size_t at = 0;

    for (size_t i = 0; i < a->count; i++) {
        while (at < b->count && partition_compare(&b->items[at], &a->items[i]) < 0)
            at++;
        if (at == b->count || partition_compare(&b->items[at], &a->items[i]) != 0)
            return false;
    }
    return true;
}

bool partition_set_touches(const struct partition_set *a, const struct partition_set *b)
{
    size_t i = 0, j = 0;

    while (i < a->count && j < b->count) {
        int order = partition_compare(&a->items[i], &b->items[j]);

        if (order == 0)
            return true;
        if (order < 0)
            i++;
        else
            j++;
    }
    return false;
}

bool partition_set_begins_topic(const struct partition_set *set, size_t i)
{
    return i == 0 || !uuid_equal(&set->items[i].topic_id, &set->items[i - 1].topic_id);
}

struct topic_partitions *partition_set_by_topic(const struct partition_set *set, struct arena *arena,
                                                int32_t *ret_count)
{
    int32_t *numbers = arena_array(arena, set->count * 2, sizeof *numbers);
    struct topic_partitions *topics, *topic = NULL;
    size_t count = 0;

    for (size_t i = 0; i < set->count; i++)
        if (partition_set_begins_topic(set, i))
            count++;
    topics = arena_array(arena, count, sizeof *topics);
    if (numbers == NULL || topics == NULL)
        return NULL;
    *ret_count = 0;
    for (size_t i = 0; i < set->count; i++) {
        if (partition_set_begins_topic(set, i)) {
            topic = &topics[(*ret_count)++];
            *topic = (struct topic_partitions){.topic_id = set->items[i].topic_id,
                                               .partitions = &numbers[i],
                                               .epochs = &numbers[set->count + i],
                                               .count = 0};
        }
        topic->partitions[topic->count] = set->items[i].partition;
        topic->epochs[topic->count++] = set->items[i].epoch;
    }
    return topics;
}

bool partition_set_to_field(const struct partition_set *set, struct arena *arena, struct topic_layout layout,
                            void *array_variable, int32_t *ret_count)
{
    int32_t count = 0;
    const struct topic_partitions *topics = partition_set_by_topic(set, arena, &count);
    char *to = topics == NULL ? NULL : arena_array(arena, (size_t)count, layout.bytes);

    memcpy(array_variable, &to, sizeof to);
    *ret_count = to == NULL ? 0 : count;
    for (int32_t i = 0; i < *ret_count; i++, to += layout.bytes) {
        memcpy(to + layout.id_at, &topics[i].topic_id, sizeof(struct uuid));
        memcpy(to + layout.partitions_at, &topics[i].partitions, sizeof topics[i].partitions);
        memcpy(to + layout.count_at, &topics[i].count, sizeof(int32_t));
    }
    return to != NULL;
}

static struct topic_partitions topic_of_field(const char *array, int32_t index, struct topic_layout layout)
{
    const char *from = array + (size_t)index * layout.bytes;
    struct topic_partitions topic = {0};

    memcpy(&topic.topic_id, from + layout.id_at, sizeof(struct uuid));
    memcpy(&topic.partitions, from + layout.partitions_at, sizeof topic.partitions);
    memcpy(&topic.count, from + layout.count_at, sizeof(int32_t));
    return topic;
}

bool partition_set_of_field(const void *array, int32_t count, struct topic_layout layout, struct arena *arena,
                            struct partition_set *ret)
{
    size_t total = 0;

    for (int32_t t = 0; t < count; t++)
        total += (size_t)topic_of_field(array, t, layout).count;
    *ret = (struct partition_set){arena_array(arena, total, sizeof *ret->items), 0};
    if (ret->items == NULL)
        return false;
    for (int32_t t = 0; t < count; t++) {
        struct topic_partitions topic = topic_of_field(array, t, layout);

        for (int32_t p = 0; p < topic.count; p++)
            ret->items[ret->count++] = (struct owned_partition){
                .topic_id = topic.topic_id, .partition = topic.partitions[p], .epoch = 0};
    }
    partition_set_sort(ret);
    return true;
}
