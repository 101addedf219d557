/* Each batch of copies has the source position of its last record in its producer fields. The target's
 * producer state is therefore the progress, and cannot differ from the target's records (README.md). */
#include "broker/relay/copy.h"

#include "broker/log/files/log_dir.h"
#include "broker/metadata/extra_configs.h"
#include "broker/metadata/metadata.h"
#include "broker/partition/registry.h"
#include "broker/relay/copy_position.h"
#include "broker/relay/outgoing.h"
#include "broker/relay/problems.h"
#include "broker/relay/remote_read.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdio.h>

#define POLL_MS_MAX 100 /* between requests to another broker that has no new records */

struct topic_copy {
    struct relay_task task;
    bool is_open;
    int32_t source_epoch; /* the leader epoch in which the source is read */
    int32_t epoch_max;    /* the source has none of the records that were copied from later epochs */
    int32_t last_epoch;   /* of the record before `offset`; source_epoch once a read has found it there */
    int64_t offset;       /* the next one of the source */
    int64_t oldest_ms;    /* older records are not copied */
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
    struct copy_position last;
};

static void free_topic_copy(struct relay_task *task)
{
    relay_chunk_free(&CONTAINER_OF(task, struct topic_copy, task)->remote.chunk);
}

static struct copy_source source_of_copy(const struct topic_copy *copy)
{
    return (struct copy_source){copy->task.route.other_id, copy->task.route.other_partition};
}

/* ---- the position ---- */

/* Continues after the last copy from a leader epoch up to epoch_max. Returns NULL, or the problem. */
static const char *load_copy_position(struct topic_copy *copy, struct log *log)
{
    struct copy_source source = source_of_copy(copy);
    struct log_config config = log_config_of(log);
    struct copy_position last;

    if (copy_position_read(log, &source, copy->epoch_max, &last) != PST_OK)
        return relay_read_problem(PST_NOMEM);
    /* This broker's metadata is behind, and the leader that it names would seem to have lost the record. */
    if (last.leader_epoch > copy->source_epoch)
        return relay_epoch_problem;
    copy->offset = last.offset + 1;
    copy->last_epoch = last.leader_epoch < 0 ? copy->source_epoch : last.leader_epoch;
    copy->oldest_ms = INT64_MIN;
    /* A replica that was added after all copies had expired does not know the producer. */
    if (copy->offset == 0 && copy->epoch_max == INT32_MAX && log_offsets(log).start > 0 &&
        config.delete_expired && config.retention_ms >= 0)
        copy->oldest_ms = clock_wall_ms(copy->task.context->env.clock) - config.retention_ms;
    return NULL;
}

/* A new leader of the source may have other records at the offsets that were read. Returns NULL, or the
 * problem. */
static const char *open_topic_copy(struct topic_copy *copy, struct log *log, int32_t source_epoch)
{
    const char *problem;

    if (copy->is_open && copy->source_epoch == source_epoch)
        return NULL;
    copy->source_epoch = source_epoch;
    copy->epoch_max = INT32_MAX;
    problem = load_copy_position(copy, log);
    copy->is_open = problem == NULL;
    return problem;
}

/* The source does not have the last record that was copied: its latest epoch up to that record's ends at
 * `end_offset`. The next read checks the new position. */
static int64_t rewind_topic_copy(struct topic_copy *copy, struct log *log, int32_t epoch, int64_t end_offset)
{
    const struct partition *own = copy->task.own.partition;
    int64_t before = copy->offset;
    const char *problem;

    copy->epoch_max = epoch < copy->epoch_max ? epoch : copy->epoch_max;
    problem = load_copy_position(copy, log);
    copy->is_open = problem == NULL;
    if (problem != NULL)
        return relay_task_retry(&copy->task, problem);
    copy->offset = end_offset < copy->offset ? end_offset : copy->offset;
    LOG_WARN("relay.rewound",
             "topic=%s partition=%d source=%s source_partition=%d from=%" PRId64 " to=%" PRId64
             " reason=\"the source has lost records that were copied\" effect=\"their copies stay, and the "
             "new records at these offsets are copied too\"",
             own->topic, own->index, copy->source, copy->task.route.other_partition, before, copy->offset);
    return TASK_NOW;
}

/* ---- writing ---- */

static enum pst_status copy_if_matching(void *arg, const struct relay_record *found)
{
    struct copied_batch *batch = arg;
    const struct relay_task *task = &batch->copy->task;
    const struct record *record = &found->record;
    struct relay_origin origin = {str_of(batch->copy->source), task->route.other_partition};
    struct copy_position position = {found->leader_epoch, record->offset};
    enum pst_status status;

    if (!extra_filter_matches(batch->filter, record->raw_headers) ||
        record->timestamp_ms < batch->copy->oldest_ms || (batch->needs_keys && str_is_null(record->key)))
        return PST_OK;
    if (batch->last.offset >= 0 && !copy_positions_share_batch(batch->last, position))
        return PST_FULL;
    status = relay_add_record(task->context->builder, &origin, record, false);
    if (status == PST_OK)
        batch->last = position;
    return status;
}

/* Returns NULL, or the problem. */
static const char *append_copied_batch(const struct copied_batch *batch, struct log *log,
                                       bool has_append_time)
{
    struct relay_task *task = &batch->copy->task;
    struct record_batch_builder *builder = task->context->builder;
    int32_t count = record_batch_builder_count(builder);
    struct copy_source source = source_of_copy(batch->copy);
    int64_t base_offset;
    struct str bytes;
    int16_t error;

    copy_position_write(builder, &source, batch->last);
    if (record_batch_builder_finish(builder, &bytes) != PST_OK)
        return relay_read_problem(PST_NOMEM);
    if (has_append_time)
        record_batch_set_append_time((void *)(uintptr_t)bytes.at, bytes.length,
                                     clock_wall_ms(task->context->env.clock));
    /* The log lets the broker's own batches use its reserved space, which is not meant for copies. */
    error = !log_dir_has_room(log_dir_of(log), LOG_CLAIM_CLIENT)
                ? KAFKA_KAFKA_STORAGE_ERROR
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
    struct copied_batch batch = {
        copy, extra_config_text(image, EXTRA_TOPIC_COPY_FILTER, target), config.compact, {-1, -1}};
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

    copy->last_epoch = copy->source_epoch;
    record_batch_builder_reset(task->context->builder, &settings);
    /* The route may be older than the image, whose filter may be invalid or gone with the source. */
    if (str_equal_text(extra_config_text(image, EXTRA_TOPIC_COPY_OF, target), copy->source) &&
        !extra_config_is_unusable(image, EXTRA_TOPIC_COPY_FILTER, target))
        status = relay_chunk_walk(chunk, &offset, copy_if_matching, &batch);
    metadata_release(image);
    if (status != PST_OK && status != PST_FULL && offset == copy->offset)
        problem = relay_read_problem(status);
    else if (batch.last.offset >= 0)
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
    copy->last_epoch = copy->source_epoch;
    return TASK_NOW;
}

/* Makes the check of a Fetch request with a last fetched epoch. */
static bool has_local_source_diverged(const struct topic_copy *copy, int32_t *ret_epoch,
                                      int64_t *ret_end_offset)
{
    unsigned pin;
    struct log *source = partition_pin_log(copy->task.source.partition, &pin);

    if (source == NULL)
        return false; /* the read fails */
    log_epoch_end(source, copy->last_epoch, copy->source_epoch, ret_epoch, ret_end_offset);
    partition_unpin_log(copy->task.source.partition, pin);
    return *ret_epoch != copy->last_epoch || *ret_end_offset < copy->offset;
}

static enum pst_status read_local_source(struct topic_copy *copy, struct partition_read *read)
{
    struct partition *source = copy->task.source.partition;
    enum pst_status status;

    *read = (struct partition_read){
        .view = VIEW_LAST_STABLE,
        .fetch = {.offset = copy->offset, .length_max = CHUNK_BYTES, .first_whole = true}};
    status = partition_read(source, read);
    if (status == PST_AGAIN) {
        partition_warm(source, copy->offset, VIEW_LAST_STABLE);
        status = partition_read(source, read);
    }
    return status == PST_OK ? relay_chunk_take(&copy->task.context->chunk, &read->fetch) : status;
}

static int64_t copy_local_source(struct topic_copy *copy, struct log *log)
{
    struct relay_task *task = &copy->task;
    const char *problem = open_topic_copy(copy, log, partition_leader_epoch(task->source.partition));
    struct partition_read read;
    enum pst_status status;
    int64_t end_offset = -1;
    int32_t epoch = -1;
    bool has_diverged;

    if (problem != NULL)
        return relay_task_retry(task, problem);
    has_diverged = has_local_source_diverged(copy, &epoch, &end_offset);
    status = read_local_source(copy, &read);
    /* The log of a follower may have been truncated meanwhile. */
    if (status == PST_AGAIN ||
        partition_check_leader(task->source.partition, copy->source_epoch) != KAFKA_NONE)
        return 1;
    if (has_diverged)
        return rewind_topic_copy(copy, log, epoch, end_offset);
    if (status == PST_OUT_OF_RANGE)
        return skip_deleted_source(copy, read.offsets.start);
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
    if (copy->remote.diverging_epoch >= 0)
        return rewind_topic_copy(copy, log, copy->remote.diverging_epoch, copy->remote.diverging_end_offset);
    wait_ms = copy_chunk(copy, log, &copy->remote.chunk, copy->remote.last_stable);
    relay_chunk_free(&copy->remote.chunk);
    copy->poll_ms = wait_ms != TASK_NEVER             ? 0
                    : 2 * copy->poll_ms < POLL_MS_MAX ? 2 * copy->poll_ms + 1
                                                      : POLL_MS_MAX;
    return wait_ms != TASK_NEVER ? wait_ms : copy->poll_ms;
}

/* Returns the source partition's leader, and notes the topic's name. */
static int32_t find_copy_source(struct topic_copy *copy, int32_t *ret_epoch)
{
    const struct internal_producer *env = &copy->task.context->env;
    const struct metadata_image *image = metadata_acquire(env->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &copy->task.route.other_id);
    int32_t leader = METADATA_NO_LEADER;

    if (topic != NULL) {
        const struct metadata_partition *partition = topic->partitions[copy->task.route.other_partition];

        snprintf(copy->source, sizeof copy->source, "%s", topic->name);
        leader = env->peers == NULL ? env->node_id : partition->leader;
        *ret_epoch = partition->leader_epoch;
    }
    metadata_release(image);
    return leader;
}

static int64_t step_topic_copy(struct relay_task *task, struct log *log)
{
    struct topic_copy *copy = CONTAINER_OF(task, struct topic_copy, task);
    const struct internal_producer *env = &task->context->env;
    const char *problem = task->route.problem;
    struct partition *source;
    int32_t leader_epoch = -1;
    int32_t leader;

    if (copy->is_reading)
        return copy_remote_records(copy, log);
    if (problem != NULL) {
        atomic_store(&task->waiting, -1);
        relay_task_report(task, problem);
        return TASK_NEVER;
    }
    if (task->source.partition != NULL && partition_is_led(task->source.partition))
        return copy_local_source(copy, log);
    relay_watch_set(&task->source, NULL);
    leader = find_copy_source(copy, &leader_epoch);
    if (leader == env->node_id && registry_find_by_id(env->registry, &task->route.other_id,
                                                      task->route.other_partition, &source) == PST_OK) {
        relay_watch_set(&task->source, source);
        if (partition_is_led(source))
            return TASK_NOW;
    }
    if (leader == env->node_id || leader == METADATA_NO_LEADER)
        return relay_task_retry(task, relay_source_problem(KAFKA_LEADER_NOT_AVAILABLE));
    problem = open_topic_copy(copy, log, leader_epoch);
    if (problem != NULL)
        return relay_task_retry(task, problem);
    relay_chunk_free(&copy->remote.chunk);
    copy->remote = (struct remote_read){.peers = env->peers,
                                        .leader = leader,
                                        .topic_id = task->route.other_id,
                                        .topic = str_of(copy->source),
                                        .partition = task->route.other_partition,
                                        .offset = copy->offset,
                                        .leader_epoch = leader_epoch,
                                        .last_epoch = copy->last_epoch,
                                        .done = end_copy_read,
                                        .chunk = copy->remote.chunk};
    copy->is_reading = true;
    relay_task_begin(task);
    remote_read_start(&copy->remote);
    return TASK_NEVER;
}

const struct relay_task_kind relay_copy_kind = {
    .size_bytes = sizeof(struct topic_copy), .step = step_topic_copy, .free = free_topic_copy};
