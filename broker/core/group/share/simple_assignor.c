#include "broker/core/group/share/simple_assignor.h"

#include "common/bisect.h"
#include "common/buf.h"

#define GRANTS_BYTES_MAX (1u << 30)

struct grant {
    struct simple_member *member;
    const struct owned_partition *partition;
};

struct sharer {
    struct simple_member *member;
    size_t held;
    size_t last; /* the partition that it got last */
};

/* Some partitions and the members that share them. A member holds `quota` partitions or one more. Since
 * `quota` is 1 whenever `sharing` exceeds 1, a member can get a partition twice only if it is its `last`. */
struct division {
    struct partition_set partitions;
    struct sharer *sharers;
    size_t sharer_count;
    size_t sharing;    /* members for each partition */
    size_t quota;      /* partitions for each member */
    size_t extra;      /* how many members must still get one more than the quota */
    uint32_t *holders; /* by partition */
    struct buf *grants;
};

static bool wants_partition(const struct division *division, const struct sharer *sharer, bool above_quota)
{
    return above_quota ? division->extra > 0 && sharer->held == division->quota
                       : sharer->held < division->quota;
}

static void grant_partition(struct division *division, struct simple_member *member, size_t index)
{
    const struct grant grant = {member, &division->partitions.items[index]};

    member->result.count++;
    buf_append(division->grants, &grant, sizeof grant);
}

static void offer_partition(struct division *division, struct sharer *sharer, size_t index)
{
    if (division->holders[index] == division->sharing || (sharer->held > 0 && sharer->last == index))
        return;
    if (sharer->held++ == division->quota)
        division->extra--;
    sharer->last = index;
    division->holders[index]++;
    grant_partition(division, sharer->member, index);
}

/* Returns the index of the first partition that does not sort before `item`. */
static size_t partition_lower_bound(const struct partition_set *set, const struct owned_partition *item)
{
    size_t at;

    BISECT(at, set->count, partition_compare(&set->items[at], item) < 0);
    return at;
}

static void keep_current_partitions(struct division *division, struct sharer *sharer, bool above_quota)
{
    const struct partition_set *current = sharer->member->current, *all = &division->partitions;

    for (size_t i = partition_lower_bound(current, &all->items[0]);
         i < current->count && wants_partition(division, sharer, above_quota); i++) {
        size_t index = partition_lower_bound(all, &current->items[i]);

        if (index == all->count)
            return;
        if (partition_compare(&all->items[index], &current->items[i]) == 0)
            offer_partition(division, sharer, index);
    }
}

static void hand_out_rest(struct division *division, bool above_quota)
{
    size_t first_free = 0;

    for (size_t i = 0; i < division->sharer_count; i++) {
        struct sharer *sharer = &division->sharers[i];

        while (first_free < division->partitions.count && division->holders[first_free] == division->sharing)
            first_free++;
        for (size_t k = first_free;
             k < division->partitions.count && wants_partition(division, sharer, above_quota); k++)
            offer_partition(division, sharer, k);
    }
}

static void divide_partitions(struct division *division)
{
    size_t members = division->sharer_count, partitions = division->partitions.count;

    if (members == 0)
        return;
    division->sharing = (members + partitions - 1) / partitions;
    division->quota = partitions * division->sharing / members;
    division->extra = partitions * division->sharing % members;
    for (size_t i = 0; i < members; i++)
        keep_current_partitions(division, &division->sharers[i], false);
    for (size_t i = 0; i < members; i++)
        keep_current_partitions(division, &division->sharers[i], true);
    hand_out_rest(division, false);
    hand_out_rest(division, true);
}

/* Returns false, and grants nothing, if that takes more than *grants_left. */
static bool grant_to_all_sharers(struct division *division, size_t *grants_left)
{
    if (division->sharer_count * division->partitions.count > *grants_left)
        return false;
    *grants_left -= division->sharer_count * division->partitions.count;
    for (size_t i = 0; i < division->sharer_count; i++)
        for (size_t k = 0; k < division->partitions.count; k++)
            grant_partition(division, division->sharers[i].member, k);
    return true;
}

static bool have_same_subscription(const struct simple_group *group)
{
    for (uint32_t i = 1; i < group->member_count; i++)
        if (!name_set_equal(group->members[0].topics, group->members[i].topics))
            return false;
    return true;
}

static void divide_topics(const struct simple_group *group, struct division *division)
{
    const struct partition_set *all = &group->partitions;
    const struct str *name = group->topic_names;
    bool together = group->is_undivided == NULL && have_same_subscription(group);
    size_t grants_left = UNDIVIDED_GRANTS_MAX;

    for (size_t from = 0, to = 0; from < all->count; from = to, name++) {
        while (to < all->count &&
               (together || uuid_equal(&all->items[to].topic_id, &all->items[from].topic_id)))
            to++;
        division->partitions = (struct partition_set){all->items + from, to - from};
        division->sharer_count = 0;
        for (uint32_t i = 0; i < group->member_count; i++)
            if (name_set_has(group->members[i].topics, *name))
                division->sharers[division->sharer_count++] = (struct sharer){.member = &group->members[i]};
        if (group->is_undivided == NULL || !group->is_undivided[name - group->topic_names] ||
            !grant_to_all_sharers(division, &grants_left))
            divide_partitions(division);
        division->holders += to - from;
    }
}

static enum pst_status collect_grants(const struct simple_group *group, const struct buf *grants,
                                      struct arena *arena)
{
    const struct grant *grant = (const void *)grants->at;

    for (uint32_t i = 0; i < group->member_count; i++) {
        struct partition_set *result = &group->members[i].result;

        *result = (struct partition_set){arena_array(arena, result->count, sizeof *result->items), 0};
        if (result->items == NULL)
            return PST_FULL;
    }
    for (size_t left = grants->length / sizeof *grant; left > 0; left--, grant++)
        grant->member->result.items[grant->member->result.count++] = *grant->partition;
    for (uint32_t i = 0; i < group->member_count; i++)
        partition_set_sort(&group->members[i].result);
    return PST_OK;
}

enum pst_status simple_assign(const struct simple_group *group, struct arena *arena)
{
    struct buf grants;
    struct division division = {.sharers = arena_array(arena, group->member_count, sizeof *division.sharers),
                                .holders =
                                    arena_array(arena, group->partitions.count, sizeof *division.holders),
                                .grants = &grants};
    enum pst_status status;

    if (division.sharers == NULL || division.holders == NULL)
        return PST_FULL;
    for (uint32_t i = 0; i < group->member_count; i++)
        group->members[i].result = (struct partition_set){NULL, 0};
    buf_init(&grants, GRANTS_BYTES_MAX);
    divide_topics(group, &division);
    status = grants.status == PST_OK ? collect_grants(group, &grants, arena) : PST_FULL;
    buf_free(&grants);
    return status;
}
