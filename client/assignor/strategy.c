#include "client/assignor/strategy.h"

#include "common/bisect.h"

#include <stdlib.h>

bool strategy_subscribes(const struct strategy_member *member, uint32_t topic)
{
    size_t at;

    BISECT(at, member->topic_count, member->topics[at] < topic);
    return at < member->topic_count && member->topics[at] == topic;
}

static bool divide_in_turn(const struct strategy_group *group, struct strategy_table *table)
{
    size_t turn = 0;

    for (uint32_t t = 0; t < group->topic_count; t++) {
        if (table->subscriber_count[t] == 0)
            continue;
        for (uint32_t p = table->first[t]; p < table->first[t + 1]; p++) {
            while (!strategy_subscribes(&group->members[turn % group->member_count], t))
                turn++;
            table->owner[p] = (uint32_t)(turn++ % group->member_count);
        }
    }
    return true;
}

static bool divide_cooperatively(const struct strategy_group *group, struct strategy_table *table)
{
    return strategy_divide_sticky(group, table) && strategy_hold_back(group, table);
}

const struct strategy strategies[STRATEGY_COUNT] = {
    {"range", false, strategy_divide_range},
    {"roundrobin", false, divide_in_turn},
    {"sticky", false, strategy_divide_sticky},
    {"cooperative-sticky", true, divide_cooperatively},
};

const struct strategy *strategy_find(struct str name)
{
    static const char *const java_names[STRATEGY_COUNT] = {
        "org.apache.kafka.clients.consumer.RangeAssignor",
        "org.apache.kafka.clients.consumer.RoundRobinAssignor",
        "org.apache.kafka.clients.consumer.StickyAssignor",
        "org.apache.kafka.clients.consumer.CooperativeStickyAssignor",
    };

    for (size_t i = 0; i < STRATEGY_COUNT; i++)
        if (str_equal_text(name, strategies[i].name) || str_equal_text(name, java_names[i]))
            return &strategies[i];
    return NULL;
}

/* Static members come first, sorted by instance id.  The others are sorted by member id. */
static int compare_strategy_members(const void *a, const void *b)
{
    const struct strategy_member *left = a, *right = b;

    if (!str_is_null(left->instance_id) && !str_is_null(right->instance_id))
        return str_compare(left->instance_id, right->instance_id);
    if (str_is_null(left->instance_id) != str_is_null(right->instance_id))
        return str_is_null(left->instance_id) ? 1 : -1;
    return str_compare(left->id, right->id);
}

static bool table_init(const struct strategy_group *group, struct strategy_table *table)
{
    struct arena *arena = group->arena;
    uint64_t total = 0;

    table->first = arena_array(arena, group->topic_count + 1, sizeof *table->first);
    table->subscribers = arena_array(arena, group->topic_count, sizeof *table->subscribers);
    table->subscriber_count = arena_array(arena, group->topic_count, sizeof *table->subscriber_count);
    if (table->first == NULL || table->subscribers == NULL || table->subscriber_count == NULL)
        return false;
    for (size_t t = 0; t < group->topic_count; t++) {
        total += (uint64_t)group->topics[t].partition_count;
        if (total > INT32_MAX)
            return false;
        table->first[t + 1] = (uint32_t)total;
    }
    table->owner = arena_array(arena, (size_t)total, sizeof *table->owner);
    for (size_t p = 0; table->owner != NULL && p < total; p++)
        table->owner[p] = NOBODY;
    for (size_t m = 0; m < group->member_count; m++)
        for (size_t i = 0; i < group->members[m].topic_count; i++)
            table->subscriber_count[group->members[m].topics[i]]++;
    for (size_t t = 0; t < group->topic_count; t++) {
        table->subscribers[t] = arena_array(arena, table->subscriber_count[t], sizeof **table->subscribers);
        if (table->subscribers[t] == NULL)
            return false;
        table->subscriber_count[t] = 0;
    }
    for (size_t m = 0; m < group->member_count; m++)
        for (size_t i = 0; i < group->members[m].topic_count; i++) {
            uint32_t topic = group->members[m].topics[i];

            table->subscribers[topic][table->subscriber_count[topic]++] = (uint32_t)m;
        }
    return table->owner != NULL;
}

static bool collect_assignments(struct strategy_group *group, const struct strategy_table *table)
{
    uint32_t total = table->first[group->topic_count];

    for (uint32_t p = 0; p < total; p++)
        if (table->owner[p] != NOBODY)
            group->members[table->owner[p]].assigned_count++;
    for (size_t m = 0; m < group->member_count; m++) {
        struct strategy_member *member = &group->members[m];

        member->assigned = arena_array(group->arena, member->assigned_count, sizeof *member->assigned);
        if (member->assigned == NULL)
            return false;
        member->assigned_count = 0;
    }
    for (uint32_t t = 0; t < group->topic_count; t++)
        for (uint32_t p = table->first[t]; p < table->first[t + 1]; p++) {
            struct strategy_member *member;

            if (table->owner[p] == NOBODY)
                continue;
            member = &group->members[table->owner[p]];
            member->assigned[member->assigned_count++] =
                (struct strategy_partition){t, (int32_t)(p - table->first[t])};
        }
    return true;
}

enum pst_status strategy_assign(const struct strategy *strategy, struct strategy_group *group)
{
    struct strategy_table table;

    for (size_t m = 0; m < group->member_count; m++)
        group->members[m].assigned_count = 0;
    if (group->member_count == 0)
        return PST_OK;
    qsort(group->members, group->member_count, sizeof *group->members, compare_strategy_members);
    return table_init(group, &table) && strategy->divide(group, &table) && collect_assignments(group, &table)
               ? PST_OK
               : PST_NOMEM;
}
