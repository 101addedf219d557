#include "broker/tools/undelete/deleted_topic.h"

#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/coordinator_state.h"
#include "broker/tools/backup/history_records.h"
#include "client/cli/ops/cli_sender.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "protocol/decode/internal_records.h"
#include "protocol/ops/part_list.h"

#include "msg/consumer_group_metadata_log.h"
#include "msg/group_metadata_log.h"
#include "msg/offset_commit_log.h"
#include "msg/share_group_state_partition_metadata_log.h"
#include "msg/share_snapshot_log.h"
#include "msg/share_update_log.h"
#include "msg/streams_group_metadata_log.h"

#include <stdlib.h>

#define ROUND_GAP_MS       5000 /* the least time between two rounds of a broker */
#define USUAL_ROUND_MS     3000
#define SLOW_ROUND_MS      15000
#define POSITION_KEY_BYTES (INT16_MAX + 16) /* a record's key holds no longer group id */

/* ---- positions ---- */

struct position_reading {
    struct deleted_topic *deleted;
    struct arena *scratch; /* for one record */
    int64_t later_offset; /* the records from here on are from after the last ordinary round with the topic */
    struct str queue;     /* of which the topic is a part; may be empty */
};

static struct str key_of_position(bool is_share, struct str group, int32_t partition, char *room)
{
    int length = snprintf(room, POSITION_KEY_BYTES, "%d %d %.*s", is_share, partition, STR_FORMAT(group));

    return str_of_bytes(room, (size_t)min_i64(length, POSITION_KEY_BYTES - 1));
}

struct old_position *deleted_topic_position(const struct deleted_topic *deleted, bool is_share,
                                            struct str group, int32_t partition)
{
    char room[POSITION_KEY_BYTES];

    return hashmap_get(deleted->positions, key_of_position(is_share, group, partition, room));
}

/* Applies a tombstone, and returns PST_EOF if the record needs nothing more. Otherwise *ret is its position.
 * A recent tombstone may also be from the group's deletion. If `resumes` is set, the record counts after it.
 */
static enum pst_status position_of_record(const struct position_reading *reading, const struct record *record,
                                          bool is_share, struct str group, int32_t partition, bool resumes,
                                          struct old_position **ret)
{
    struct old_position *position = deleted_topic_position(reading->deleted, is_share, group, partition);
    char room[POSITION_KEY_BYTES];

    if (position != NULL && str_is_null(record->value) && record->offset >= reading->later_offset) {
        position->has_ended = true;
        position->ended_ms = record->timestamp_ms;
    } else if (position != NULL && str_is_null(record->value)) {
        position->old_offset = -1;
    }
    if (str_is_null(record->value) || (position != NULL && position->has_ended && !resumes) ||
        partition < 0 || partition >= reading->deleted->topic->partition_count)
        return PST_EOF;
    if (position == NULL) {
        position = calloc(1, sizeof *position + group.length + 1);
        if (position == NULL ||
            hashmap_put(reading->deleted->positions, key_of_position(is_share, group, partition, room),
                        position) != PST_OK) {
            free(position);
            return PST_NOMEM;
        }
        *position = (struct old_position){.is_share = is_share, .partition = partition, .old_offset = -1};
        snprintf(position->group, group.length + 1, "%.*s", STR_FORMAT(group));
    }
    *ret = position;
    return PST_OK;
}

/* Returns PST_EOF if the record is about another topic. A tombstone leaves *value alone. */
static enum pst_status decode_commit_of_topic(const struct position_reading *reading,
                                              const struct record *record, struct offset_commit_key *key,
                                              struct offset_commit_value *value)
{
    const struct bucket_topic *topic = reading->deleted->topic;

    if (!latest_record_decode(record->key, &offset_commit_key_schema, true, reading->scratch, key) ||
        (!str_is_null(record->value) &&
         !latest_record_decode(record->value, &offset_commit_value_schema, false, reading->scratch, value)))
        return PST_CORRUPT;
    if (!str_equal_text(key->topic, topic->name))
        return PST_EOF;
    return uuid_is_zero(&value->topic_id) || uuid_equal(&value->topic_id, &topic->id) ? PST_OK : PST_EOF;
}

/* The groups of a queue are deleted with it, and come back with it. */
static bool is_group_of_deleted_queue(const struct position_reading *reading, bool is_share, struct str group)
{
    return reading->queue.length > 0 &&
           str_equal(part_owner_name(is_share ? PART_QUEUE_WORKERS : PART_QUEUE_REDRIVES, group),
                     reading->queue);
}

/* OffsetDelete writes its tombstone twice in a row, and a topic's deletion writes it once. */
static void read_offset_tombstone(const struct position_reading *reading, const struct record *record,
                                  const struct offset_commit_key *key)
{
    struct old_position *position =
        deleted_topic_position(reading->deleted, false, key->group, key->partition);

    if (position == NULL || is_group_of_deleted_queue(reading, false, key->group))
        return;
    if (position->ended_offset < 0)
        position->ended_offset = record->offset;
    position->is_deleted |= record->offset == position->ended_offset + 1;
}

static enum pst_status read_committed_offset(const struct position_reading *reading,
                                             const struct record *record)
{
    struct offset_commit_value value = {0};
    struct old_position *position;
    struct offset_commit_key key;
    enum pst_status status = decode_commit_of_topic(reading, record, &key, &value);

    if (status == PST_OK && str_is_null(record->value))
        read_offset_tombstone(reading, record, &key);
    if (status == PST_OK)
        status = position_of_record(reading, record, false, key.group, key.partition,
                                    !uuid_is_zero(&value.topic_id), &position);
    if (status != PST_OK)
        return status;
    free(position->metadata);
    position->metadata = str_dup(value.metadata);
    position->old_offset = value.offset;
    position->is_deleted = false;
    position->ended_ms = position->ended_offset = -1;
    return position->metadata != NULL || str_is_null(value.metadata) ? PST_OK : PST_NOMEM;
}

static enum pst_status read_share_state(const struct position_reading *reading, const struct record *record)
{
    struct share_snapshot_value snapshot = {0};
    struct share_update_value update = {0};
    bool is_update = load_be16(record->key.at) == 1;
    struct old_position *position;
    struct share_snapshot_key key;
    struct state_batch *batches;
    enum pst_status status;
    uint32_t count;

    if (!latest_record_decode(record->key, &share_snapshot_key_schema, true, reading->scratch, &key))
        return PST_CORRUPT;
    if (!uuid_equal(&key.topic_id, &reading->deleted->topic->id))
        return PST_OK;
    /* While a queue is being deleted, a running worker may start its group again at the first job. */
    status = position_of_record(reading, record, true, key.group_id, key.partition,
                                reading->queue.length == 0, &position);
    if (status != PST_OK)
        return status;
    if (!latest_record_decode(record->value,
                              is_update ? &share_update_value_schema : &share_snapshot_value_schema, false,
                              reading->scratch, is_update ? (void *)&update : (void *)&snapshot))
        return PST_CORRUPT;
    count = (uint32_t)(update.state_batches_count + snapshot.state_batches_count);
    batches = arena_array(reading->scratch, count, sizeof *batches);
    if (batches == NULL)
        return PST_NOMEM;
    STATE_BATCHES_COPY(batches, update.state_batches, update.state_batches_count)
    STATE_BATCHES_COPY(batches, snapshot.state_batches, snapshot.state_batches_count)
    if (!is_update) {
        free(position->batches.at);
        position->batches = (struct state_batches){0};
        position->old_offset = snapshot.start_offset;
    } else if (update.start_offset >= 0) {
        position->old_offset = update.start_offset;
    }
    return state_batches_are_valid(position->old_offset, batches, count)
               ? state_batches_merge(&position->batches, batches, count, position->old_offset)
               : PST_CORRUPT;
}

/* A share group lists a topic as being deleted only if a user deletes its offsets there, or the whole group.
 */
static enum pst_status read_share_partitions(const struct position_reading *reading,
                                             const struct record *record, struct str group)
{
    const struct bucket_topic *topic = reading->deleted->topic;
    struct share_group_state_partition_metadata_value value = {0};
    bool is_deleted = str_is_null(record->value);
    struct old_position *position;

    if (!is_deleted &&
        !latest_record_decode(record->value, &share_group_state_partition_metadata_value_schema, false,
                              reading->scratch, &value))
        return PST_CORRUPT;
    for (int32_t i = 0; i < value.deleting_topics_count; i++)
        is_deleted |= uuid_equal(&value.deleting_topics[i].topic_id, &topic->id);
    for (int32_t i = 0; i < topic->partition_count && is_deleted; i++)
        if ((position = deleted_topic_position(reading->deleted, true, group, i)) != NULL)
            position->is_deleted = true;
    for (int32_t i = 0; i < value.initialized_topics_count; i++) {
        const struct share_group_state_partition_metadata_value_topic_partitions_info *used =
            &value.initialized_topics[i];

        for (int32_t k = 0; k < used->partitions_count && uuid_equal(&used->topic_id, &topic->id); k++)
            if ((position = deleted_topic_position(reading->deleted, true, group, used->partitions[k])) !=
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
    if (!latest_record_decode(record->key, &group_metadata_key_schema, true, reading->scratch, &key))
        return PST_CORRUPT;
    if (is_group_of_deleted_queue(reading, is_share, key.group))
        return PST_OK;
    if (is_share)
        return read_share_partitions(reading, record, key.group);
    for (int32_t i = 0; i < reading->deleted->topic->partition_count; i++) {
        struct old_position *position = deleted_topic_position(reading->deleted, false, key.group, i);

        if (position != NULL && position->ended_ms == record->timestamp_ms)
            position->is_deleted = true;
    }
    return PST_OK;
}

struct coordinator_reading {
    struct position_reading positions;
    bool is_of_groups; /* otherwise the topic has the share groups' states */
};

/* In both topics, the types 0 and 1 describe a position. */
static enum pst_status read_position_record(void *arg, const struct record *record, struct store_error *error)
{
    const struct coordinator_reading *reading = arg;
    enum pst_status status = PST_OK;

    (void)error;
    if (record->key.length < sizeof(int16_t))
        return PST_OK;
    if (load_be16(record->key.at) <= 1)
        status =
            (reading->is_of_groups ? read_committed_offset : read_share_state)(&reading->positions, record);
    else if (reading->is_of_groups)
        status = read_group_deletion(&reading->positions, record);
    arena_clear(reading->positions.scratch);
    return status == PST_EOF ? PST_OK : status;
}

static bool read_old_positions(struct deleted_topic *deleted, const struct partition_history *history)
{
    const struct bucket_contents *bucket = &deleted->bucket;
    struct coordinator_reading reading = {
        {deleted, arena_new(INT32_MAX), bucket->round_count > 0 ? 0 : INT64_MAX},
        internal_topic_named(str_of(history->topic->name)) == INTERNAL_GROUPS};
    struct store_error error;
    enum pst_status status;

    if (reading.positions.scratch == NULL)
        return bucket_lacks_memory(bucket);
    reading.positions.queue = deleted_topic_setting(deleted, extra_config_rows[EXTRA_TOPIC_QUEUE]);
    for (const struct bucket_manifest *round = bucket->rounds; round < bucket->rounds + bucket->round_count;
         round++) {
        const struct manifest_log *log = bucket_manifest_find(round, &history->topic->id, history->index);

        if (log != NULL && !round->header.is_empty && bucket_manifest_has_topic(round, &deleted->topic->id))
            reading.positions.later_offset =
                max_i64(reading.positions.later_offset, manifest_log_saved_end(log));
    }
    status = history_read_batches(history, 0, &deleted->decided, history_walk_records,
                                  &(struct history_walk){read_position_record, &reading}, &error);
    arena_free(reading.positions.scratch);
    return status == PST_OK || bucket_fail(bucket, &error);
}

static void free_old_positions(struct hashmap *positions)
{
    void *value;

    for (size_t cursor = 0; positions != NULL && hashmap_next(positions, &cursor, NULL, &value);) {
        struct old_position *position = value;

        free(position->metadata);
        free(position->batches.at);
        free(position);
    }
    hashmap_free(positions);
}

bool deleted_topic_read_positions(struct deleted_topic *deleted)
{
    const struct bucket_histories *histories = &deleted->histories;

    free_old_positions(deleted->positions);
    deleted->positions = hashmap_new();
    if (deleted->positions == NULL)
        return bucket_lacks_memory(&deleted->bucket);
    /* The topics are sorted by name, and a share group's state must be read before the group's deletion. */
    for (size_t i = histories->count; i-- > 0;)
        if (histories->at[i].topic != deleted->topic && !read_old_positions(deleted, &histories->at[i]))
            return false;
    return true;
}

/* ---- positions in open transactions ---- */

struct commit_search {
    struct position_reading positions;
    struct unfinished_txn *txn; /* of the batch that is being read */
    struct unfinished_txns open;
};

static enum pst_status search_open_record(void *arg, const struct record *record, struct store_error *error)
{
    const struct commit_search *search = arg;
    struct offset_commit_value value = {0};
    struct offset_commit_key key;
    enum pst_status status = decode_commit_of_topic(&search->positions, record, &key, &value);

    (void)error;
    search->txn->has_position |= status == PST_OK;
    arena_clear(search->positions.scratch);
    return status == PST_EOF ? PST_OK : status;
}

static enum pst_status search_open_batch(void *arg, uint8_t *bytes, const struct record_batch_info *batch,
                                         struct store_error *error)
{
    struct commit_search *search = arg;

    for (size_t i = 0; i < search->open.count; i++) {
        search->txn = &search->open.at[i];
        if (batch->producer_id == search->txn->producer.producer_id &&
            batch->base_offset >= search->txn->producer.txn_first_offset)
            return history_walk_records(&(struct history_walk){search_open_record, search}, bytes, batch,
                                        error);
    }
    return PST_OK;
}

/* The reader shows only committed batches, so the search takes all open transactions for committed. */
static bool find_open_commits_in(struct deleted_topic *deleted, const struct partition_history *history)
{
    struct commit_search search = {.positions = {deleted, arena_new(INT32_MAX)}};
    struct unfinished_txns *found = &deleted->decided.unfinished;
    struct store_error error;
    enum pst_status status;

    if (search.positions.scratch == NULL)
        return bucket_lacks_memory(&deleted->bucket);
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
    arena_free(search.positions.scratch);
    return status == PST_OK || bucket_fail(&deleted->bucket, &error);
}

bool deleted_topic_find_open_commits(struct deleted_topic *deleted)
{
    for (size_t i = 0; i < deleted->histories.count; i++) {
        const struct partition_history *history = &deleted->histories.at[i];

        if (internal_topic_named(str_of(history->topic->name)) == INTERNAL_GROUPS &&
            !find_open_commits_in(deleted, history))
            return false;
    }
    return true;
}

/* ---- the topic ---- */

/* A broker that does not say counts as behind. */
static bool is_backup_complete(const struct cli *cli, int32_t node_id)
{
    const struct pst_broker_health *health;
    struct pst_error error;
    bool is_complete;

    if (pst_describe_broker_health(cli->client, node_id, CLI_TIMEOUT_MS, &health, &error) != 0)
        return false;
    is_complete = !health->has_backup || health->backup_age_ms == 0;
    pst_result_free(health);
    return is_complete;
}

/* A topic may have been created and deleted since the broker's last round. The next one then follows soon. */
static bool may_round_follow(const struct deleted_topic *deleted, int32_t node_id, int64_t last_round_ms)
{
    int64_t late_ms = clock_wall_ms(&real_clock) - max_i64(deleted->started_ms, last_round_ms + ROUND_GAP_MS);

    if (last_round_ms >= deleted->started_ms)
        return false;
    return deleted->was_missing
               ? late_ms < SLOW_ROUND_MS
               : late_ms < USUAL_ROUND_MS && !is_backup_complete(deleted->bucket.cli, node_id);
}

/* Sets *ret if the newest head of this broker may be from before the deletion. */
static enum pst_status check_head_of_broker(const struct deleted_topic *deleted, int32_t node_id, bool *ret,
                                            struct store_error *error)
{
    const struct bucket_contents *bucket = &deleted->bucket;
    const struct manifest_series *head = NULL;
    const struct metadata_image *image = NULL;
    struct bucket_manifest round;
    enum pst_status status;

    for (size_t i = 0; i < bucket->index.series_count; i++) {
        const struct manifest_series *series = &bucket->index.series[i];

        if (manifest_series_is_head(series) && series->header.node_id == node_id &&
            (head == NULL || series->last->name.time_ms > head->last->name.time_ms))
            head = series;
    }
    *ret |= may_round_follow(deleted, node_id, head != NULL ? head->last->name.time_ms : 0);
    if (*ret || head == NULL || !head->header.has_backup)
        return PST_OK;
    status = manifest_index_get(&bucket->index, head->last->name.id, &round, error);
    if (status == PST_OK)
        status = bucket_load_image(buf_view(&round.metadata), &image, error);
    *ret |= status == PST_OK && bucket_wants_image(bucket, image);
    metadata_release(image);
    bucket_manifest_free(&round);
    return bucket_is_damage(status) ? PST_OK : status; /* the search reports it */
}

/* A broker saves a deleted topic's last records before its first round without that topic. */
static bool await_saved_deletion(struct deleted_topic *deleted)
{
    struct bucket_contents *bucket = &deleted->bucket;
    struct store_error error;

    if (deleted->flags.deleted_topic == NULL || deleted->flags.heads != NULL ||
        !str_equal_text(str_of(deleted->running->cluster_id), bucket->cluster_id))
        return true;
    for (int pauses = 0; pauses < ROUND_PAUSES_MAX; pauses++) {
        bool is_unsaved = false;

        for (size_t i = 0; i < deleted->running->broker_count; i++)
            if (check_head_of_broker(deleted, deleted->running->brokers[i].id, &is_unsaved, &error) != PST_OK)
                return bucket_fail(bucket, &error);
        if (!is_unsaved)
            return true;
        cli_sender_wait(NULL, ROUND_PAUSE_US);
        if (manifest_index_read(&bucket->index, &error) != PST_OK)
            return bucket_fail(bucket, &error);
    }
    cli_error(bucket->cli,
              "no round has followed the deletion, so the bucket may lack the last records of %s%s",
              deleted->flags.deleted_topic,
              deleted->accepts_loss ? "" : "; check penstock cluster status, or choose a round with --at");
    return deleted->accepts_loss;
}

bool deleted_topic_find(struct deleted_topic *deleted, const struct cli *cli, const char *url,
                        const char *name)
{
    struct bucket_contents *bucket = &deleted->bucket;

    if (bucket_open(cli, &deleted->flags, url, bucket) != CLI_OK || !await_saved_deletion(deleted) ||
        !bucket_contents_read(bucket))
        return false;
    for (size_t i = 0; i < bucket->topic_count; i++)
        if (bucket->topics[i]->is_in_metadata && strcmp(bucket->topics[i]->name, name) == 0 &&
            bucket_wants_image(bucket, bucket->metadata.image))
            deleted->topic = bucket->topics[i];
    if (deleted->topic == NULL || !deleted->topic->is_erased)
        return true;
    cli_error(cli, "the topic %s was erased from the bucket", name);
    return false;
}

static bool is_read_for_undelete(const void *arg, const struct bucket_topic *topic)
{
    enum internal_topic kind = internal_topic_named(str_of(topic->name));

    return topic == arg ||
           (topic->is_in_metadata && (kind == INTERNAL_GROUPS || kind == INTERNAL_SHARE_STATE));
}

bool deleted_topic_read(struct deleted_topic *deleted)
{
    const struct bucket_contents *bucket = &deleted->bucket;
    struct bucket_histories *histories = &deleted->histories;
    bool is_whole;

    if (!bucket_histories_read(bucket, deleted->accepts_loss ? HISTORY_ALL : HISTORY_NAMES,
                               is_read_for_undelete, deleted->topic, histories) ||
        !decided_txns_read(bucket, &deleted->decided))
        return false;
    bucket_report_problems(histories);
    bucket_report_problems(&deleted->decided.states);
    is_whole =
        histories->damaged_count + histories->unfinished_count + deleted->decided.states.damaged_count == 0;
    if (!deleted->accepts_loss && !(is_whole && bucket->metadata.has_backup)) {
        cli_error(bucket->cli, "%s; add --accept-loss to bring back the rest",
                  is_whole ? "the backup was off, so the bucket has only the tiered records"
                           : "records are missing or damaged");
        return false;
    }
    for (const struct partition_history *history = histories->at; history < histories->at + histories->count;
         history++)
        if (history->topic == deleted->topic)
            deleted->partitions = history - history->index;
    return deleted_topic_read_positions(deleted);
}

void deleted_topic_close(struct deleted_topic *deleted)
{
    free_old_positions(deleted->positions);
    decided_txns_free(&deleted->decided);
    bucket_histories_free(&deleted->histories);
    bucket_close(&deleted->bucket);
    *deleted = (struct deleted_topic){deleted->flags, deleted->running, deleted->accepts_loss,
                                      deleted->started_ms, deleted->was_missing};
}

struct str deleted_topic_setting(const struct deleted_topic *deleted, const struct config_row *row)
{
    return config_stored(deleted->bucket.metadata.image, row, str_of(deleted->topic->name));
}
