/* Each member gets a contiguous range of every topic it subscribes to. With equal subscriptions and equal
 * partition counts, a member gets the same partition numbers of each topic, and therefore all records of a
 * key. */
#include "broker/core/group/consumer/assignor.h"

#include <stdlib.h>

/* Static members come first, by instance id, so that a restart with a new member id changes nothing. */
static int compare_range_members(const void *a, const void *b)
{
    const struct assignor_member *left = a, *right = b;

    if (!str_is_null(left->instance_id) && !str_is_null(right->instance_id))
        return str_compare(left->instance_id, right->instance_id);
    if (str_is_null(left->instance_id) != str_is_null(right->instance_id))
        return str_is_null(left->instance_id) ? 1 : -1;
    return str_compare(left->id, right->id);
}

struct topic_runs {
    uint32_t subscribers;
    uint32_t served; /* subscribers that already have their range */
    uint32_t next;   /* first partition without an owner */
};

static enum pst_status assign_range(struct assignor_group *group)
{
    struct assignor_table table;
    struct topic_runs *runs = arena_array(group->arena, group->topic_count, sizeof *runs);
    enum pst_status status = assignor_table_init(group, &table);

    if (runs == NULL || status != PST_OK)
        return PST_FULL;
    qsort(group->members, group->member_count, sizeof *group->members, compare_range_members);
    for (uint32_t m = 0; m < group->member_count; m++)
        for (uint32_t i = 0; i < group->members[m].topic_count; i++)
            runs[group->members[m].topics[i]].subscribers++;
    for (uint32_t m = 0; m < group->member_count; m++)
        for (uint32_t i = 0; i < group->members[m].topic_count; i++) {
            uint32_t t = group->members[m].topics[i];
            uint32_t partitions = (uint32_t)group->topics[t].partition_count;
            struct topic_runs *run = &runs[t];
            uint32_t length = partitions / run->subscribers;

            if (run->served++ < partitions % run->subscribers)
                length++;
            for (uint32_t p = 0; p < length; p++)
                table.owner[table.first[t] + run->next++] = (int32_t)m;
        }
    return assignor_collect(group, &table);
}

const struct assignor assignor_range = {"range", assign_range};
