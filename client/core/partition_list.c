#include "client/core/partition_list.h"

#include "common/array.h"
#include "common/compare.h"

#include <stdlib.h>
#include <string.h>

bool partition_list_add(struct partition_list *list, const char *topic, int32_t partition)
{
    if (!ARRAY_RESERVE(list->items, list->capacity, list->count + 1))
        return false;
    list->items[list->count++] = (struct pst_partition_name){topic, partition};
    return true;
}

int compare_partition_names(const void *a, const void *b)
{
    const struct pst_partition_name *left = a, *right = b;

    return compare_topic_partitions(left->topic, left->partition, right->topic, right->partition);
}

void partition_list_sort(struct partition_list *list)
{
    size_t kept = 0;

    if (list->count > 1)
        qsort(list->items, list->count, sizeof *list->items, compare_partition_names);
    for (size_t i = 0; i < list->count; i++)
        if (kept == 0 || compare_partition_names(&list->items[kept - 1], &list->items[i]) != 0)
            list->items[kept++] = list->items[i];
    list->count = kept;
}

bool partition_list_has(const struct partition_list *list, const char *topic, int32_t partition)
{
    struct pst_partition_name wanted = {topic, partition};

    return list->count > 0 &&
           bsearch(&wanted, list->items, list->count, sizeof wanted, compare_partition_names) != NULL;
}

bool partition_list_equal(const struct partition_list *a, const struct partition_list *b)
{
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (compare_partition_names(&a->items[i], &b->items[i]) != 0)
            return false;
    return true;
}

bool partition_list_add_rest(struct partition_list *to, const struct partition_list *from,
                             const struct partition_list *without)
{
    for (size_t i = 0; i < from->count; i++) {
        const struct pst_partition_name *item = &from->items[i];

        if (without != NULL && partition_list_has(without, item->topic, item->partition))
            continue;
        if (!partition_list_add(to, item->topic, item->partition))
            return false;
    }
    return true;
}

void partition_list_free(struct partition_list *list)
{
    free(list->items);
    *list = (struct partition_list){0};
}
