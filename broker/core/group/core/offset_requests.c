#include "broker/core/group/core/offset_requests.h"

#include "broker/core/coordinator/marker.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/core/txn_offsets.h"
#include "broker/core/metadata/configs/closed_topics.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"
#include "common/os/logger.h"
#include "common/utf8.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/offset_commit.h"
#include "msg/offset_commit_log.h"
#include "msg/offset_fetch.h"

#include <inttypes.h>

#define VALUE_VERSION          4 /* the version that Kafka writes */
#define VALUE_VERSION_EXPIRING 1 /* the version that has an expiry time */

typedef struct offset_commit_request_partition commit_partition;

/* ---- topics ---- */

/* A request's topic in the shard's image, which may be newer than the one that the handler has used. */
struct offset_topic {
    struct uuid id;          /* the request's, or else the image's; zero if neither has one */
    int32_t partition_count; /* 0 if the topic does not exist */
    bool is_id_unknown;      /* the request's id is that of a deleted topic */
};

/* `id` is zero if the request has only the name. */
static struct offset_topic find_offset_topic(const struct shard *shard, struct str name, struct uuid id)
{
    const struct metadata_topic *now;

    if (shard->image == NULL)
        return (struct offset_topic){.id = id, .partition_count = INT32_MAX};
    now = metadata_topic_find(shard->image, name);
    if (now != NULL && (uuid_is_zero(&id) || uuid_equal(&id, &now->id)))
        return (struct offset_topic){.id = now->id, .partition_count = now->partition_count};
    return (struct offset_topic){.id = id, .is_id_unknown = !uuid_is_zero(&id)};
}

static bool offset_topic_has(const struct offset_topic *topic, int32_t partition)
{
    return partition >= 0 && partition < topic->partition_count;
}

bool offset_partition_exists(const struct shard *shard, struct str topic, int32_t partition)
{
    struct offset_topic now = find_offset_topic(shard, topic, (struct uuid){0});

    return offset_topic_has(&now, partition);
}

/* ---- records ---- */

static void write_commit(struct shard *shard, struct str group, struct str topic,
                         const struct committed *committed)
{
    struct offset_commit_key key = {.group = group, .topic = topic, .partition = committed->partition};
    /* Kafka's version with an expiry time has no tags. Without overridesMirror, the offset would be replaced
     * by the source's after a restart. */
    int16_t version =
        committed->expire_ms >= 0 && !committed->overrides_mirror ? VALUE_VERSION_EXPIRING : VALUE_VERSION;
    struct offset_commit_value value;

    message_init(&offset_commit_value_schema, &value);
    value.offset = committed->offset;
    value.leader_epoch = committed->leader_epoch;
    value.metadata = committed->metadata;
    value.commit_timestamp = committed->commit_ms;
    value.expire_timestamp = committed->expire_ms;
    value.topic_id = committed->topic_id;
    value.overrides_mirror = committed->overrides_mirror;
    value.override_expire_timestamp = committed->overrides_mirror ? committed->expire_ms : -1;
    value.was_reached =
        shard->env->has_reached != NULL && shard->env->has_reached(shard->env->arg, &committed->topic_id,
                                                                   committed->partition, committed->offset);
    shard_write(shard, RECORD_OFFSET_COMMIT, &offset_commit_key_schema, &key, &offset_commit_value_schema,
                version, &value);
}

static enum pst_status decode_offset_value(struct shard *shard, struct str bytes, struct committed *ret)
{
    struct wire_reader reader = wire_reader_of(bytes.at, bytes.length);
    int16_t version = (int16_t)wire_read_u16(&reader);
    struct offset_commit_value value;
    enum pst_status status =
        message_decode(&offset_commit_value_schema, version, &reader, shard->scratch, &value);

    if (status != PST_OK)
        return status;
    ret->offset = value.offset;
    ret->leader_epoch = value.leader_epoch;
    ret->metadata = value.metadata;
    ret->commit_ms = value.commit_timestamp;
    ret->expire_ms = value.overrides_mirror ? value.override_expire_timestamp : value.expire_timestamp;
    ret->topic_id = value.topic_id;
    ret->overrides_mirror = value.overrides_mirror;
    return PST_OK;
}

enum pst_status offset_replay(struct shard *shard, const struct record_batch_info *batch,
                              struct wire_reader *reader, struct str value)
{
    struct offset_commit_key key;
    struct committed committed;
    struct group *group;
    enum pst_status status = message_decode(&offset_commit_key_schema, 0, reader, shard->scratch, &key);

    if (status != PST_OK)
        return status;
    if (str_is_null(value)) {
        group = group_find(shard, key.group);
        if (group != NULL) {
            txn_offsets_remove(group, key.topic, key.partition);
            offsets_remove(&group->offsets, key.topic, key.partition);
            group_drop_if_unused(shard, group);
        }
        return PST_OK;
    }
    status = decode_offset_value(shard, value, &committed);
    if (status != PST_OK)
        return status;
    committed.partition = key.partition;
    committed.order = group_table(shard)->commits++;
    group = group_get(shard, key.group);
    if (group == NULL)
        return PST_NOMEM;
    if ((batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0)
        return txn_offsets_put(shard, group, batch->producer_id, key.topic, &committed);
    return offsets_put(&group->offsets, key.topic, &committed);
}

/* ---- OffsetCommit ---- */

/* Returns the length as Kafka counts it: in the UTF-16 units of a Java string. */
static size_t utf16_length(struct str s)
{
    size_t length = 0;

    while (s.length > 0)
        length += utf8_decode(&s) > 0xffff ? 2 : 1;
    return length;
}

static enum kafka_error check_partitions(const struct shard *shard, const struct group *group,
                                         const struct group_caller *caller,
                                         const struct offset_commit_request *commit)
{
    enum kafka_error error = KAFKA_NONE;

    if (group->protocol->check_commit_partition == NULL)
        return KAFKA_NONE;
    for (int32_t i = 0; i < commit->topics_count; i++) {
        const struct offset_commit_request_topic *topic = &commit->topics[i];
        struct offset_topic now = find_offset_topic(shard, topic->name, topic->topic_id);

        for (int32_t k = 0; k < topic->partitions_count && error == KAFKA_NONE; k++) {
            int32_t partition = topic->partitions[k].partition_index;

            if (offset_topic_has(&now, partition))
                error = group->protocol->check_commit_partition(shard, group, caller, topic->name, partition);
        }
    }
    return error;
}

/* If none of a commit's partitions exists, the group is not checked at all, as in Kafka. */
static bool has_known_partition(const struct shard *shard, const struct offset_commit_request *commit)
{
    for (int32_t i = 0; i < commit->topics_count; i++) {
        const struct offset_commit_request_topic *topic = &commit->topics[i];
        struct offset_topic now = find_offset_topic(shard, topic->name, topic->topic_id);

        for (int32_t k = 0; k < topic->partitions_count; k++)
            if (offset_topic_has(&now, topic->partitions[k].partition_index))
                return true;
    }
    return false;
}

/* For a commit with RemovesMembers. No member can join or commit between the check, the removal and the
 * commit, and a removed member cannot commit its old position afterwards. */
static enum kafka_error empty_group_for_commit(struct shard *shard, struct group *group,
                                               const struct offset_commit_request *commit)
{
    const struct offset_commit_request_topic *topic = commit->topics;
    const struct committed *now;

    if (commit->topics_count != 1 || topic->partitions_count != 1)
        return KAFKA_INVALID_REQUEST;
    if (group == NULL || group->protocol->remove_members == NULL)
        return KAFKA_GROUP_ID_NOT_FOUND;
    now = offsets_find(&group->offsets, topic->name, topic->partitions->partition_index);
    if ((now == NULL ? -1 : now->offset) != commit->expected_offset)
        return KAFKA_INVALID_UPDATE_VERSION;
    if (txn_offsets_are_open(group, topic->name, topic->partitions->partition_index))
        return KAFKA_UNSTABLE_OFFSET_COMMIT;
    if (!shard_is_writable(shard))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    LOG_INFO("group.record.skipped", "group=%s topic=%.*s partition=%d next_offset=%" PRId64 " members=%u",
             group->id, STR_FORMAT(topic->name), topic->partitions->partition_index,
             topic->partitions->committed_offset, group->protocol->member_count(group));
    if (group->protocol->member_count(group) > 0)
        group->protocol->remove_members(shard, group);
    shard_end_operation(shard);
    return KAFKA_NONE;
}

static enum kafka_error find_committing_group(struct shard *shard, const struct offset_commit_request *commit,
                                              bool transactional, int16_t version, struct group **ret)
{
    struct group_caller caller = {.member_id = commit->member_id,
                                  .instance_id = commit->group_instance_id,
                                  .generation = commit->generation_id_or_member_epoch,
                                  .transactional = transactional,
                                  .version = version};
    enum kafka_error error;

    *ret = group_find(shard, commit->group_id);
    if (commit->removes_members)
        return empty_group_for_commit(shard, *ret, commit);
    if (*ret != NULL) {
        error = (*ret)->protocol->check_commit(shard, *ret, &caller);
        return error != KAFKA_NONE ? error : check_partitions(shard, *ret, &caller, commit);
    }
    if (caller.generation >= 0) /* TxnOffsetCommit 6 and OffsetCommit 9 introduced the more exact error */
        return version >= (transactional ? 6 : 9) ? KAFKA_GROUP_ID_NOT_FOUND : KAFKA_ILLEGAL_GENERATION;
    *ret = group_get(shard, commit->group_id); /* a group that only commits offsets */
    return *ret == NULL ? KAFKA_UNKNOWN_SERVER_ERROR : KAFKA_NONE;
}

static bool commit_overrides_mirror(const struct shard *shard, struct str topic, bool is_mirrored)
{
    return !is_mirrored && shard->image != NULL && topic_is_mirror_copy(shard->image, topic);
}

static struct committed committed_of(const struct uuid *topic_id, const commit_partition *partition,
                                     int64_t now_ms, int64_t retention_ms, bool overrides_mirror)
{
    int64_t expire_ms;

    if (retention_ms == -1)
        expire_ms = -1;
    else if (__builtin_add_overflow(now_ms, retention_ms, &expire_ms))
        expire_ms = INT64_MAX;
    return (struct committed){.offset = partition->committed_offset,
                              .commit_ms = now_ms,
                              .expire_ms = expire_ms,
                              .partition = partition->partition_index,
                              .leader_epoch = partition->committed_leader_epoch,
                              .topic_id = *topic_id,
                              .overrides_mirror = overrides_mirror,
                              .metadata = str_is_null(partition->committed_metadata)
                                              ? STR_LITERAL("")
                                              : partition->committed_metadata};
}

/* Writes the records and fills the response. Returns false if memory runs out. */
static bool write_commits(struct shard *shard, const struct shard_request *request,
                          const struct offset_commit_request *commit, bool is_mirrored, int64_t now_ms,
                          struct offset_commit_response *response)
{
    size_t metadata_max = (size_t)OPTION_NOW(shard->env->options, offset_metadata_max_bytes);

    if (!MESSAGE_ARRAY(request->arena, response->topics, commit->topics_count))
        return false;
    for (int32_t i = 0; i < commit->topics_count; i++) {
        const struct offset_commit_request_topic *topic = &commit->topics[i];
        struct offset_commit_response_topic *to = &response->topics[i];
        struct offset_topic now = find_offset_topic(shard, topic->name, topic->topic_id);
        bool overrides_mirror = commit_overrides_mirror(shard, topic->name, is_mirrored);

        /* When penstock undelete sets a position, the group has no earlier one to fall back on after a power
         * cut. */
        shard->wants_sync |= commit->member_id.length == 0 && shard->image != NULL &&
                             extra_topic_is_being_filled(shard->image, topic->name);
        to->name = topic->name;
        to->topic_id = now.id;
        if (!MESSAGE_ARRAY(request->arena, to->partitions, topic->partitions_count))
            return false;
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            struct committed committed = committed_of(&now.id, &topic->partitions[k], now_ms,
                                                      commit->retention_time_ms, overrides_mirror);

            to->partitions[k].partition_index = committed.partition;
            if (now.is_id_unknown)
                to->partitions[k].error_code = KAFKA_UNKNOWN_TOPIC_ID;
            else if (!offset_topic_has(&now, committed.partition))
                to->partitions[k].error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            else if (utf16_length(committed.metadata) > metadata_max)
                to->partitions[k].error_code = KAFKA_OFFSET_METADATA_TOO_LARGE;
            else
                write_commit(shard, commit->group_id, topic->name, &committed);
        }
    }
    return true;
}

/* Updates the offsets in memory. Their records are written, or will be before the response is sent. A
 * producer_id of -1 means that the commit is not transactional and takes effect at once. */
static void apply_commits(struct shard *shard, struct group *group,
                          const struct offset_commit_request *commit, bool is_mirrored, int64_t producer_id,
                          int64_t now_ms, const struct offset_commit_response *response)
{
    for (int32_t i = 0; i < commit->topics_count; i++) {
        bool overrides_mirror = commit_overrides_mirror(shard, commit->topics[i].name, is_mirrored);

        for (int32_t k = 0; k < commit->topics[i].partitions_count; k++) {
            struct committed committed =
                committed_of(&response->topics[i].topic_id, &commit->topics[i].partitions[k], now_ms,
                             commit->retention_time_ms, overrides_mirror);

            if (response->topics[i].partitions[k].error_code != KAFKA_NONE)
                continue;
            committed.order = group_table(shard)->commits++;
            if ((producer_id == -1 ? offsets_put(&group->offsets, commit->topics[i].name, &committed)
                                   : txn_offsets_put(shard, group, producer_id, commit->topics[i].name,
                                                     &committed)) != PST_OK)
                shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        }
    }
}

/* Ends the operation. A transactional commit is written at once, because only the log knows whether its
 * producer is fenced. */
static enum kafka_error end_commit(struct shard *shard, const struct offset_commit_in_txn *txn)
{
    enum kafka_error error;

    if (txn == NULL)
        return shard_commit(shard) ? KAFKA_NONE : KAFKA_INVALID_COMMIT_OFFSET_SIZE;
    error = shard_commit_txn(shard, txn->producer_id, txn->producer_epoch, txn->txn_guard);
    return error == KAFKA_MESSAGE_TOO_LARGE ? KAFKA_INVALID_COMMIT_OFFSET_SIZE : error;
}

static void commit_group_offsets(struct shard *shard, struct shard_request *request,
                                 const struct offset_commit_request *commit,
                                 const struct offset_commit_in_txn *txn, bool is_mirrored)
{
    int64_t now_ms = shard_now_ms(shard);
    struct offset_commit_response response;
    struct group *group = NULL;
    enum kafka_error error = has_known_partition(shard, commit)
                                 ? find_committing_group(shard, commit, txn != NULL, request->version, &group)
                                 : KAFKA_NONE;

    message_init(&offset_commit_response_schema, &response);
    if (error == KAFKA_NONE && group != NULL && !shard_is_writable(shard))
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (error == KAFKA_NONE && !write_commits(shard, request, commit, is_mirrored, now_ms, &response)) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR); /* some records may already be in the outbox */
        error = KAFKA_UNKNOWN_SERVER_ERROR;
    }
    if (error == KAFKA_NONE)
        error = end_commit(shard, txn);
    if (error == KAFKA_NONE) {
        apply_commits(shard, group, commit, is_mirrored, txn == NULL ? -1 : txn->producer_id, now_ms,
                      &response);
        shard_respond(shard, request, &response);
    } else {
        shard_refuse(shard, request, error);
    }
    if (group != NULL)
        group_drop_if_unused(shard, group); /* if all its offsets were rejected */
}

void offset_commit(struct shard *shard, struct shard_request *request)
{
    commit_group_offsets(shard, request, request->body, NULL, false);
}

void offset_commit_mirrored(struct shard *shard, struct shard_request *request)
{
    commit_group_offsets(shard, request, request->body, NULL, true);
}

void offset_commit_in_txn(struct shard *shard, struct shard_request *request)
{
    const struct offset_commit_in_txn *txn = request->body;

    commit_group_offsets(shard, request, txn->commit, txn, false);
}

void offset_write_marker(struct shard *shard, struct shard_request *request)
{
    const struct txn_marker *marker = request->body;
    enum kafka_error error =
        shard_is_writable(shard) ? shard_write_marker(shard, marker) : KAFKA_COORDINATOR_NOT_AVAILABLE;

    if (error == KAFKA_NONE && txn_offsets_settle(shard, marker->producer_id, marker->commit) != PST_OK) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        error = KAFKA_UNKNOWN_SERVER_ERROR;
    }
    if (error == KAFKA_NONE)
        shard_done(shard, request);
    else
        shard_refuse(shard, request, error);
}

/* ---- OffsetFetch ---- */

typedef struct offset_fetch_response_partitions fetched_partition;
typedef struct offset_fetch_response_topics fetched_topic;

static fetched_partition fetched_of(const struct committed *committed, int32_t partition)
{
    fetched_partition fetched = {.partition_index = partition,
                                 .committed_offset = -1,
                                 .committed_leader_epoch = -1,
                                 .metadata = STR_LITERAL("")};

    if (committed == NULL)
        return fetched;
    fetched.committed_offset = committed->offset;
    fetched.committed_leader_epoch = committed->leader_epoch;
    if (committed->metadata.length > 0)
        fetched.metadata = committed->metadata;
    return fetched;
}

/* An offset that was stored without a topic id belongs to the topic that has the name. */
static const struct committed *find_wanted_offset(const struct group *group,
                                                  const struct offset_fetch_request_topics *want,
                                                  int32_t partition)
{
    const struct committed *committed =
        group == NULL ? NULL : offsets_find(&group->offsets, want->name, partition);

    if (committed == NULL || uuid_is_zero(&want->topic_id) || uuid_is_zero(&committed->topic_id))
        return committed;
    return uuid_equal(&want->topic_id, &committed->topic_id) ? committed : NULL;
}

static bool fill_wanted(const struct shard *shard, struct arena *arena, const struct group *group,
                        const struct offset_fetch_request_topics *want, fetched_topic *ret)
{
    size_t count = (size_t)want->partition_indexes_count;
    bool is_id_unknown = find_offset_topic(shard, want->name, want->topic_id).is_id_unknown;

    ret->name = want->name;
    ret->topic_id = want->topic_id;
    if (!MESSAGE_ARRAY(arena, ret->partitions, count))
        return false;
    for (size_t i = 0; i < count; i++) {
        int32_t partition = want->partition_indexes[i];

        ret->partitions[i] =
            fetched_of(is_id_unknown ? NULL : find_wanted_offset(group, want, partition), partition);
        if (is_id_unknown)
            ret->partitions[i].error_code = KAFKA_UNKNOWN_TOPIC_ID;
    }
    return true;
}

static bool fill_all(const struct shard *shard, struct arena *arena, const struct offsets_topic *topic,
                     fetched_topic *ret)
{
    ret->name = topic->name;
    ret->topic_id = find_offset_topic(shard, topic->name, (struct uuid){0}).id;
    if (!MESSAGE_ARRAY(arena, ret->partitions, topic->count))
        return false;
    for (uint32_t i = 0; i < topic->count; i++)
        ret->partitions[i] = fetched_of(&topic->partitions[i], topic->partitions[i].partition);
    return true;
}

static void refuse_unstable(const struct group *group, fetched_topic *topic)
{
    for (int32_t i = 0; i < topic->partitions_count; i++) {
        fetched_partition *partition = &topic->partitions[i];

        if (partition->error_code != KAFKA_NONE ||
            !txn_offsets_are_open(group, topic->name, partition->partition_index))
            continue;
        *partition = fetched_of(NULL, partition->partition_index);
        partition->error_code = KAFKA_UNSTABLE_OFFSET_COMMIT;
    }
}

void offset_fetch(struct shard *shard, struct shard_request *request)
{
    const struct offsets_wanted *wanted = request->body;
    const struct offset_fetch_request_group *fetch = wanted->group;
    struct offset_fetch_response_group response = {.group_id = fetch->group_id};
    struct group_caller caller = {
        .member_id = fetch->member_id, .generation = fetch->member_epoch, .version = request->version};
    const struct group *group = group_find(shard, fetch->group_id);
    int32_t known = group == NULL ? 0 : (int32_t)group->offsets.count;
    int32_t count = fetch->topics_count < 0 ? known : fetch->topics_count;
    enum kafka_error error = group == NULL ? KAFKA_NONE : group->protocol->check_fetch(group, &caller);

    response.topics = arena_array(request->arena, (size_t)count, sizeof *response.topics);
    if (error == KAFKA_NONE && response.topics == NULL)
        error = KAFKA_UNKNOWN_SERVER_ERROR;
    for (int32_t i = 0; i < count && error == KAFKA_NONE; i++) {
        bool filled = fetch->topics_count < 0
                          ? fill_all(shard, request->arena, &group->offsets.topics[i], &response.topics[i])
                          : fill_wanted(shard, request->arena, group, &fetch->topics[i], &response.topics[i]);

        if (!filled)
            error = KAFKA_UNKNOWN_SERVER_ERROR;
        else if (wanted->require_stable && group != NULL && !list_is_empty(&group->txns))
            refuse_unstable(group, &response.topics[i]);
    }
    response.topics_count = count;
    if (error == KAFKA_NONE)
        shard_respond(shard, request, &response);
    else
        shard_refuse(shard, request, error);
}
