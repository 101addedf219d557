#include "broker/tools/undelete/old_positions.h"

#include "broker/tools/backup/coordinator_state.h"
#include "broker/tools/backup/history_records.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "protocol/decode/internal_records.h"

#include "msg/offset_commit_log.h"
#include "msg/share_snapshot_log.h"
#include "msg/share_update_log.h"

#include <stdlib.h>

#define POSITION_KEY_BYTES (INT16_MAX + 16) /* a record's key holds no longer group id */

static struct str format_position_key(struct position_key key, char *room)
{
    int length =
        snprintf(room, POSITION_KEY_BYTES, "%d %d %.*s", key.is_share, key.partition, STR_FORMAT(key.group));

    return str_of_bytes(room, (size_t)min_i64(length, POSITION_KEY_BYTES - 1));
}

struct old_position *old_position_find(const struct deleted_topic *deleted, struct position_key key)
{
    char room[POSITION_KEY_BYTES];

    return hashmap_get(deleted->positions, format_position_key(key, room));
}

enum pst_status old_position_set(struct deleted_topic *deleted, struct position_key key, int64_t offset,
                                 int32_t leader_epoch, struct str metadata)
{
    struct old_position *position = old_position_find(deleted, key);
    char room[POSITION_KEY_BYTES];

    if (key.partition < 0 || key.partition >= deleted->topic->partition_count)
        return PST_OK;
    if (position == NULL) {
        position = calloc(1, sizeof *position + key.group.length + 1);
        if (position == NULL ||
            hashmap_put(deleted->positions, format_position_key(key, room), position) != PST_OK) {
            free(position);
            return PST_NOMEM;
        }
        snprintf(position->group, key.group.length + 1, "%.*s", STR_FORMAT(key.group));
        position->key = (struct position_key){key.is_share, str_of(position->group), key.partition};
    }
    free(position->metadata);
    position->metadata = str_dup(metadata);
    position->old_offset = offset;
    position->leader_epoch = leader_epoch;
    return position->metadata != NULL || str_is_null(metadata) ? PST_OK : PST_NOMEM;
}

/* `position` may be NULL. */
static enum pst_status add_job_states(struct old_position *position, const struct state_batch *batches,
                                      uint32_t count)
{
    if (position == NULL)
        return PST_OK;
    return state_batches_are_valid(position->old_offset, batches, count)
               ? state_batches_merge(&position->batches, batches, count, position->old_offset)
               : PST_CORRUPT;
}

void old_positions_free(struct deleted_topic *deleted)
{
    void *value;

    for (size_t cursor = 0;
         deleted->positions != NULL && hashmap_next(deleted->positions, &cursor, NULL, &value); free(value)) {
        free(((struct old_position *)value)->metadata);
        free(((struct old_position *)value)->batches.at);
    }
    hashmap_free(deleted->positions);
}

/* ---- the deletion record ---- */

static bool record_has_shard(const struct deleted_topic *deleted, struct str topic, int32_t index)
{
    struct deletion_entry entry;

    for (struct wire_reader rest = deleted_topic_entries(deleted); deletion_entry_next(&rest, &entry);)
        if (entry.kind == DELETION_SHARD && entry.partition == index && str_equal(entry.name, topic))
            return true;
    return false;
}

/* A damaged record counts as missing. */
static bool download_deletion_record(struct deleted_topic *deleted, uint64_t run, bool *is_found)
{
    const struct bucket_topic *topic = deleted->topic;
    struct tier_key key =
        bucket_deletion_key(deleted->bucket.cluster_id, str_of(topic->name), &topic->id, run);
    struct wire_reader reader;
    struct store_error error;
    enum pst_status status;
    struct buf sealed;

    buf_init(&sealed, DELETION_RECORD_BYTES_MAX);
    status = store_get_bytes(deleted->bucket.store, key.text, 0, STORE_TO_END, &sealed, &error);
    reader = deletion_bytes_open(buf_view(&sealed));
    *is_found |= reader.status == PST_OK;
    buf_append(&deleted->record, reader.at, wire_left(&reader));
    buf_free(&sealed);
    return status == PST_OK || bucket_is_damage(status) || bucket_fail(&deleted->bucket, &error);
}

/* Only the runs of the chosen rounds count, because another history may have deleted the same topic. */
static bool find_position_origin(struct deleted_topic *deleted)
{
    const struct bucket_contents *bucket = &deleted->bucket;
    bool is_whole = false, has_old_broker = false;
    struct deletion_entry entry;

    if (deleted->flags.deleted_topic == NULL || bucket->round_count == 0)
        return true;
    buf_init(&deleted->record, INT32_MAX);
    for (size_t i = 0; i < bucket->round_count; i++) {
        size_t first = 0;

        while (bucket->rounds[first].name.id.run != bucket->rounds[i].name.id.run)
            first++;
        has_old_broker |= !bucket->rounds[i].header.records_deletions;
        if (first == i && !download_deletion_record(deleted, bucket->rounds[i].name.id.run, &is_whole))
            return false;
    }
    for (struct wire_reader rest = deleted_topic_entries(deleted); deletion_entry_next(&rest, &entry);)
        if (entry.kind == DELETION_COORDINATOR &&
            (has_old_broker || internal_topic_named(entry.name) != INTERNAL_TRANSACTIONS))
            for (int32_t i = 0; i < entry.partition && is_whole; i++)
                is_whole = record_has_shard(deleted, entry.name, i);
    deleted->origin = is_whole ? ORIGIN_RECORD : has_old_broker ? ORIGIN_INFERRED : ORIGIN_LAST_ROUND;
    return deleted->record.status == PST_OK || bucket_lacks_memory(bucket);
}

static bool is_commit_in_effect(const struct unfinished_txns *txns, int64_t producer_id)
{
    for (size_t i = 0; i < txns->count; i++)
        if (txns->at[i].has_position && txns->at[i].producer.producer_id == producer_id)
            return txns->at[i].outcome == OUTCOME_COMMITTED;
    return producer_id < 0;
}

bool old_positions_read(struct deleted_topic *deleted)
{
    struct deletion_entry entry;
    struct store_error error;

    if (deleted->origin == ORIGIN_INFERRED)
        return inferred_positions_read(deleted);
    for (struct wire_reader rest = deleted_topic_entries(deleted); deletion_entry_next(&rest, &entry);) {
        struct position_key key = {entry.kind != DELETION_COMMIT, entry.name, entry.partition};
        struct state_batch finished = {.first_offset = entry.offset,
                                       .last_offset = entry.last_offset,
                                       .delivery_state = RECORD_ACKNOWLEDGED};
        enum pst_status status = PST_OK;

        if (entry.kind == DELETION_FINISHED)
            status = add_job_states(old_position_find(deleted, key), &finished, 1);
        else if (entry.kind == DELETION_START ||
                 (entry.kind == DELETION_COMMIT &&
                  is_commit_in_effect(&deleted->decided.unfinished, entry.producer_id)))
            status = old_position_set(deleted, key, entry.offset, entry.leader_epoch, entry.metadata);
        if (bucket_explain("the deletion record", status, &error) != PST_OK)
            return bucket_fail(&deleted->bucket, &error);
    }
    return true;
}

/* ---- the coordinators' topics ---- */

static enum pst_status replay_commit(struct position_replay *replay, const struct record *record)
{
    struct deleted_topic *deleted = replay->deleted;
    struct offset_commit_value value = {.offset = -1};
    struct offset_commit_key logged;
    struct position_key key;

    if (!latest_record_decode(record->key, &offset_commit_key_schema, true, deleted->scratch, &logged) ||
        (!str_is_null(record->value) &&
         !latest_record_decode(record->value, &offset_commit_value_schema, false, deleted->scratch, &value)))
        return PST_CORRUPT;
    key = (struct position_key){false, logged.group, logged.partition};
    if (!str_equal_text(logged.topic, deleted->topic->name) ||
        !(uuid_is_zero(&value.topic_id) || uuid_equal(&value.topic_id, &deleted->topic->id)) ||
        (replay->admits != NULL && !replay->admits(replay, record, key, !uuid_is_zero(&value.topic_id))))
        return PST_OK;
    return old_position_set(deleted, key, value.offset, value.leader_epoch, value.metadata);
}

static enum pst_status replay_share_state(struct position_replay *replay, const struct record *record)
{
    struct deleted_topic *deleted = replay->deleted;
    struct share_snapshot_value snapshot = {.start_offset = -1};
    struct share_update_value update = {.start_offset = -1};
    bool is_update = load_be16(record->key.at) == 1 && !str_is_null(record->value);
    const struct message_schema *schema =
        is_update ? &share_update_value_schema : &share_snapshot_value_schema;
    struct share_snapshot_key logged;
    struct old_position *position;
    struct state_batch *batches;
    struct position_key key;
    uint32_t count;

    if (!latest_record_decode(record->key, &share_snapshot_key_schema, true, deleted->scratch, &logged))
        return PST_CORRUPT;
    key = (struct position_key){true, logged.group_id, logged.partition};
    if (!uuid_equal(&logged.topic_id, &deleted->topic->id) ||
        (replay->admits != NULL && !replay->admits(replay, record, key, true)))
        return PST_OK;
    if (!str_is_null(record->value) && !latest_record_decode(record->value, schema, false, deleted->scratch,
                                                             is_update ? (void *)&update : (void *)&snapshot))
        return PST_CORRUPT;
    count = (uint32_t)(update.state_batches_count + snapshot.state_batches_count);
    batches = arena_array(deleted->scratch, count, sizeof *batches);
    if (batches == NULL ||
        ((!is_update || update.start_offset >= 0) &&
         old_position_set(deleted, key, max_i64(update.start_offset, snapshot.start_offset), -1,
                          str_null()) != PST_OK))
        return PST_NOMEM;
    STATE_BATCHES_COPY(batches, update.state_batches, update.state_batches_count)
    STATE_BATCHES_COPY(batches, snapshot.state_batches, snapshot.state_batches_count)
    position = old_position_find(deleted, key);
    if (position != NULL && !is_update) {
        free(position->batches.at);
        position->batches = (struct state_batches){0};
    }
    return add_job_states(position, batches, count);
}

/* In both topics, the types 0 and 1 describe a position. */
enum pst_status position_replay_record(void *arg, const struct record *record, struct store_error *error)
{
    struct position_replay *replay = arg;
    bool is_of_groups = internal_topic_named(str_of(replay->history->topic->name)) == INTERNAL_GROUPS;

    (void)error;
    arena_clear(replay->deleted->scratch);
    if (record->key.length < sizeof(int16_t) || load_be16(record->key.at) > 1)
        return PST_OK;
    return is_of_groups ? replay_commit(replay, record) : replay_share_state(replay, record);
}

static bool replay_unrecorded_shards(struct deleted_topic *deleted, const struct deleted_topic *from)
{
    struct store_error error;

    for (size_t i = 0; i < from->histories.count; i++) {
        const struct partition_history *history = &from->histories.at[i];
        struct history_walk walk = {position_replay_record, &(struct position_replay){deleted, history}};

        if (history->topic != from->topic &&
            !record_has_shard(deleted, str_of(history->topic->name), history->index) &&
            history_read_batches(history, 0, &from->decided, history_walk_records, &walk, &error) != PST_OK)
            return bucket_fail(&from->bucket, &error);
    }
    return true;
}

static bool read_positions_of_last_round(struct deleted_topic *deleted)
{
    struct deleted_topic last = {deleted->flags, deleted->running, deleted->accepts_loss};
    const struct cli *cli = deleted->bucket.cli;
    bool is_read;

    cli_error(cli,
              "warning: the backup lacks some of the positions at the deletion of %s, so they come from the "
              "last round before it; groups may repeat the records since then",
              deleted->topic->name);
    last.flags.ends_before_deletion = true;
    last.flags.wanted_id = deleted->topic->id;
    is_read = deleted_topic_find(&last, cli, cli->argv[0], deleted->topic->name) &&
              deleted_topic_read(&last) && replay_unrecorded_shards(deleted, &last);
    deleted_topic_close(&last);
    return is_read;
}

bool old_positions_gather(struct deleted_topic *deleted)
{
    deleted->positions = hashmap_new();
    deleted->scratch = arena_new(INT32_MAX);
    if (deleted->positions == NULL || deleted->scratch == NULL)
        return bucket_lacks_memory(&deleted->bucket);
    if (!find_position_origin(deleted) || !deleted_topic_read(deleted) ||
        (deleted->origin == ORIGIN_LAST_ROUND && !read_positions_of_last_round(deleted)))
        return false;
    return deleted->origin == ORIGIN_ROUND ? replay_unrecorded_shards(deleted, deleted)
                                           : old_positions_read(deleted);
}
