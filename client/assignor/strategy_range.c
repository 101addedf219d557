/* The range assignor assigns each topic in contiguous ranges.  Topics with the same subscribers and
 * partition count are co-partitioned: a member gets the same partitions of all of them.  With racks,
 * members first take partitions that have a replica in their rack, and the rest is assigned as usual.  The
 * steps follow the Java client exactly. */
#include "client/assignor/strategy.h"

#include <stdlib.h>

/* A set of co-partitioned topics. */
struct copartitioned {
    const struct strategy_group *group;
    const uint32_t *topics;
    size_t topic_count;
    const uint32_t *members; /* the subscribers */
    uint32_t member_count;
    uint32_t partition_count;
    uint32_t each;   /* partitions that every member gets */
    uint32_t extra;  /* members that may still get one more */
    uint32_t *given; /* partition count, by index in `members` */
    uint32_t *owner; /* for each partition, an index in `members`, or NOBODY */
};

static bool member_has_room(const struct copartitioned *it, uint32_t member)
{
    return it->given[member] < it->each + (it->extra > 0);
}

static void give(struct copartitioned *it, uint32_t member, uint32_t partition)
{
    it->owner[partition] = member;
    if (++it->given[member] > it->each)
        it->extra--;
}

static bool matches(const struct copartitioned *it, uint32_t member, uint32_t partition)
{
    for (size_t i = 0; i < it->topic_count; i++)
        if (!strategy_rack_matches(&it->group->members[it->members[member]],
                                   &it->group->topics[it->topics[i]], partition))
            return false;
    return true;
}

/* Iterates over the members for a single topic, and over the partitions for several topics. */
static void match_racks(struct copartitioned *it)
{
    if (it->topic_count == 1) {
        for (uint32_t m = 0; m < it->member_count; m++)
            for (uint32_t p = 0; p < it->partition_count && member_has_room(it, m); p++)
                if (it->owner[p] == NOBODY && matches(it, m, p))
                    give(it, m, p);
        return;
    }
    for (uint32_t p = 0; p < it->partition_count; p++)
        for (uint32_t m = 0; m < it->member_count && it->owner[p] == NOBODY; m++)
            if (member_has_room(it, m) && matches(it, m, p))
                give(it, m, p);
}

static void deal_rest(struct copartitioned *it)
{
    uint32_t p = 0;

    for (uint32_t m = 0; m < it->member_count; m++)
        for (; p < it->partition_count && (it->owner[p] != NOBODY || member_has_room(it, m)); p++)
            if (it->owner[p] == NOBODY)
                give(it, m, p);
}

static bool divide(struct copartitioned *it, struct strategy_table *table, bool use_racks)
{
    struct arena *arena = it->group->arena;

    if (it->member_count == 0)
        return true;
    it->each = it->partition_count / it->member_count;
    it->extra = it->partition_count % it->member_count;
    it->given = arena_array(arena, it->member_count, sizeof *it->given);
    it->owner = arena_array(arena, it->partition_count, sizeof *it->owner);
    if (it->given == NULL || it->owner == NULL)
        return false;
    for (uint32_t p = 0; p < it->partition_count; p++)
        it->owner[p] = NOBODY;
    if (use_racks && (it->topic_count > 1 || strategy_racks_matter(it->group, table, it->topics[0], 1)))
        match_racks(it);
    deal_rest(it);
    for (size_t i = 0; i < it->topic_count; i++)
        for (uint32_t p = 0; p < it->partition_count; p++)
            table->owner[table->first[it->topics[i]] + p] = it->members[it->owner[p]];
    return true;
}

static int compare_copartitioning(const void *a, const void *b, void *arg)
{
    const struct strategy_table *table = arg;
    uint32_t left = *(const uint32_t *)a, right = *(const uint32_t *)b;
    uint32_t left_partitions = table->first[left + 1] - table->first[left];
    uint32_t right_partitions = table->first[right + 1] - table->first[right];

    if (left_partitions != right_partitions)
        return left_partitions < right_partitions ? -1 : 1;
    if (table->subscriber_count[left] != table->subscriber_count[right])
        return table->subscriber_count[left] < table->subscriber_count[right] ? -1 : 1;
    return memcmp(table->subscribers[left], table->subscribers[right],
                  table->subscriber_count[left] * sizeof **table->subscribers);
}

bool strategy_divide_range(const struct strategy_group *group, struct strategy_table *table)
{
    uint32_t *topics = arena_array(group->arena, group->topic_count, sizeof *topics);
    bool use_racks = false;
    size_t count;

    if (topics == NULL)
        return false;
    for (size_t t = 0; t < group->topic_count; t++) {
        topics[t] = (uint32_t)t;
        use_racks = use_racks || strategy_racks_matter(group, table, t, 1);
    }
    qsort_r(topics, group->topic_count, sizeof *topics, compare_copartitioning, table);
    for (size_t t = 0; t < group->topic_count; t += count) {
        struct copartitioned set = {.group = group,
                                    .topics = topics + t,
                                    .members = table->subscribers[topics[t]],
                                    .member_count = table->subscriber_count[topics[t]],
                                    .partition_count = table->first[topics[t] + 1] - table->first[topics[t]]};

        count = 1;
        while (t + count < group->topic_count &&
               compare_copartitioning(&topics[t], &topics[t + count], table) == 0)
            count++;
        set.topic_count = count;
        if (!divide(&set, table, use_racks))
            return false;
    }
    return true;
}
