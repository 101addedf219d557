/* The group epoch, and the target assignment that follows it. */
#include "broker/core/group/consumer/assignor.h"
#include "broker/core/group/consumer/consumer.h"
#include "broker/core/group/core/topic_hash.h"
#include "broker/core/metadata/image/image.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

void consumer_update_epoch(struct shard *shard, struct consumer_group *consumer, bool changed)
{
    uint32_t count;
    const struct metadata_topic **topics =
        consumer_group_topics(consumer, shard->image, shard->scratch, &count);
    uint64_t hash = topic_hash_all(shard->image, topics, count);

    if (topics == NULL)
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    if (group_bump_epoch(shard, consumer->group, &consumer->epochs, hash, changed))
        consumer_write_group(shard, consumer);
    consumer_write_old_metadata_tombstone(shard, consumer);
}

/* ---- the assignor's input ---- */

struct numbered_topic {
    const struct metadata_topic *topic;
    uint32_t number; /* its index when sorted by id */
};

struct assignment {
    struct shard *shard;
    struct numbered_topic *by_name;
    struct assignor_group group;
};

static int compare_ids(const void *a, const void *b)
{
    return memcmp(((const struct assignor_topic *)a)->id.bytes, ((const struct assignor_topic *)b)->id.bytes,
                  sizeof(struct uuid));
}

static int compare_numbered_topic(const void *a, const void *b)
{
    return str_compare(*(const struct str *)a,
                       metadata_topic_name(((const struct numbered_topic *)b)->topic));
}

static int compare_numbers(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a, right = *(const uint32_t *)b;

    return (left > right) - (left < right);
}

static bool list_assignor_topics(struct assignment *a, const struct consumer_group *consumer)
{
    struct arena *arena = a->shard->scratch;
    uint32_t count;
    const struct metadata_topic **topics = consumer_group_topics(consumer, a->shard->image, arena, &count);
    struct assignor_topic *by_id = arena_array(arena, count, sizeof *by_id);

    a->by_name = arena_array(arena, count, sizeof *a->by_name);
    if (topics == NULL || by_id == NULL || a->by_name == NULL)
        return false;
    for (uint32_t i = 0; i < count; i++)
        by_id[i] = (struct assignor_topic){topics[i]->id, topics[i]->partition_count};
    if (count > 1)
        qsort(by_id, count, sizeof *by_id, compare_ids);
    for (uint32_t i = 0; i < count; i++) {
        struct assignor_topic key = {topics[i]->id, 0};
        const struct assignor_topic *found = bsearch(&key, by_id, count, sizeof *by_id, compare_ids);

        a->by_name[i] = (struct numbered_topic){topics[i], (uint32_t)(found - by_id)};
    }
    a->group.topics = by_id;
    a->group.topic_count = count;
    return true;
}

static void add_numbers(const struct assignment *a, const struct name_set *names, uint32_t *numbers,
                        uint32_t *count)
{
    for (uint32_t i = 0; i < names->count; i++) {
        const struct numbered_topic *found = a->group.topic_count == 0
                                                 ? NULL
                                                 : bsearch(&names->names[i], a->by_name, a->group.topic_count,
                                                           sizeof *a->by_name, compare_numbered_topic);

        if (found != NULL)
            numbers[(*count)++] = found->number;
    }
}

static bool describe_subscription(struct assignment *a, const struct consumer_member *member,
                                  struct assignor_member *ret)
{
    const struct consumer_pattern *pattern = member->pattern;
    size_t count_max = member->topics.count + (pattern == NULL ? 0 : pattern->topics.count);
    uint32_t *numbers = arena_array(a->shard->scratch, count_max, sizeof *numbers);
    uint32_t count = 0, kept = 0;

    if (numbers == NULL)
        return false;
    add_numbers(a, &member->topics, numbers, &count);
    if (pattern != NULL)
        add_numbers(a, &pattern->topics, numbers, &count);
    if (count > 1)
        qsort(numbers, count, sizeof *numbers, compare_numbers);
    for (uint32_t i = 0; i < count; i++)
        if (i == 0 || numbers[i] != numbers[i - 1])
            numbers[kept++] = numbers[i];
    ret->topics = numbers;
    ret->topic_count = kept;
    return true;
}

static bool list_assignor_members(struct assignment *a, const struct consumer_group *consumer)
{
    const struct consumer_member *before = NULL;

    a->group.members = arena_array(a->shard->scratch, consumer->member_count, sizeof *a->group.members);
    if (a->group.members == NULL)
        return false;
    LIST_FOR_EACH (link, &consumer->members) {
        const struct consumer_member *member = CONSUMER_MEMBER(link);
        struct assignor_member *to = &a->group.members[a->group.member_count++];

        *to = (struct assignor_member){
            .id = member->id, .instance_id = member->instance_id, .current = &member->target};
        if (before != NULL && before->pattern == member->pattern &&
            name_set_equal(&before->topics, &member->topics)) { /* the usual case */
            to->topics = to[-1].topics;
            to->topic_count = to[-1].topic_count;
        } else if (!describe_subscription(a, member, to)) {
            return false;
        }
        before = member;
    }
    return true;
}

/* ---- the assignment ---- */

const struct assignor *consumer_choose_assignor(const struct consumer_group *consumer)
{
    uint32_t range = 0, uniform = 0;

    LIST_FOR_EACH (link, &consumer->members) {
        struct str name = CONSUMER_MEMBER(link)->assignor;

        range += str_equal_text(name, assignor_range.name);
        uniform += str_equal_text(name, assignor_uniform.name);
    }
    return range > uniform ? &assignor_range : &assignor_uniform;
}

/* The caller writes the assignment epoch after these records, so a crash in between leads to a new
 * computation. */
static void take_targets(struct shard *shard, struct consumer_group *consumer,
                         const struct assignor_group *group)
{
    for (uint32_t i = 0; i < group->member_count; i++) {
        struct consumer_member *member = consumer_member_find(consumer, group->members[i].id);

        if (partition_set_same(&member->target, &group->members[i].result))
            continue;
        store_partition_set(shard, &member->target, &group->members[i].result);
        consumer_write_target(shard, member);
        shard_end_operation_if_large(shard);
    }
}

static bool compute(struct assignment *a, const struct consumer_group *consumer)
{
    return list_assignor_topics(a, consumer) && list_assignor_members(a, consumer) &&
           consumer_choose_assignor(consumer)->assign(&a->group) == PST_OK;
}

void consumer_assign(struct shard *shard, struct consumer_group *consumer)
{
    struct assignment a = {.shard = shard, .group.arena = shard->scratch};

    if (consumer->epochs.assignment >= consumer->epochs.group ||
        group_assignment_delay_ms(shard, consumer->group, &consumer->epochs,
                                  GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS) > 0)
        return;
    consumer->epochs.assignment_ms = shard_now_ms(shard);
    if (!compute(&a, consumer)) { /* every member keeps its target */
        LOG_ERROR("group.not.assigned", "group=\"%s\" members=%u reason=\"too many subscriptions\"",
                  consumer->group->id, consumer->member_count);
        return;
    }
    take_targets(shard, consumer, &a.group);
    consumer->epochs.assignment = consumer->epochs.group;
    consumer_write_assignment(shard, consumer);
}
