/* Rack-aware assignment (KIP-881): consumers read from replicas in their own rack, unless that harms the
 * balance. */
#include "client/assignor/strategy.h"

/* Limits the search for swaps.  This is far more than a large group needs, and takes well under a second. */
#define COMPARISONS_MAX 50000000u

bool strategy_rack_matches(const struct strategy_member *member, const struct strategy_topic *topic,
                           uint32_t partition)
{
    if (member->rack == NO_RACK)
        return true;
    if (topic->racks != NULL)
        for (uint32_t i = 0; i < topic->racks[partition].count; i++)
            if (topic->racks[partition].racks[i] == member->rack)
                return true;
    return false;
}

/* Marks a partition's racks in `seen` and returns their number.  Adds new racks to `all`. */
static uint32_t count_racks(const struct strategy_racks *of, uint32_t *seen, uint32_t mark, bool *all,
                            uint32_t *all_count)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < of->count; i++) {
        uint32_t rack = of->racks[i];

        count += seen[rack] != mark;
        seen[rack] = mark;
        *all_count += !all[rack];
        all[rack] = true;
    }
    return count;
}

/* Java's rule: some consumer is in a rack that has replicas, and some partition is not in all such racks. */
bool strategy_racks_matter(const struct strategy_group *group, const struct strategy_table *table,
                           size_t first_topic, size_t topic_count)
{
    uint32_t all_count = 0, fewest = UINT32_MAX, mark = 0;
    bool met = false, *all;
    uint32_t *seen;

    if (group->rack_count == 0)
        return false;
    seen = arena_array(group->arena, group->rack_count, sizeof *seen);
    all = arena_array(group->arena, group->rack_count, sizeof *all);
    if (seen == NULL || all == NULL)
        return false;
    for (size_t t = first_topic; t < first_topic + topic_count; t++)
        for (int32_t p = 0; group->topics[t].racks != NULL && p < group->topics[t].partition_count; p++) {
            uint32_t count = count_racks(&group->topics[t].racks[p], seen, ++mark, all, &all_count);

            if (count < fewest)
                fewest = count;
        }
    for (size_t t = first_topic; t < first_topic + topic_count; t++)
        for (uint32_t i = 0; i < table->subscriber_count[t]; i++) {
            uint32_t rack = group->members[table->subscribers[t][i]].rack;

            met |= rack < group->rack_count && all[rack];
        }
    return met && fewest < all_count;
}

/* ---- sticky ---- */

struct alignment {
    const struct strategy_group *group;
    struct strategy_table *table;
    uint32_t *load;
    bool is_even; /* loads differ by at most one, so any swap keeps the balance */
    uint32_t comparisons;
};

static bool rack_fits(const struct alignment *it, uint32_t member, uint32_t topic, uint32_t partition)
{
    return strategy_rack_matches(&it->group->members[member], &it->group->topics[topic],
                                 partition - it->table->first[topic]);
}

/* Moves the partition to a member in the right rack that has one partition fewer, which keeps the balance. */
static bool hand_over(struct alignment *it, uint32_t topic, uint32_t partition)
{
    uint32_t *owner = &it->table->owner[partition];

    for (uint32_t i = 0; it->is_even && i < it->table->subscriber_count[topic]; i++) {
        uint32_t other = it->table->subscribers[topic][i];

        if (it->load[other] >= it->load[*owner] || !rack_fits(it, other, topic, partition))
            continue;
        it->load[*owner]--;
        it->load[other]++;
        *owner = other;
        return true;
    }
    return false;
}

/* Swaps the partition for one whose rack suits the owner at least as well as it suits the other member. */
static bool exchange(struct alignment *it, uint32_t topic, uint32_t partition)
{
    uint32_t *owner = &it->table->owner[partition];

    for (uint32_t t = 0; t < it->group->topic_count; t++) {
        if (!strategy_subscribes(&it->group->members[*owner], t))
            continue;
        for (uint32_t p = it->table->first[t]; p < it->table->first[t + 1]; p++) {
            uint32_t other = it->table->owner[p];

            if (it->comparisons++ >= COMPARISONS_MAX)
                return false;
            if (other == *owner || (!it->is_even && it->load[other] != it->load[*owner]) ||
                !rack_fits(it, other, topic, partition) ||
                !strategy_subscribes(&it->group->members[other], topic))
                continue;
            if (rack_fits(it, *owner, t, p) || !rack_fits(it, other, t, p)) {
                it->table->owner[p] = *owner;
                *owner = other;
                return true;
            }
        }
    }
    return false;
}

/* Each step reduces the number of partitions read from another rack, so the loop terminates. */
static bool align_once(struct alignment *it)
{
    struct strategy_table *table = it->table;
    bool moved = false;

    for (uint32_t t = 0; t < it->group->topic_count; t++)
        for (uint32_t p = table->first[t]; p < table->first[t + 1]; p++)
            if (table->owner[p] != NOBODY && !rack_fits(it, table->owner[p], t, p))
                moved |= hand_over(it, t, p) || exchange(it, t, p);
    return moved;
}

void strategy_align_racks(const struct strategy_group *group, struct strategy_table *table, uint32_t *load)
{
    struct alignment it = {.group = group, .table = table, .load = load};
    uint32_t least = UINT32_MAX, most = 0;

    for (size_t m = 0; m < group->member_count; m++) {
        least = load[m] < least ? load[m] : least;
        most = load[m] > most ? load[m] : most;
    }
    it.is_even = most - least <= 1;
    while (align_once(&it))
        ;
}
