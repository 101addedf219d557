#include "client/assignor/plan.h"

#include "client/assignor/consumer_protocol.h"
#include "common/bisect.h"
#include "protocol/message.h"

#include <stdlib.h>

#define PLAN_ARENA_BYTES     ((size_t)1024 * 1024 * 1024)
#define ASSIGNMENT_BYTES_MAX ((size_t)256 * 1024 * 1024)

static int compare_plan_topics(const void *a, const void *b)
{
    const struct strategy_topic *left = a, *right = b;

    return strcmp(left->name, right->name);
}

/* Collects the topics of all subscriptions, without duplicates. */
static bool collect_topics(struct plan *plan, const struct consumer_protocol_subscription *subscriptions)
{
    struct arena *arena = plan->group.arena;
    size_t total = 0, kept = 0;

    for (size_t m = 0; m < plan->group.member_count; m++)
        total += (size_t)(subscriptions[m].topics_count > 0 ? subscriptions[m].topics_count : 0);
    plan->topics = arena_array(arena, total, sizeof *plan->topics);
    if (plan->topics == NULL)
        return false;
    total = 0;
    for (size_t m = 0; m < plan->group.member_count; m++)
        for (int32_t i = 0; i < subscriptions[m].topics_count; i++) {
            plan->topics[total].name = arena_str_dup(arena, subscriptions[m].topics[i]);
            if (plan->topics[total++].name == NULL)
                return false;
        }
    if (total > 0)
        qsort(plan->topics, total, sizeof *plan->topics, compare_plan_topics);
    for (size_t i = 0; i < total; i++)
        if (kept == 0 || strcmp(plan->topics[kept - 1].name, plan->topics[i].name) != 0)
            plan->topics[kept++] = plan->topics[i];
    plan->group.topics = plan->topics;
    plan->group.topic_count = kept;
    return true;
}

/* Returns the topic's index, or UINT32_MAX if no member subscribes to it. */
static uint32_t find_topic(const struct plan *plan, struct str name)
{
    size_t count = plan->group.topic_count;
    size_t at;

    BISECT(at, count, str_compare(str_of(plan->topics[at].name), name) < 0);
    return at < count && str_equal_text(name, plan->topics[at].name) ? (uint32_t)at : UINT32_MAX;
}

static int compare_indexes(const void *a, const void *b)
{
    uint32_t left = *(const uint32_t *)a, right = *(const uint32_t *)b;

    return (left > right) - (left < right);
}

static bool fill_member_topics(struct plan *plan, struct strategy_member *member,
                               const struct consumer_protocol_subscription *from)
{
    uint32_t *topics = arena_array(plan->group.arena, (size_t)from->topics_count, sizeof *topics);
    size_t kept = 0;

    if (topics == NULL)
        return false;
    for (int32_t i = 0; i < from->topics_count; i++)
        topics[i] = find_topic(plan, from->topics[i]);
    if (from->topics_count > 0)
        qsort(topics, (size_t)from->topics_count, sizeof *topics, compare_indexes);
    for (int32_t i = 0; i < from->topics_count; i++)
        if (topics[i] != UINT32_MAX && (kept == 0 || topics[kept - 1] != topics[i]))
            topics[kept++] = topics[i]; /* skips names that contain a NUL, which match no topic */
    member->topics = topics;
    member->topic_count = kept;
    return true;
}

static bool fill_member_owned(struct plan *plan, struct strategy_member *member,
                              const struct consumer_protocol_subscription *from)
{
    struct strategy_partition *owned;
    size_t total = 0;

    for (int32_t i = 0; i < from->owned_partitions_count; i++)
        total += (size_t)(from->owned_partitions[i].partitions_count > 0
                              ? from->owned_partitions[i].partitions_count
                              : 0);
    owned = arena_array(plan->group.arena, total, sizeof *owned);
    if (owned == NULL)
        return false;
    for (int32_t i = 0; i < from->owned_partitions_count; i++) {
        uint32_t topic = find_topic(plan, from->owned_partitions[i].topic);

        for (int32_t k = 0; topic != UINT32_MAX && k < from->owned_partitions[i].partitions_count; k++)
            owned[member->owned_count++] =
                (struct strategy_partition){topic, from->owned_partitions[i].partitions[k]};
    }
    member->owned = owned;
    member->generation = from->generation_id;
    return true;
}

static bool fill_racks(struct plan *plan, const struct consumer_protocol_subscription *subscriptions)
{
    struct str *racks = arena_array(plan->group.arena, plan->group.member_count, sizeof *racks);

    for (size_t m = 0; racks != NULL && m < plan->group.member_count; m++) {
        if (subscriptions[m].rack_id.length == 0)
            continue;
        racks[m] = str_of_bytes(arena_str_dup(plan->group.arena, subscriptions[m].rack_id),
                                subscriptions[m].rack_id.length);
        if (str_is_null(racks[m]))
            return false;
        plan->racks = racks;
    }
    return racks != NULL;
}

static bool read_members(struct plan *plan, const struct join_group_response *joined)
{
    struct arena *arena = plan->group.arena;
    size_t count = joined->members_count < 0 ? 0 : (size_t)joined->members_count;
    struct consumer_protocol_subscription *subscriptions = arena_array(arena, count, sizeof *subscriptions);
    struct strategy_member *members = arena_array(arena, count, sizeof *members);

    if (subscriptions == NULL || members == NULL)
        return false;
    plan->group.members = members;
    plan->group.member_count = count;
    for (size_t m = 0; m < count; m++) {
        const struct join_group_response_member *from = &joined->members[m];

        if (subscription_decode(from->metadata, plan->strategy, arena, &subscriptions[m]) != PST_OK)
            message_init(&consumer_protocol_subscription_schema, &subscriptions[m]);
        members[m].id = str_of(arena_str_dup(arena, from->member_id));
        members[m].rack = NO_RACK;
        members[m].instance_id = str_of(arena_str_dup(arena, from->group_instance_id));
        if (str_is_null(members[m].id))
            return false;
    }
    if (!collect_topics(plan, subscriptions) || !fill_racks(plan, subscriptions))
        return false;
    for (size_t m = 0; m < count; m++)
        if (!fill_member_topics(plan, &members[m], &subscriptions[m]) ||
            !fill_member_owned(plan, &members[m], &subscriptions[m]))
            return false;
    return true;
}

struct plan *plan_new(const struct strategy *strategy, const struct join_group_response *joined)
{
    struct arena *arena = arena_new(PLAN_ARENA_BYTES);
    struct plan *plan = arena == NULL ? NULL : arena_alloc_zero(arena, sizeof *plan);

    if (plan != NULL) {
        plan->strategy = strategy;
        plan->group.arena = arena;
        if (read_members(plan, joined))
            return plan;
    }
    arena_free(arena);
    return NULL;
}

void plan_free(struct plan *plan)
{
    if (plan != NULL)
        arena_free(plan->group.arena);
}

enum pst_status plan_divide(struct plan *plan, struct sync_group_request *request)
{
    struct strategy_group *group = &plan->group;
    enum pst_status status = strategy_assign(plan->strategy, group);
    struct buf bytes;

    request->assignments = arena_array(group->arena, group->member_count, sizeof *request->assignments);
    if (status != PST_OK || request->assignments == NULL)
        return status != PST_OK ? status : PST_NOMEM;
    buf_init(&bytes, ASSIGNMENT_BYTES_MAX);
    for (size_t m = 0; m < group->member_count && status == PST_OK; m++) {
        struct sync_group_request_assignment *to = &request->assignments[m];
        const struct strategy_member *member = &group->members[m];

        buf_reset(&bytes);
        message_init(&sync_group_request_assignment_schema, to);
        to->member_id = member->id;
        status =
            assignment_encode(group->topics, member->assigned, member->assigned_count, group->arena, &bytes);
        to->assignment = str_of_bytes(arena_str_dup(group->arena, buf_view(&bytes)), bytes.length);
        if (status == PST_OK && str_is_null(to->assignment))
            status = PST_NOMEM;
    }
    buf_free(&bytes);
    request->assignments_count = status == PST_OK ? (int32_t)group->member_count : 0;
    return status;
}
