/* A digest is a hash, and then each target after a dot. The hash covers the request, the topics' ids, the
 * committed offsets and the targets. It leaves out the ends of the logs, which never stand still on a busy
 * topic, and the time, which may be "an hour ago". */
#include "protocol/ops/groups/plan.h"

#include "common/minmax.h"
#include "common/siphash.h"
#include "protocol/acl.h"
#include "protocol/ops/groups/ranges.h"
#include "protocol/ops/part_list.h"
#include "protocol/ops/queue/queue.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define HASH_DIGITS     16
#define PLANNED_MAX     100000 /* partitions; the digest must fit into an HTTP request */
#define TARGET_TEXT_MAX 20

struct planning {
    struct group_client *client;
    struct group_state *group;
    const struct offsets_request *request;
    struct ranges ranges;
    struct group_lag chosen; /* `committed` holds a partition's own offset, if the request has such */
    struct offsets_plan *plan;
};

/* ---- groups ---- */

bool group_check_permission(struct group_client *client, const struct group_state *group,
                            enum acl_operation operation)
{
    return group->error != KAFKA_NONE || group->operations < 0 ||
           ((uint32_t)group->operations & ACL_BIT(operation)) != 0 ||
           group_fail(client, KAFKA_GROUP_AUTHORIZATION_FAILED,
                      "this change needs the permission to %s the group",
                      operation == ACL_READ ? "read" : "delete");
}

static bool check_group_is_idle(struct group_client *client, const struct group_state *group)
{
    bool is_one = group->member_count == 1;

    return group->member_count == 0 ||
           group_fail(
               client, KAFKA_NON_EMPTY_GROUP,
               "the group has %d member%s (%.*s): %.*s on %.*s%s; it must have none, so stop them first",
               group->member_count, is_one ? "" : "s", STR_FORMAT(group->state),
               STR_FORMAT(group->members->client_id), STR_FORMAT(group->members->host),
               is_one ? "" : " and others");
}

/* Returns the queue whose redrives keep their progress in the group, or a null string. The name decides if
 * the user may not describe the queue. */
static struct str find_queue_of_redrives(struct group_client *client, const struct group_state *group)
{
    struct str name = part_owner_name(PART_QUEUE_REDRIVES, group->name);
    struct queue_client queues = {client->sender, client->arena, (int32_t)client->patience_ms};
    struct queue_description queue;

    if (str_is_null(name) ||
        (queue_describe(&queues, name, &queue) ? !queue.is_complete
                                               : queues.error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION))
        return str_null();
    return name;
}

bool group_plan_deletion(struct group_client *client, struct group_state *group)
{
    struct str queue;

    if (!groups_read(client, group, 1) || !group_is_known(client, group, KAFKA_TOPIC_AUTHORIZATION_FAILED) ||
        !group_check_permission(client, group, ACL_DELETE) || !check_group_is_idle(client, group))
        return false;
    return group->lags.count == 0 || str_is_null(queue = find_queue_of_redrives(client, group)) ||
           group_fail(client, KAFKA_POLICY_VIOLATION,
                      "the queue %.*s keeps this group, so that redriven and discarded jobs do not run "
                      "again; to get those jobs "
                      "back, run penstock groups delete-offsets %.*s -t %.*s",
                      STR_FORMAT(queue), STR_FORMAT(group->name), STR_FORMAT(group->lags.at->topic));
}

/* ---- choosing partitions ---- */

static bool read_planned_group(struct planning *it, enum acl_operation operation)
{
    struct group_state *group = it->group;
    bool expects_share = it->request->expects_share;

    *it->plan = (struct offsets_plan){0};
    if (!groups_read(it->client, group, 1) ||
        !group_is_known(it->client, group,
                        group->error == KAFKA_GROUP_ID_NOT_FOUND && operation == ACL_READ
                            ? KAFKA_GROUP_ID_NOT_FOUND
                            : KAFKA_TOPIC_AUTHORIZATION_FAILED))
        return false;
    if (group->error == KAFKA_GROUP_ID_NOT_FOUND)
        group->type = str_of(expects_share ? "share" : "classic");
    if (expects_share && !group_is_share(group))
        return group_fail(it->client, KAFKA_INVALID_REQUEST,
                          "it is a %s group: leave out --share, or choose another name",
                          str_equal_text(group->type, "streams") ? "streams" : "consumer");
    if (it->request->is_as_in_kafka && group_is_share(group))
        return group_fail(it->client, KAFKA_INVALID_REQUEST,
                          "it is a share group: change it with penstock groups");
    return it->request->only_shows || group_check_permission(it->client, group, operation);
}

static bool choose_partitions(struct planning *it, struct chosen_partition wanted)
{
    const struct topic_ranges *topic = ranges_topic(&it->ranges, wanted.topic);
    bool is_all = wanted.partition == ALL_PARTITIONS;

    if (topic->error != KAFKA_NONE)
        return group_fail(it->client, topic->error, "%.*s: %s", STR_FORMAT(topic->name),
                          topic->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ? "there is no such topic"
                                                                           : kafka_error_text(topic->error));
    if (!topic->may_read && !it->request->only_shows)
        return group_fail(it->client, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                          "%.*s: changing offsets needs the permission to read this topic; leave it out",
                          STR_FORMAT(topic->name));
    if (wanted.partition >= topic->count)
        return group_fail(it->client, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "%.*s %d: there is no such partition",
                          STR_FORMAT(topic->name), wanted.partition);
    for (int32_t p = is_all ? 0 : wanted.partition; p < (is_all ? topic->count : wanted.partition + 1); p++) {
        struct partition_lag *row = group_lag_add(&it->chosen, it->client->arena, topic->name, p);

        if (row == NULL)
            return group_lacks_memory(it->client);
        if (row->offsets.committed >= 0 && row->offsets.committed != wanted.offset)
            return group_fail(it->client, KAFKA_INVALID_REQUEST, "%.*s %d: two different offsets are given",
                              STR_FORMAT(topic->name), p);
        row->offsets.committed = wanted.offset;
    }
    return it->chosen.count <= PLANNED_MAX ||
           group_fail(it->client, KAFKA_INVALID_REQUEST, "at most %d partitions can be changed at once",
                      PLANNED_MAX);
}

/* A shift has no meaning for a partition without a commit, and RESET_CURRENT would skip its records. */
static bool choose_committed_topics(struct planning *it)
{
    bool is_partial = it->request->is_as_in_kafka || it->request->reset == RESET_SHIFT ||
                      it->request->reset == RESET_CURRENT;
    const struct group_lag *lags = &it->group->lags;

    for (int32_t i = 0; i < lags->count; i++) {
        const struct partition_lag *row = &lags->at[i];

        if (row->partition >= ranges_topic(&it->ranges, row->topic)->count || /* the topic has been deleted */
            (is_partial ? row->offsets.committed < 0 : i > 0 && str_equal(row->topic, row[-1].topic)))
            continue;
        if (!choose_partitions(
                it, (struct chosen_partition){row->topic, is_partial ? row->partition : ALL_PARTITIONS}))
            return false;
    }
    return true;
}

static bool list_planned_partitions(struct planning *it)
{
    const struct offsets_request *request = it->request;
    const struct group_lag *lags = &it->group->lags;
    bool ok = true;

    for (size_t i = 0; ok && i < request->chosen_count; i++)
        ok = ranges_add_topic(it->client, &it->ranges, request->chosen[i].topic);
    for (int32_t i = 0; ok && request->takes_all && i < lags->count; i++)
        ok = ranges_add_topic(it->client, &it->ranges, lags->at[i].topic);
    ok = ok && ranges_describe(it->client, &it->ranges) &&
         (!request->takes_all || choose_committed_topics(it));
    for (size_t i = 0; ok && i < request->chosen_count; i++)
        ok = choose_partitions(it, request->chosen[i]);
    if (!ok)
        return false;
    it->plan->at = arena_array(it->client->arena, (size_t)it->chosen.count, sizeof *it->plan->at);
    for (int32_t i = 0; it->plan->at != NULL && i < it->chosen.count; i++) {
        const struct partition_lag *row = &it->chosen.at[i],
                                   *now = group_lag_find(lags, row->topic, row->partition);

        it->plan->at[it->plan->count++] = (struct offset_change){
            row->topic, row->partition, now == NULL ? -1 : now->offsets.committed,
            .wanted = request->has_own_offsets ? row->offsets.committed : request->value};
    }
    return it->plan->at != NULL || group_lacks_memory(it->client);
}

bool group_plan_offset_deletion(struct group_client *client, struct group_state *group,
                                const struct offsets_request *request, struct offsets_plan *ret)
{
    struct planning it = {client, group, request, .plan = ret};
    int32_t kept = 0;

    if (!read_planned_group(&it, ACL_DELETE) ||
        (group_is_share(group) && !check_group_is_idle(client, group)) || !list_planned_partitions(&it))
        return false;
    for (int32_t i = 0; i < group->lags.count; i++)
        if (group->lags.at[i].member != NULL && ranges_topic(&it.ranges, group->lags.at[i].topic) != NULL)
            return group_fail(client, KAFKA_GROUP_SUBSCRIBED_TO_TOPIC, "%.*s: %s",
                              STR_FORMAT(group->lags.at[i].topic),
                              kafka_error_text(KAFKA_GROUP_SUBSCRIBED_TO_TOPIC));
    if (group_is_share(group) && (ret->share_topics = arena_array(client->arena, (size_t)ret->count + 1,
                                                                  sizeof *ret->share_topics)) == NULL)
        return group_lacks_memory(client);
    for (int32_t i = 0; group_is_share(group) && i < ret->count; i++)
        if (i == 0 || !str_equal(ret->at[i].topic, ret->at[i - 1].topic))
            ret->share_topics[ret->share_topic_count++] = ret->at[i].topic;
    for (int32_t i = 0; i < ret->count; i++)
        if (request->is_as_in_kafka ||
            group_lag_find(&group->lags, ret->at[i].topic, ret->at[i].partition) != NULL)
            ret->at[kept++] = ret->at[i];
    ret->count = kept;
    return true;
}

/* ---- resets ---- */

static bool refuse_outdated_plan(struct planning *it)
{
    it->plan->is_outdated = true;
    return group_fail(
        it->client, KAFKA_INVALID_REQUEST,
        "the group's offsets or its topics have changed since the plan was made, so nothing was reset; "
        "request a new plan");
}

/* A share group may have finished records after its start offset, and a reset makes it read them again. */
static void count_moved_records(struct planning *it, const struct offset_change *change,
                                struct consumer_offsets offsets, const struct offset_gaps *gaps)
{
    const struct partition_lag *now = group_lag_find(&it->group->lags, change->topic, change->partition);
    int64_t from = consumer_first_unread(offsets),
            unread = offset_gaps_count_records(gaps, from, offsets.end);
    int64_t skipped, finished = 0;

    if (now != NULL && now->has_share_lag && now->share_lag >= 0)
        finished = max_i64(0, unread - consumer_share_lag(offsets, now->share_lag));
    skipped = min_i64(offset_gaps_count_records(gaps, from, change->target), unread - finished);
    it->plan->skipped += skipped;
    it->plan->again += max_i64(0, offset_gaps_count_records(gaps, change->target, offsets.end) -
                                      (unread - finished - skipped));
}

/* `targets` is the rest of the request's digest. */
static bool plan_new_offset(struct planning *it, struct offset_change *change, struct str *targets)
{
    const struct record_range *range = ranges_find(&it->ranges, change->topic, change->partition);
    enum offset_reset reset = it->request->reset;
    struct consumer_offsets offsets = {.committed = change->old};
    const struct offset_gaps gaps = range_apply(range, &offsets);
    const char *refusal = offset_reset_target(reset, reset == RESET_TIME ? range->cut : change->wanted,
                                              offsets, &change->target);
    struct str text;

    if (refusal != NULL && offsets.end < 0)
        return group_fail(it->client,
                          kafka_error_is_retriable(range->error) ? KAFKA_LEADER_NOT_AVAILABLE : range->error,
                          "%.*s %d: %s: %s", STR_FORMAT(change->topic), change->partition,
                          kafka_error_text(range->error), refusal);
    if (refusal != NULL)
        return group_fail(it->client, KAFKA_INVALID_REQUEST, "%.*s %d: %s", STR_FORMAT(change->topic),
                          change->partition, refusal);
    if (reset == RESET_SHIFT && __builtin_add_overflow(change->old, change->wanted, &change->wanted))
        change->wanted = INT64_MAX;
    if (!str_is_null(it->request->digest) &&
        (!str_next_part(targets, '.', &text) || !str_parse_i64(text, &change->target) ||
         (reset != RESET_CURRENT && (change->target < offsets.start || change->target > offsets.end))))
        return refuse_outdated_plan(it);
    if (reset != RESET_OFFSET && (reset != RESET_SHIFT || it->request->value == 0))
        change->wanted = change->target;
    count_moved_records(it, change, offsets, &gaps);
    return true;
}

/* Unlike str_hash, this gives the same in every process. */
static uint64_t hash_further(uint64_t hash, const void *bytes, size_t length)
{
    return siphash128((const uint64_t[]){hash, 0}, str_of_bytes(bytes, length)).low;
}

static bool write_plan_digest(struct planning *it)
{
    char *text =
        arena_alloc(it->client->arena, HASH_DIGITS + 1 + (size_t)it->plan->count * (TARGET_TEXT_MAX + 1));
    uint64_t hash = hash_further(it->request->reset, it->group->name.at, it->group->name.length);
    int length = HASH_DIGITS;
    char digits[HASH_DIGITS + 1];

    if (text == NULL)
        return group_lacks_memory(it->client);
    for (int32_t i = 0; i < it->plan->count; i++) {
        const struct offset_change *change = &it->plan->at[i];
        const struct uuid *id = &ranges_topic(&it->ranges, change->topic)->id;
        char facts[4 * (TARGET_TEXT_MAX + 1)];

        snprintf(facts, sizeof facts, "%d %" PRId64 " %" PRId64 " %" PRId64, change->partition, change->old,
                 change->wanted, change->target);
        hash = hash_further(hash, change->topic.at, change->topic.length);
        hash = hash_further(hash_further(hash, id->bytes, sizeof id->bytes), facts, strlen(facts));
        length += snprintf(text + length, TARGET_TEXT_MAX + 2, ".%" PRId64, change->target);
    }
    snprintf(digits, sizeof digits, "%016" PRIx64, hash);
    it->plan->digest = str_of_bytes(memcpy(text, digits, HASH_DIGITS), (size_t)length);
    return str_is_null(it->request->digest) || str_equal(it->request->digest, it->plan->digest) ||
           refuse_outdated_plan(it);
}

bool group_plan_reset(struct group_client *client, struct group_state *group,
                      const struct offsets_request *request, struct offsets_plan *ret)
{
    struct planning it = {client, group, request, .plan = ret};
    struct str targets = request->digest, queue;

    if (!read_planned_group(&it, ACL_READ) || !check_group_is_idle(client, group) ||
        !list_planned_partitions(&it))
        return false;
    for (int32_t i = 0; i < ret->count; i++)
        ranges_want(&it.ranges, ret->at[i].topic, ret->at[i].partition, 0);
    /* Negative times have other meanings. */
    ranges_measure(client, &it.ranges, request->reset == RESET_TIME ? max_i64(request->value, 0) : -1);
    if (!str_is_null(targets) && !str_next_part(&targets, '.', &(struct str){0}))
        return refuse_outdated_plan(&it);
    for (int32_t i = 0; i < ret->count; i++)
        if (!plan_new_offset(&it, &ret->at[i], &targets))
            return false;
    if (ret->skipped > 0 && !str_is_null(queue = find_queue_of_redrives(client, group)))
        return group_fail(
            client, KAFKA_POLICY_VIOLATION,
            "this group records which dead letters of the queue %.*s were sent back, so skipping records "
            "would drop dead letters; to do that, run penstock queues discard %.*s",
            STR_FORMAT(queue), STR_FORMAT(queue));
    return write_plan_digest(&it);
}
