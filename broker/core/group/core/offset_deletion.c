/* Deletes committed offsets: on a client's request, when their topic is deleted, and when they expire. */
#include "broker/core/group/core/offset_requests.h"

#include "broker/core/group/core/group.h"
#include "broker/core/group/core/txn_offsets.h"
#include "broker/core/metadata/files/deletion_entry.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"
#include "broker/core/security/audit.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"
#include "protocol/ops/redrive/dead_letter.h"

#include "msg/offset_commit_log.h"
#include "msg/offset_delete.h"

#include <stdlib.h>

#define MINUTE_MS INT64_C(60000)

/* Each tombstone is a separate operation, so any number of them can be written in one go. */
static void write_offset_tombstone(struct shard *shard, const struct group *group, struct str topic,
                                   int32_t partition)
{
    struct offset_commit_key key = {.group = group_id(group), .topic = topic, .partition = partition};

    shard_write(shard, RECORD_OFFSET_COMMIT, &offset_commit_key_schema, &key, NULL, 0, NULL);
    shard_end_operation(shard);
}

/* Deletes an offset, in memory and in the log. */
static void delete_committed_offset(struct shard *shard, struct group *group, struct str topic,
                                    int32_t partition)
{
    write_offset_tombstone(shard, group, topic, partition);
    txn_offsets_remove(group, topic, partition);
    offsets_remove(&group->offsets, topic, partition); /* last, because this may free `topic` */
}

/* Works backwards, so that a removal moves no other entries. The topic's name is freed with its last
 * offset. */
static void delete_topic_offsets(struct shard *shard, struct group *group, uint32_t index)
{
    const struct offsets_topic *topic = &group->offsets.topics[index];

    for (uint32_t left = topic->count; left > 0; left--)
        delete_committed_offset(shard, group, topic->name, topic->partitions[left - 1].partition);
}

static void delete_all_group_offsets(struct shard *shard, struct group *group)
{
    while (group->offsets.count > 0)
        delete_topic_offsets(shard, group, group->offsets.count - 1);
    while (!list_is_empty(&group->txns) && shard->failure == KAFKA_NONE) {
        const struct txn_offsets *txn = CONTAINER_OF(group->txns.next, struct txn_offsets, of_group);
        const struct offsets_topic *topic = &txn->offsets.topics[txn->offsets.count - 1];
        char *name = str_dup(topic->name); /* the name is freed with the last offset */

        if (name == NULL)
            shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        else
            delete_committed_offset(shard, group, str_of_bytes(name, topic->name.length),
                                    topic->partitions[topic->count - 1].partition);
        free(name);
    }
}

void group_delete_with_offsets(struct shard *shard, struct group *group)
{
    delete_all_group_offsets(shard, group);
    group->protocol->write_tombstones(shard, group);
    group_clear_members(shard, group, KAFKA_UNKNOWN_MEMBER_ID);
    group_drop_if_unused(shard, group);
}

void offset_topics_deleted(struct shard *shard, const struct str *topics, uint32_t count)
{
    size_t cursor = 0;
    void *value;

    while (hashmap_next(group_table(shard)->groups, &cursor, NULL, &value)) {
        struct group *group = value;

        for (uint32_t i = 0; i < count; i++) {
            const struct offsets_topic *topic = offsets_topic_find(&group->offsets, topics[i]);
            const struct committed *open;

            if (topic != NULL)
                delete_topic_offsets(shard, group, (uint32_t)(topic - group->offsets.topics));
            while ((open = txn_offsets_any(group, topics[i])) != NULL)
                delete_committed_offset(shard, group, topics[i], open->partition);
        }
    }
}

/* An offset in a transaction has no effect if the group has committed a later one since. */
static void record_group_offsets(const struct group *group, const struct offsets_topic *topic,
                                 const struct uuid *topic_id, int64_t producer_id, struct buf *to)
{
    for (uint32_t i = 0; topic != NULL && i < topic->count; i++) {
        const struct committed *one = &topic->partitions[i],
                               *now = offsets_find(&group->offsets, topic->name, one->partition);

        if ((uuid_is_zero(&one->topic_id) || uuid_equal(&one->topic_id, topic_id)) &&
            (now == NULL || now->order <= one->order))
            deletion_entry_put(to, &(struct deletion_entry){
                                       DELETION_COMMIT, .partition = one->partition, .offset = one->offset,
                                       .leader_epoch = one->leader_epoch, .producer_id = producer_id,
                                       .name = group_id(group), .metadata = one->metadata});
    }
}

void offset_record_deletion(struct shard *shard, struct str topic, const struct uuid *topic_id,
                            struct buf *to)
{
    void *value;

    for (size_t cursor = 0; hashmap_next(group_table(shard)->groups, &cursor, NULL, &value);) {
        struct group *group = value;

        record_group_offsets(group, offsets_topic_find(&group->offsets, topic), topic_id, NO_PRODUCER_ID, to);
        LIST_FOR_EACH (link, &group->txns) {
            const struct txn_offsets *txn = CONTAINER_OF(link, struct txn_offsets, of_group);

            record_group_offsets(group, offsets_topic_find(&txn->offsets, topic), topic_id, txn->producer_id,
                                 to);
        }
    }
}

static bool is_of_deleted_topic(const struct metadata_topic *now, const struct committed *committed)
{
    return !uuid_is_zero(&committed->topic_id) &&
           (now == NULL || !uuid_equal(&now->id, &committed->topic_id));
}

static void delete_stale_offsets(struct shard *shard, struct group *group, struct offsets *offsets)
{
    for (uint32_t i = offsets->count; i > 0; i--) {
        const struct offsets_topic *topic = &offsets->topics[i - 1];
        const struct metadata_topic *now = metadata_topic_find(shard->image, topic->name);

        for (uint32_t k = topic->count; k > 0; k--) {
            int32_t partition = topic->partitions[k - 1].partition;

            if (!is_of_deleted_topic(now, &topic->partitions[k - 1]))
                continue;
            if (offsets == &group->offsets)
                delete_committed_offset(shard, group, topic->name, partition);
            /* In an open transaction. No tombstone is needed: after a restart, this code drops the offset
             * again. */
            else
                offsets_remove(offsets, topic->name, partition);
        }
    }
}

void offset_delete_stale_topics(struct shard *shard)
{
    size_t cursor = 0;
    void *value;

    while (hashmap_next(group_table(shard)->groups, &cursor, NULL, &value)) {
        struct group *group = value;

        LIST_FOR_EACH (link, &group->txns) {
            struct txn_offsets *txn = CONTAINER_OF(link, struct txn_offsets, of_group);

            delete_stale_offsets(shard, group, &txn->offsets);
            if (offsets_is_empty(&txn->offsets))
                txn_offsets_free(txn);
        }
        delete_stale_offsets(shard, group, &group->offsets);
    }
}

/* ---- OffsetDelete ---- */

static enum kafka_error delete_one(struct shard *shard, struct group *group, struct str topic,
                                   int32_t partition)
{
    if (!offset_partition_exists(shard, topic, partition))
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (group->protocol->is_subscribed(group, topic))
        return KAFKA_GROUP_SUBSCRIBED_TO_TOPIC;
    if (offsets_find(&group->offsets, topic, partition) == NULL &&
        !txn_offsets_are_open(group, topic, partition))
        return KAFKA_NONE;
    delete_committed_offset(shard, group, topic, partition);
    return KAFKA_NONE;
}

void offset_delete(struct shard *shard, struct shard_request *request)
{
    const struct offset_delete_request *want = request->body;
    struct group *group = group_find(shard, want->group_id);
    struct offset_delete_response response;
    enum kafka_error error =
        group == NULL ? KAFKA_GROUP_ID_NOT_FOUND : group->protocol->check_offset_delete(group);

    if (error == KAFKA_NONE && !shard_is_writable(shard))
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (error != KAFKA_NONE) {
        shard_refuse(shard, request, error);
        return;
    }
    message_init(&offset_delete_response_schema, &response);
    response.topics = arena_array(request->arena, (size_t)want->topics_count, sizeof *response.topics);
    for (int32_t i = 0; i < want->topics_count && response.topics != NULL; i++) {
        struct offset_delete_response_topic *topic = &response.topics[i];
        int32_t count = want->topics[i].partitions_count;

        topic->name = want->topics[i].name;
        topic->partitions = arena_array(request->arena, (size_t)count, sizeof *topic->partitions);
        for (int32_t k = 0; k < count && topic->partitions != NULL; k++) {
            int32_t partition = want->topics[i].partitions[k].partition_index;

            topic->partitions[k].partition_index = partition;
            topic->partitions[k].error_code = delete_one(shard, group, topic->name, partition);
        }
        topic->partitions_count = topic->partitions == NULL ? 0 : count;
    }
    response.topics_count = response.topics == NULL ? 0 : want->topics_count;
    shard_respond(shard, request, &response);
}

/* ---- expiry ---- */

static bool is_offset_expired(const struct group *group, const struct committed *committed, int64_t now_ms,
                              int64_t retention_ms)
{
    int64_t since_ms;

    /* also after a reset, or from an earlier release */
    if (text_starts_with(group->id, REDRIVE_GROUP_PREFIX))
        return false;
    if (committed->expire_ms >= 0) /* an old client has set the expiry time */
        return now_ms >= committed->expire_ms;
    since_ms = group->protocol->offset_idle_since_ms(group, committed->commit_ms);
    return since_ms <= now_ms && now_ms - since_ms >= retention_ms;
}

static void expire_offsets(struct shard *shard, struct group *group)
{
    int64_t now_ms = shard_now_ms(shard);
    int64_t retention_ms = OPTION_NOW(shard->env->options, offsets_retention_minutes) * MINUTE_MS;
    struct audit_text name;
    unsigned expired = 0;

    if (OPTION_NOW(shard->env->options, log_cleanup_paused))
        return;
    for (uint32_t i = group->offsets.count; i > 0; i--) {
        const struct offsets_topic *topic = &group->offsets.topics[i - 1];

        if (group->protocol->offset_idle_since_ms(group, 0) == INT64_MAX ||
            group->protocol->is_subscribed(group, topic->name))
            continue;
        for (uint32_t k = topic->count; k > 0; k--) {
            if (is_offset_expired(group, &topic->partitions[k - 1], now_ms, retention_ms) &&
                !txn_offsets_are_open(group, topic->name, topic->partitions[k - 1].partition)) {
                delete_committed_offset(shard, group, topic->name, topic->partitions[k - 1].partition);
                expired++;
            }
        }
    }
    if (expired > 0)
        LOG_INFO("group.offsets.expired", "group=\"%s\" partitions=%u reason=offsets.retention.minutes",
                 audit_escape(str_of(group->id), &name), expired);
}

static void expire_groups(struct shard *shard, struct shard_timer *timer)
{
    size_t count = shard_is_writable(shard) ? hashmap_count(group_table(shard)->groups) : 0;
    struct group **groups = calloc(count + 1, sizeof(struct group *)); /* deleting a group changes the map */
    size_t cursor = 0;
    size_t deleted = 0;
    void *value;

    shard_timer_start(shard, timer, shard->env->options->offsets_retention_check_interval_ms);
    if (groups == NULL)
        return;
    for (size_t i = 0; i < count && hashmap_next(group_table(shard)->groups, &cursor, NULL, &value); i++)
        groups[i] = value;
    for (size_t i = 0; i < count; i++) {
        expire_offsets(shard, groups[i]);
        if (offsets_is_empty(&groups[i]->offsets) && list_is_empty(&groups[i]->txns) &&
            !groups[i]->protocol->has_share_state && groups[i]->protocol->is_empty(groups[i])) {
            group_delete_with_offsets(shard, groups[i]);
            deleted++;
        }
    }
    free(groups);
    if (deleted > 0)
        LOG_INFO("group.expired", "partition=%d groups=%zu", shard->partition, deleted);
}

void offset_expiry_start(struct shard *shard)
{
    shard_timer_init(&group_table(shard)->expiry, expire_groups);
    shard_timer_start(shard, &group_table(shard)->expiry,
                      shard->env->options->offsets_retention_check_interval_ms);
}
