/* Each batch of copies has the source offset of its last record in its producer epoch and sequence number.
 * The target's producer state is therefore the progress, and cannot differ from the target's records
 * (README.md). */
#include "broker/relay/copy.h"

#include "broker/log/files/log_dir.h"
#include "broker/metadata/extra_configs.h"
#include "broker/metadata/metadata.h"
#include "broker/partition/registry.h"
#include "broker/relay/outgoing.h"
#include "broker/relay/problems.h"
#include "broker/relay/remote_read.h"
#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>

#define SEQUENCE_BITS 31
#define POLL_MS_MAX   100 /* between requests to another broker that has no new records */

struct topic_copy {
    struct relay_task task;
    bool is_open;
    int64_t offset;    /* the next one of the source */
    int64_t oldest_ms; /* older records are not copied */
    char source[250];
    bool is_reading; /* `remote` has been started, and its result is not used yet */
    int64_t poll_ms;
    struct remote_read remote;
};

/* The batch that one step builds. */
struct copied_batch {
    struct topic_copy *copy;
    struct str filter;
    bool needs_keys;
    int64_t last_offset; /* of its last record, in the source */
};

static void free_topic_copy(struct relay_task *task)
{
    relay_chunk_free(&CONTAINER_OF(task, struct topic_copy, task)->remote.chunk);
}

static int64_t copy_producer_id(const struct relay_route *route)
{
    uint64_t number = load_be64(route->other_id.bytes + 8) + (uint64_t)route->other_partition;

    return PRODUCER_IDS_PERMANENT | (int64_t)(number & PRODUCER_ID_OWN_MASK);
}

static bool open_topic_copy(struct topic_copy *copy, struct log *log)
{
    struct log_config config = log_config_of(log);
    struct log_producer *producers;
    unsigned count;

    if (log_producers(log, &producers, &count) != PST_OK)
        return false;
    relay_chunk_init(&copy->remote.chunk);
    for (unsigned i = 0; i < count; i++) {
        if (producers[i].producer_id == copy_producer_id(&copy->task.route) &&
            producers[i].producer_epoch >= 0)
            copy->offset =
                ((int64_t)producers[i].producer_epoch << SEQUENCE_BITS) + producers[i].last_sequence + 1;
    }
    free(producers);
    copy->oldest_ms = INT64_MIN;
    /* A replica that was added after all copies had expired does not know the producer. */
    if (copy->offset == 0 && log_offsets(log).start > 0 && config.delete_expired && config.retention_ms >= 0)
        copy->oldest_ms = clock_wall_ms(copy->task.context->env.clock) - config.retention_ms;
    copy->is_open = true;
    return true;
}

/* ---- writing ---- */

static enum pst_status copy_if_matching(void *arg, const struct relay_record *found)
{
    struct copied_batch *batch = arg;
    const struct relay_task *task = &batch->copy->task;
    const struct record *record = &found->record;
    struct relay_origin origin = {str_of(batch->copy->source), task->route.other_partition};
    enum pst_status status;

    if (!extra_filter_matches(batch->filter, record->raw_headers) ||
        record->timestamp_ms < batch->copy->oldest_ms || (batch->needs_keys && str_is_null(record->key)))
        return PST_OK;
    if (batch->last_offset >= 0 && batch->last_offset >> SEQUENCE_BITS != record->offset >> SEQUENCE_BITS)
        return PST_FULL;
    status = relay_add_record(task->context->builder, &origin, record, false);
    if (status == PST_OK)
        batch->last_offset = record->offset;
    return status;
}

/* Returns NULL, or the problem. */
static const char *append_copied_batch(const struct copied_batch *batch, struct log *log,
                                       bool has_append_time)
{
    struct relay_task *task = &batch->copy->task;
    struct record_batch_builder *builder = task->context->builder;
    int32_t count = record_batch_builder_count(builder);
    int64_t base_offset;
    struct str bytes;
    int16_t error;

    record_batch_builder_set_producer(builder, copy_producer_id(&task->route),
                                      (int16_t)(batch->last_offset >> SEQUENCE_BITS),
                                      (int32_t)(batch->last_offset & INT32_MAX) - (count - 1));
    if (record_batch_builder_finish(builder, &bytes) != PST_OK)
        return relay_read_problem(PST_NOMEM);
    if (has_append_time)
        record_batch_set_append_time((void *)(uintptr_t)bytes.at, bytes.length,
                                     clock_wall_ms(task->context->env.clock));
    /* The log lets the broker's own batches use its reserved space, which is not meant for copies. */
    error = log_dir_is_full(log_dir_of(log)) ? KAFKA_KAFKA_STORAGE_ERROR
                                             : relay_task_append(task, bytes, &base_offset);
    if (error != KAFKA_NONE)
        return relay_target_problem(error);
    atomic_fetch_add(&task->moved, count);
    return NULL;
}

/* Returns TASK_NEVER if the chunk had nothing new. */
static int64_t copy_chunk(struct topic_copy *copy, struct log *log, struct relay_chunk *chunk,
                          int64_t last_stable)
{
    struct relay_task *task = &copy->task;
    const struct metadata_image *image = metadata_acquire(task->context->env.metadata);
    struct str target = partition_topic(task->own.partition);
    struct log_config config = log_config_of(log);
    struct copied_batch batch = {copy, extra_config_text(image, EXTRA_TOPIC_COPY_FILTER, target),
                                 config.compact, -1};
    struct record_batch_settings settings = {.codec = config.compression_codec == LOG_COMPRESSION_PRODUCER
                                                          ? COMPRESS_NONE
                                                          : (enum compress_codec)config.compression_codec,
                                             .compress_level = config.compression_level,
                                             .size_max = config.max_message_bytes < OUTGOING_BYTES
                                                             ? (size_t)config.max_message_bytes
                                                             : OUTGOING_BYTES};
    const char *problem = NULL;
    int64_t offset = copy->offset;
    enum pst_status status = PST_OK;
    bool has_moved;

    record_batch_builder_reset(task->context->builder, &settings);
    /* The filter may have been removed together with the source, and the task is then about to end. */
    if (str_equal_text(extra_config_text(image, EXTRA_TOPIC_COPY_OF, target), copy->source))
        status = relay_chunk_walk(chunk, &offset, copy_if_matching, &batch);
    metadata_release(image);
    if (status != PST_OK && status != PST_FULL && offset == copy->offset)
        problem = relay_read_problem(status);
    else if (batch.last_offset >= 0)
        problem = append_copied_batch(&batch, log, config.log_append_time);
    has_moved = problem == NULL && offset > copy->offset;
    if (has_moved)
        copy->offset = offset;
    atomic_store(&task->waiting, last_stable > copy->offset ? last_stable - copy->offset : 0);
    if (problem != NULL)
        return relay_task_retry(task, problem);
    relay_task_report(task, NULL);
    return has_moved ? TASK_NOW : TASK_NEVER;
}

/* ---- reading ---- */

static int64_t skip_deleted_source(struct topic_copy *copy, int64_t log_start)
{
    if (log_start <= copy->offset)
        return relay_task_retry(&copy->task, relay_source_problem(KAFKA_OFFSET_OUT_OF_RANGE));
    copy->offset = log_start;
    return TASK_NOW;
}

static int64_t copy_local_source(struct topic_copy *copy, struct log *log)
{
    struct relay_task *task = &copy->task;
    struct partition_read read = {
        .view = VIEW_LAST_STABLE,
        .fetch = {.offset = copy->offset, .length_max = CHUNK_BYTES, .first_whole = true}};
    enum pst_status status = partition_read(task->source.partition, &read);

    if (status == PST_AGAIN) {
        partition_warm(task->source.partition, copy->offset, VIEW_LAST_STABLE);
        status = partition_read(task->source.partition, &read);
    }
    if (status == PST_AGAIN)
        return 1;
    if (status == PST_OUT_OF_RANGE)
        return skip_deleted_source(copy, read.offsets.start);
    if (status == PST_OK)
        status = relay_chunk_take(&task->context->chunk, &read.fetch);
    if (status != PST_OK)
        return relay_task_retry(task, relay_read_problem(status));
    return copy_chunk(copy, log, &task->context->chunk, read.offsets.last_stable);
}

static void end_copy_read(struct remote_read *read, int16_t error)
{
    relay_task_complete(&CONTAINER_OF(read, struct topic_copy, remote)->task, error);
}

static int64_t copy_remote_records(struct topic_copy *copy, struct log *log)
{
    int16_t error = copy->task.error;
    int64_t wait_ms;

    copy->is_reading = false;
    if (error == KAFKA_OFFSET_OUT_OF_RANGE)
        return skip_deleted_source(copy, copy->remote.log_start);
    if (error != KAFKA_NONE)
        return relay_task_retry(&copy->task, relay_source_problem(error));
    wait_ms = copy_chunk(copy, log, &copy->remote.chunk, copy->remote.last_stable);
    relay_chunk_free(&copy->remote.chunk);
    copy->poll_ms = wait_ms != TASK_NEVER             ? 0
                    : 2 * copy->poll_ms < POLL_MS_MAX ? 2 * copy->poll_ms + 1
                                                      : POLL_MS_MAX;
    return wait_ms != TASK_NEVER ? wait_ms : copy->poll_ms;
}

/* Returns the source partition's leader, and notes the topic's name. */
static int32_t find_copy_source(struct topic_copy *copy)
{
    const struct internal_producer *env = &copy->task.context->env;
    const struct metadata_image *image = metadata_acquire(env->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &copy->task.route.other_id);
    int32_t leader = METADATA_NO_LEADER;

    if (topic != NULL) {
        snprintf(copy->source, sizeof copy->source, "%s", topic->name);
        leader =
            env->peers == NULL ? env->node_id : topic->partitions[copy->task.route.other_partition]->leader;
    }
    metadata_release(image);
    return leader;
}

static int64_t step_topic_copy(struct relay_task *task, struct log *log)
{
    struct topic_copy *copy = CONTAINER_OF(task, struct topic_copy, task);
    const struct internal_producer *env = &task->context->env;
    struct partition *source;
    int32_t leader;

    if (copy->is_reading)
        return copy_remote_records(copy, log);
    if (task->route.is_cyclic || uuid_is_zero(&task->route.other_id)) {
        relay_task_report(task, task->route.is_cyclic ? relay_cycle_problem
                                                      : relay_source_problem(KAFKA_UNKNOWN_TOPIC_ID));
        return TASK_NEVER;
    }
    if (!copy->is_open && !open_topic_copy(copy, log))
        return relay_task_retry(task, relay_read_problem(PST_NOMEM));
    if (task->source.partition != NULL && partition_is_led(task->source.partition))
        return copy_local_source(copy, log);
    relay_watch_set(&task->source, NULL);
    leader = find_copy_source(copy);
    if (leader == env->node_id && registry_find_by_id(env->registry, &task->route.other_id,
                                                      task->route.other_partition, &source) == PST_OK) {
        relay_watch_set(&task->source, source);
        if (partition_is_led(source))
            return TASK_NOW;
    }
    if (leader == env->node_id || leader == METADATA_NO_LEADER)
        return relay_task_retry(task, relay_source_problem(KAFKA_LEADER_NOT_AVAILABLE));
    copy->remote = (struct remote_read){.peers = env->peers,
                                        .leader = leader,
                                        .topic_id = task->route.other_id,
                                        .topic = str_of(copy->source),
                                        .partition = task->route.other_partition,
                                        .offset = copy->offset,
                                        .done = end_copy_read,
                                        .chunk = copy->remote.chunk};
    copy->is_reading = true;
    relay_task_begin(task);
    remote_read_start(&copy->remote);
    return TASK_NEVER;
}

const struct relay_task_kind relay_copy_kind = {
    .size_bytes = sizeof(struct topic_copy), .step = step_topic_copy, .free = free_topic_copy};
