/* Gives all members the same number of partitions, give or take one, and moves as few as possible.
 *
 * With equal subscriptions the result is exact: each member has a quota, and only the partitions above it
 * move. Different subscriptions are balanced topic by topic, from the most to the least loaded subscriber,
 * until a whole round moves nothing or ROUNDS_MAX is reached. */
#include "broker/core/group/consumer/assignor.h"
#include "common/bug.h"
#include "common/heap.h"
#include "common/list.h"

#include <stdlib.h>

#define ROUNDS_MAX 16 /* each round roughly halves the imbalance */

static int compare_uniform_members(const void *a, const void *b)
{
    return str_compare(((const struct assignor_member *)a)->id, ((const struct assignor_member *)b)->id);
}

/* ---- equal subscriptions ---- */

/* Lets the member keep up to `quota` of its current partitions. Returns how many it keeps. */
static uint32_t keep_current(const struct assignor_group *group, struct assignor_table *table, uint32_t m,
                             uint32_t quota)
{
    const struct partition_set *current = group->members[m].current;
    const struct assignor_member *member = &group->members[m];
    uint32_t kept = 0, i = 0;

    for (size_t c = 0; c < current->count && kept < quota; c++) {
        const struct owned_partition *item = &current->items[c];
        int order = 1;

        while (i < member->topic_count && (order = memcmp(group->topics[member->topics[i]].id.bytes,
                                                          item->topic_id.bytes, sizeof item->topic_id)) < 0)
            i++;
        if (i == member->topic_count)
            break;
        if (order != 0 || item->partition < 0 ||
            item->partition >= group->topics[member->topics[i]].partition_count)
            continue;
        int32_t *owner = &table->owner[table->first[member->topics[i]] + (uint32_t)item->partition];

        if (*owner == NO_OWNER) {
            *owner = (int32_t)m;
            kept++;
        }
    }
    return kept;
}

static enum pst_status assign_equal(struct assignor_group *group, struct assignor_table *table)
{
    uint32_t total = table->first[group->topic_count];
    uint32_t quota = total / group->member_count;
    uint32_t extras = total % group->member_count; /* members that get one more */
    uint32_t *missing = arena_array(group->arena, group->member_count, sizeof *missing);
    uint32_t next = 0;

    if (missing == NULL)
        return PST_FULL;
    for (uint32_t m = 0; m < group->member_count; m++) {
        uint32_t kept = keep_current(group, table, m, extras > 0 ? quota + 1 : quota);

        /* Extra partitions go to the members that already have one, then to the last members. */
        if (extras > 0 && (kept > quota || group->member_count - m <= extras)) {
            extras--;
            missing[m] = quota + 1 - kept;
        } else {
            missing[m] = quota - kept;
        }
    }
    for (uint32_t m = 0; m < group->member_count; m++)
        for (; missing[m] > 0; next++)
            if (table->owner[next] == NO_OWNER) {
                table->owner[next] = (int32_t)m;
                missing[m]--;
            }
    return PST_OK;
}

/* ---- different subscriptions ---- */

struct load {
    uint32_t partitions;
    int32_t last; /* its highest partition of the current topic; NO_OWNER: none */
    struct heap_node least;
    struct heap_node most;
};

struct ranked_topic {
    uint32_t topic;
    uint32_t partitions;
    uint32_t subscriber_count;
    uint32_t *subscribers; /* indexes of members, ascending */
};

struct balance {
    struct assignor_group *group;
    struct assignor_table *table;
    struct load *loads;          /* by member */
    struct ranked_topic *topics; /* most partitions per subscriber first */
    int32_t *below;              /* by partition number: the next lower one with the same owner */
    struct heap least;           /* subscribers of the current topic, by load */
    struct heap most;            /* the subscribers that have a partition to give away */
};

/* Cannot fail: a heap holds each member at most once, and balance_init has reserved room for all. */
static void rank(struct heap *heap, struct heap_node *node, int64_t load, uint32_t member)
{
    heap_remove(heap, node);
    BUG_ON(heap_add(heap, node, load * ((int64_t)1 << 32) + member) != PST_OK);
}

static int compare_ranked_topics(const void *a, const void *b)
{
    const struct ranked_topic *left = a, *right = b;
    uint64_t l = (uint64_t)left->partitions * right->subscriber_count;
    uint64_t r = (uint64_t)right->partitions * left->subscriber_count;

    if (l != r)
        return l > r ? -1 : 1;
    if (left->subscriber_count != right->subscriber_count)
        return left->subscriber_count < right->subscriber_count ? -1 : 1;
    return left->topic < right->topic ? -1 : 1;
}

static enum pst_status balance_init(struct balance *b)
{
    struct assignor_group *group = b->group;
    uint32_t partitions_max = 0;

    b->loads = arena_array(group->arena, group->member_count, sizeof *b->loads);
    b->topics = arena_array(group->arena, group->topic_count, sizeof *b->topics);
    if (b->loads == NULL || b->topics == NULL)
        return PST_FULL;
    for (uint32_t m = 0; m < group->member_count; m++)
        for (uint32_t i = 0; i < group->members[m].topic_count; i++)
            b->topics[group->members[m].topics[i]].subscriber_count++;
    for (uint32_t t = 0; t < group->topic_count; t++) {
        struct ranked_topic *topic = &b->topics[t];

        topic->topic = t;
        topic->partitions = (uint32_t)group->topics[t].partition_count;
        topic->subscribers = arena_array(group->arena, topic->subscriber_count, sizeof *topic->subscribers);
        if (topic->subscribers == NULL)
            return PST_FULL;
        topic->subscriber_count = 0;
        if (topic->partitions > partitions_max)
            partitions_max = topic->partitions;
    }
    b->below = arena_array(group->arena, partitions_max, sizeof *b->below);
    if (b->below == NULL)
        return PST_FULL;
    for (uint32_t m = 0; m < group->member_count; m++) {
        b->loads[m].least.index = b->loads[m].most.index = HEAP_NOWHERE;
        for (uint32_t i = 0; i < group->members[m].topic_count; i++) {
            struct ranked_topic *topic = &b->topics[group->members[m].topics[i]];

            topic->subscribers[topic->subscriber_count++] = m;
        }
        b->loads[m].partitions = keep_current(group, b->table, m, UINT32_MAX);
    }
    qsort(b->topics, group->topic_count, sizeof *b->topics, compare_ranked_topics);
    if (heap_reserve(&b->least, group->member_count) != PST_OK)
        return PST_NOMEM;
    return heap_reserve(&b->most, group->member_count);
}

/* Gives the topic's free partitions to the least loaded subscribers. */
static void fill_ranked_topic(struct balance *b, const struct ranked_topic *topic)
{
    int32_t *owner = &b->table->owner[b->table->first[topic->topic]];

    for (uint32_t i = 0; i < topic->subscriber_count; i++) {
        uint32_t m = topic->subscribers[i];

        rank(&b->least, &b->loads[m].least, b->loads[m].partitions, m);
    }
    for (uint32_t p = 0; p < topic->partitions && topic->subscriber_count > 0; p++)
        if (owner[p] == NO_OWNER) {
            struct load *load = CONTAINER_OF(heap_first(&b->least), struct load, least);
            uint32_t m = (uint32_t)(load - b->loads);

            owner[p] = (int32_t)m;
            rank(&b->least, &load->least, ++load->partitions, m);
        }
    for (uint32_t i = 0; i < topic->subscriber_count; i++)
        heap_remove(&b->least, &b->loads[topic->subscribers[i]].least);
}

/* Moves partitions of this topic from its most loaded owner to its least loaded subscriber, as long as
 * that improves the balance. Returns false if nothing moved. */
static bool balance_topic(struct balance *b, const struct ranked_topic *topic)
{
    int32_t *owner = &b->table->owner[b->table->first[topic->topic]];
    bool moved = false;

    for (uint32_t i = 0; i < topic->subscriber_count; i++)
        b->loads[topic->subscribers[i]].last = NO_OWNER;
    for (uint32_t p = 0; p < topic->partitions && topic->subscriber_count > 0; p++) {
        b->below[p] = b->loads[owner[p]].last;
        b->loads[owner[p]].last = (int32_t)p;
    }
    for (uint32_t i = 0; i < topic->subscriber_count; i++) {
        uint32_t m = topic->subscribers[i];
        struct load *load = &b->loads[m];

        rank(&b->least, &load->least, load->partitions, m);
        if (load->last != NO_OWNER)
            rank(&b->most, &load->most, -(int64_t)load->partitions, m);
    }
    while (b->most.count > 0) {
        struct load *from = CONTAINER_OF(heap_first(&b->most), struct load, most);
        struct load *to = CONTAINER_OF(heap_first(&b->least), struct load, least);
        int32_t p = from->last;

        if (from->partitions <= to->partitions + 1)
            break;
        from->last = b->below[p];
        owner[p] = (int32_t)(to - b->loads);
        from->partitions--;
        to->partitions++;
        moved = true;
        rank(&b->least, &from->least, from->partitions, (uint32_t)(from - b->loads));
        rank(&b->least, &to->least, to->partitions, (uint32_t)(to - b->loads));
        if (from->last == NO_OWNER)
            heap_remove(&b->most, &from->most);
        else
            rank(&b->most, &from->most, -(int64_t)from->partitions, (uint32_t)(from - b->loads));
    }
    for (uint32_t i = 0; i < topic->subscriber_count; i++) {
        heap_remove(&b->least, &b->loads[topic->subscribers[i]].least);
        heap_remove(&b->most, &b->loads[topic->subscribers[i]].most);
    }
    return moved;
}

static enum pst_status assign_different(struct assignor_group *group, struct assignor_table *table)
{
    struct balance b = {.group = group, .table = table};
    enum pst_status status = balance_init(&b);
    bool moved = status == PST_OK;

    for (uint32_t t = 0; t < group->topic_count && status == PST_OK; t++)
        fill_ranked_topic(&b, &b.topics[t]);
    for (int round = 0; round < ROUNDS_MAX && moved; round++) {
        moved = false;
        for (uint32_t t = 0; t < group->topic_count; t++)
            moved |= balance_topic(&b, &b.topics[t]);
    }
    heap_free(&b.least);
    heap_free(&b.most);
    return status;
}

static bool subscriptions_equal(const struct assignor_group *group)
{
    const struct assignor_member *first = &group->members[0];

    for (uint32_t m = 1; m < group->member_count; m++)
        if (group->members[m].topic_count != first->topic_count ||
            (first->topic_count > 0 && memcmp(group->members[m].topics, first->topics,
                                              first->topic_count * sizeof *first->topics) != 0))
            return false;
    return true;
}

static enum pst_status assign_uniform(struct assignor_group *group)
{
    struct assignor_table table;
    enum pst_status status = assignor_table_init(group, &table);

    if (status != PST_OK || group->member_count == 0)
        return status;
    qsort(group->members, group->member_count, sizeof *group->members, compare_uniform_members);
    status = subscriptions_equal(group) ? assign_equal(group, &table) : assign_different(group, &table);
    return status == PST_OK ? assignor_collect(group, &table) : status;
}

const struct assignor assignor_uniform = {"uniform", assign_uniform};
