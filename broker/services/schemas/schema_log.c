#include "broker/services/schemas/schema_log.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/append_error.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/replication/internal_producer.h"
#include "broker/core/request/leader_fetch.h"
#include "broker/core/request/leader_offsets.h"
#include "broker/core/server/network/broker_client.h"
#include "broker/services/schemas/schema_replay.h"
#include "common/os/completion.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdlib.h>

#define SLICE_BYTES     (1u << 20)
#define COMMIT_MS       5000
#define PRODUCE_VERSION 13                 /* names the topic by its id */
#define NEVER_OFFSET    (INT64_C(1) << 62) /* a condition that always fails, and so only syncs the log */

static bool leads_schemas_here(const struct api_env *api, const struct schema_leader *leader)
{
    return leader->broker_id == api->node_id;
}

int64_t schema_stall_deadline_us(const struct api_env *api)
{
    int64_t stall_ms = OPTION_NOW(api->options, log_dirs_stall_ms);

    return stall_ms == 0 ? INT64_MAX : clock_monotonic_us(&real_clock) + stall_ms * 1000;
}

/* ---- appending ---- */

/* The batch is treated like a duplicate of what is in the log, so the response waits for those records. */
static void fail_append_condition(struct log_append *append, const struct log_offsets *offsets)
{
    append->outcome = APPEND_DUPLICATE;
    append->base_offset = offsets->end;
    append->end_offset = offsets->end;
    append->log_start_offset = offsets->start;
    append->wait_for_replicas = true;
}

/* The epoch is checked before the offsets are read, and again by the append, so no truncation is
 * in between. */
static void append_if_log_ends_at(struct partition *partition, struct log_append *append, int64_t end)
{
    struct log_offsets offsets;

    if (partition_check_leader(partition, append->leader_epoch) != KAFKA_NONE)
        append->outcome = APPEND_STALE_LEADER;
    else if (!partition_offsets(partition, &offsets))
        append->outcome = APPEND_OFFLINE;
    else if (offsets.end != end)
        fail_append_condition(append, &offsets);
    else
        partition_append_blocking(partition, append);
}

void schema_log_accept(struct schema_log *log, struct partition *partition, struct log_append *append)
{
    struct record_batch_info batch;
    bool has_condition = record_batch_read_header(append->bytes, append->size_bytes, &batch) == PST_OK &&
                         batch.base_offset > 0;

    pthread_mutex_lock(&log->append_lock);
    if (has_condition) {
        append->leader_epoch = batch.leader_epoch;
        append->base_offset = -1;
        append->append_time_ms = -1;
        append->log_start_offset = -1;
        record_batch_set_offsets(append->bytes, 0, -1);
        append_if_log_ends_at(partition, append, batch.base_offset - 1);
        record_batch_set_offsets(append->bytes, batch.base_offset, batch.leader_epoch);
        append->wait_for_flush = true;
    } else {
        partition_append_blocking(partition, append);
    }
    pthread_mutex_unlock(&log->append_lock);
    if (has_condition && append->outcome == APPEND_DUPLICATE && batch.base_offset < NEVER_OFFSET)
        log->contended_us = clock_monotonic_us(log->api->clock);
}

struct conditional_batch {
    const struct schema_leader *leader;
    uint8_t *bytes;
    uint32_t size_bytes;
    bool is_replicated; /* as with acks=all */
    int64_t found_end;  /* out: where the log ended */
};

/* A worker appends, because a write to a stalled disk cannot be given up. */
struct local_commit {
    struct completion ended;
    enum kafka_error error;
    struct worker_job job;
    struct schema_log *log;
    struct local_produce local;
    int64_t found_end;
    uint32_t size_bytes;
    uint8_t bytes[];
};

static void end_local_commit(struct local_produce *local, enum kafka_error error)
{
    struct local_commit *commit = CONTAINER_OF(local, struct local_commit, local);

    commit->error = error;
    completion_signal(&commit->ended);
}

static enum kafka_error append_local_commit(struct local_produce *local, struct log_append *append)
{
    struct local_commit *commit = CONTAINER_OF(local, struct local_commit, local);

    schema_log_accept(commit->log, local->partition, append);
    commit->found_end = append->base_offset;
    return error_of_append(append->outcome);
}

static void run_local_commit(struct worker_job *job)
{
    struct local_commit *commit = CONTAINER_OF(job, struct local_commit, job);

    produce_locally(commit->log->api->clock, &commit->local, commit->bytes, commit->size_bytes);
}

static enum kafka_error commit_to_partition(struct schema_log *log, struct partition *partition,
                                            struct conditional_batch *batch)
{
    struct local_commit *commit = calloc(1, sizeof *commit + batch->size_bytes);
    enum kafka_error error;

    if (commit == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    completion_init(&commit->ended);
    memcpy(commit->bytes, batch->bytes, batch->size_bytes);
    commit->job = (struct worker_job){.run = run_local_commit, .ordering_key = (uintptr_t)log};
    commit->log = log;
    commit->size_bytes = batch->size_bytes;
    commit->local = (struct local_produce){.partition = partition_ref(partition),
                                           .timeout_ms = COMMIT_MS,
                                           .skips_replicas = !batch->is_replicated,
                                           .append = append_local_commit,
                                           .done = end_local_commit};
    workers_submit(log->api->workers, &commit->job);
    if (!completion_wait_or_abandon(&commit->ended, schema_stall_deadline_us(log->api), commit))
        return KAFKA_REQUEST_TIMED_OUT;
    error = commit->error;
    batch->found_end = commit->found_end;
    free(commit);
    return error;
}

static enum kafka_error commit_schemas_here(struct schema_log *log, struct conditional_batch *batch)
{
    struct partition *partition;
    enum kafka_error error;

    if (partition_table_find_by_id(log->api->partition_table, &batch->leader->topic_id, 0, &partition) !=
        PST_OK)
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    error = partition_check_write(partition, batch->is_replicated);
    if (error == KAFKA_NONE && partition_is_stalled(partition))
        error = KAFKA_KAFKA_STORAGE_ERROR;
    if (error == KAFKA_NONE)
        error = commit_to_partition(log, partition, batch);
    partition_unref(partition);
    return error;
}

static enum kafka_error commit_schemas_elsewhere(const struct api_env *api, struct conditional_batch *batch)
{
    struct single_produce request;
    const produce_result *result;
    struct produce_response response = {0};
    struct arena *arena = arena_new(SLICE_BYTES);
    const struct broker_client node = {.api = api, .arena = arena, .timeout_ms = COMMIT_MS + PEER_CALL_MS};
    enum kafka_error error = KAFKA_NETWORK_EXCEPTION;

    if (arena == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    single_produce_init(&request, STR_LITERAL(SCHEMAS_TOPIC), 0,
                        str_of_bytes(batch->bytes, batch->size_bytes), COMMIT_MS);
    request.topic.topic_id = batch->leader->topic_id;
    if (!batch->is_replicated)
        request.body.acks = 1;
    if (send_to_broker(&node, batch->leader->broker_id, API_PRODUCE, PRODUCE_VERSION, &request.body,
                       &response) == PST_OK &&
        (result = single_produce_result(&response)) != NULL) {
        error = result->error_code;
        batch->found_end = result->base_offset;
    }
    arena_free(arena);
    return error;
}

static enum kafka_error commit_schemas_at(struct schema_log *log, const struct schema_leader *leader,
                                          int64_t end, struct schema_records *records)
{
    struct conditional_batch batch = {.leader = leader, .is_replicated = end != NEVER_OFFSET};
    struct str bytes;
    enum kafka_error error;

    if (records->status != PST_OK || record_batch_builder_finish(records->builder, &bytes) != PST_OK)
        return records->status == PST_FULL ? KAFKA_MESSAGE_TOO_LARGE : KAFKA_UNKNOWN_SERVER_ERROR;
    batch.bytes = (uint8_t *)(uintptr_t)bytes.at;
    batch.size_bytes = (uint32_t)bytes.length;
    record_batch_set_offsets(batch.bytes, end + 1, leader->epoch);
    error = leads_schemas_here(log->api, leader) ? commit_schemas_here(log, &batch)
                                                 : commit_schemas_elsewhere(log->api, &batch);
    return error == KAFKA_NONE && batch.found_end != end ? KAFKA_OFFSET_OUT_OF_RANGE : error;
}

enum kafka_error schema_log_append(struct schema_log *log, const struct schema_state *state,
                                   struct schema_records *records)
{
    return commit_schemas_at(log, &state->leader, state->end_offset, records);
}

/* A leader without followers shows records before it has synced them. A client that learned an id from such a
 * record could see it go to another schema after a power loss. */
static enum kafka_error sync_schema_log(struct schema_log *log, const struct schema_state *state)
{
    struct schema_records records;
    enum kafka_error error;

    schema_records_init(&records, clock_wall_ms(log->api->clock));
    schema_records_put_last_id(&records, state->last_id);
    error = commit_schemas_at(log, &state->leader, NEVER_OFFSET, &records);
    schema_records_free(&records);
    /* a leader that knows no conditions takes none of our changes either */
    return error == KAFKA_OFFSET_OUT_OF_RANGE || error == KAFKA_INVALID_RECORD ? KAFKA_NONE : error;
}

/* ---- reading ---- */

static enum kafka_error find_schema_range_here(const struct api_env *api, struct schema_log_range *range)
{
    struct partition *partition;
    struct log_offsets offsets;
    enum pst_status status;

    if (partition_table_find_by_id(api->partition_table, &range->leader.topic_id, 0, &partition) != PST_OK)
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    range->leader.epoch = partition_leader_epoch(partition);
    status = partition_leader_offsets(partition, &offsets);
    partition_unref(partition);
    if (status != PST_OK)
        return status == PST_AGAIN ? KAFKA_LEADER_NOT_AVAILABLE : KAFKA_KAFKA_STORAGE_ERROR;
    range->start = offsets.start;
    range->end = offsets.last_stable;
    return KAFKA_NONE;
}

static enum kafka_error find_schema_range_elsewhere(const struct api_env *api, struct schema_log_range *range)
{
    struct leader_offsets offsets;

    range->start = -1;
    range->end = -1;
    leader_offsets_begin(&offsets, api, NULL);
    offsets.reads_committed = true;
    leader_offsets_want(&offsets, STR_LITERAL(SCHEMAS_TOPIC), 0, TIME_EARLIEST, &range->start);
    leader_offsets_want(&offsets, STR_LITERAL(SCHEMAS_TOPIC), 0, TIME_LATEST, &range->end);
    leader_offsets_end(&offsets);
    return range->start < 0 || range->end < range->start ? KAFKA_LEADER_NOT_AVAILABLE : KAFKA_NONE;
}

enum kafka_error schema_log_find_range(const struct schema_log *log, struct schema_log_range *ret)
{
    const struct api_env *api = log->api;
    const struct metadata_image *image = metadata_acquire(api->metadata);
    const struct metadata_topic *topic = metadata_topic_find(image, STR_LITERAL(SCHEMAS_TOPIC));

    *ret = (struct schema_log_range){0};
    if (topic != NULL && topic->partition_count > 0) {
        ret->leader.topic_id = topic->id;
        ret->leader.broker_id = in_cluster(api->peers) ? topic->partitions[0]->leader : api->node_id;
        ret->leader.epoch = topic->partitions[0]->leader_epoch;
    }
    metadata_release(image);
    if (uuid_is_zero(&ret->leader.topic_id))
        return KAFKA_NONE;
    return leads_schemas_here(api, &ret->leader) ? find_schema_range_here(api, ret)
                                                 : find_schema_range_elsewhere(api, ret);
}

static enum pst_status replay_schema_slice(struct batch_reader *reader, struct schema_state *state,
                                           int64_t *count)
{
    struct arena *scratch = arena_new(INT32_MAX);
    enum pst_status status = scratch == NULL ? PST_NOMEM : PST_OK;

    while (status == PST_OK && (status = batch_reader_committed_record(reader)) == PST_OK) {
        const char *problem;

        status = schema_replay(state, &reader->record, scratch, &problem);
        if (status == PST_INVALID) {
            LOG_WARN("registry.skipped", "offset=%" PRId64 " reason=\"%s\"", reader->record.offset, problem);
            status = PST_OK;
        }
        reader->offset = reader->record.offset + 1;
        ++*count;
        arena_clear(scratch);
    }
    arena_free(scratch);
    return status == PST_EOF ? PST_OK : status;
}

/* A log ends with a gap once an operator has given up its last batch. Only the leader can tell, because a
 * Fetch response is also empty under a quota or from a stalled disk. */
static bool is_in_final_gap(const struct batch_reader *reader)
{
    const struct log_fetch *fetch = &reader->read.fetch;

    return reader->partition != NULL && fetch->slice.length_bytes == 0 &&
           fetch->end_offset >= reader->end_offset;
}

static enum pst_status replay_schema_slices(const struct api_env *api, struct batch_reader *reader,
                                            struct schema_state *state, int64_t *count)
{
    const struct leader_fetch fetch = {.topic = STR_LITERAL(SCHEMAS_TOPIC), .length_max = SLICE_BYTES};
    enum pst_status status = PST_OK;

    while (status == PST_OK && reader->offset < reader->end_offset) {
        int64_t before = reader->offset;

        status = reader->partition != NULL ? batch_reader_open(reader, SLICE_BYTES)
                                           : leader_fetch(api, &fetch, reader);
        if (status == PST_OK && is_in_final_gap(reader))
            break;
        if (status == PST_OK)
            status = replay_schema_slice(reader, state, count);
        if (status == PST_OK &&
            reader->offset == before) /* compaction keeps the last batch, so it must come */
            status = PST_AGAIN;
    }
    return status;
}

enum kafka_error schema_log_replay(struct schema_log *log, struct schema_state *state, int64_t end,
                                   int64_t *ret_count)
{
    struct batch_reader reader = BATCH_READER(.view = VIEW_LAST_STABLE, .shows_expired = true,
                                              .may_block = true, .offset = state->end_offset);
    enum pst_status status = PST_OK;

    *ret_count = 0;
    if (state->end_offset == end)
        return KAFKA_NONE;
    reader.end_offset = end;
    if (leads_schemas_here(log->api, &state->leader))
        status = partition_table_find_by_id(log->api->partition_table, &state->leader.topic_id, 0,
                                            &reader.partition);
    if (status == PST_OK)
        status = replay_schema_slices(log->api, &reader, state, ret_count);
    batch_reader_free(&reader);
    partition_unref(reader.partition);
    state->end_offset = end;
    if (status == PST_OK)
        return sync_schema_log(log, state);
    LOG_WARN("registry.unreadable", "offset=%" PRId64 " reason=\"%s\"", reader.offset,
             pst_status_text(status));
    if (status == PST_CORRUPT || status == PST_IO)
        return KAFKA_KAFKA_STORAGE_ERROR;
    return status == PST_NOMEM || status == PST_FULL ? KAFKA_UNKNOWN_SERVER_ERROR
                                                     : KAFKA_LEADER_NOT_AVAILABLE;
}
