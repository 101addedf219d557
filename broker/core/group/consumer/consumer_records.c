/* Writes the records of a consumer group, and replays them. */
#include "broker/core/group/consumer/consumer.h"

#include "common/minmax.h"
#include "protocol/error_codes.h"

#include "msg/consumer_group_current_member_assignment_log.h"
#include "msg/consumer_group_member_metadata_log.h"
#include "msg/consumer_group_metadata_log.h"
#include "msg/consumer_group_regular_expression_log.h"
#include "msg/consumer_group_target_assignment_member_log.h"
#include "msg/consumer_group_target_assignment_metadata_log.h"

#include <stdlib.h>

typedef struct consumer_group_current_member_assignment_value_topic_partitions current_topic;

/* ---- writing ---- */

static void out_of_memory(struct shard *shard)
{
    shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
}

void consumer_write_group(struct shard *shard, const struct consumer_group *consumer)
{
    struct consumer_group_metadata_value value = {consumer->epochs.group,
                                                  (int64_t)consumer->epochs.metadata_hash};

    group_write_record(shard, consumer->group, RECORD_CONSUMER_GROUP, &consumer_group_metadata_value_schema,
                       &value);
}

void consumer_write_assignment(struct shard *shard, const struct consumer_group *consumer)
{
    struct consumer_group_target_assignment_metadata_value value = {consumer->epochs.assignment,
                                                                    consumer->epochs.assignment_ms};

    group_write_record(shard, consumer->group, RECORD_CONSUMER_TARGET,
                       &consumer_group_target_assignment_metadata_value_schema, &value);
}

void consumer_write_member(struct shard *shard, const struct consumer_member *member)
{
    struct consumer_group_member_metadata_value_classic_member_metadata classic = {
        .session_timeout_ms = member->session_timeout_ms, .supported_protocols_count = member->offer_count};
    struct consumer_group_member_metadata_value value = {
        .instance_id = member->instance_id,
        .rack_id = member->rack_id,
        .client_id = member->client_id,
        .client_host = member->client_host,
        .subscribed_topic_names = member->topics.names,
        .subscribed_topic_names_count = (int32_t)member->topics.count,
        .subscribed_topic_regex = member->pattern == NULL ? STR_LITERAL("") : member->pattern->text,
        .rebalance_timeout_ms = member->rebalance_timeout_ms,
        .server_assignor = member->assignor,
        .classic_member_metadata = member->classic ? &classic : NULL};

    classic.supported_protocols =
        arena_array(shard->scratch, (size_t)member->offer_count, sizeof *classic.supported_protocols);
    if (classic.supported_protocols == NULL) {
        out_of_memory(shard);
        return;
    }
    for (int32_t i = 0; i < member->offer_count; i++)
        classic.supported_protocols[i] = (struct consumer_group_member_metadata_value_classic_protocol){
            .name = member->offers[i].name, .metadata = member->offers[i].metadata};
    member_write_record(shard, member->group, member->id, RECORD_CONSUMER_MEMBER,
                        &consumer_group_member_metadata_value_schema, &value);
}

void consumer_write_target(struct shard *shard, const struct consumer_member *member)
{
    struct consumer_group_target_assignment_member_value value = {0};

    if (!PARTITION_SET_TO_FIELD(&member->target, shard->scratch, value.topic_partitions))
        out_of_memory(shard);
    member_write_record(shard, member->group, member->id, RECORD_CONSUMER_TARGET_MEMBER,
                        &consumer_group_target_assignment_member_value_schema, &value);
}

static current_topic *current_topics(struct shard *shard, const struct partition_set *set, int32_t *ret_count)
{
    struct topic_partitions *topics = partition_set_by_topic(set, shard->scratch, ret_count);
    current_topic *current = arena_array(shard->scratch, (size_t)*ret_count, sizeof *current);

    if (topics == NULL || current == NULL) {
        out_of_memory(shard);
        *ret_count = 0;
        return NULL;
    }
    for (int32_t i = 0; i < *ret_count; i++)
        current[i] = (current_topic){topics[i].topic_id, topics[i].partitions, topics[i].count,
                                     topics[i].epochs, topics[i].count};
    return current;
}

void consumer_write_current(struct shard *shard, const struct consumer_member *member)
{
    struct consumer_group_current_member_assignment_value value = {.member_epoch = member->epoch,
                                                                   .previous_member_epoch =
                                                                       member->previous_epoch,
                                                                   .state = (int8_t)member->state};

    value.assigned_partitions = current_topics(shard, &member->assigned, &value.assigned_partitions_count);
    value.partitions_pending_revocation =
        current_topics(shard, &member->revoking, &value.partitions_pending_revocation_count);
    member_write_record(shard, member->group, member->id, RECORD_CONSUMER_CURRENT,
                        &consumer_group_current_member_assignment_value_schema, &value);
}

void consumer_write_pattern(struct shard *shard, const struct consumer_group *consumer,
                            const struct consumer_pattern *pattern)
{
    struct consumer_group_regular_expression_value value = {.topics = pattern->topics.names,
                                                            .topics_count = (int32_t)pattern->topics.count,
                                                            .version = pattern->version,
                                                            .timestamp = pattern->resolved_ms};

    member_write_record(shard, consumer->group, pattern->text, RECORD_CONSUMER_REGEX,
                        &consumer_group_regular_expression_value_schema, &value);
}

/* ---- tombstones ---- */

static void write_member_tombstone(struct shard *shard, const struct consumer_member *member,
                                   enum group_record type)
{
    member_write_record(shard, member->group, member->id, type, NULL, NULL);
}

void consumer_write_member_tombstones(struct shard *shard, const struct consumer_member *member)
{
    write_member_tombstone(shard, member, RECORD_CONSUMER_CURRENT);
    write_member_tombstone(shard, member, RECORD_CONSUMER_TARGET_MEMBER);
    write_member_tombstone(shard, member, RECORD_CONSUMER_MEMBER);
}

void consumer_write_pattern_tombstone(struct shard *shard, const struct consumer_group *consumer,
                                      struct str text)
{
    member_write_record(shard, consumer->group, text, RECORD_CONSUMER_REGEX, NULL, NULL);
}

void consumer_write_old_metadata_tombstone(struct shard *shard, struct consumer_group *consumer)
{
    if (consumer->has_old_metadata)
        group_write_record(shard, consumer->group, RECORD_CONSUMER_PARTITIONS, NULL, NULL);
    consumer->has_old_metadata = false;
}

/* Writes the tombstones in the order in which Kafka must read them. */
void consumer_write_tombstones(struct shard *shard, struct group *group)
{
    struct consumer_group *consumer = group->consumer;
    size_t cursor = 0;
    struct str text;
    void *pattern;

    LIST_FOR_EACH (current_link, &consumer->members)
        write_member_tombstone(shard, CONSUMER_MEMBER(current_link), RECORD_CONSUMER_CURRENT);
    LIST_FOR_EACH (target_link, &consumer->members)
        write_member_tombstone(shard, CONSUMER_MEMBER(target_link), RECORD_CONSUMER_TARGET_MEMBER);
    group_write_record(shard, group, RECORD_CONSUMER_TARGET, NULL, NULL);
    LIST_FOR_EACH (member_link, &consumer->members)
        write_member_tombstone(shard, CONSUMER_MEMBER(member_link), RECORD_CONSUMER_MEMBER);
    while (hashmap_next(consumer->patterns, &cursor, &text, &pattern))
        consumer_write_pattern_tombstone(shard, consumer, text);
    consumer_write_old_metadata_tombstone(shard, consumer);
    group_write_record(shard, group, RECORD_CONSUMER_GROUP, NULL, NULL);
}

/* ---- replay ---- */

#define DECODE(shard, schema, bytes, ret) membership_read_value(shard, &schema##_schema, bytes, ret)

/* Returns the group that a record belongs to. Members of the other protocol are removed, because this
 * record is newer. */
static struct consumer_group *get_group(struct shard *shard, struct str id)
{
    struct group *group = group_get(shard, id);

    if (group == NULL)
        return NULL;
    if (group->protocol == &consumer_protocol)
        return group->consumer;
    group_clear_members(shard, group, KAFKA_NONE);
    return consumer_begin(shard, group);
}

static struct consumer_member *get_member(struct shard *shard, struct consumer_group *consumer, struct str id)
{
    struct consumer_member *member = consumer_member_find(consumer, id);

    return member != NULL ? member : consumer_admit(shard, consumer->group, id);
}

static enum pst_status replay_member(struct shard *shard, struct consumer_member *member, struct str bytes)
{
    const struct consumer_group_member_metadata_value_classic_member_metadata *classic;
    struct consumer_group_member_metadata_value value;
    struct classic_offer *offers = NULL;
    enum pst_status status = DECODE(shard, consumer_group_member_metadata_value, bytes, &value);

    if (status != PST_OK)
        return status;
    consumer_member_set_instance(shard, member, value.instance_id);
    store_member_text(shard, &member->rack_id, value.rack_id);
    store_member_text(shard, &member->client_id, value.client_id);
    store_member_text(shard, &member->client_host, value.client_host);
    store_member_text(shard, &member->assignor, value.server_assignor);
    consumer_member_set_topics(shard, member, value.subscribed_topic_names,
                               (uint32_t)value.subscribed_topic_names_count);
    consumer_member_set_pattern(shard, member, value.subscribed_topic_regex);
    member->rebalance_timeout_ms = value.rebalance_timeout_ms;
    classic = value.classic_member_metadata;
    if (classic != NULL && classic->supported_protocols_count > 0) {
        member->session_timeout_ms = classic->session_timeout_ms;
        offers = arena_array(shard->scratch, (size_t)classic->supported_protocols_count, sizeof *offers);
        for (int32_t i = 0; i < classic->supported_protocols_count && offers != NULL; i++)
            offers[i] = (struct classic_offer){.name = classic->supported_protocols[i].name,
                                               .metadata = classic->supported_protocols[i].metadata};
        if (offers == NULL)
            return PST_NOMEM;
    }
    consumer_member_set_offers(shard, member, offers,
                               offers == NULL ? 0 : classic->supported_protocols_count);
    return PST_OK;
}

static enum pst_status replay_target(struct shard *shard, struct consumer_member *member, struct str bytes)
{
    struct consumer_group_target_assignment_member_value value;
    struct partition_set target;
    enum pst_status status = DECODE(shard, consumer_group_target_assignment_member_value, bytes, &value);

    if (status != PST_OK)
        return status;
    if (!PARTITION_SET_OF_FIELD(value.topic_partitions, shard->scratch, &target))
        return PST_NOMEM;
    store_partition_set(shard, &member->target, &target);
    return PST_OK;
}

/* Records from Kafka before 4.3 have no per-partition epochs, so the member epoch is used. */
static enum pst_status current_set(struct shard *shard, const current_topic *topics, int32_t count,
                                   int32_t member_epoch, struct partition_set *ret)
{
    size_t total = 0;

    for (int32_t t = 0; t < count; t++)
        total += (size_t)topics[t].partitions_count;
    *ret = (struct partition_set){arena_array(shard->scratch, total, sizeof *ret->items), 0};
    if (ret->items == NULL)
        return PST_NOMEM;
    for (int32_t t = 0; t < count; t++)
        for (int32_t p = 0; p < topics[t].partitions_count; p++) {
            bool has_epoch = topics[t].assignment_epochs_count == topics[t].partitions_count;
            int32_t epoch = has_epoch ? topics[t].assignment_epochs[p] : (int32_t)max_i64(member_epoch, 0);

            ret->items[ret->count++] = (struct owned_partition){
                .topic_id = topics[t].topic_id, .partition = topics[t].partitions[p], .epoch = epoch};
        }
    partition_set_sort(ret);
    return PST_OK;
}

static enum pst_status replay_current(struct shard *shard, struct consumer_member *member, struct str bytes)
{
    struct consumer_group_current_member_assignment_value value;
    struct partition_set assigned, revoking;
    enum pst_status status = DECODE(shard, consumer_group_current_member_assignment_value, bytes, &value);

    if (status == PST_OK)
        status = current_set(shard, value.assigned_partitions, value.assigned_partitions_count,
                             value.member_epoch, &assigned);
    if (status == PST_OK)
        status = current_set(shard, value.partitions_pending_revocation,
                             value.partitions_pending_revocation_count, value.member_epoch, &revoking);
    if (status != PST_OK)
        return status;
    member->epoch = value.member_epoch;
    member->previous_epoch = value.previous_member_epoch;
    member->state = (enum consumer_state)value.state;
    consumer_member_set_partitions(shard, member, &assigned, &revoking);
    return PST_OK;
}

static enum pst_status replay_pattern(struct shard *shard, struct consumer_group *consumer, struct str text,
                                      struct str bytes)
{
    struct consumer_group_regular_expression_value value;
    struct consumer_pattern *pattern = consumer_pattern_get(shard, consumer, text);
    enum pst_status status = DECODE(shard, consumer_group_regular_expression_value, bytes, &value);

    if (status != PST_OK || pattern == NULL)
        return status;
    consumer_pattern_resolve(shard, consumer, pattern, value.topics, (uint32_t)value.topics_count);
    pattern->version = value.version;
    pattern->resolved_ms = consumer->patterns_ms = value.timestamp;
    return PST_OK;
}

static enum pst_status replay_group_value(struct shard *shard, enum group_record type,
                                          struct consumer_group *consumer, struct str bytes)
{
    struct consumer_group_target_assignment_metadata_value assignment;
    struct consumer_group_metadata_value value;
    enum pst_status status;

    if (type == RECORD_CONSUMER_PARTITIONS) {
        consumer->has_old_metadata = true;
        return PST_OK;
    }
    if (type == RECORD_CONSUMER_GROUP) {
        status = DECODE(shard, consumer_group_metadata_value, bytes, &value);
        if (status == PST_OK) {
            consumer->epochs.group = value.epoch;
            consumer->epochs.metadata_hash = (uint64_t)value.metadata_hash;
        }
        return status;
    }
    status = DECODE(shard, consumer_group_target_assignment_metadata_value, bytes, &assignment);
    if (status == PST_OK) {
        consumer->epochs.assignment = assignment.assignment_epoch;
        consumer->epochs.assignment_ms = assignment.assignment_timestamp;
    }
    return status;
}

static void replay_group_tombstone(struct shard *shard, enum group_record type, struct group *group)
{
    if (type == RECORD_CONSUMER_PARTITIONS) {
        group->consumer->has_old_metadata = false;
    } else if (type == RECORD_CONSUMER_TARGET) {
        group->consumer->epochs.assignment = -1;
        group->consumer->epochs.assignment_ms = 0;
    } else {
        group_clear_members(shard, group, KAFKA_NONE);
        group_drop_if_unused(shard, group);
    }
}

static void replay_member_tombstone(struct shard *shard, enum group_record type,
                                    struct consumer_member *member)
{
    static const struct partition_set nothing = {NULL, 0};

    if (type == RECORD_CONSUMER_MEMBER) {
        consumer_member_remove(shard, member);
    } else if (type == RECORD_CONSUMER_TARGET_MEMBER) {
        partition_set_free(&member->target);
    } else {
        member->epoch = member->previous_epoch = CONSUMER_EPOCH_LEFT;
        consumer_member_set_partitions(shard, member, &nothing, &nothing);
    }
}

/* In a compacted log, records are in the order of their last update. So the first record that names a
 * group, a member or a pattern creates it. */
static enum pst_status replay_consumer_value(struct shard *shard, enum group_record type,
                                             const struct membership_key *key, struct str value)
{
    struct consumer_group *consumer = get_group(shard, key->group_id);
    struct consumer_member *member;

    if (consumer == NULL)
        return PST_NOMEM;
    if (str_is_null(key->member_id))
        return replay_group_value(shard, type, consumer, value);
    if (type == RECORD_CONSUMER_REGEX)
        return replay_pattern(shard, consumer, key->member_id, value);
    member = get_member(shard, consumer, key->member_id);
    if (member == NULL)
        return PST_NOMEM;
    if (type == RECORD_CONSUMER_MEMBER)
        return replay_member(shard, member, value);
    return type == RECORD_CONSUMER_CURRENT ? replay_current(shard, member, value)
                                           : replay_target(shard, member, value);
}

static void replay_tombstone(struct shard *shard, enum group_record type, const struct membership_key *key)
{
    struct group *group = group_find(shard, key->group_id);
    struct consumer_member *member;

    if (group == NULL || group->protocol != &consumer_protocol)
        return;
    if (str_is_null(key->member_id)) {
        replay_group_tombstone(shard, type, group);
    } else if (type == RECORD_CONSUMER_REGEX) {
        consumer_pattern_forget(shard, group->consumer, key->member_id);
    } else {
        member = consumer_member_find(group->consumer, key->member_id);
        if (member != NULL)
            replay_member_tombstone(shard, type, member);
    }
}

enum pst_status consumer_replay(struct shard *shard, enum group_record type, struct wire_reader *reader,
                                struct str value)
{
    bool of_group =
        type == RECORD_CONSUMER_GROUP || type == RECORD_CONSUMER_PARTITIONS || type == RECORD_CONSUMER_TARGET;
    struct membership_key key;
    enum pst_status status = membership_read_key(shard, reader, of_group, &key);

    if (status != PST_OK)
        return status;
    if (str_is_null(value))
        replay_tombstone(shard, type, &key);
    else
        status = replay_consumer_value(shard, type, &key, value);
    return status == PST_OK && shard->failure != KAFKA_NONE ? PST_NOMEM : status;
}
