#include "broker/core/txn/partition_names.h"

#include "common/array.h"
#include "common/bisect.h"
#include "common/compare.h"

#include <stdlib.h>
#include <string.h>

static int compare_named_partition(const struct named_partition *item, struct str topic, int32_t index)
{
    return compare_numbered_names(item->topic, item->index, topic, index);
}

/* Returns the partition's position, or its insertion point if *ret_found is false. */
static uint32_t named_partition_position(const struct partition_names *list, struct str topic, int32_t index,
                                         bool *ret_found)
{
    size_t at;

    BISECT(at, list->count, compare_named_partition(&list->items[at], topic, index) < 0);
    *ret_found = at < list->count && compare_named_partition(&list->items[at], topic, index) == 0;
    return (uint32_t)at;
}

struct named_partition *partition_names_find(const struct partition_names *list, struct str topic,
                                             int32_t index)
{
    bool found;
    uint32_t at = named_partition_position(list, topic, index, &found);

    return found ? &list->items[at] : NULL;
}

bool partition_names_has(const struct partition_names *list, struct str topic, int32_t index)
{
    return partition_names_find(list, topic, index) != NULL;
}

enum pst_status partition_names_add(struct partition_names *list, struct str topic, int32_t index)
{
    struct named_partition *items;
    bool found;
    uint32_t at = named_partition_position(list, topic, index, &found);
    char *name;

    if (found)
        return PST_OK;
    if (!ARRAY_RESERVE(list->items, list->capacity, list->count + 1))
        return PST_NOMEM;
    items = list->items;
    name = str_dup(topic);
    if (name == NULL)
        return PST_NOMEM;
    memmove(&items[at + 1], &items[at], (list->count - at) * sizeof *items);
    items[at] = (struct named_partition){
        .topic = str_of_bytes(name, topic.length), .index = index, .floor_offset = -1};
    list->count++;
    return PST_OK;
}

void partition_names_remove(struct partition_names *list, struct named_partition *partition)
{
    free((char *)partition->topic.at);
    list->count--;
    memmove(partition, partition + 1, (size_t)(&list->items[list->count] - partition) * sizeof *partition);
}

void partition_names_clear(struct partition_names *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        free((char *)list->items[i].topic.at);
    free(list->items);
    *list = (struct partition_names){0};
}

struct named_topic *partition_names_by_topic(const struct partition_names *list, struct arena *arena,
                                             int32_t *ret_count)
{
    struct named_topic *topics = arena_array(arena, list->count, sizeof *topics);
    int32_t *partitions = arena_array(arena, list->count, sizeof *partitions);
    int64_t *floors = arena_array(arena, list->count, sizeof *floors);
    int32_t count = 0;

    if (topics == NULL || partitions == NULL || floors == NULL)
        return NULL;
    for (uint32_t i = 0; i < list->count; i++) {
        partitions[i] = list->items[i].index;
        floors[i] = list->items[i].floor_offset;
        if (count == 0 || !str_equal(topics[count - 1].name, list->items[i].topic))
            topics[count++] = (struct named_topic){
                .name = list->items[i].topic, .partitions = &partitions[i], .floor_offsets = &floors[i]};
        topics[count - 1].count++;
    }
    *ret_count = count;
    return topics;
}
