/* The protocol's functions (struct group_protocol), and ConsumerGroupDescribe. */
#include "broker/core/group/consumer/consumer.h"

#include "broker/core/group/classic/classic.h"
#include "broker/core/group/consumer/assignor.h"
#include "broker/core/group/core/group_config.h"
#include "broker/core/metadata/image/image.h"
#include "common/bug.h"
#include "protocol/error_codes.h"

#include "msg/consumer_group_describe.h"

/* ---- queries ---- */

static const char *consumer_group_state(const struct group *group)
{
    const struct consumer_group *consumer = group->consumer;

    if (consumer->member_count == 0)
        return "Empty";
    if (consumer->epochs.group > consumer->epochs.assignment)
        return "Assigning";
    LIST_FOR_EACH (link, &consumer->members) {
        const struct consumer_member *member = CONSUMER_MEMBER(link);

        if (member->state != CONSUMER_STABLE || member->epoch != consumer->epochs.assignment)
            return "Reconciling";
    }
    return "Stable";
}

static struct str consumer_protocol_type(const struct group *group)
{
    (void)group;
    return STR_LITERAL("consumer");
}

static uint32_t consumer_member_count(const struct group *group)
{
    return group->consumer->member_count;
}

static bool is_consumer_group_empty(const struct group *group)
{
    return group->consumer->member_count == 0;
}

static bool is_consumer_group_subscribed(const struct group *group, struct str topic)
{
    return consumer_group_subscribes(group->consumer, topic);
}

enum kafka_error consumer_check_member(const struct consumer_group *consumer, struct str id,
                                       struct str instance_id, struct consumer_member **ret)
{
    if (str_is_null(instance_id)) {
        *ret = consumer_member_find(consumer, id);
        return *ret == NULL ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
    }
    *ret = consumer_member_find_static(consumer, instance_id);
    if (*ret == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    return str_equal((*ret)->id, id) ? KAFKA_NONE : KAFKA_FENCED_INSTANCE_ID;
}

static enum kafka_error stale_epoch(const struct consumer_member *member)
{
    return member->classic ? KAFKA_ILLEGAL_GENERATION : KAFKA_STALE_MEMBER_EPOCH;
}

static enum kafka_error check_consumer_commit(struct shard *shard, struct group *group,
                                              const struct group_caller *caller)
{
    const struct consumer_member *member;

    (void)shard;
    if (group_commit_needs_no_member(group, caller))
        return KAFKA_NONE;
    member = consumer_member_find(group->consumer, caller->member_id);
    if (member == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    if (!caller->transactional && !member->classic && caller->version < VERSION_OF_COMMIT_BY_EPOCH)
        return KAFKA_UNSUPPORTED_VERSION;
    return caller->generation > member->epoch ? stale_epoch(member) : KAFKA_NONE;
}

/* A commit may race with the heartbeat that bumps the member epoch. So an older epoch may still commit for
 * partitions that the member has owned ever since that epoch. */
static enum kafka_error check_commit_partition(const struct shard *shard, const struct group *group,
                                               const struct group_caller *caller, struct str topic,
                                               int32_t partition)
{
    const struct consumer_member *member = consumer_member_find(group->consumer, caller->member_id);
    const struct metadata_topic *known;
    const struct owned_partition *owned;

    if (member == NULL || caller->generation == member->epoch)
        return KAFKA_NONE;
    known = shard->image == NULL ? NULL : metadata_topic_find(shard->image, topic);
    if (known == NULL)
        return stale_epoch(member);
    owned = partition_set_find(&member->assigned, &known->id, partition);
    if (owned == NULL)
        owned = partition_set_find(&member->revoking, &known->id, partition);
    return owned == NULL || caller->generation < owned->epoch ? stale_epoch(member) : KAFKA_NONE;
}

static enum kafka_error check_consumer_fetch(const struct group *group, const struct group_caller *caller)
{
    const struct consumer_member *member;

    if (group_fetch_needs_no_member(caller))
        return KAFKA_NONE;
    member = consumer_member_find(group->consumer, caller->member_id);
    if (member == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    return caller->generation == member->epoch ? KAFKA_NONE : stale_epoch(member);
}

static void list_consumer_assigned(const struct group *group, const struct metadata_image *image,
                                   struct arena *arena, struct buf *to)
{
    (void)image;
    (void)arena;
    LIST_FOR_EACH (link, &group->consumer->members) {
        const struct partition_set *set = &CONSUMER_MEMBER(link)->assigned;

        if (set->count > 0)
            buf_append(to, set->items, set->count * sizeof *set->items);
    }
}

/* ---- lifecycle ---- */

static void consumer_group_loaded(struct shard *shard, struct group *group)
{
    struct consumer_group *consumer = group->consumer;

    consumer->patterns_changed = true;
    consumer_patterns_prune(shard, consumer);
    LIST_FOR_EACH (link, &consumer->members) {
        struct consumer_member *member = CONSUMER_MEMBER(link);

        consumer_start_session(shard, member);
        if (member->state == CONSUMER_UNREVOKED && !member->classic)
            shard_timer_start(shard, &member->rebalance, member->rebalance_timeout_ms);
    }
}

static void clear_consumer_group(struct shard *shard, struct group *group, enum kafka_error error)
{
    (void)error;
    consumer_group_free(shard, group->consumer);
}

/* ---- removing members ---- */

void consumer_remove_members(struct shard *shard, struct group *group, struct consumer_member **members,
                             uint32_t count)
{
    struct consumer_group *consumer = group->consumer;
    enum pst_status status = PST_UNSUPPORTED;

    if (count == 0)
        return;
    for (uint32_t i = 0; i < count; i++) {
        const struct consumer_pattern *pattern = members[i]->pattern;

        consumer_write_member_tombstones(shard, members[i]);
        if (pattern != NULL && pattern->member_count == 1)
            consumer_write_pattern_tombstone(shard, consumer, pattern->text);
        consumer_member_remove(shard, members[i]);
    }
    if (consumer_should_downgrade(shard, consumer))
        status = consumer_downgrade(shard, group);
    if (status == PST_OK)
        classic_rebalance(shard, group);
    if (status != PST_UNSUPPORTED)
        return;
    consumer_update_epoch(shard, consumer, true);
    if (group_settle_if_empty(&consumer->epochs, consumer->member_count))
        consumer_write_assignment(shard, consumer);
}

/* Fences a member whose `timer` has expired. Retries later if the shard is not writable. */
static void fence_consumer_member(struct shard *shard, struct shard_timer *timer,
                                  struct consumer_member *member, const char *reason)
{
    if (!group_begin_fencing(shard, timer, member->group, member->id, reason))
        return;
    consumer_remove_members(shard, member->group, &member, 1);
    arena_clear(shard->scratch);
}

static void consumer_session_expired(struct shard *shard, struct shard_timer *timer)
{
    fence_consumer_member(shard, timer, CONTAINER_OF(timer, struct consumer_member, session), "no heartbeat");
}

static void rebalance_expired(struct shard *shard, struct shard_timer *timer)
{
    fence_consumer_member(shard, timer, CONTAINER_OF(timer, struct consumer_member, rebalance),
                          "too slow to rebalance");
}

static void sync_expired(struct shard *shard, struct shard_timer *timer)
{
    fence_consumer_member(shard, timer, CONTAINER_OF(timer, struct consumer_member, sync),
                          "did not fetch its assignment");
}

struct consumer_group *consumer_begin(struct shard *shard, struct group *group)
{
    struct consumer_group *consumer = consumer_group_new(shard, group);

    BUG_ON(group->classic != NULL);
    if (consumer == NULL)
        return NULL;
    group->protocol = &consumer_protocol;
    group->consumer = consumer;
    return consumer;
}

struct consumer_member *consumer_admit(struct shard *shard, struct group *group, struct str id)
{
    struct consumer_member *member = consumer_member_add(shard, group, id);

    if (member == NULL)
        return NULL;
    shard_timer_init(&member->session, consumer_session_expired);
    shard_timer_init(&member->rebalance, rebalance_expired);
    shard_timer_init(&member->sync, sync_expired);
    return member;
}

void consumer_start_session(struct shard *shard, struct consumer_member *member)
{
    shard_timer_start(shard, &member->session,
                      member->classic
                          ? member->session_timeout_ms
                          : group_config_get(GROUP_CONSUMER_SESSION_TIMEOUT_MS, group_id(member->group),
                                             shard->image, shard->env->options));
}

/* ---- ConsumerGroupDescribe ---- */

typedef struct consumer_group_describe_response_described_group described_group;
typedef struct consumer_group_describe_response_member described_member;
typedef struct consumer_group_describe_response_topic_partitions described_topic;

/* Partitions of deleted topics are left out. */
static bool describe_partitions(const struct shard *shard, struct arena *arena,
                                const struct partition_set *set,
                                struct consumer_group_describe_response_assignment *ret)
{
    int32_t count;
    struct topic_partitions *topics = partition_set_by_topic(set, arena, &count);

    ret->topic_partitions =
        topics == NULL ? NULL : arena_array(arena, (size_t)count, sizeof(described_topic));
    if (ret->topic_partitions == NULL)
        return false;
    for (int32_t i = 0; i < count && shard->image != NULL; i++) {
        const struct metadata_topic *topic = metadata_topic_find_by_id(shard->image, &topics[i].topic_id);

        if (topic != NULL)
            ret->topic_partitions[ret->topic_partitions_count++] = (described_topic){
                topic->id, metadata_topic_name(topic), topics[i].partitions, topics[i].count};
    }
    return true;
}

/* The assignment includes the partitions that the member has yet to revoke, because it still owns them. */
static bool describe_assignment(const struct shard *shard, struct arena *arena,
                                const struct consumer_member *member, described_member *ret)
{
    size_t assigned = member->assigned.count, revoking = member->revoking.count;
    struct partition_set all = {arena_array(arena, assigned + revoking, sizeof *all.items),
                                assigned + revoking};

    if (all.items == NULL)
        return false;
    if (assigned > 0)
        memcpy(all.items, member->assigned.items, assigned * sizeof *all.items);
    if (revoking > 0)
        memcpy(all.items + assigned, member->revoking.items, revoking * sizeof *all.items);
    partition_set_sort(&all);
    return describe_partitions(shard, arena, &all, &ret->assignment) &&
           describe_partitions(shard, arena, &member->target, &ret->target_assignment);
}

static described_member describe_consumer_member(const struct consumer_member *member)
{
    return (described_member){.member_id = member->id,
                              .instance_id = member->instance_id,
                              .rack_id = member->rack_id,
                              .member_epoch = member->epoch,
                              .client_id = member->client_id,
                              .client_host = member->client_host,
                              .subscribed_topic_names = member->topics.names,
                              .subscribed_topic_names_count = (int32_t)member->topics.count,
                              .subscribed_topic_regex =
                                  member->pattern == NULL ? STR_LITERAL("") : member->pattern->text,
                              .member_type = !member->classic};
}

void consumer_describe(struct shard *shard, struct shard_request *request)
{
    const struct str *id = request->body;
    const struct group *group = group_find(shard, *id);
    const struct consumer_group *consumer;
    described_group response;

    message_init(&consumer_group_describe_response_described_group_schema, &response);
    response.group_id = *id;
    if (id->length == 0) {
        shard_refuse(shard, request, KAFKA_INVALID_GROUP_ID);
        return;
    }
    if (group == NULL || group->protocol != &consumer_protocol) {
        response.error_code = KAFKA_GROUP_ID_NOT_FOUND;
        response.error_message = group_not_found_message(shard, *id, &consumer_protocol, request->arena);
        shard_respond(shard, request, &response);
        return;
    }
    consumer = group->consumer;
    response.group_state = str_of(consumer_group_state(group));
    response.group_epoch = consumer->epochs.group;
    response.assignment_epoch = consumer->epochs.assignment;
    response.assignor_name = str_of(consumer_choose_assignor(consumer)->name);
    response.members = arena_array(request->arena, consumer->member_count, sizeof *response.members);
    if (response.members == NULL)
        goto fail;
    LIST_FOR_EACH (link, &consumer->members) {
        described_member *member = &response.members[response.members_count++];

        *member = describe_consumer_member(CONSUMER_MEMBER(link));
        if (!describe_assignment(shard, request->arena, CONSUMER_MEMBER(link), member))
            goto fail;
    }
    shard_respond(shard, request, &response);
    return;

fail:
    shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
}

static void remove_all_consumers(struct shard *shard, struct group *group)
{
    struct consumer_member **members =
        arena_array(shard->scratch, group->consumer->member_count, sizeof(struct consumer_member *));
    uint32_t count = 0;

    if (members == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    LIST_FOR_EACH (link, &group->consumer->members)
        members[count++] = CONTAINER_OF(link, struct consumer_member, link);
    consumer_remove_members(shard, group, members, count);
    arena_clear(shard->scratch);
}

const struct group_protocol consumer_protocol = {
    .type = "consumer",
    .reverts_to_classic = true,
    .state = consumer_group_state,
    .protocol_type = consumer_protocol_type,
    .is_empty = is_consumer_group_empty,
    .member_count = consumer_member_count,
    .is_subscribed = is_consumer_group_subscribed,
    .check_commit = check_consumer_commit,
    .check_commit_partition = check_commit_partition,
    .check_fetch = check_consumer_fetch,
    .check_offset_delete = group_allow_offset_delete,
    .offset_idle_since_ms = group_offset_idle_since_commit,
    .list_assigned = list_consumer_assigned,
    .join = consumer_classic_join,
    .sync = consumer_classic_sync,
    .heartbeat = consumer_classic_heartbeat,
    .leave = consumer_classic_leave,
    .loaded = consumer_group_loaded,
    .remove_members = remove_all_consumers,
    .write_tombstones = consumer_write_tombstones,
    .clear = clear_consumer_group,
};
