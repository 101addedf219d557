#include "broker/core/group/classic/classic.h"

#include "broker/core/options/options.h"
#include "protocol/error_codes.h"

#include "msg/consumer_protocol_subscription.h"
#include "msg/describe_groups.h"
#include "msg/group_metadata_log.h"

#include <stdlib.h>

#define VALUE_VERSION 3 /* the version that Kafka writes */

static enum classic_state state_of(const struct group *group)
{
    return group->classic == NULL ? CLASSIC_EMPTY : group->classic->state;
}

void classic_set_state(struct shard *shard, struct group *group, enum classic_state state)
{
    if (state == CLASSIC_PREPARING_REBALANCE)
        group->rebalances++;
    group->classic->previous = group->classic->state;
    group->classic->state = state;
    group->classic->state_ms = shard_now_ms(shard);
}

/* ---- queries ---- */

static const char *classic_group_state(const struct group *group)
{
    return classic_state_text(state_of(group));
}

static struct str classic_protocol_type(const struct group *group)
{
    if (group->classic == NULL || str_is_null(group->classic->protocol_type))
        return STR_LITERAL("");
    return group->classic->protocol_type;
}

static bool is_consumer_type(const struct group *group)
{
    return str_equal_text(classic_protocol_type(group), "consumer");
}

static uint32_t classic_member_count(const struct group *group)
{
    return group->classic == NULL ? 0 : group->classic->member_count;
}

static bool is_classic_group_empty(const struct group *group)
{
    return state_of(group) == CLASSIC_EMPTY;
}

/* Every version of a consumer's subscription begins with the fields of version 0. Also returns true if the
 * bytes cannot be parsed: keeping an offset too long is harmless, but losing one is not. */
static bool member_subscribes(const struct classic_member *member, struct str protocol, struct str topic)
{
    struct str metadata = classic_member_metadata(member, protocol);
    struct wire_reader reader = wire_reader_of(metadata.at, metadata.length);
    uint32_t count;

    wire_read_u16(&reader);
    count = wire_read_u32(&reader);
    for (uint32_t i = 0; i < count && reader.status == PST_OK; i++) {
        uint16_t length = wire_read_u16(&reader);
        const uint8_t *name = wire_read_bytes(&reader, length);

        if (name != NULL && str_equal(str_of_bytes(name, length), topic))
            return true;
    }
    return reader.status != PST_OK;
}

static bool is_classic_group_subscribed(const struct group *group, struct str topic)
{
    if (!is_consumer_type(group))
        return false;
    LIST_FOR_EACH (link, &group->classic->members) {
        const struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);

        if (member_subscribes(member, group->classic->protocol, topic))
            return true;
    }
    return false;
}

enum kafka_error classic_check_member(const struct classic_group *classic, struct str member_id,
                                      struct str instance_id)
{
    if (classic == NULL)
        return KAFKA_UNKNOWN_MEMBER_ID;
    if (!str_is_null(instance_id)) {
        const struct classic_member *owner = classic_member_find_static(classic, instance_id);

        if (owner == NULL)
            return KAFKA_UNKNOWN_MEMBER_ID;
        if (!str_equal(owner->id, member_id))
            return KAFKA_FENCED_INSTANCE_ID;
    }
    return classic_member_find(classic, member_id) == NULL ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
}

static enum kafka_error check_classic_commit(struct shard *shard, struct group *group,
                                             const struct group_caller *caller)
{
    enum classic_state state = state_of(group);
    struct classic_member *member;
    enum kafka_error error;

    if (caller->generation < 0 && state == CLASSIC_EMPTY)
        return KAFKA_NONE; /* an admin client, or a consumer with manual assignment */
    if (caller->generation >= 0 || caller->member_id.length > 0 || !str_is_null(caller->instance_id)) {
        error = classic_check_member(group->classic, caller->member_id, caller->instance_id);
        if (error != KAFKA_NONE)
            return error;
        if (caller->generation != group->classic->generation)
            return KAFKA_ILLEGAL_GENERATION;
    } else if (!caller->transactional && state != CLASSIC_EMPTY) {
        return KAFKA_UNKNOWN_MEMBER_ID;
    }
    if (caller->transactional)
        return KAFKA_NONE;
    if (state == CLASSIC_COMPLETING_REBALANCE)
        return KAFKA_REBALANCE_IN_PROGRESS;
    member = classic_member_find(group->classic, caller->member_id);
    if (member != NULL)
        classic_restart_session(shard, member, member->session_timeout_ms);
    return KAFKA_NONE;
}

static enum kafka_error check_classic_fetch(const struct group *group, const struct group_caller *caller)
{
    (void)group;
    (void)caller;
    return KAFKA_NONE;
}

static enum kafka_error check_classic_offset_delete(const struct group *group)
{
    return is_classic_group_empty(group) || is_consumer_type(group) ? KAFKA_NONE : KAFKA_NON_EMPTY_GROUP;
}

/* Retention starts at the commit in a simple group, and when the last member left in an empty group. In a
 * stable consumer group it also starts at the commit, but the caller skips the subscribed topics. */
static int64_t classic_offset_idle_since_ms(const struct group *group, int64_t commit_ms)
{
    if (classic_protocol_type(group).length == 0)
        return commit_ms;
    if (is_classic_group_empty(group))
        return group->classic->state_ms < 0 ? commit_ms : group->classic->state_ms;
    return is_consumer_type(group) && state_of(group) == CLASSIC_STABLE ? commit_ms : INT64_MAX;
}

/* ---- DescribeGroups ---- */

static void describe_classic_member(const struct classic_group *classic, const struct classic_member *member,
                                    struct describe_groups_response_described_group_member *ret)
{
    bool stable = classic->state == CLASSIC_STABLE;

    *ret = (struct describe_groups_response_described_group_member){
        .member_id = member->id,
        .group_instance_id = member->instance_id,
        .client_id = member->client_id,
        .client_host = member->client_host,
        .member_metadata = stable ? classic_member_metadata(member, classic->protocol) : STR_LITERAL(""),
        .member_assignment = classic_assignment(member)};
}

static void describe_classic_group(const struct group *group, struct arena *arena,
                                   struct describe_groups_response_described_group *ret)
{
    const struct classic_group *classic = group->classic;

    ret->group_state = str_of(classic_group_state(group));
    ret->protocol_type = classic_protocol_type(group);
    if (classic == NULL)
        return;
    if (classic->state == CLASSIC_STABLE)
        ret->protocol_data = classic->protocol;
    ret->members = arena_array(arena, classic->member_count, sizeof *ret->members);
    if (ret->members == NULL) {
        ret->error_code = KAFKA_UNKNOWN_SERVER_ERROR;
        return;
    }
    LIST_FOR_EACH (link, &classic->members)
        describe_classic_member(classic, CONTAINER_OF(link, struct classic_member, link),
                                &ret->members[ret->members_count++]);
}

/* ---- the record ---- */

void classic_write(struct shard *shard, struct group *group)
{
    const struct classic_group *classic = group->classic;
    struct group_metadata_key key = {.group = group_id(group)};
    struct group_metadata_value value = {.protocol_type = classic_protocol_type(group),
                                         .generation = classic->generation,
                                         .protocol = classic->protocol,
                                         .leader = classic->leader == NULL ? str_null() : classic->leader->id,
                                         .current_state_timestamp = classic->state_ms};

    value.members = arena_array(shard->scratch, classic->member_count, sizeof *value.members);
    if (value.members == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    LIST_FOR_EACH (link, &classic->members) {
        const struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);

        value.members[value.members_count++] = (struct group_metadata_value_member_metadata){
            .member_id = member->id,
            .group_instance_id = member->instance_id,
            .client_id = member->client_id,
            .client_host = member->client_host,
            .rebalance_timeout = member->rebalance_timeout_ms,
            .session_timeout = member->session_timeout_ms,
            .subscription = classic_member_metadata(member, classic->protocol),
            .assignment = classic_assignment(member)};
    }
    shard_write(shard, RECORD_GROUP_METADATA, &group_metadata_key_schema, &key, &group_metadata_value_schema,
                VALUE_VERSION, &value);
    arena_clear(shard->scratch);
}

static void write_tombstones(struct shard *shard, struct group *group)
{
    struct group_metadata_key key = {.group = group_id(group)};

    if (group->classic != NULL) /* a group that only commits offsets has no record */
        shard_write(shard, RECORD_GROUP_METADATA, &group_metadata_key_schema, &key, NULL, 0, NULL);
}

static enum pst_status add_replayed_member(struct group *group, const struct group_metadata_value *value,
                                           const struct group_metadata_value_member_metadata *from)
{
    struct classic_offer offer = {.name = value->protocol, .metadata = from->subscription};
    struct classic_member_spec spec = {
        .id = from->member_id,
        .instance_id = from->group_instance_id,
        .client_id = from->client_id,
        .client_host = from->client_host,
        .session_timeout_ms = from->session_timeout,
        .rebalance_timeout_ms = from->rebalance_timeout < 0 ? from->session_timeout : from->rebalance_timeout,
        .offers = &offer,
        .offer_count = str_is_null(value->protocol) ? 0 : 1};
    struct classic_member *member;

    if (classic_member_find(group->classic, from->member_id) != NULL)
        return PST_CORRUPT;
    member = classic_member_add(group, &spec);
    if (member == NULL || classic_member_assign(member, from->assignment) != PST_OK)
        return PST_NOMEM;
    if (str_equal(value->leader, from->member_id))
        group->classic->leader = member;
    return PST_OK;
}

static enum pst_status replay_classic_value(struct shard *shard, struct group *group, struct str bytes)
{
    struct wire_reader reader = wire_reader_of(bytes.at, bytes.length);
    int16_t version = (int16_t)wire_read_u16(&reader);
    struct group_metadata_value value;
    struct classic_group *classic;
    enum pst_status status =
        message_decode(&group_metadata_value_schema, version, &reader, shard->scratch, &value);

    if (status != PST_OK)
        return status;
    group_clear_members(shard, group, KAFKA_NONE);
    classic = classic_group_new(group);
    group->classic = classic;
    if (classic == NULL || group_set_text(&classic->protocol, value.protocol) != PST_OK ||
        (value.protocol_type.length > 0 &&
         group_set_text(&classic->protocol_type, value.protocol_type) != PST_OK))
        return PST_NOMEM;
    classic->generation = value.generation;
    classic->state_ms = value.current_state_timestamp;
    classic->state = value.members_count > 0 ? CLASSIC_STABLE : CLASSIC_EMPTY;
    for (int32_t i = 0; i < value.members_count && status == PST_OK; i++)
        status = add_replayed_member(group, &value, &value.members[i]);
    return status;
}

enum pst_status classic_replay(struct shard *shard, struct wire_reader *reader, struct str value)
{
    struct group_metadata_key key;
    struct group *group;
    enum pst_status status = message_decode(&group_metadata_key_schema, 0, reader, shard->scratch, &key);

    if (status != PST_OK)
        return status;
    if (!str_is_null(value)) {
        group = group_get(shard, key.group);
        return group == NULL ? PST_NOMEM : replay_classic_value(shard, group, value);
    }
    group = group_find(shard, key.group);
    if (group != NULL && group->protocol == &classic_protocol) {
        group_clear_members(shard, group, KAFKA_NONE);
        group_drop_if_unused(shard, group);
    }
    return PST_OK;
}

/* ---- lifecycle ---- */

static void classic_group_loaded(struct shard *shard, struct group *group)
{
    if (group->classic == NULL)
        return;
    LIST_FOR_EACH (link, &group->classic->members) {
        struct classic_member *member = CONTAINER_OF(link, struct classic_member, link);

        classic_restart_session(shard, member, member->session_timeout_ms);
    }
    if (group->classic->member_count > (uint32_t)OPTION_NOW(shard->env->options, group_max_size))
        classic_rebalance(shard, group); /* the limit was lowered, so some members will be rejected */
}

static void clear_classic_group(struct shard *shard, struct group *group, enum kafka_error error)
{
    struct classic_group *classic = group->classic;

    if (classic == NULL)
        return;
    LIST_FOR_EACH (link, &classic->members)
        classic_drop_member(shard, CONTAINER_OF(link, struct classic_member, link), error);
    LIST_FOR_EACH (pending_link, &classic->pending) {
        struct classic_pending *pending = CONTAINER_OF(pending_link, struct classic_pending, link);

        shard_timer_stop(shard, &pending->expiry);
        classic_pending_remove(pending);
    }
    shard_timer_stop(shard, &classic->rebalance);
    classic_group_free(classic);
}

/* A pending member would delay the record of the empty group, and a reload would bring the others back. */
static void remove_classic_members(struct shard *shard, struct group *group)
{
    LIST_FOR_EACH (link, &group->classic->pending) {
        struct classic_pending *pending = CONTAINER_OF(link, struct classic_pending, link);

        shard_timer_stop(shard, &pending->expiry);
        classic_pending_remove(pending);
    }
    LIST_FOR_EACH (link, &group->classic->members)
        classic_drop_member(shard, CONTAINER_OF(link, struct classic_member, link), KAFKA_UNKNOWN_MEMBER_ID);
    classic_rebalance(shard, group);
}

const struct group_protocol classic_protocol = {
    .type = "classic",
    .upgrades_to_consumer = true,
    .state = classic_group_state,
    .protocol_type = classic_protocol_type,
    .is_empty = is_classic_group_empty,
    .member_count = classic_member_count,
    .is_subscribed = is_classic_group_subscribed,
    .check_commit = check_classic_commit,
    .check_fetch = check_classic_fetch,
    .check_offset_delete = check_classic_offset_delete,
    .offset_idle_since_ms = classic_offset_idle_since_ms,
    .list_assigned = classic_list_assigned,
    .describe = describe_classic_group,
    .join = classic_join,
    .sync = classic_sync,
    .heartbeat = classic_heartbeat,
    .leave = classic_leave,
    .loaded = classic_group_loaded,
    .remove_members = remove_classic_members,
    .write_tombstones = write_tombstones,
    .clear = clear_classic_group,
};
