/* Writes the records of a share group, and replays them. */
#include "broker/group/share/share.h"

#include "broker/metadata/image/image.h"
#include "protocol/error_codes.h"

#include "msg/share_group_current_member_assignment_log.h"
#include "msg/share_group_member_metadata_log.h"
#include "msg/share_group_metadata_log.h"
#include "msg/share_group_state_partition_metadata_log.h"
#include "msg/share_group_target_assignment_member_log.h"
#include "msg/share_group_target_assignment_metadata_log.h"

typedef struct share_group_current_member_assignment_value_topic_partitions current_topic;
typedef struct share_group_target_assignment_member_value_topic_partition target_topic;
typedef struct share_group_state_partition_metadata_value_topic_partitions_info stored_topic;
typedef struct share_group_state_partition_metadata_value_topic_info deleted_topic;

/* ---- writing ---- */

/* Whatever the type, a key is the group id, and for a member's record also the member id. All values are
 * written in version 0. A NULL schema writes a tombstone. */
static void write_share_group_record(struct shard *shard, const struct share_group *share,
                                     enum group_record type, const struct message_schema *schema,
                                     const void *value)
{
    struct share_group_metadata_key key = {group_id(share->group)};

    shard_write(shard, (int16_t)type, &share_group_metadata_key_schema, &key, schema, 0, value);
}

static void write_share_member_record(struct shard *shard, const struct share_member *member,
                                      enum group_record type, const struct message_schema *schema,
                                      const void *value)
{
    struct share_group_member_metadata_key key = {group_id(member->share->group), member->id};

    shard_write(shard, (int16_t)type, &share_group_member_metadata_key_schema, &key, schema, 0, value);
}

/* Groups the set by topic, and allocates as many elements in *ret. If memory runs out it fails the shard and
 * reports no topics. */
static struct topic_partitions *share_topics_to_write(struct shard *shard, const struct partition_set *set,
                                                      size_t element_bytes, void **ret, int32_t *ret_count)
{
    struct topic_partitions *topics = partition_set_by_topic(set, shard->scratch, ret_count);

    *ret = topics == NULL ? NULL : arena_array(shard->scratch, (size_t)*ret_count, element_bytes);
    if (*ret == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        *ret_count = 0;
    }
    return topics;
}

void share_write_group(struct shard *shard, const struct share_group *share)
{
    struct share_group_metadata_value value = {share->epoch, (int64_t)share->metadata_hash};

    write_share_group_record(shard, share, RECORD_SHARE_GROUP, &share_group_metadata_value_schema, &value);
}

void share_write_assignment(struct shard *shard, const struct share_group *share)
{
    struct share_group_target_assignment_metadata_value value = {share->assignment_epoch,
                                                                 share->assignment_ms};

    write_share_group_record(shard, share, RECORD_SHARE_TARGET,
                             &share_group_target_assignment_metadata_value_schema, &value);
}

static struct str share_topic_name(const struct shard *shard, const struct uuid *id)
{
    const struct metadata_topic *topic =
        shard->image == NULL ? NULL : metadata_topic_find_by_id(shard->image, id);

    return topic == NULL ? STR_LITERAL("") : metadata_topic_name(topic);
}

static stored_topic *stored_share_topics(struct shard *shard, const struct partition_set *set,
                                         int32_t *ret_count)
{
    void *stored;
    struct topic_partitions *topics =
        share_topics_to_write(shard, set, sizeof(stored_topic), &stored, ret_count);

    for (int32_t i = 0; i < *ret_count; i++)
        ((stored_topic *)stored)[i] =
            (stored_topic){topics[i].topic_id, share_topic_name(shard, &topics[i].topic_id),
                           topics[i].partitions, topics[i].count};
    return stored;
}

void share_write_partitions(struct shard *shard, const struct share_group *share)
{
    struct share_group_state_partition_metadata_value value;
    void *deleted;
    struct topic_partitions *topics = share_topics_to_write(shard, &share->deleting, sizeof(deleted_topic),
                                                            &deleted, &value.deleting_topics_count);

    value.deleting_topics = deleted;
    for (int32_t i = 0; i < value.deleting_topics_count; i++)
        value.deleting_topics[i] =
            (deleted_topic){topics[i].topic_id, share_topic_name(shard, &topics[i].topic_id)};
    value.initializing_topics =
        stored_share_topics(shard, &share->initializing, &value.initializing_topics_count);
    value.initialized_topics =
        stored_share_topics(shard, &share->initialized, &value.initialized_topics_count);
    write_share_group_record(shard, share, RECORD_SHARE_PARTITIONS,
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

    write_share_member_record(shard, member, RECORD_SHARE_MEMBER, &share_group_member_metadata_value_schema,
                              &value);
}

void share_write_target(struct shard *shard, const struct share_member *member)
{
    struct share_group_target_assignment_member_value value;
    void *target;
    struct topic_partitions *topics = share_topics_to_write(shard, &member->target, sizeof(target_topic),
                                                            &target, &value.topic_partitions_count);

    value.topic_partitions = target;
    for (int32_t i = 0; i < value.topic_partitions_count; i++)
        value.topic_partitions[i] = (target_topic){topics[i].topic_id, topics[i].partitions, topics[i].count};
    write_share_member_record(shard, member, RECORD_SHARE_TARGET_MEMBER,
                              &share_group_target_assignment_member_value_schema, &value);
}

/* The member's state is always 0, which means stable. */
void share_write_current(struct shard *shard, const struct share_member *member)
{
    struct share_group_current_member_assignment_value value = {
        .member_epoch = member->epoch, .previous_member_epoch = member->previous_epoch};
    void *current;
    struct topic_partitions *topics = share_topics_to_write(shard, &member->assigned, sizeof(current_topic),
                                                            &current, &value.assigned_partitions_count);

    value.assigned_partitions = current;
    for (int32_t i = 0; i < value.assigned_partitions_count; i++)
        value.assigned_partitions[i] =
            (current_topic){topics[i].topic_id, topics[i].partitions, topics[i].count};
    write_share_member_record(shard, member, RECORD_SHARE_CURRENT,
                              &share_group_current_member_assignment_value_schema, &value);
}

/* Kafka must read the tombstones in the order of the next two functions. */
void share_write_member_tombstones(struct shard *shard, const struct share_member *member)
{
    write_share_member_record(shard, member, RECORD_SHARE_CURRENT, NULL, NULL);
    write_share_member_record(shard, member, RECORD_SHARE_TARGET_MEMBER, NULL, NULL);
    write_share_member_record(shard, member, RECORD_SHARE_MEMBER, NULL, NULL);
}

void share_write_tombstones(struct shard *shard, struct group *group)
{
    write_share_group_record(shard, group->share, RECORD_SHARE_TARGET, NULL, NULL);
    write_share_group_record(shard, group->share, RECORD_SHARE_PARTITIONS, NULL, NULL);
    write_share_group_record(shard, group->share, RECORD_SHARE_GROUP, NULL, NULL);
}

/* ---- replay ---- */

/* A set that is being read. Its items are in shard->scratch. */
struct replayed_set {
    struct shard *shard;
    struct partition_set set;
    size_t capacity;
};

/* Every partition and every topic takes at least four bytes of the record. */
static struct replayed_set begin_replayed_set(struct shard *shard, struct str bytes)
{
    struct replayed_set to = {.shard = shard, .capacity = bytes.length / sizeof(int32_t)};

    to.set.items = arena_array(shard->scratch, to.capacity, sizeof *to.set.items);
    if (to.set.items == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        to.capacity = 0;
    }
    return to;
}

static void add_replayed_topic(struct replayed_set *to, const struct uuid *topic_id,
                               const int32_t *partitions, int32_t count)
{
    for (int32_t i = 0; i < count && to->set.count < to->capacity; i++)
        to->set.items[to->set.count++] = (struct owned_partition){*topic_id, partitions[i], 0};
}

/* Leaves `from` empty, for the next set of the record. */
static void end_replayed_set(struct replayed_set *from, struct partition_set *to)
{
    partition_set_sort(&from->set);
    share_set_assign(from->shard, to, &from->set);
    from->set.count = 0;
}

union share_value {
    struct share_group_member_metadata_value member;
    struct share_group_metadata_value group;
    struct share_group_target_assignment_metadata_value assignment;
    struct share_group_target_assignment_member_value target;
    struct share_group_current_member_assignment_value current;
    struct share_group_state_partition_metadata_value partitions;
};

static void replay_share_partitions(struct share_group *share,
                                    const struct share_group_state_partition_metadata_value *value,
                                    struct replayed_set *set)
{
    static const int32_t zero = 0;

    for (int32_t i = 0; i < value->initializing_topics_count; i++)
        add_replayed_topic(set, &value->initializing_topics[i].topic_id,
                           value->initializing_topics[i].partitions,
                           value->initializing_topics[i].partitions_count);
    end_replayed_set(set, &share->initializing);
    for (int32_t i = 0; i < value->initialized_topics_count; i++)
        add_replayed_topic(set, &value->initialized_topics[i].topic_id,
                           value->initialized_topics[i].partitions,
                           value->initialized_topics[i].partitions_count);
    end_replayed_set(set, &share->initialized);
    for (int32_t i = 0; i < value->deleting_topics_count; i++)
        add_replayed_topic(set, &value->deleting_topics[i].topic_id, &zero, 1);
    end_replayed_set(set, &share->deleting);
}

static void replay_share_member(struct share_member *member, enum group_record type,
                                const union share_value *value, struct replayed_set *set)
{
    struct shard *shard = set->shard;

    if (type == RECORD_SHARE_MEMBER) {
        share_member_set_text(shard, &member->rack_id, value->member.rack_id);
        share_member_set_text(shard, &member->client_id, value->member.client_id);
        share_member_set_text(shard, &member->client_host, value->member.client_host);
        share_member_set_topics(shard, member, value->member.subscribed_topic_names,
                                (uint32_t)value->member.subscribed_topic_names_count);
    } else if (type == RECORD_SHARE_TARGET_MEMBER) {
        const target_topic *topic = value->target.topic_partitions;

        for (int32_t i = 0; i < value->target.topic_partitions_count; i++)
            add_replayed_topic(set, &topic[i].topic_id, topic[i].partitions, topic[i].partitions_count);
        end_replayed_set(set, &member->target);
    } else {
        const current_topic *topic = value->current.assigned_partitions;

        for (int32_t i = 0; i < value->current.assigned_partitions_count; i++)
            add_replayed_topic(set, &topic[i].topic_id, topic[i].partitions, topic[i].partitions_count);
        end_replayed_set(set, &member->assigned);
        member->epoch = value->current.member_epoch;
        member->previous_epoch = value->current.previous_member_epoch;
    }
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
                                          const struct share_group_member_metadata_key *key, struct str bytes)
{
    struct wire_reader reader = wire_reader_of(bytes.at, bytes.length);
    int16_t version = (int16_t)wire_read_u16(&reader);
    union share_value value;
    enum pst_status status =
        message_decode(share_value_schema(type), version, &reader, shard->scratch, &value);
    struct share_group *share = status == PST_OK ? share_group_get(shard, key->group_id) : NULL;
    struct replayed_set set;

    if (share == NULL)
        return status;
    set = begin_replayed_set(shard, bytes);
    if (!str_is_null(key->member_id)) {
        struct share_member *member = share_member_find(share, key->member_id);

        if (member == NULL)
            member = share_admit(shard, share, key->member_id);
        if (member != NULL)
            replay_share_member(member, type, &value, &set);
    } else if (type == RECORD_SHARE_GROUP) {
        share->epoch = value.group.epoch;
        share->metadata_hash = (uint64_t)value.group.metadata_hash;
    } else if (type == RECORD_SHARE_TARGET) {
        share->assignment_epoch = value.assignment.assignment_epoch;
        share->assignment_ms = value.assignment.assignment_timestamp;
    } else {
        replay_share_partitions(share, &value.partitions, &set);
    }
    return PST_OK;
}

static void replay_share_tombstone(struct shard *shard, enum group_record type,
                                   const struct share_group_member_metadata_key *key)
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
        share->assignment_epoch = -1;
        share->assignment_ms = 0;
    } else if (type == RECORD_SHARE_PARTITIONS) {
        partition_set_free(&share->initializing);
        partition_set_free(&share->initialized);
        partition_set_free(&share->deleting);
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
                                   struct str value)
{
    bool of_group =
        type == RECORD_SHARE_GROUP || type == RECORD_SHARE_TARGET || type == RECORD_SHARE_PARTITIONS;
    struct share_group_member_metadata_key key = {.member_id = str_null()};
    enum pst_status status =
        message_decode(of_group ? &share_group_metadata_key_schema : &share_group_member_metadata_key_schema,
                       0, reader, shard->scratch, &key);

    if (status != PST_OK)
        return status;
    if (str_is_null(value))
        replay_share_tombstone(shard, type, &key);
    else
        status = replay_share_value(shard, type, &key, value);
    return status == PST_OK && shard->failure != KAFKA_NONE ? PST_NOMEM : status;
}
