#include "broker/group/core/partition_set.h"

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
    struct owned_partition key = {*topic_id, partition, 0};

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

struct topic_partitions *partition_set_by_topic(const struct partition_set *set, struct arena *arena,
                                                int32_t *ret_count)
{
    int32_t *numbers = arena_array(arena, set->count * 2, sizeof *numbers);
    struct topic_partitions *topics;
    size_t count = 0;

    for (size_t i = 0; i < set->count; i++)
        count += i == 0 || !uuid_equal(&set->items[i].topic_id, &set->items[i - 1].topic_id);
    topics = arena_array(arena, count, sizeof *topics);
    if (numbers == NULL || topics == NULL)
        return NULL;
    *ret_count = 0;
    for (size_t i = 0; i < set->count; i++) {
        struct topic_partitions *topic = &topics[*ret_count - 1];

        if (i == 0 || !uuid_equal(&set->items[i].topic_id, &set->items[i - 1].topic_id)) {
            topic = &topics[(*ret_count)++];
            *topic =
                (struct topic_partitions){set->items[i].topic_id, &numbers[i], &numbers[set->count + i], 0};
        }
        topic->partitions[topic->count] = set->items[i].partition;
        topic->epochs[topic->count++] = set->items[i].epoch;
    }
    return topics;
}
