#include "broker/core/group/streams/task_set.h"

#include "broker/core/group/streams/topology.h"
#include "common/minmax.h"

#include "msg/streams_group_current_member_assignment_log.h"

#include <stdlib.h>

static int compare_subtopology_ids(struct str a, struct str b)
{
    return a.at == b.at && a.length == b.length ? 0 : str_compare(a, b);
}

int task_compare(const struct streams_task *a, const struct streams_task *b)
{
    int order = compare_subtopology_ids(a->subtopology, b->subtopology);

    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static int compare_task_elements(const void *a, const void *b)
{
    return task_compare(a, b);
}

static bool tasks_ascend(const struct task_set *set)
{
    for (size_t i = 1; i < set->count; i++)
        if (task_compare(&set->items[i - 1], &set->items[i]) >= 0)
            return false;
    return true;
}

void task_set_sort(struct task_set *set)
{
    size_t kept = 1;

    if (tasks_ascend(set))
        return;
    qsort(set->items, set->count, sizeof *set->items, compare_task_elements);
    for (size_t i = 1; i < set->count; i++)
        if (task_compare(&set->items[kept - 1], &set->items[i]) != 0)
            set->items[kept++] = set->items[i];
    set->count = kept;
}

bool task_set_begins_subtopology(const struct task_set *set, size_t i)
{
    return i == 0 || compare_subtopology_ids(set->items[i - 1].subtopology, set->items[i].subtopology) != 0;
}

/* Returns one block with the items, followed by each id once. */
static struct streams_task *copy_with_ids(const struct task_set *from)
{
    size_t bytes = from->count * sizeof *from->items;
    struct streams_task *items;
    char *end;

    for (size_t i = 0; i < from->count; i++)
        if (task_set_begins_subtopology(from, i))
            bytes += from->items[i].subtopology.length;
    items = malloc(bytes);
    if (items == NULL)
        return NULL;
    end = (char *)(items + from->count);
    for (size_t i = 0; i < from->count; i++) {
        struct str id = from->items[i].subtopology;

        if (task_set_begins_subtopology(from, i))
            end = mempcpy(end, id.at, id.length);
        items[i] = from->items[i];
        items[i].subtopology.at = end - id.length;
    }
    return items;
}

enum pst_status task_set_assign(struct task_set *set, const struct task_set *from)
{
    struct task_set copy = {from->count == 0 ? NULL : copy_with_ids(from), from->count};

    if (copy.count > 0 && copy.items == NULL)
        return PST_NOMEM;
    free(set->items);
    *set = copy;
    return PST_OK;
}

void task_set_free(struct task_set *set)
{
    free(set->items);
    *set = (struct task_set){0};
}

const struct streams_task *task_set_find(const struct task_set *set, struct str subtopology,
                                         int32_t partition)
{
    struct streams_task key = {subtopology, partition};

    return set->count == 0 ? NULL : bsearch(&key, set->items, set->count, sizeof key, compare_task_elements);
}

static size_t count_common_tasks(const struct task_set *a, const struct task_set *b)
{
    size_t common = 0;

    for (size_t i = 0, j = 0; i < a->count && j < b->count;) {
        int order = task_compare(&a->items[i], &b->items[j]);

        common += order == 0;
        i += order <= 0;
        j += order >= 0;
    }
    return common;
}

bool task_set_within(const struct task_set *a, const struct task_set *b)
{
    return count_common_tasks(a, b) == a->count;
}

bool task_set_touches(const struct task_set *a, const struct task_set *b)
{
    return count_common_tasks(a, b) > 0;
}

bool task_set_same(const struct task_set *a, const struct task_set *b)
{
    return a->count == b->count && task_set_within(a, b);
}

/* ---- messages ---- */

/* One element of a message's array. */
struct task_entry {
    struct str id;
    int32_t *partitions;
    int32_t count;
};

static struct task_entry load_task_entry(const void *array, int32_t index, struct task_layout layout)
{
    const char *element = (const char *)array + (size_t)index * layout.bytes;
    struct task_entry entry;

    memcpy(&entry.id, element + layout.id_at, sizeof entry.id);
    memcpy(&entry.partitions, element + layout.partitions_at, sizeof entry.partitions);
    memcpy(&entry.count, element + layout.count_at, sizeof entry.count);
    return entry;
}

static void store_task_entry(char *element, struct task_layout layout, struct task_entry entry)
{
    memcpy(element + layout.id_at, &entry.id, sizeof entry.id);
    memcpy(element + layout.partitions_at, &entry.partitions, sizeof entry.partitions);
    memcpy(element + layout.count_at, &entry.count, sizeof entry.count);
}

bool task_set_to_field(const struct task_set *set, struct arena *arena, struct task_layout layout,
                       void *array_variable, int32_t *ret_count)
{
    int32_t *partitions = arena_array(arena, set->count, sizeof *partitions);
    size_t count = 0;
    char *element;

    for (size_t i = 0; i < set->count; i++)
        count += task_set_begins_subtopology(set, i);
    element = arena_array(arena, count, layout.bytes);
    if (partitions == NULL || element == NULL)
        return false;
    memcpy(array_variable, &element, sizeof element);
    *ret_count = (int32_t)count;
    for (size_t i = 0; i < set->count; element += layout.bytes) {
        struct task_entry entry = {set->items[i].subtopology, &partitions[i], 0};

        do
            entry.partitions[entry.count++] = set->items[i++].partition;
        while (i < set->count && !task_set_begins_subtopology(set, i));
        store_task_entry(element, layout, entry);
    }
    return true;
}

/* Lists the tasks in the message's order. An id that is too long for any valid topology is cut to a length
 * that is still too long, because sorting compares it for each task. */
static bool flatten_task_entries(const void *array, int32_t count, struct task_layout layout,
                                 struct arena *arena, struct task_set *ret)
{
    size_t total = 0;

    for (int32_t i = 0; i < count; i++)
        total += (size_t)load_task_entry(array, i, layout).count;
    *ret = (struct task_set){arena_array(arena, total, sizeof *ret->items), 0};
    if (ret->items == NULL)
        return false;
    for (int32_t i = 0; i < count; i++) {
        struct task_entry entry = load_task_entry(array, i, layout);

        entry.id.length = min_size(entry.id.length, TOPOLOGY_ID_BYTES_MAX + 1);
        for (int32_t p = 0; p < entry.count; p++)
            ret->items[ret->count++] =
                (struct streams_task){.subtopology = entry.id, .partition = entry.partitions[p], .epoch = 0};
    }
    return true;
}

bool task_set_of_field(const void *array, int32_t count, struct task_layout layout, struct arena *arena,
                       struct task_set *ret)
{
    if (!flatten_task_entries(array, count, layout, arena, ret))
        return false;
    task_set_sort(ret);
    return true;
}

bool task_set_to_record(const struct task_set *set, struct arena *arena,
                        struct streams_group_current_member_assignment_value_task_ids **ret,
                        int32_t *ret_count)
{
    int32_t *epochs = arena_array(arena, set->count, sizeof *epochs);

    if (epochs == NULL || !task_set_to_field(set, arena, TASK_LAYOUT_OF(*ret), ret, ret_count))
        return false;
    for (size_t i = 0; i < set->count; i++)
        epochs[i] = set->items[i].epoch;
    for (int32_t i = 0; i < *ret_count; i++) {
        (*ret)[i].assignment_epochs = epochs;
        (*ret)[i].assignment_epochs_count = (*ret)[i].partitions_count;
        epochs += (*ret)[i].partitions_count;
    }
    return true;
}

bool task_set_of_record(const struct streams_group_current_member_assignment_value_task_ids *stored,
                        int32_t count, int32_t default_epoch, struct arena *arena, struct task_set *ret)
{
    size_t next = 0;

    if (!flatten_task_entries(stored, count, TASK_LAYOUT_OF(stored), arena, ret))
        return false;
    for (int32_t i = 0; i < count; i++) {
        bool has_epochs = stored[i].assignment_epochs_count == stored[i].partitions_count;

        for (int32_t p = 0; p < stored[i].partitions_count; p++)
            ret->items[next++].epoch = has_epochs ? stored[i].assignment_epochs[p] : default_epoch;
    }
    task_set_sort(ret);
    return true;
}
