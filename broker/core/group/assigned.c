#include "broker/core/group/assigned.h"

#include "broker/core/group/core/group.h"
#include "broker/core/metadata/image/image.h"
#include "common/buf.h"

#define ASSIGNED_BYTES_MAX (64u << 20)

static void keep_existing_partitions(const struct buf *items, const struct metadata_image *image,
                                     struct partition_set *to)
{
    const struct owned_partition *item = (const void *)items->at;

    for (size_t left = items->length / sizeof *item; left > 0; left--, item++) {
        const struct metadata_topic *topic = metadata_topic_find_by_id(image, &item->topic_id);

        if (topic != NULL && item->partition >= 0 && item->partition < topic->partition_count)
            to->items[to->count++] =
                (struct owned_partition){.topic_id = topic->id, .partition = item->partition, .epoch = 0};
    }
    partition_set_sort(to);
}

bool group_assigned_partitions(const struct group *group, const struct metadata_image *image,
                               struct arena *arena, struct partition_set *ret)
{
    struct buf items;
    bool fits;

    *ret = (struct partition_set){0};
    buf_init(&items, ASSIGNED_BYTES_MAX);
    group->protocol->list_assigned(group, image, arena, &items);
    if (items.status == PST_OK && items.length > 0)
        ret->items = arena_alloc(arena, items.length);
    if (ret->items != NULL)
        keep_existing_partitions(&items, image, ret);
    fits = items.status == PST_OK && (items.length == 0 || ret->items != NULL);
    buf_free(&items);
    return fits;
}
