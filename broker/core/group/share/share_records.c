/* Writes the records of a share group, and replays them. */
#include "broker/core/group/share/share.h"

#include "broker/core/metadata/image/image.h"
#include "protocol/error_codes.h"

#include "msg/share_group_current_member_assignment_log.h"
#include "msg/share_group_member_metadata_log.h"
#include "msg/share_group_metadata_log.h"
#include "msg/share_group_state_partition_metadata_log.h"
#include "msg/share_group_target_assignment_member_log.h"
#include "msg/share_group_target_assignment_metadata_log.h"

typedef struct share_group_state_partition_metadata_value_topic_partitions_info stored_topic;
typedef struct share_group_state_partition_metadata_value_topic_info deleted_topic;

/* ---- writing ---- */

void share_write_group(struct shard *shard, struct share_group *share)
{
    struct share_group_metadata_value value = {share->epochs.group, (int64_t)share->epochs.metadata_hash};

    share->epoch_record_ms = shard_now_ms(shard);
    group_write_record(shard, share->group, RECORD_SHARE_GROUP, &share_group_metadata_value_schema, &value);
}

void share_write_assignment(struct shard *shard, struct share_group *share)
{
    struct share_group_target_assignment_metadata_value value = {share->epochs.assignment,
                                                                 share->epochs.assignment_ms};

    share->assignment_record_ms = shard_now_ms(shard);
    group_write_record(shard, share->group, RECORD_SHARE_TARGET,
                       &share_group_target_assignment_metadata_value_schema, &value);
}

static struct str share_topic_name(const struct shard *shard, const struct uuid *id)
{
    const struct metadata_topic *topic =
        shard->image == NULL ? NULL : metadata_topic_find_by_id(shard->image, id);

    return topic == NULL ? STR_LITERAL("") : metadata_topic_name(topic);
}

static void name_stored_topics(const struct shard *shard, stored_topic *topics, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        topics[i].topic_name = share_topic_name(shard, &topics[i].topic_id);
}

void share_write_partitions(struct shard *shard, const struct share_group *share)
{
    struct share_group_state_partition_metadata_value value = {
        .deleting_topics = arena_array(shard->scratch, share->deleting.count, sizeof(deleted_topic))};

    if (value.deleting_topics == NULL ||
        !PARTITION_SET_TO_FIELD(&share->initializing, shard->scratch, value.initializing_topics) ||
        !PARTITION_SET_TO_FIELD(&share->initialized, shard->scratch, value.initialized_topics) ||
        !PARTITION_SET_TO_FIELD(&share->reset_here, shard->scratch, value.reset_topics)) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    for (size_t i = 0; i < share->deleting.count; i++) {
        const struct uuid *id = &share->deleting.items[i].topic_id;

        if (partition_set_begins_topic(&share->deleting, i))
            value.deleting_topics[value.deleting_topics_count++] =
                (deleted_topic){*id, share_topic_name(shard, id)};
    }
    name_stored_topics(shard, value.initializing_topics, value.initializing_topics_count);
    name_stored_topics(shard, value.initialized_topics, value.initialized_topics_count);
    name_stored_topics(shard, value.reset_topics, value.reset_topics_count);
    group_write_record(shard, share->group, RECORD_SHARE_PARTITIONS,
                       &share_group_state_partition_metadata_value_schema, &value);
}

void share_write_member(struct shard *shard, const struct share_member *member)
{
    struct share_group_member_metadata_value value = {.rack_id = member->rack_id,
                                                      .client_id = member->client_id,
                                                      .client_host = member->client_host,
                                                      .subscribed_topic_names = member->topics.names,
                                                      .subscribed_topic_names_count =
                                                          (int32_t)member->topics.count};

    member_write_record(shard, member->share->group, member->id, RECORD_SHARE_MEMBER,
                        &share_group_member_metadata_value_schema, &value);
}

void share_write_target(struct shard *shard, const struct share_member *member)
{
    struct share_group_target_assignment_member_value value;

    if (!PARTITION_SET_TO_FIELD(&member->target, shard->scratch, value.topic_partitions))
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    member_write_record(shard, member->share->group, member->id, RECORD_SHARE_TARGET_MEMBER,
                        &share_group_target_assignment_member_value_schema, &value);
}

/* The member's state is always 0, which means stable. */
void share_write_current(struct shard *shard, const struct share_member *member)
{
    struct share_group_current_member_assignment_value value = {
        .member_epoch = member->epoch, .previous_member_epoch = member->previous_epoch};

    if (!PARTITION_SET_TO_FIELD(&member->assigned, shard->scratch, value.assigned_partitions))
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
    member_write_record(shard, member->share->group, member->id, RECORD_SHARE_CURRENT,
                        &share_group_current_member_assignment_value_schema, &value);
}

/* Kafka must read the tombstones in the order of the next two functions. */
void share_write_member_tombstones(struct shard *shard, const struct share_member *member)
{
    member_write_record(shard, member->share->group, member->id, RECORD_SHARE_CURRENT, NULL, NULL);
    member_write_record(shard, member->share->group, member->id, RECORD_SHARE_TARGET_MEMBER, NULL, NULL);
    member_write_record(shard, member->share->group, member->id, RECORD_SHARE_MEMBER, NULL, NULL);
}

void share_write_tombstones(struct shard *shard, struct group *group)
{
    group_write_record(shard, group, RECORD_SHARE_TARGET, NULL, NULL);
    group_write_record(shard, group, RECORD_SHARE_PARTITIONS, NULL, NULL);
    group_write_record(shard, group, RECORD_SHARE_GROUP, NULL, NULL);
}

/* ---- replay ---- */

union share_value {
    struct share_group_member_metadata_value member;
    struct share_group_metadata_value group;
    struct share_group_target_assignment_metadata_value assignment;
    struct share_group_target_assignment_member_value target;
    struct share_group_current_member_assignment_value current;
    struct share_group_state_partition_metadata_value partitions;
};

static enum pst_status replay_share_partitions(struct shard *shard, struct share_group *share,
                                               const struct share_group_state_partition_metadata_value *value)
{
    struct partition_set initializing, initialized, reset_here;
    struct partition_set deleting = {
        arena_array(shard->scratch, (size_t)value->deleting_topics_count, sizeof *deleting.items), 0};

    if (deleting.items == NULL ||
        !PARTITION_SET_OF_FIELD(value->initializing_topics, shard->scratch, &initializing) ||
        !PARTITION_SET_OF_FIELD(value->initialized_topics, shard->scratch, &initialized) ||
        !PARTITION_SET_OF_FIELD(value->reset_topics, shard->scratch, &reset_here))
        return PST_NOMEM;
    for (int32_t i = 0; i < value->deleting_topics_count; i++)
        deleting.items[deleting.count++].topic_id = value->deleting_topics[i].topic_id;
    partition_set_sort(&deleting);
    store_partition_set(shard, &share->initializing, &initializing);
    store_partition_set(shard, &share->initialized, &initialized);
    store_partition_set(shard, &share->deleting, &deleting);
    store_partition_set(shard, &share->reset_here, &reset_here);
    shard->wants_sync = true; /* the previous coordinator may have ended before its sync (share_change.h) */
    return PST_OK;
}

static enum pst_status replay_share_member(struct shard *shard, struct share_member *member,
                                           enum group_record type, const union share_value *value)
{
    struct partition_set set;

    if (type == RECORD_SHARE_MEMBER) {
        store_member_text(shard, &member->rack_id, value->member.rack_id);
        store_member_text(shard, &member->client_id, value->member.client_id);
        store_member_text(shard, &member->client_host, value->member.client_host);
        share_member_set_topics(shard, member, value->member.subscribed_topic_names,
                                (uint32_t)value->member.subscribed_topic_names_count);
    } else if (type == RECORD_SHARE_TARGET_MEMBER) {
        if (!PARTITION_SET_OF_FIELD(value->target.topic_partitions, shard->scratch, &set))
            return PST_NOMEM;
        store_partition_set(shard, &member->target, &set);
    } else {
        if (!PARTITION_SET_OF_FIELD(value->current.assigned_partitions, shard->scratch, &set))
            return PST_NOMEM;
        store_partition_set(shard, &member->assigned, &set);
        member->epoch = value->current.member_epoch;
        member->previous_epoch = value->current.previous_member_epoch;
    }
    return PST_OK;
}

static const struct message_schema *share_value_schema(enum group_record type)
{
    switch (type) {
    case RECORD_SHARE_MEMBER:
        return &share_group_member_metadata_value_schema;
    case RECORD_SHARE_GROUP:
        return &share_group_metadata_value_schema;
    case RECORD_SHARE_TARGET:
        return &share_group_target_assignment_metadata_value_schema;
    case RECORD_SHARE_TARGET_MEMBER:
        return &share_group_target_assignment_member_value_schema;
    case RECORD_SHARE_CURRENT:
        return &share_group_current_member_assignment_value_schema;
    default:
        return &share_group_state_partition_metadata_value_schema;
    }
}

/* In a compacted log, records are in the order of their last update. So the first record that names a group
 * or a member creates it. */
static enum pst_status replay_share_value(struct shard *shard, enum group_record type,
                                          const struct membership_key *key, const struct record *record)
{
    union share_value value;
    enum pst_status status = membership_read_value(shard, share_value_schema(type), record->value, &value);
    struct share_group *share = status == PST_OK ? share_group_get(shard, key->group_id) : NULL;

    if (share == NULL)
        return status;
    if (!str_is_null(key->member_id)) {
        struct share_member *member = share_member_find(share, key->member_id);

        if (member == NULL)
            member = share_admit(shard, share, key->member_id);
        if (member != NULL)
            status = replay_share_member(shard, member, type, &value);
    } else if (type == RECORD_SHARE_GROUP) {
        share->epochs.group = value.group.epoch;
        share->epochs.metadata_hash = (uint64_t)value.group.metadata_hash;
        share->epoch_record_ms = record->timestamp_ms;
    } else if (type == RECORD_SHARE_TARGET) {
        share->epochs.assignment = value.assignment.assignment_epoch;
        share->epochs.assignment_ms = value.assignment.assignment_timestamp;
        share->was_used_here = true;
        share->assignment_record_ms = record->timestamp_ms;
    } else {
        status = replay_share_partitions(shard, share, &value.partitions);
    }
    return status;
}

static void replay_share_tombstone(struct shard *shard, enum group_record type,
                                   const struct membership_key *key)
{
    struct share_group *share = share_group_find(shard, key->group_id);
    struct share_member *member;

    if (share == NULL)
        return;
    member = str_is_null(key->member_id) ? NULL : share_member_find(share, key->member_id);
    if (type == RECORD_SHARE_GROUP) {
        struct group *group = share->group;

        group_clear_members(shard, group, KAFKA_NONE);
        group_drop_if_unused(shard, group);
    } else if (type == RECORD_SHARE_TARGET) {
        share->epochs.assignment = -1;
        share->epochs.assignment_ms = 0;
    } else if (type == RECORD_SHARE_PARTITIONS) {
        partition_set_free(&share->initializing);
        partition_set_free(&share->initialized);
        partition_set_free(&share->deleting);
        partition_set_free(&share->reset_here);
    } else if (member != NULL && type == RECORD_SHARE_MEMBER) {
        share_member_remove(shard, member);
    } else if (member != NULL && type == RECORD_SHARE_TARGET_MEMBER) {
        partition_set_free(&member->target);
    } else if (member != NULL) {
        member->epoch = member->previous_epoch = SHARE_EPOCH_LEFT;
        partition_set_free(&member->assigned);
    }
}

enum pst_status share_group_replay(struct shard *shard, enum group_record type, struct wire_reader *reader,
                                   const struct record *record)
{
    bool of_group =
        type == RECORD_SHARE_GROUP || type == RECORD_SHARE_TARGET || type == RECORD_SHARE_PARTITIONS;
    struct membership_key key;
    enum pst_status status = membership_read_key(shard, reader, of_group, &key);

    if (status != PST_OK)
        return status;
    if (str_is_null(record->value))
        replay_share_tombstone(shard, type, &key);
    else
        status = replay_share_value(shard, type, &key, record);
    return status == PST_OK && shard->failure != KAFKA_NONE ? PST_NOMEM : status;
}
