/* Online conversion between the protocols. A classic group is upgraded when the first member with the
 * consumer protocol joins, and a consumer group is downgraded when the last such member leaves. */
#include "broker/core/group/classic/classic.h"
#include "broker/core/group/consumer/consumer.h"
#include "broker/core/group/consumer/consumer_protocol.h"
#include "broker/core/options/options.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <strings.h>

/* Returns true if group.consumer.migration.policy allows this direction. */
static bool policy_allows(const struct shard *shard, const char *way)
{
    const char *policy = shard->env->options->group_consumer_migration_policy;

    return strcasecmp(policy, way) == 0 || strcasecmp(policy, "bidirectional") == 0;
}

bool consumer_takes_classic_members(const struct shard *shard)
{
    return strcasecmp(shard->env->options->group_consumer_migration_policy, "disabled") != 0;
}

/* ---- classic to consumer ---- */

/* A classic member in the terms of the consumer protocol. Everything is copied, because the classic group
 * is freed before this is used. */
struct converted {
    struct classic_member_spec spec;
    struct classic_subscription subscription;
    struct partition_set assigned;
};

static struct str keep_member_text(struct arena *arena, struct str s)
{
    return str_is_null(s) ? s : str_of_bytes(arena_str_dup(arena, s), s.length);
}

static enum pst_status convert_member(const struct shard *shard, const struct classic_member *member,
                                      struct str protocol, struct converted *ret)
{
    struct arena *arena = shard->scratch;
    struct classic_offer *offers = arena_array(arena, (size_t)member->offer_count, sizeof *offers);
    struct str metadata = keep_member_text(arena, classic_member_metadata(member, protocol));
    enum pst_status status;

    if (offers == NULL)
        return PST_FULL;
    for (int32_t i = 0; i < member->offer_count; i++)
        offers[i] = (struct classic_offer){.name = keep_member_text(arena, member->offers[i].name),
                                           .metadata = keep_member_text(arena, member->offers[i].metadata)};
    ret->spec = (struct classic_member_spec){.id = keep_member_text(arena, member->id),
                                             .instance_id = keep_member_text(arena, member->instance_id),
                                             .client_id = keep_member_text(arena, member->client_id),
                                             .client_host = keep_member_text(arena, member->client_host),
                                             .session_timeout_ms = member->session_timeout_ms,
                                             .rebalance_timeout_ms = member->rebalance_timeout_ms,
                                             .offers = offers,
                                             .offer_count = member->offer_count};
    status = consumer_protocol_read_subscription(metadata, shard->image, arena, &ret->subscription);
    return status != PST_OK
               ? status
               : consumer_protocol_read_assignment(member->assignment, shard->image, arena, &ret->assigned);
}

/* Returns an error if a member's subscription or assignment cannot be converted. */
static enum pst_status convert_members(const struct shard *shard, const struct classic_group *classic,
                                       struct converted **ret)
{
    struct str protocol = str_is_null(classic->protocol) ? classic_group_choose(classic) : classic->protocol;
    struct converted *members = arena_array(shard->scratch, classic->member_count, sizeof *members);
    enum pst_status status = members == NULL ? PST_FULL : PST_OK;
    uint32_t count = 0;

    LIST_FOR_EACH (link, &classic->members)
        if (status == PST_OK)
            status = convert_member(shard, CONTAINER_OF(link, struct classic_member, link), protocol,
                                    &members[count++]);
    *ret = members;
    return status;
}

enum kafka_error consumer_check_upgrade(const struct shard *shard, const struct group *group)
{
    const struct classic_group *classic = group->classic;
    struct converted *members;
    const char *reason = NULL;

    if (!policy_allows(shard, "upgrade"))
        reason = "group.consumer.migration.policy";
    else if (!str_equal_text(classic->protocol_type, "consumer"))
        reason = "its members are not consumers";
    else if (classic->member_count > OPTION_NOW(shard->env->options, group_consumer_max_size))
        reason = "group.consumer.max.size";
    else if (convert_members(shard, classic, &members) != PST_OK)
        reason = "its members use a custom assignor";
    if (reason == NULL)
        return KAFKA_NONE;
    LOG_INFO("group.not.converted", "group=\"%s\" to=consumer reason=\"%s\"", group->id, reason);
    return KAFKA_GROUP_ID_NOT_FOUND;
}

static void add_converted(struct shard *shard, struct group *group, const struct converted *from)
{
    struct consumer_member *member = consumer_admit(shard, group, from->spec.id);
    static const struct partition_set nothing = {NULL, 0};

    if (member == NULL)
        return;
    consumer_member_set_instance(shard, member, from->spec.instance_id);
    store_member_text(shard, &member->rack_id, from->subscription.rack_id);
    store_member_text(shard, &member->client_id, from->spec.client_id);
    store_member_text(shard, &member->client_host, from->spec.client_host);
    consumer_member_set_topics(shard, member, from->subscription.topics,
                               (uint32_t)from->subscription.topic_count);
    consumer_member_set_offers(shard, member, from->spec.offers, from->spec.offer_count);
    member->rebalance_timeout_ms = from->spec.rebalance_timeout_ms;
    member->session_timeout_ms = from->spec.session_timeout_ms;
    member->epoch = member->previous_epoch = group->consumer->epochs.group;
    for (size_t i = 0; i < from->assigned.count; i++)
        from->assigned.items[i].epoch = member->epoch;
    consumer_member_set_partitions(shard, member, &from->assigned, &nothing);
    store_partition_set(shard, &member->target, &from->assigned);
    consumer_start_session(shard, member);
}

/* If a crash interrupts this, the members that were not written will rejoin. */
static void write_all(struct shard *shard, const struct consumer_group *consumer)
{
    consumer_write_group(shard, consumer);
    consumer_write_assignment(shard, consumer);
    LIST_FOR_EACH (link, &consumer->members) {
        consumer_write_member(shard, CONSUMER_MEMBER(link));
        consumer_write_target(shard, CONSUMER_MEMBER(link));
        consumer_write_current(shard, CONSUMER_MEMBER(link));
        shard_end_operation_if_large(shard);
    }
}

bool consumer_upgrade(struct shard *shard, struct group *group)
{
    struct converted *members = NULL;
    uint32_t count = group->classic == NULL ? 0 : group->classic->member_count;
    int32_t generation = group->classic == NULL ? 0 : group->classic->generation;

    if (count > 0 && convert_members(shard, group->classic, &members) != PST_OK)
        return false; /* consumer_check_upgrade has verified that they convert */
    if (group->classic != NULL)
        group->protocol->write_tombstones(shard, group);
    /* Members that are waiting for a rebalance are told to rejoin, and then join the upgraded group. */
    group_clear_members(shard, group, KAFKA_REBALANCE_IN_PROGRESS);
    if (consumer_begin(shard, group) == NULL)
        return false;
    if (count == 0)
        return true;
    group->consumer->epochs.group = group->consumer->epochs.assignment = generation;
    for (uint32_t i = 0; i < count; i++)
        add_converted(shard, group, &members[i]);
    write_all(shard, group->consumer);
    LOG_INFO("group.converted", "group=\"%s\" to=consumer members=%u", group->id, count);
    return true;
}

/* ---- consumer to classic ---- */

static bool add_classic(struct shard *shard, struct group *group, const struct classic_member_spec *spec,
                        struct str assignment)
{
    struct classic_member *member = classic_member_add(group, spec);

    if (member == NULL || classic_member_assign(member, assignment) != PST_OK)
        return false;
    classic_restart_session(shard, member, member->session_timeout_ms);
    return true;
}

/* Describes the member in the terms of the classic protocol, and encodes its assignment as its client
 * would. */
static bool describe_as_classic(const struct shard *shard, const struct consumer_member *member,
                                struct classic_member_spec *spec, struct str *assignment)
{
    struct arena *arena = shard->scratch;
    struct classic_offer *offers = arena_array(arena, (size_t)member->offer_count, sizeof *offers);
    struct classic_subscription subscription;

    if (offers == NULL || member->offer_count == 0 ||
        consumer_protocol_read_subscription(member->offers[0].metadata, shard->image, arena, &subscription) !=
            PST_OK)
        return false;
    for (int32_t i = 0; i < member->offer_count; i++)
        offers[i] = (struct classic_offer){.name = keep_member_text(arena, member->offers[i].name),
                                           .metadata = keep_member_text(arena, member->offers[i].metadata)};
    *spec = (struct classic_member_spec){.id = keep_member_text(arena, member->id),
                                         .instance_id = keep_member_text(arena, member->instance_id),
                                         .client_id = keep_member_text(arena, member->client_id),
                                         .client_host = keep_member_text(arena, member->client_host),
                                         .session_timeout_ms = member->session_timeout_ms,
                                         .rebalance_timeout_ms = member->rebalance_timeout_ms,
                                         .offers = offers,
                                         .offer_count = member->offer_count};
    *assignment =
        consumer_protocol_write_assignment(&member->target, subscription.version, shard->image, arena);
    return !str_is_null(*assignment);
}

static bool begin_classic(struct shard *shard, struct group *group, int32_t generation,
                          const struct classic_member_spec *specs, const struct str *assignments,
                          uint32_t count)
{
    struct classic_group *classic = classic_group_new(group);

    group->classic = classic;
    if (classic == NULL || group_set_text(&classic->protocol_type, STR_LITERAL("consumer")) != PST_OK)
        return false;
    classic->generation = generation;
    for (uint32_t i = 0; i < count; i++)
        if (!add_classic(shard, group, &specs[i], assignments[i]))
            return false;
    if (group_set_text(&classic->protocol, classic_group_choose(classic)) != PST_OK)
        return false;
    classic_set_state(shard, group, CLASSIC_STABLE);
    return true;
}

bool consumer_should_downgrade(const struct shard *shard, const struct consumer_group *consumer)
{
    return consumer->member_count > 0 && consumer->classic_count == consumer->member_count &&
           policy_allows(shard, "downgrade") &&
           consumer->member_count <= OPTION_NOW(shard->env->options, group_max_size);
}

enum pst_status consumer_downgrade(struct shard *shard, struct group *group)
{
    struct consumer_group *consumer = group->consumer;
    int32_t generation = consumer->epochs.group;
    uint32_t count = consumer->member_count, i = 0;
    struct classic_member_spec *specs = arena_array(shard->scratch, count, sizeof *specs);
    struct str *assignments = arena_array(shard->scratch, count, sizeof *assignments);
    bool described = specs != NULL && assignments != NULL;
    size_t size = 0;

    LIST_FOR_EACH (link, &consumer->members) {
        described =
            described && describe_as_classic(shard, CONSUMER_MEMBER(link), &specs[i], &assignments[i]);
        size += described ? specs[i].offers[0].metadata.length + assignments[i].length : 0;
        i++;
    }
    if (!described || size > shard->env->batch_bytes_max) { /* a classic group is one record */
        LOG_WARN("group.not.converted", "group=\"%s\" to=classic reason=\"%s\"", group->id,
                 described ? "too large" : "a subscription cannot be parsed");
        return PST_UNSUPPORTED;
    }
    consumer_write_tombstones(shard, group);
    group_clear_members(shard, group, KAFKA_NONE);
    if (!begin_classic(shard, group, generation, specs, assignments, count)) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return PST_NOMEM;
    }
    LOG_INFO("group.converted", "group=\"%s\" to=classic members=%u", group->id, count);
    classic_write(shard, group);
    return PST_OK;
}
