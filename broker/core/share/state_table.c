#include "broker/core/share/state_table.h"

#include "common/os/memory_budget.h"
#include "protocol/error_codes.h"

#include "msg/share_snapshot_log.h"
#include "msg/share_update_log.h"

#include <stdio.h>
#include <stdlib.h>

struct str share_key_format(struct str group_id, const struct uuid *topic_id, int32_t partition, char *room)
{
    char id[UUID_TEXT_LENGTH + 1];
    int length;

    uuid_format(topic_id, id);
    memcpy(room, group_id.at, group_id.length);
    length = snprintf(room + group_id.length, SHARE_KEY_EXTRA_BYTES, ":%s:%d", id, partition);
    return str_of_bytes(room, group_id.length + (size_t)length);
}

static void charge_stored_state(struct stored_state *state)
{
    const struct state_batches *list = &state->batches;
    size_t bytes = sizeof *state + 2 * state->key.length + list->capacity * sizeof *list->at;

    memory_state_add((int64_t)bytes - state->charged_bytes);
    state->charged_bytes = (int64_t)bytes;
}

void stored_state_clear(struct stored_state *state)
{
    free(state->batches.at);
    state->batches = (struct state_batches){0};
    charge_stored_state(state);
}

enum pst_status stored_state_merge(struct stored_state *state, const struct state_batch *batches,
                                   uint32_t count, int64_t start_offset)
{
    enum pst_status status = state_batches_merge(&state->batches, batches, count, start_offset);

    if (state->batches.count == 0)
        stored_state_clear(state);
    else
        charge_stored_state(state);
    return status;
}

struct stored_state *stored_state_add(struct state_table *table, struct str group_id,
                                      const struct uuid *topic_id, int32_t partition)
{
    struct stored_state *state = calloc(1, sizeof *state + group_id.length + SHARE_KEY_EXTRA_BYTES);

    if (state == NULL)
        return NULL;
    state->topic_id = *topic_id;
    state->partition = partition;
    state->snapshot_epoch = -1; /* the first snapshot has epoch 0 */
    state->complete_count = -1;
    state->start_offset = -1;
    state->key = share_key_format(group_id, topic_id, partition, state->text);
    state->group_id = str_of_bytes(state->text, group_id.length);
    if (hashmap_put(table->states, state->key, state) != PST_OK) {
        free(state);
        return NULL;
    }
    charge_stored_state(state);
    return state;
}

void stored_state_free(struct stored_state *state)
{
    memory_state_add(-state->charged_bytes);
    free(state->batches.at);
    free(state);
}

void stored_state_drop(struct state_table *table, struct stored_state *state)
{
    hashmap_remove(table->states, state->key);
    stored_state_free(state);
}

/* ---- replay ---- */

static void note_leader_epoch(struct stored_state *state, int32_t epoch)
{
    state->leader_epoch = epoch;
    state->fence_epoch = epoch > state->fence_epoch ? epoch : state->fence_epoch;
}

static enum pst_status replay_state_batches(struct stored_state *state, const struct state_batch *batches,
                                            int32_t count)
{
    if (!state_batches_are_valid(state->start_offset, batches, (uint32_t)count))
        return PST_CORRUPT;
    return stored_state_merge(state, batches, (uint32_t)count, state->start_offset);
}

static enum pst_status replay_share_snapshot(struct shard *shard, struct stored_state *state, int16_t version,
                                             struct wire_reader *reader)
{
    struct share_snapshot_value value;
    struct state_batch *batches;

    if (message_decode(&share_snapshot_value_schema, version, reader, shard->scratch, &value) != PST_OK)
        return PST_CORRUPT;
    batches = arena_array(shard->scratch, (size_t)value.state_batches_count, sizeof *batches);
    if (batches == NULL)
        return PST_NOMEM;
    STATE_BATCHES_COPY(batches, value.state_batches, value.state_batches_count)
    state->snapshot_epoch = value.snapshot_epoch;
    state->state_epoch = value.state_epoch;
    note_leader_epoch(state, value.leader_epoch);
    state->start_offset = value.start_offset;
    state->complete_count = value.delivery_complete_count;
    state->writer_epoch = value.writer_epoch;
    state->unaccepted = unaccepted_of(value.unaccepted, value.unaccepted_count);
    state->update_count = 0;
    stored_state_clear(state);
    return replay_state_batches(state, batches, value.state_batches_count);
}

/* After pruning, an update may come before the first snapshot of its key. That snapshot then replaces it. */
static enum pst_status replay_share_update(struct shard *shard, struct stored_state *state, int16_t version,
                                           struct wire_reader *reader)
{
    struct share_update_value value;
    struct state_batch *batches;

    if (message_decode(&share_update_value_schema, version, reader, shard->scratch, &value) != PST_OK)
        return PST_CORRUPT;
    batches = arena_array(shard->scratch, (size_t)value.state_batches_count, sizeof *batches);
    if (batches == NULL)
        return PST_NOMEM;
    STATE_BATCHES_COPY(batches, value.state_batches, value.state_batches_count)
    if (value.leader_epoch != -1)
        note_leader_epoch(state, value.leader_epoch);
    if (value.start_offset != -1)
        state->start_offset = value.start_offset;
    state->complete_count = value.delivery_complete_count;
    state->writer_epoch = value.writer_epoch;
    state->unaccepted = unaccepted_of(value.unaccepted, value.unaccepted_count);
    state->update_count++;
    return replay_state_batches(state, batches, value.state_batches_count);
}

enum pst_status state_table_replay(struct shard *shard, const struct record_batch_info *batch,
                                   const struct record *record)
{
    struct state_table *table = state_table_of(shard);
    struct wire_reader reader = wire_reader_of(record->key.at, record->key.length);
    uint16_t type = wire_read_u16(&reader);
    struct share_snapshot_key key;
    struct stored_state *state;
    int16_t version;
    char *room;

    if (reader.status != PST_OK)
        return PST_CORRUPT;
    if ((batch->attributes & RECORD_BATCH_CONTROL) != 0 || type > SHARE_UPDATE_RECORD)
        return PST_OK;
    if (message_decode(&share_snapshot_key_schema, 0, &reader, shard->scratch, &key) != PST_OK)
        return PST_CORRUPT;
    room = arena_alloc(shard->scratch, key.group_id.length + SHARE_KEY_EXTRA_BYTES);
    if (room == NULL)
        return PST_NOMEM;
    table->record_count++;
    state = hashmap_get(table->states, share_key_format(key.group_id, &key.topic_id, key.partition, room));
    if (str_is_null(record->value)) {
        if (state != NULL)
            stored_state_drop(table, state);
        return PST_OK;
    }
    state = state != NULL ? state : stored_state_add(table, key.group_id, &key.topic_id, key.partition);
    if (state == NULL)
        return PST_NOMEM;
    reader = wire_reader_of(record->value.at, record->value.length);
    version = (int16_t)wire_read_u16(&reader);
    return type == SHARE_SNAPSHOT_RECORD ? replay_share_snapshot(shard, state, version, &reader)
                                         : replay_share_update(shard, state, version, &reader);
}

/* ---- writing ---- */

static void write_state_record(struct shard *shard, const struct stored_state *state, int16_t type,
                               const struct message_schema *schema, const void *value)
{
    struct share_snapshot_key key = {
        .group_id = state->group_id, .topic_id = state->topic_id, .partition = state->partition};

    shard->frees_space = true;
    shard_write(shard, type, &share_snapshot_key_schema, &key, schema, 0, value);
    shard_end_operation(shard);
    arena_clear(shard->scratch);
    state_table_of(shard)->record_count++;
}

void stored_state_write_snapshot(struct shard *shard, struct stored_state *state)
{
    int64_t now_ms = shard_now_ms(shard);
    struct share_snapshot_value value = {.snapshot_epoch = (int32_t)((uint32_t)state->snapshot_epoch + 1),
                                         .state_epoch = state->state_epoch,
                                         .leader_epoch = state->leader_epoch,
                                         .start_offset = state->start_offset,
                                         .delivery_complete_count = state->complete_count,
                                         .writer_epoch = state->writer_epoch,
                                         .unaccepted = state->unaccepted.bounds,
                                         .unaccepted_count = state->unaccepted.count,
                                         .create_timestamp = now_ms,
                                         .write_timestamp = now_ms,
                                         .state_batches_count = (int32_t)state->batches.count};

    value.state_batches = arena_array(shard->scratch, state->batches.count, sizeof *value.state_batches);
    if (value.state_batches == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    STATE_BATCHES_COPY(value.state_batches, state->batches.at, state->batches.count)
    state->snapshot_epoch = value.snapshot_epoch;
    state->update_count = 0;
    write_state_record(shard, state, SHARE_SNAPSHOT_RECORD, &share_snapshot_value_schema, &value);
}

void stored_state_write_update(struct shard *shard, struct stored_state *state,
                               const struct state_batch *batches, uint32_t count)
{
    struct share_update_value value = {.snapshot_epoch = state->snapshot_epoch,
                                       .leader_epoch = state->leader_epoch,
                                       .start_offset = state->start_offset,
                                       .delivery_complete_count = state->complete_count,
                                       .writer_epoch = state->writer_epoch,
                                       .unaccepted = state->unaccepted.bounds,
                                       .unaccepted_count = state->unaccepted.count,
                                       .state_batches_count = (int32_t)count};

    value.state_batches = arena_array(shard->scratch, count, sizeof *value.state_batches);
    if (value.state_batches == NULL) {
        shard_fail(shard, KAFKA_UNKNOWN_SERVER_ERROR);
        return;
    }
    STATE_BATCHES_COPY(value.state_batches, batches, count)
    state->update_count++;
    write_state_record(shard, state, SHARE_UPDATE_RECORD, &share_update_value_schema, &value);
}

void stored_state_write_tombstone(struct shard *shard, const struct stored_state *state)
{
    write_state_record(shard, state, SHARE_SNAPSHOT_RECORD, NULL, NULL);
}
