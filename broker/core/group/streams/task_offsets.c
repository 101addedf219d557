#include "broker/core/group/streams/task_offsets.h"

#include "broker/core/group/streams/task_set.h"

#include "msg/streams_group_heartbeat.h"

#include <stdlib.h>

static int compare_task_offsets(const void *left, const void *right)
{
    const task_offset *a = left, *b = right;

    return task_compare(
        &(struct streams_task){.subtopology = a->subtopology_id, .partition = a->partition, .epoch = 0},
        &(struct streams_task){.subtopology = b->subtopology_id, .partition = b->partition, .epoch = 0});
}

enum pst_status task_offsets_of_request(const struct streams_group_heartbeat_request_task_offset *sent,
                                        int32_t count, struct arena *arena, struct task_offsets *ret)
{
    *ret = (struct task_offsets){0};
    if (count < 0)
        return PST_OK;
    ret->items = arena_array(arena, (size_t)count, sizeof *ret->items);
    if (ret->items == NULL)
        return PST_FULL;
    ret->count = count;
    for (int32_t i = 0; i < count; i++)
        ret->items[i] = (task_offset){sent[i].subtopology_id, sent[i].partition, sent[i].offset};
    qsort(ret->items, (size_t)count, sizeof *ret->items, compare_task_offsets);
    for (int32_t i = 1; i < count; i++)
        if (compare_task_offsets(&ret->items[i - 1], &ret->items[i]) == 0)
            return PST_INVALID;
    return PST_OK;
}

size_t task_offsets_bytes(const struct task_offsets *offsets)
{
    size_t bytes = 0;

    for (int32_t i = 0; i < offsets->count; i++)
        bytes += sizeof *offsets->items + offsets->items[i].subtopology_id.length;
    return bytes;
}

struct task_offsets task_offsets_copy(const struct task_offsets *offsets)
{
    task_offset *items = offsets->count <= 0 ? NULL : malloc(task_offsets_bytes(offsets));
    char *end;

    if (items == NULL)
        return (struct task_offsets){0};
    end = (char *)(items + offsets->count);
    for (int32_t i = 0; i < offsets->count; i++) {
        struct str id = offsets->items[i].subtopology_id;

        items[i] = offsets->items[i];
        items[i].subtopology_id.at = memcpy(end, id.at, id.length);
        end += id.length;
    }
    return (struct task_offsets){items, offsets->count};
}
