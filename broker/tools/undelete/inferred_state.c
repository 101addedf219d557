/* Releases up to 0.7.0 wrote no deletion record. For a topic that one of them has deleted, this file infers
 * the state at the deletion from the coordinators' topics in the following round. Nothing else uses it. */
#include "broker/core/log/lost_end.h"
#include "broker/tools/backup/coordinator_state.h"
#include "broker/tools/backup/history_records.h"
#include "broker/tools/undelete/old_positions.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/list.h"
#include "common/minmax.h"
#include "protocol/decode/internal_records.h"
#include "protocol/ops/part_list.h"

#include "msg/consumer_group_metadata_log.h"
#include "msg/group_metadata_log.h"
#include "msg/share_group_state_partition_metadata_log.h"
#include "msg/streams_group_metadata_log.h"
#include "msg/transaction_log.h"

#include <stdlib.h>

/* ---- positions ---- */

struct position_reading {
    struct position_replay replay;
    int64_t later_offset; /* the records from here on are from after the last ordinary round with the topic */
    struct str queue;     /* of which the topic is a part; may be empty */
};

/* The groups of a queue are deleted with it, and come back with it. */
static bool is_group_of_deleted_queue(const struct position_reading *reading, bool is_share, struct str group)
{
    return reading->queue.length > 0 &&
           str_equal(part_owner_name(is_share ? PART_QUEUE_WORKERS : PART_QUEUE_REDRIVES, group),
                     reading->queue);
}

/* A recent tombstone is taken for that of the topic's deletion, and leaves the position. Release 0.7.0 wrote
 * the tombstone of an OffsetDelete twice in a row. */
static bool admit_tombstone(const struct position_reading *reading, const struct record *record,
                            struct old_position *position)
{
    if (!position->key.is_share && !is_group_of_deleted_queue(reading, false, position->key.group)) {
        if (position->ended_offset == 0)
            position->ended_offset = record->offset;
        position->is_deleted |= record->offset == position->ended_offset + 1;
    }
    if (record->offset < reading->later_offset)
        return true;
    position->has_ended = true;
    position->ended_ms = record->timestamp_ms;
    return false;
}

/* After a recent tombstone, a commit without a topic id may be of a new topic. While a queue is being
 * deleted, a running worker may start its group again at the first job. */
static bool admit_position_record(struct position_replay *replay, const struct record *record,
                                  struct position_key key, bool has_topic_id)
{
    const struct position_reading *reading = CONTAINER_OF(replay, struct position_reading, replay);
    struct old_position *position = old_position_find(replay->deleted, key);

    if (position == NULL)
        return !str_is_null(record->value);
    if (str_is_null(record->value))
        return admit_tombstone(reading, record, position);
    if (position->has_ended && (key.is_share ? reading->queue.length > 0 : !has_topic_id))
        return false;
    position->is_deleted = false;
    position->ended_ms = position->ended_offset = 0;
    return true;
}

/* A share group lists a topic as being deleted only if a user deletes its offsets there, or the
 * whole group. */
static enum pst_status read_share_partitions(const struct position_reading *reading,
                                             const struct record *record, struct str group)
{
    const struct bucket_topic *topic = reading->replay.deleted->topic;
    struct share_group_state_partition_metadata_value value = {0};
    bool is_deleted = str_is_null(record->value);
    struct old_position *position;

    if (!is_deleted &&
        !latest_record_decode(record->value, &share_group_state_partition_metadata_value_schema, false,
                              reading->replay.deleted->scratch, &value))
        return PST_CORRUPT;
    for (int32_t i = 0; i < value.deleting_topics_count; i++)
        is_deleted |= uuid_equal(&value.deleting_topics[i].topic_id, &topic->id);
    for (int32_t i = 0; i < topic->partition_count && is_deleted; i++)
        if ((position = old_position_find(reading->replay.deleted, (struct position_key){true, group, i})) !=
            NULL)
            position->is_deleted = true;
    for (int32_t i = 0; i < value.initialized_topics_count; i++) {
        const struct share_group_state_partition_metadata_value_topic_partitions_info *used =
            &value.initialized_topics[i];

        for (int32_t k = 0; k < used->partitions_count && uuid_equal(&used->topic_id, &topic->id); k++)
            if ((position = old_position_find(reading->replay.deleted,
                                              (struct position_key){true, group, used->partitions[k]})) !=
                NULL)
                position->is_deleted = false;
    }
    return PST_OK;
}

/* A consumer group's deletion writes its tombstone together with those of its offsets, with one timestamp. A
 * later tombstone may only mean that the group has expired, because the topic's deletion has left it without
 * offsets. A share group never expires. */
static enum pst_status read_group_deletion(const struct position_reading *reading,
                                           const struct record *record)
{
    const struct message_schema *type =
        internal_record_schema(INTERNAL_GROUPS, "key", (int16_t)load_be16(record->key.at));
    bool is_share = type == &share_group_state_partition_metadata_key_schema,
         is_tombstone = str_is_null(record->value);
    bool ends_consumer_group =
        is_tombstone && (type == &group_metadata_key_schema || type == &consumer_group_metadata_key_schema ||
                         type == &streams_group_metadata_key_schema);
    struct group_metadata_key key; /* all these types have the same key */

    if (record->offset < reading->later_offset || !(is_share || ends_consumer_group))
        return PST_OK;
    if (!latest_record_decode(record->key, &group_metadata_key_schema, true, reading->replay.deleted->scratch,
                              &key))
        return PST_CORRUPT;
    if (is_group_of_deleted_queue(reading, is_share, key.group))
        return PST_OK;
    if (is_share)
        return read_share_partitions(reading, record, key.group);
    for (int32_t i = 0; i < reading->replay.deleted->topic->partition_count; i++) {
        struct old_position *position =
            old_position_find(reading->replay.deleted, (struct position_key){false, key.group, i});

        if (position != NULL && position->ended_ms == record->timestamp_ms)
            position->is_deleted = true;
    }
    return PST_OK;
}

static enum pst_status infer_from_record(void *arg, const struct record *record, struct store_error *error)
{
    struct position_reading *reading = arg;
    enum pst_status status = position_replay_record(&reading->replay, record, error);

    if (status != PST_OK || record->key.length < sizeof(int16_t) ||
        internal_topic_named(str_of(reading->replay.history->topic->name)) != INTERNAL_GROUPS)
        return status;
    return read_group_deletion(reading, record);
}

static bool is_round_with_topic(const struct deleted_topic *deleted, const struct bucket_manifest *round)
{
    return !round->header.is_empty && bucket_manifest_has_topic(round, &deleted->topic->id);
}

static bool infer_from_history(struct deleted_topic *deleted, const struct partition_history *history)
{
    const struct bucket_contents *bucket = &deleted->bucket;
    struct position_reading reading = {{deleted, history, admit_position_record},
                                       .queue = deleted_topic_setting(deleted, TOPIC_QUEUE)};
    struct store_error error;

    for (size_t i = 0; i < bucket->round_count; i++) {
        const struct manifest_log *log =
            bucket_manifest_find(&bucket->rounds[i], &history->topic->id, history->index);

        if (log != NULL && is_round_with_topic(deleted, &bucket->rounds[i]))
            reading.later_offset = max_i64(reading.later_offset, manifest_log_saved_end(log));
    }
    return history_read_batches(history, 0, &deleted->decided, history_walk_records,
                                &(struct history_walk){infer_from_record, &reading}, &error) == PST_OK ||
           bucket_fail(bucket, &error);
}

bool inferred_positions_read(struct deleted_topic *deleted)
{
    const struct bucket_histories *histories = &deleted->histories;
    void *value;

    old_positions_free(deleted);
    deleted->positions = hashmap_new();
    if (deleted->positions == NULL)
        return bucket_lacks_memory(&deleted->bucket);
    /* The topics are sorted by name, and a share group's state must be read before the group's deletion. */
    for (size_t i = histories->count; i-- > 0;)
        if (histories->at[i].topic != deleted->topic && !infer_from_history(deleted, &histories->at[i]))
            return false;
    for (size_t cursor = 0; hashmap_next(deleted->positions, &cursor, NULL, &value);)
        if (((struct old_position *)value)->is_deleted)
            ((struct old_position *)value)->old_offset = -1;
    return true;
}

/* ---- open transactions ---- */

struct commit_search {
    struct position_replay replay;
    struct unfinished_txn *txn; /* of the batch that is being read */
    struct unfinished_txns open;
};

static bool note_open_commit(struct position_replay *replay, const struct record *record,
                             struct position_key key, bool has_topic_id)
{
    (void)record, (void)key, (void)has_topic_id;
    CONTAINER_OF(replay, struct commit_search, replay)->txn->has_position = true;
    return false;
}

static enum pst_status search_open_batch(void *arg, uint8_t *bytes, const struct record_batch_info *batch,
                                         struct store_error *error)
{
    struct commit_search *search = arg;

    for (size_t i = 0; i < search->open.count; i++) {
        search->txn = &search->open.at[i];
        if (batch->producer_id == search->txn->producer.producer_id &&
            batch->base_offset >= search->txn->producer.txn_first_offset)
            return history_walk_records(&(struct history_walk){position_replay_record, &search->replay},
                                        bytes, batch, error);
    }
    return PST_OK;
}

/* The reader shows only committed batches, so the search takes all open transactions for committed. */
static bool find_open_commits_in(struct deleted_topic *deleted, const struct partition_history *history)
{
    struct commit_search search = {{deleted, history, note_open_commit}};
    struct unfinished_txns *found = &deleted->decided.unfinished;
    struct store_error error;
    enum pst_status status;

    status = history_find_unfinished(history, &search.open, &error);
    for (size_t i = 0; i < search.open.count; i++)
        search.open.at[i].outcome = OUTCOME_COMMITTED;
    if (status == PST_OK && search.open.count > 0)
        status = history_read_batches(history, 0, &(struct decided_txns){.unfinished = search.open},
                                      search_open_batch, &search, &error);
    for (size_t i = 0; i < search.open.count && status == PST_OK; i++) {
        if (!search.open.at[i].has_position)
            continue;
        search.open.at[i].outcome = OUTCOME_UNKNOWN;
        if (ARRAY_RESERVE(found->at, found->capacity, found->count + 1))
            found->at[found->count++] = search.open.at[i];
        else
            status = manifests_lack_memory(&error);
    }
    free(search.open.at);
    return status == PST_OK || bucket_fail(&deleted->bucket, &error);
}

bool inferred_open_commits_find(struct deleted_topic *deleted)
{
    for (size_t i = 0; i < deleted->histories.count; i++) {
        const struct partition_history *history = &deleted->histories.at[i];

        if (internal_topic_named(str_of(history->topic->name)) == INTERNAL_GROUPS &&
            !find_open_commits_in(deleted, history))
            return false;
    }
    return true;
}

/* Before transaction.version 2, a producer's transactions share an epoch. */
bool inferred_txn_is_earlier(const struct deleted_topic *deleted, const struct unfinished_txn *txn,
                             const struct transaction_log_value *state)
{
    int64_t floor_offset = logged_txn_floor(state, txn->history), alive_ms = 0;

    if (state->transaction_status == LOGGED_ONGOING || state->producer_epoch != txn->producer.producer_epoch)
        return false;
    for (size_t i = 0; i < deleted->bucket.round_count; i++)
        if (is_round_with_topic(deleted, &deleted->bucket.rounds[i]))
            alive_ms = max_i64(alive_ms, deleted->bucket.rounds[i].name.time_ms);
    if (state->transaction_status >= LOGGED_COMPLETE_COMMIT)
        return state->transaction_last_update_timestamp_ms < alive_ms;
    return floor_offset >= 0 ? floor_offset <= txn->marker_offset
                             : state->transaction_last_update_timestamp_ms <= txn->marker_ms;
}

/* ---- an interrupted undelete ---- */

/* If such a release lost the end of a log that was being filled, it continued at a round offset. The records
 * below that offset may never have been sent, and a closed topic cannot be read to find that out. */
bool inferred_gap_ends_at(const struct deleted_topic *deleted, int64_t offset)
{
    bool is_of_earlier_release = deleted->bucket.round_count == 0;

    for (size_t i = 0; i < deleted->bucket.round_count; i++)
        is_of_earlier_release |= !deleted->bucket.rounds[i].header.records_deletions;
    return is_of_earlier_release && offset % LOG_GAP_MIN_OFFSETS == 0;
}
