#include "broker/core/group/consumer/assignor.h"

const struct assignor *assignor_find(struct str name)
{
    if (str_is_null(name) || str_equal_text(name, assignor_uniform.name))
        return &assignor_uniform;
    return str_equal_text(name, assignor_range.name) ? &assignor_range : NULL;
}

enum pst_status assignor_table_init(const struct assignor_group *group, struct assignor_table *table)
{
    uint32_t total = 0;

    table->first = arena_array(group->arena, (size_t)group->topic_count + 1, sizeof *table->first);
    if (table->first == NULL)
        return PST_FULL;
    for (uint32_t t = 0; t < group->topic_count; t++) {
        table->first[t] = total;
        total += (uint32_t)group->topics[t].partition_count;
    }
    table->first[group->topic_count] = total;
    table->owner = arena_array(group->arena, total, sizeof *table->owner);
    if (table->owner == NULL)
        return PST_FULL;
    for (uint32_t p = 0; p < total; p++)
        table->owner[p] = NO_OWNER;
    return PST_OK;
}

enum pst_status assignor_collect(struct assignor_group *group, const struct assignor_table *table)
{
    uint32_t total = table->first[group->topic_count];

    for (uint32_t m = 0; m < group->member_count; m++)
        group->members[m].result = (struct partition_set){NULL, 0};
    for (uint32_t p = 0; p < total; p++)
        if (table->owner[p] != NO_OWNER)
            group->members[table->owner[p]].result.count++;
    for (uint32_t m = 0; m < group->member_count; m++) {
        struct partition_set *result = &group->members[m].result;

        if (result->count == 0)
            continue;
        result->items = arena_array(group->arena, result->count, sizeof *result->items);
        if (result->items == NULL)
            return PST_FULL;
        result->count = 0;
    }
    for (uint32_t t = 0; t < group->topic_count; t++)
        for (uint32_t p = table->first[t]; p < table->first[t + 1]; p++)
            if (table->owner[p] != NO_OWNER) {
                struct partition_set *result = &group->members[table->owner[p]].result;

                result->items[result->count++] = (struct owned_partition){
                    .topic_id = group->topics[t].id, .partition = (int32_t)(p - table->first[t]), .epoch = 0};
            }
    return PST_OK;
}
