/* The sticky assignor.  Each member keeps its partitions, and unowned partitions go to the least loaded
 * members.  Then partitions move from the most to the least loaded members, until no move improves the
 * balance.  Among equally loaded members, an unowned partition goes to one in the rack of a replica.
 * Finally, members swap partitions to read more of them from their own rack.
 *
 * Cost: (partitions moved + topics) × (members + partitions of a topic). */
#include "client/assignor/strategy.h"

#include "common/bisect.h"

#include <stdlib.h>

struct division {
    const struct strategy_group *group;
    struct strategy_table *table;
    uint32_t *load; /* each member's partition count */
    bool uses_racks;
};

/* Returns the partition's index in the table, or NOBODY if the topic has no such partition. */
static uint32_t table_index(const struct strategy_table *table, const struct strategy_partition *partition)
{
    uint32_t first = table->first[partition->topic], count = table->first[partition->topic + 1] - first;

    return partition->partition >= 0 && (uint32_t)partition->partition < count
               ? first + (uint32_t)partition->partition
               : NOBODY;
}

/* If several members claim a partition, the latest generation wins.  Two members of the same generation
 * cannot both have owned it, so neither keeps it. */
static bool keep_owned(struct division *division)
{
    const struct strategy_group *group = division->group;
    struct strategy_table *table = division->table;
    uint32_t total = table->first[group->topic_count];
    int32_t *generation = arena_array(group->arena, total, sizeof *generation);

    if (generation == NULL)
        return false;
    for (uint32_t p = 0; p < total; p++)
        generation[p] = INT32_MIN;
    for (uint32_t m = 0; m < group->member_count; m++) {
        const struct strategy_member *member = &group->members[m];

        for (size_t i = 0; i < member->owned_count; i++) {
            uint32_t p = table_index(table, &member->owned[i]);

            if (p == NOBODY || member->generation < generation[p])
                continue;
            table->owner[p] = member->generation > generation[p] || table->owner[p] == m ? m : NOBODY;
            generation[p] = member->generation;
        }
    }
    return true;
}

/* A member loses the partitions of topics that it no longer subscribes to. */
static void drop_unsubscribed_owners(struct division *division)
{
    const struct strategy_group *group = division->group;
    struct strategy_table *table = division->table;

    for (size_t t = 0; t < group->topic_count; t++)
        for (uint32_t p = table->first[t]; p < table->first[t + 1]; p++) {
            uint32_t *owner = &table->owner[p];
            size_t at;

            if (*owner == NOBODY)
                continue;
            BISECT(at, table->subscriber_count[t], table->subscribers[t][at] < *owner);
            if (at < table->subscriber_count[t] && table->subscribers[t][at] == *owner)
                division->load[*owner]++;
            else
                *owner = NOBODY;
        }
}

/* On a tie, returns the first member in the partition's rack, or else the first member. */
static uint32_t least_loaded(const struct division *division, size_t topic, uint32_t partition)
{
    const struct strategy_group *group = division->group;
    const uint32_t *subscribers = division->table->subscribers[topic];
    uint32_t least = subscribers[0], number = partition - division->table->first[topic];

    for (uint32_t i = 1; i < division->table->subscriber_count[topic]; i++) {
        uint32_t other = subscribers[i];

        if (division->load[other] < division->load[least] ||
            (division->uses_racks && division->load[other] == division->load[least] &&
             !strategy_rack_matches(&group->members[least], &group->topics[topic], number) &&
             strategy_rack_matches(&group->members[other], &group->topics[topic], number)))
            least = other;
    }
    return least;
}

/* Topics with the fewest subscribers are assigned first, because they have the fewest options. */
struct choice {
    size_t topic;
    uint32_t subscriber_count;
};

static int compare_choices(const void *a, const void *b)
{
    const struct choice *left = a, *right = b;

    if (left->subscriber_count != right->subscriber_count)
        return left->subscriber_count < right->subscriber_count ? -1 : 1;
    return (left->topic > right->topic) - (left->topic < right->topic);
}

static bool give_free(struct division *division)
{
    const struct strategy_group *group = division->group;
    struct strategy_table *table = division->table;
    struct choice *order = arena_array(group->arena, group->topic_count, sizeof *order);

    if (order == NULL)
        return false;
    for (size_t t = 0; t < group->topic_count; t++)
        order[t] = (struct choice){t, table->subscriber_count[t]};
    qsort(order, group->topic_count, sizeof *order, compare_choices);
    for (size_t i = 0; i < group->topic_count; i++) {
        size_t t = order[i].topic;

        if (order[i].subscriber_count == 0)
            continue;
        for (uint32_t p = table->first[t]; p < table->first[t + 1]; p++) {
            if (table->owner[p] != NOBODY)
                continue;
            table->owner[p] = least_loaded(division, t, p);
            division->load[table->owner[p]]++;
        }
    }
    return true;
}

/* Returns the topic's partition with the most loaded owner, or NOBODY if the topic has no partitions. */
static uint32_t most_loaded(const struct division *division, size_t topic)
{
    const struct strategy_table *table = division->table;
    uint32_t most = NOBODY;

    for (uint32_t p = table->first[topic]; p < table->first[topic + 1]; p++)
        if (most == NOBODY || division->load[table->owner[p]] >= division->load[table->owner[most]])
            most = p;
    return most;
}

/* Each move makes the loads more even, so the loop terminates. */
static void balance(struct division *division)
{
    struct strategy_table *table = division->table;
    bool moved = true;

    while (moved) {
        moved = false;
        for (size_t t = 0; t < division->group->topic_count; t++) {
            while (table->subscriber_count[t] > 1) {
                uint32_t from = most_loaded(division, t), to;

                if (from == NOBODY)
                    break;
                to = least_loaded(division, t, from);
                if (division->load[table->owner[from]] <= division->load[to] + 1)
                    break;
                division->load[table->owner[from]]--;
                division->load[to]++;
                table->owner[from] = to;
                moved = true;
            }
        }
    }
}

bool strategy_divide_sticky(const struct strategy_group *group, struct strategy_table *table)
{
    struct division division = {group, table,
                                arena_array(group->arena, group->member_count, sizeof *division.load)};

    if (division.load == NULL || !keep_owned(&division))
        return false;
    division.uses_racks = strategy_racks_matter(group, table, 0, group->topic_count);
    drop_unsubscribed_owners(&division);
    if (!give_free(&division))
        return false;
    balance(&division);
    if (division.uses_racks)
        strategy_align_racks(group, table, division.load);
    return true;
}

bool strategy_hold_back(const struct strategy_group *group, struct strategy_table *table)
{
    bool *kept = arena_array(group->arena, table->first[group->topic_count], sizeof *kept);

    if (kept == NULL)
        return false;
    for (int round = 0; round < 2; round++) { /* find the partitions that stay, then unassign the rest */
        for (uint32_t m = 0; m < group->member_count; m++) {
            for (size_t i = 0; i < group->members[m].owned_count; i++) {
                uint32_t p = table_index(table, &group->members[m].owned[i]);

                if (p == NOBODY)
                    continue;
                if (round == 0)
                    kept[p] |= table->owner[p] == m;
                else if (!kept[p])
                    table->owner[p] = NOBODY;
            }
        }
    }
    return true;
}
