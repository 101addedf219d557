/* Writes the records of a streams group, and replays them. */
#include "broker/core/group/streams/streams_internal.h"
#include "common/minmax.h"

#include "msg/streams_group_current_member_assignment_log.h"
#include "msg/streams_group_metadata_log.h"
#include "msg/streams_group_target_assignment_member_log.h"
#include "msg/streams_group_target_assignment_metadata_log.h"

#include <stdio.h>

#define STANDBY_REPLICAS_KEY "num.standby.replicas"
#define REQUIRED_TAGS_KEY    "rack.aware.assignment.tags"

/* ---- writing ---- */

void streams_write_group(struct shard *shard, const struct streams_group *streams)
{
    char number[sizeof "-2147483648"];
    struct streams_group_metadata_value_last_assignment_config configs[] = {
        {.key = STR_LITERAL(STANDBY_REPLICAS_KEY)}, {STR_LITERAL(REQUIRED_TAGS_KEY), streams->required_tags}};
    struct streams_group_metadata_value value = {
        .epoch = streams->epochs.group,
        .metadata_hash = (int64_t)streams->epochs.metadata_hash,
        .validated_topology_epoch = streams->validated_epoch,
        .last_assignment_configs = configs,
        .stored_description_topology_epoch = streams->plugin_stored_epoch,
        .failed_description_topology_epoch = streams->plugin_failed_epoch};

    snprintf(number, sizeof number, "%d", streams->standby_replicas);
    configs[0].value = str_of(number);
    if (streams->standby_replicas >= 0)
        value.last_assignment_configs_count = str_is_null(streams->required_tags) ? 1 : 2;
    group_write_record(shard, streams->group, RECORD_STREAMS_GROUP, &streams_group_metadata_value_schema,
                       &value);
}

void streams_write_topology(struct shard *shard, const struct streams_group *streams)
{
    group_write_record(shard, streams->group, RECORD_STREAMS_TOPOLOGY, &streams_group_topology_value_schema,
                       &streams->topology->record);
}

void streams_write_assignment(struct shard *shard, const struct streams_group *streams)
{
    struct streams_group_target_assignment_metadata_value value = {streams->epochs.assignment,
                                                                   streams->epochs.assignment_ms};

    group_write_record(shard, streams->group, RECORD_STREAMS_TARGET,
                       &streams_group_target_assignment_metadata_value_schema, &value);
}

void streams_write_member(struct shard *shard, const struct streams_member *member)
{
    member_write_record(shard, member->streams->group, member->id, RECORD_STREAMS_MEMBER,
                        &streams_group_member_metadata_value_schema, member->details);
}

void streams_write_target(struct shard *shard, const struct streams_member *member)
{
    struct streams_group_target_assignment_member_value value = {0};

    if (TASK_SET_TO_FIELD(&member->target.of[TASK_ACTIVE], shard->scratch, value.active_tasks) &&
        TASK_SET_TO_FIELD(&member->target.of[TASK_STANDBY], shard->scratch, value.standby_tasks))
        member_write_record(shard, member->streams->group, member->id, RECORD_STREAMS_TARGET_MEMBER,
                            &streams_group_target_assignment_member_value_schema, &value);
    else
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
}

void streams_write_current(struct shard *shard, const struct streams_member *member)
{
    const struct task_set *assigned = member->assigned.of, *revoking = member->revoking.of;
    struct arena *arena = shard->scratch;
    struct streams_group_current_member_assignment_value value = {.member_epoch = member->epoch,
                                                                  .previous_member_epoch =
                                                                      member->previous_epoch,
                                                                  .state = (int8_t)member->state};

    if (task_set_to_record(&assigned[TASK_ACTIVE], arena, &value.active_tasks, &value.active_tasks_count) &&
        task_set_to_record(&revoking[TASK_ACTIVE], arena, &value.active_tasks_pending_revocation,
                           &value.active_tasks_pending_revocation_count) &&
        TASK_SET_TO_FIELD(&assigned[TASK_STANDBY], arena, value.standby_tasks) &&
        TASK_SET_TO_FIELD(&revoking[TASK_STANDBY], arena, value.standby_tasks_pending_revocation))
        member_write_record(shard, member->streams->group, member->id, RECORD_STREAMS_CURRENT,
                            &streams_group_current_member_assignment_value_schema, &value);
    else
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
}

/* ---- tombstones, in the order in which Kafka must read them ---- */

void streams_write_member_tombstones(struct shard *shard, const struct streams_member *member)
{
    member_write_record(shard, member->streams->group, member->id, RECORD_STREAMS_CURRENT, NULL, NULL);
    member_write_record(shard, member->streams->group, member->id, RECORD_STREAMS_TARGET_MEMBER, NULL, NULL);
    member_write_record(shard, member->streams->group, member->id, RECORD_STREAMS_MEMBER, NULL, NULL);
}

void streams_write_tombstones(struct shard *shard, struct group *group)
{
    group_write_record(shard, group, RECORD_STREAMS_TARGET, NULL, NULL);
    group_write_record(shard, group, RECORD_STREAMS_GROUP, NULL, NULL);
    group_write_record(shard, group, RECORD_STREAMS_TOPOLOGY, NULL, NULL);
}

/* ---- replay ---- */

union streams_value {
    struct streams_group_metadata_value group;
    struct streams_group_topology_value topology;
    struct streams_group_target_assignment_metadata_value assignment;
    member_details details;
    struct streams_group_target_assignment_member_value target;
    struct streams_group_current_member_assignment_value current;
};

static const struct message_schema *const streams_value_schemas[] = {
    [RECORD_STREAMS_GROUP] = &streams_group_metadata_value_schema,
    [RECORD_STREAMS_MEMBER] = &streams_group_member_metadata_value_schema,
    [RECORD_STREAMS_TARGET] = &streams_group_target_assignment_metadata_value_schema,
    [RECORD_STREAMS_TARGET_MEMBER] = &streams_group_target_assignment_member_value_schema,
    [RECORD_STREAMS_CURRENT] = &streams_group_current_member_assignment_value_schema,
    [RECORD_STREAMS_TOPOLOGY] = &streams_group_topology_value_schema,
};

/* Returns a null string if the record lacks the key. */
static struct str stored_assignment_config(const struct streams_group_metadata_value *value, const char *key)
{
    for (int32_t i = 0; i < value->last_assignment_configs_count; i++)
        if (str_equal_text(value->last_assignment_configs[i].key, key))
            return value->last_assignment_configs[i].value;
    return str_null();
}

static int32_t stored_standby_replicas(const struct streams_group_metadata_value *value)
{
    struct str text = stored_assignment_config(value, STANDBY_REPLICAS_KEY);
    int64_t number;

    return !str_is_null(text) && str_parse_i64(text, &number) && number >= 0 && number <= INT32_MAX
               ? (int32_t)number
               : -1;
}

/* The functions for values return false if memory runs out. */
static bool replay_streams_group(struct shard *shard, struct streams_group *streams, enum group_record type,
                                 const union streams_value *value)
{
    if (type == RECORD_STREAMS_TOPOLOGY) {
        streams_group_set_topology(streams, topology_of_record(&value->topology));
        return streams->topology != NULL;
    }
    if (type == RECORD_STREAMS_TARGET) {
        streams->epochs.assignment =
            (int32_t)max_i64(value->assignment.assignment_epoch, STREAMS_EPOCH_FIRST);
        streams->epochs.assignment_ms = value->assignment.assignment_timestamp;
        return true;
    }
    streams->epochs.group = value->group.epoch;
    streams->epochs.metadata_hash = (uint64_t)value->group.metadata_hash;
    streams->validated_epoch = value->group.validated_topology_epoch;
    streams->standby_replicas = stored_standby_replicas(&value->group);
    streams_group_set_text(shard, streams, &streams->required_tags,
                           stored_assignment_config(&value->group, REQUIRED_TAGS_KEY));
    streams->plugin_stored_epoch = value->group.stored_description_topology_epoch;
    streams->plugin_failed_epoch = value->group.failed_description_topology_epoch;
    return true;
}

static bool replay_current_tasks(struct shard *shard, struct streams_member *member,
                                 const struct streams_group_current_member_assignment_value *value)
{
    struct arena *arena = shard->scratch;
    struct member_tasks assigned, revoking;

    if (!task_set_of_record(value->active_tasks, value->active_tasks_count, value->member_epoch, arena,
                            &assigned.of[TASK_ACTIVE]) ||
        !task_set_of_record(value->active_tasks_pending_revocation,
                            value->active_tasks_pending_revocation_count, value->member_epoch, arena,
                            &revoking.of[TASK_ACTIVE]) ||
        !TASK_SET_OF_FIELD(value->standby_tasks, arena, &assigned.of[TASK_STANDBY]) ||
        !TASK_SET_OF_FIELD(value->standby_tasks_pending_revocation, arena, &revoking.of[TASK_STANDBY]))
        return false;
    member->epoch = value->member_epoch;
    member->previous_epoch = value->previous_member_epoch;
    member->state = (enum streams_state)value->state;
    streams_member_set_tasks(shard, member, &assigned, &revoking);
    return true;
}

static bool replay_streams_member(struct shard *shard, struct streams_member *member, enum group_record type,
                                  const union streams_value *value)
{
    struct member_tasks target;

    if (type == RECORD_STREAMS_CURRENT)
        return replay_current_tasks(shard, member, &value->current);
    if (type == RECORD_STREAMS_MEMBER) {
        streams_member_set_details(shard, member, &value->details);
        return true;
    }
    if (!TASK_SET_OF_FIELD(value->target.active_tasks, shard->scratch, &target.of[TASK_ACTIVE]) ||
        !TASK_SET_OF_FIELD(value->target.standby_tasks, shard->scratch, &target.of[TASK_STANDBY]))
        return false;
    streams_member_set_target(shard, member, &target);
    return true;
}

/* In a compacted log, records are in the order of their last update. So the first record that names a group
 * or a member creates it. */
static bool replay_streams_value(struct shard *shard, enum group_record type,
                                 const struct membership_key *key, const union streams_value *value)
{
    struct streams_group *streams = streams_group_get(shard, key->group_id);
    struct streams_member *member;

    if (streams == NULL)
        return false;
    if (str_is_null(key->member_id))
        return replay_streams_group(shard, streams, type, value);
    member = streams_member_get(shard, streams, key->member_id);
    return member != NULL && replay_streams_member(shard, member, type, value);
}

static void replay_streams_group_tombstone(struct shard *shard, struct group *group, enum group_record type)
{
    if (type == RECORD_STREAMS_TOPOLOGY) {
        streams_group_set_topology(group->streams, NULL);
    } else if (type == RECORD_STREAMS_TARGET) {
        group->streams->epochs.assignment = STREAMS_EPOCH_FIRST;
        group->streams->epochs.assignment_ms = 0;
    } else {
        group_clear_members(shard, group, KAFKA_NONE);
        group_drop_if_unused(shard, group);
    }
}

static void replay_streams_tombstone(struct shard *shard, enum group_record type,
                                     const struct membership_key *key)
{
    static const struct member_tasks nothing;
    struct streams_group *streams = streams_group_find(shard, key->group_id);
    struct streams_member *member;

    if (streams == NULL)
        return;
    if (str_is_null(key->member_id)) {
        replay_streams_group_tombstone(shard, streams->group, type);
        return;
    }
    member = streams_member_find(streams, key->member_id);
    if (member == NULL)
        return;
    if (type == RECORD_STREAMS_MEMBER) {
        streams_member_remove(shard, member);
    } else if (type == RECORD_STREAMS_TARGET_MEMBER) {
        streams_member_set_target(shard, member, &nothing);
    } else {
        member->epoch = member->previous_epoch = STREAMS_EPOCH_LEFT;
        streams_member_set_tasks(shard, member, &nothing, &nothing);
    }
}

enum pst_status streams_replay(struct shard *shard, enum group_record type, struct wire_reader *key,
                               struct str value)
{
    bool of_group =
        type == RECORD_STREAMS_GROUP || type == RECORD_STREAMS_TARGET || type == RECORD_STREAMS_TOPOLOGY;
    struct membership_key names;
    union streams_value decoded;
    enum pst_status status = membership_read_key(shard, key, of_group, &names);

    if (status != PST_OK)
        return status;
    if (str_is_null(value)) {
        replay_streams_tombstone(shard, type, &names);
        return PST_OK;
    }
    status = membership_read_value(shard, streams_value_schemas[type], value, &decoded);
    if (status == PST_UNSUPPORTED) /* a newer Kafka's value must not keep the other groups from loading */
        return PST_OK;
    if (status != PST_OK)
        return status;
    return replay_streams_value(shard, type, &names, &decoded) && shard->failure == KAFKA_NONE ? PST_OK
                                                                                               : PST_NOMEM;
}
