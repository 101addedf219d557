#include "broker/core/share/state_kind.h"

#include "broker/core/metadata/files/deletion_entry.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/share/share_thread.h"
#include "broker/core/share/state_table.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

/* A busy shard is pruned early, which bounds the time that loading it takes. */
#define ROUND_RECORDS_MAX 250000

/* ---- operations ---- */

static bool is_partition_in_image(const struct shard *shard, const struct uuid *topic_id, int32_t partition)
{
    const struct metadata_topic *topic =
        shard->image == NULL ? NULL : metadata_topic_find_by_id(shard->image, topic_id);

    return topic != NULL && partition < topic->partition_count;
}

static enum kafka_error initialize_state(struct shard *shard, struct stored_state *state,
                                         const struct state_operation *op)
{
    const struct share_state_item *item = op->item;

    if (!state_batches_are_valid(item->start_offset, NULL, 0))
        return KAFKA_INVALID_REQUEST;
    if (state != NULL && item->state_epoch != -1 && item->state_epoch < state->state_epoch)
        return KAFKA_FENCED_STATE_EPOCH;
    if (!shard_is_writable(shard))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (state == NULL) {
        state = stored_state_add(state_table_of(shard), op->group_id, &item->topic_id, item->partition);
        if (state == NULL)
            return KAFKA_COORDINATOR_NOT_AVAILABLE;
        state->is_unread = true;
    }
    state->state_epoch = item->state_epoch;
    state->leader_epoch = state->fence_epoch; /* so that the fence survives pruning */
    state->writer_epoch = -1;
    if (state->start_offset == -1 || item->start_offset == -1)
        state->unaccepted = (struct unaccepted){0};
    else
        unaccepted_add(&state->unaccepted, UNACCEPTED_DROPPED, state->start_offset, item->start_offset);
    unaccepted_limit(&state->unaccepted, 0, item->start_offset);
    state->start_offset = item->start_offset;
    state->complete_count = item->start_offset == -1 ? -1 : 0;
    stored_state_clear(state);
    stored_state_write_snapshot(shard, state);
    shard->wants_sync = true; /* the group is about to sync its record of this state */
    return KAFKA_NONE;
}

static enum kafka_error delete_state(struct shard *shard, struct stored_state *state)
{
    if (state == NULL)
        return KAFKA_NONE;
    if (!shard_is_writable(shard))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    stored_state_write_tombstone(shard, state);
    stored_state_drop(state_table_of(shard), state);
    return KAFKA_NONE;
}

static enum kafka_error summarize_state(const struct stored_state *state, struct share_state_item *item)
{
    item->state_epoch = state == NULL ? 0 : state->state_epoch;
    item->leader_epoch = state == NULL ? 0 : state->leader_epoch;
    item->start_offset = state == NULL ? -1 : state->start_offset;
    item->delivery_complete_count = state == NULL ? -1 : state->complete_count;
    return KAFKA_NONE;
}

static enum kafka_error check_state_leader(const struct stored_state *state, int32_t leader_epoch)
{
    if (state == NULL)
        return KAFKA_INVALID_REQUEST;
    return leader_epoch != -1 && leader_epoch < state->fence_epoch ? KAFKA_FENCED_LEADER_EPOCH : KAFKA_NONE;
}

static void write_state_change(struct shard *shard, struct stored_state *state,
                               const struct state_batch *batches, uint32_t count)
{
    if (state->update_count >= shard->env->options->share_updates_per_snapshot)
        stored_state_write_snapshot(shard, state);
    else
        stored_state_write_update(shard, state, batches, count);
}

static enum kafka_error read_state(struct shard *shard, struct stored_state *state,
                                   struct share_state_item *item)
{
    enum kafka_error error = check_state_leader(state, item->leader_epoch);
    struct state_batches copy = {0};

    if (error != KAFKA_NONE)
        return error;
    if (item->leader_epoch > state->fence_epoch) {
        if (!shard_is_writable(shard))
            return KAFKA_COORDINATOR_NOT_AVAILABLE;
        state->leader_epoch = state->fence_epoch = item->leader_epoch;
        write_state_change(shard, state, NULL, 0);
    }
    if (state_batches_merge(&copy, state->batches.at, state->batches.count, 0) != PST_OK)
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    item->batches = copy.at;
    state->is_unread &= item->leader_epoch == -1;
    item->batch_count = copy.count;
    item->writer_epoch = state->writer_epoch;
    item->unaccepted = state->unaccepted;
    item->state_epoch = state->state_epoch;
    item->start_offset = state->start_offset;
    return KAFKA_NONE;
}

/* Three rules are stricter than Kafka's. A higher state epoch is fenced too, and so is a write before any
 * leader's read, because both belong to a deleted group of the same name. And the start offset never moves
 * back, because a request that timed out can arrive after its successor. */
static enum kafka_error write_state(struct shard *shard, struct stored_state *state,
                                    const struct share_state_item *item)
{
    enum kafka_error error = check_state_leader(state, item->leader_epoch);
    int64_t start_offset;

    if (error != KAFKA_NONE)
        return error;
    if (item->state_epoch != -1 && (item->state_epoch != state->state_epoch || state->is_unread))
        return KAFKA_FENCED_STATE_EPOCH;
    if (!state_batches_are_valid(item->start_offset, item->batches, item->batch_count))
        return KAFKA_INVALID_REQUEST;
    start_offset = max_i64(item->start_offset, state->start_offset);
    if (!shard_is_writable(shard) ||
        stored_state_merge(state, item->batches, item->batch_count, start_offset) != PST_OK)
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (item->start_offset == start_offset || item->start_offset == -1)
        state->complete_count = item->delivery_complete_count;
    state->writer_epoch = item->leader_epoch;
    unaccepted_merge(&state->unaccepted, &item->unaccepted);
    state->start_offset = start_offset;
    write_state_change(shard, state, item->batches, item->batch_count);
    return KAFKA_NONE;
}

static enum kafka_error run_state_operation(struct shard *shard, const struct state_operation *op)
{
    struct stored_state *state = hashmap_get(state_table_of(shard)->states, op->key);

    if (op->item->partition < 0 || op->group_id.length == 0 || op->group_id.length > SHARE_GROUP_ID_BYTES_MAX)
        return KAFKA_INVALID_REQUEST;
    if (op->operation == SHARE_STATE_DELETE)
        return delete_state(shard, state);
    if (!is_partition_in_image(shard, &op->item->topic_id, op->item->partition))
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    switch (op->operation) {
    case SHARE_STATE_INITIALIZE:
        return initialize_state(shard, state, op);
    case SHARE_STATE_SUMMARIZE:
        return summarize_state(state, op->item);
    case SHARE_STATE_READ:
        return read_state(shard, state, op->item);
    default:
        return write_state(shard, state, op->item);
    }
}

void share_state_run(struct shard *shard, struct shard_request *request)
{
    struct state_table *table = state_table_of(shard);
    uint64_t record_count = table->record_count;

    shard_refuse(shard, request, run_state_operation(shard, request->body)); /* KAFKA_NONE is success */
    if (record_count < ROUND_RECORDS_MAX && table->record_count >= ROUND_RECORDS_MAX)
        shard_timer_start(shard, &table->prune_timer, 0);
}

/* ---- deleted topics ---- */

static void record_share_deletion(struct shard *shard, struct str topic, const struct uuid *topic_id,
                                  struct buf *to)
{
    void *value;

    (void)topic;
    for (size_t cursor = 0; hashmap_next(state_table_of(shard)->states, &cursor, NULL, &value);) {
        const struct stored_state *state = value;

        if (!uuid_equal(&state->topic_id, topic_id))
            continue;
        deletion_entry_put(to,
                           &(struct deletion_entry){DELETION_START, .partition = state->partition,
                                                    .offset = state->start_offset, .name = state->group_id});
        for (uint32_t i = 0; i < state->batches.count; i++) {
            const struct state_batch *batch = &state->batches.at[i];

            if (batch->delivery_state == RECORD_ACKNOWLEDGED || batch->delivery_state == RECORD_ARCHIVED)
                deletion_entry_put(
                    to, &(struct deletion_entry){DELETION_FINISHED, .partition = state->partition,
                                                 .offset = batch->first_offset,
                                                 .last_offset = batch->last_offset, .name = state->group_id});
        }
    }
}

static void drop_states_of_deleted_topics(struct shard *shard)
{
    struct state_table *table = state_table_of(shard);
    struct stored_state **gone = calloc(hashmap_count(table->states) + 1, sizeof(struct stored_state *));
    size_t cursor = 0;
    size_t count = 0;
    void *value;

    while (gone != NULL && shard->image != NULL && hashmap_next(table->states, &cursor, NULL, &value)) {
        struct stored_state *state = value;

        if (metadata_topic_find_by_id(shard->image, &state->topic_id) == NULL)
            gone[count++] = state;
    }
    for (size_t i = 0; i < count; i++)
        delete_state(shard, gone[i]); /* if that is not possible now, the next round of pruning does it */
    free(gone);
}

static void share_topics_deleted(struct shard *shard, const struct str *topics, uint32_t count)
{
    (void)topics;
    (void)count;
    drop_states_of_deleted_topics(shard);
}

/* ---- pruning ----
 * The topic is not compacted. A round writes a snapshot of every state. Once that is committed, the log start
 * offset moves to the beginning of the round before. So the followers, which copy the new start offset
 * without a sync, have had a whole interval to write that round to their disks. */

struct prune_task {
    struct shard_task task;
    const struct shares *shares;
    int32_t partition;
    int64_t offset;
};

static void prune_state_log(struct shard_task *task)
{
    const struct prune_task *prune = CONTAINER_OF(task, struct prune_task, task);
    struct partition *partition;
    int64_t start;

    if (partition_table_find(prune->shares->settings.partition_table, STR_LITERAL(SHARE_STATE_TOPIC),
                             prune->partition, &partition) != PST_OK)
        return;
    if (partition_is_led(partition)) /* after a failure, the next round deletes these records too */
        (void)partition_raise_start(partition, prune->offset, &start);
    partition_unref(partition);
}

static void free_prune_task(struct shard *shard, struct shard_task *task)
{
    (void)shard;
    free(CONTAINER_OF(task, struct prune_task, task));
}

static void prune_after_round(struct shard *shard)
{
    struct state_table *table = state_table_of(shard);
    struct prune_task *prune;

    if (table->round_turn == 0 || shard->committed_turn < table->round_turn)
        return;
    table->round_turn = 0;
    prune = table->earlier_offset <= 0 ? NULL : malloc(sizeof *prune);
    if (prune == NULL)
        return;
    *prune = (struct prune_task){.task = {.run = prune_state_log, .done = free_prune_task},
                                 .shares = shard->env->context,
                                 .partition = shard->partition,
                                 .offset = table->earlier_offset};
    shard->env->start_task(shard->env->arg, shard->partition, &prune->task);
}

static void begin_snapshot_round(struct shard *shard, struct shard_timer *timer)
{
    struct state_table *table = state_table_of(shard);
    size_t cursor = 0;
    void *state;

    shard_timer_start(shard, timer, shard->env->options->share_state_topic_prune_interval_ms);
    if (table->round_turn != 0 || !shard_is_writable(shard))
        return;
    drop_states_of_deleted_topics(shard);
    table->earlier_offset = table->round_offset;
    table->round_turn = shard->turn;
    if (table->record_count == 0) /* the latest round is still current */
        return;
    table->round_offset = shard->end_offset;
    while (hashmap_next(table->states, &cursor, NULL, &state))
        stored_state_write_snapshot(shard, state);
    table->record_count = 0;
}

/* ---- lifecycle ---- */

static enum pst_status open_state_table(struct shard *shard)
{
    struct state_table *table = calloc(1, sizeof *table);

    if (table == NULL)
        return PST_NOMEM;
    table->states = hashmap_new();
    if (table->states == NULL) {
        free(table);
        return PST_NOMEM;
    }
    table->round_offset = table->earlier_offset = -1;
    shard_timer_init(&table->prune_timer, begin_snapshot_round);
    shard->state = table;
    return PST_OK;
}

static void close_state_table(struct shard *shard, enum kafka_error error)
{
    struct state_table *table = state_table_of(shard);
    size_t cursor = 0;
    void *value;

    (void)error; /* no request waits in the table */
    while (hashmap_next(table->states, &cursor, NULL, &value))
        stored_state_free(value);
    hashmap_free(table->states);
    free(table);
}

static void state_table_loaded(struct shard *shard)
{
    shard_timer_start(shard, &state_table_of(shard)->prune_timer,
                      shard->env->options->share_state_topic_prune_interval_ms);
}

const struct shard_kind share_shard_kind = {
    .topic = SHARE_STATE_TOPIC,
    .name = "share",
    /* Otherwise the senders and the workers of a queue would take turns at the syncs. */
    .is_paced = true,
    .open = open_state_table,
    .close = close_state_table,
    .replay = state_table_replay,
    .loaded = state_table_loaded,
    .topics_deleted = share_topics_deleted,
    .record_deletion = record_share_deletion,
    .committed = prune_after_round,
};
