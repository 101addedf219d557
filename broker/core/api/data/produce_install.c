#include "broker/core/api/data/produce_install.h"

#include "broker/core/api/data/produce_pause.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/metadata/image/clock_epoch.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/append_error.h"
#include "broker/core/partition/partition_end.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_tier.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/user_memory.h"
#include "common/minmax.h"
#include "protocol/record_stream.h"

#include "msg/produce.h"

/* A filtered topic cannot store a higher position (copy_position.c), and sums of offsets must
 * not overflow. */
#define INSTALLED_OFFSET_MAX ((INT64_C(1) << 46) - 1)
/* Each batch may begin a segment, and the log closes files and waits for seals only between two appends. */
#define BATCHES_PER_APPEND   16
#define SPARED_BYTES_MAX     (INT64_C(4) << 30)
/* Each restore takes the epochs a million ahead of the clock. A user must not be able to use them all up. */
#define EPOCH_LEAD_MAX       100000000

struct installation {
    struct call *call;
    struct produce_request_install wanted;
    int32_t timeout_ms;
    struct partition *partition; /* referenced */
    uint8_t *bytes;              /* a copy of the batches */
    size_t checked_bytes;
    size_t appended_bytes;
    bool lacks_space;
    int64_t pause_us; /* as in struct produce */
    enum kafka_error error;
    struct pending_ack ack;
    enum kafka_error ack_error;
    struct metadata_leader_epoch epoch;
    struct metadata_op op;
};

/* Thread: the call's loop. */
static void respond_to_installation(struct call *call)
{
    const struct installation *install = call->state;
    struct produce_response_topic_produce_response topic = {.topic_id = install->wanted.topic_id};
    struct produce_response_partition_produce_response part;

    CALL_RESPONSE(produce_response, response);
    message_init(&produce_response_partition_produce_response_schema, &part);
    part.index = install->wanted.partition;
    part.error_code = install->error;
    if (install->lacks_space)
        part.error_message = STR_LITERAL(LOG_DIR_FULL_TEXT);
    part.base_offset = install->error == KAFKA_NONE ? install->ack.end_offset : -1;
    topic.partition_responses = &part;
    topic.partition_responses_count = response.responses_count = 1;
    response.responses = &topic;
    if (call->throttle.client != NULL)
        throttle_use(&call->throttle, QUOTA_PRODUCE, (int64_t)call->request_bytes);
    produce_slow_down(call, install->pause_us);
    call_respond(call, &response);
}

static void end_installation(struct installation *install, enum kafka_error error)
{
    struct call *call = install->call;

    install->error = error;
    partition_unref(install->partition);
    user_memory_count_requests(call->principal, -(int64_t)call->request_bytes);
    call_on_loop(call, respond_to_installation);
}

static void installed_epoch_raised(struct metadata_op *op)
{
    end_installation(CONTAINER_OF(op, struct installation, op), op->error);
}

/* Thread: control. */
static void raise_installed_epoch(struct call *call)
{
    struct installation *install = call->state;
    int64_t of_clock = metadata_clock_epoch(0, clock_wall_ms(call->env->clock));

    install->epoch = (struct metadata_leader_epoch){
        .topic_id = install->wanted.topic_id,
        .partition = install->wanted.partition,
        .leader_epoch =
            (int32_t)clamp_i64(install->wanted.leader_epoch, of_clock, of_clock + EPOCH_LEAD_MAX)};
    install->op.done = installed_epoch_raised;
    metadata_raise_leader_epochs(call->env->metadata, &install->epoch, 1, &install->op);
}

static void raise_installed_start(struct call *call)
{
    struct installation *install = call->state;
    int64_t start = min_i64(install->wanted.start_offset, install->ack.end_offset);
    enum kafka_error error = install->ack_error;
    struct log_offsets offsets = {0};

    if (error == KAFKA_NONE && !partition_offsets(install->partition, &offsets))
        error = KAFKA_KAFKA_STORAGE_ERROR;
    if (error == KAFKA_NONE && (offsets.last_stable < offsets.end || offsets.end > install->ack.end_offset))
        error = KAFKA_NOT_ENOUGH_REPLICAS; /* a marker is still to come, or has come meanwhile */
    if (error == KAFKA_NONE && start > offsets.start)
        error = error_of_status(partition_raise_start(install->partition, start, &start));
    if (error != KAFKA_NONE || install->wanted.leader_epoch <= 0) {
        end_installation(install, error);
        return;
    }
    partition_unref(install->partition); /* the control thread may be waiting to delete it */
    install->partition = NULL;
    call_on_control(call, raise_installed_epoch);
}

static void installed_ack_ended(struct pending_ack *ack, enum kafka_error error)
{
    struct installation *install = CONTAINER_OF(ack, struct installation, ack);

    install->ack_error = error;
    call_on_user_worker(install->call, raise_installed_start);
}

static bool has_installable_header(const struct record_batch_info *batch)
{
    if ((batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0 || batch->base_offset < 0 ||
        batch->last_offset_delta < 0 ||
        batch->base_offset > INSTALLED_OFFSET_MAX - batch->last_offset_delta || batch->record_count < 0)
        return false;
    if ((batch->attributes & RECORD_BATCH_CONTROL) != 0)
        return batch->producer_id == NO_PRODUCER_ID && batch->base_sequence == INSTALLED_SEQUENCE;
    return batch->producer_id == NO_PRODUCER_ID ||
           (batch->producer_id >= 0 && batch->producer_epoch >= 0 && batch->base_sequence >= 0);
}

/* Unlike a producer's batch, it may lack the records that compaction has removed. */
static enum kafka_error check_installed_batch(struct installation *install)
{
    const uint8_t *bytes = install->bytes + install->checked_bytes;
    size_t left = install->wanted.batches.length - install->checked_bytes;
    struct record_batch_info batch;
    struct record_stream records;
    struct record record;
    enum pst_status status;
    int64_t next_offset;

    if (record_batch_read_header(bytes, left, &batch) != PST_OK || batch.size_bytes > left ||
        !has_installable_header(&batch))
        return KAFKA_INVALID_RECORD;
    next_offset = batch.base_offset;
    record_stream_open_keys(&records, bytes, batch.size_bytes);
    records.first_offset = INT64_MIN;
    while ((status = record_stream_next(&records, &record)) == PST_OK && record.offset >= next_offset &&
           record.offset <= batch.last_offset && record.header_count <= PRODUCE_HEADERS_MAX)
        next_offset = record.offset + 1;
    record_stream_close(&records);
    install->checked_bytes += batch.size_bytes;
    if (status == PST_BUSY || status == PST_NOMEM)
        return error_of_append(APPEND_NOMEM);
    return status == PST_EOF ? KAFKA_NONE : KAFKA_INVALID_RECORD;
}

/* A tiered topic may be larger than the disk, and arrive faster than its segments leave. So it waits for them
 * before it takes the last quarter of the disk, which the other topics need. */
static bool must_await_tier(struct partition *partition)
{
    int64_t total_bytes, free_bytes;
    struct log_config config;
    struct log_summary log;

    if (!partition_log_config(partition, &config) || !config.is_tiered || !config.uploads ||
        !partition_summarize_log(partition, &log) || log.dir == NULL ||
        log_dir_space(log.dir, &total_bytes, &free_bytes) != PST_OK ||
        free_bytes >= min_i64(total_bytes / 4, SPARED_BYTES_MAX))
        return false;
    return partition_local_retention_end(partition, INT64_MAX) >= 0;
}

static enum kafka_error append_installed(struct installation *install)
{
    enum kafka_error error = partition_check_write(install->partition, true);
    size_t size_bytes = install->checked_bytes - install->appended_bytes;
    enum append_outcome outcome;
    struct log_summary log;
    struct log_offsets offsets;

    if (error != KAFKA_NONE)
        return error;
    if (partition_is_stalled(install->partition) || !partition_offsets(install->partition, &offsets))
        return KAFKA_KAFKA_STORAGE_ERROR;
    if (offsets.end < install->wanted.known_end_offset)
        return KAFKA_OFFSET_OUT_OF_RANGE;
    if (install->appended_bytes == 0 && install->checked_bytes > 0 && must_await_tier(install->partition))
        return KAFKA_THROTTLING_QUOTA_EXCEEDED;
    outcome = partition_install(install->partition, install->bytes + install->appended_bytes, size_bytes,
                                &install->ack);
    if (outcome == APPEND_OK && partition_summarize_log(install->partition, &log))
        install->pause_us += log_dir_pause_us(log.dir, DISK_PRODUCER, (int64_t)size_bytes);
    install->lacks_space = outcome == APPEND_NO_SPACE;
    install->appended_bytes = install->checked_bytes;
    install->wanted.known_end_offset = install->ack.end_offset; /* a new leader may cut the log meanwhile */
    return error_of_append(outcome);
}

/* Thread: a user worker. */
static void install_for_one_step(struct call *call)
{
    struct installation *install = call->state;
    enum kafka_error error = KAFKA_NONE;

    if (call->is_disconnected || user_workers_are_stopping(call->env->user_workers))
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    for (unsigned count = 1; error == KAFKA_NONE && install->checked_bytes < install->wanted.batches.length;
         count++) {
        bool is_step_over;

        error = check_installed_batch(install);
        if (error != KAFKA_NONE || install->checked_bytes == install->wanted.batches.length)
            break;
        is_step_over = call_step_is_over(call);
        if (is_step_over || count % BATCHES_PER_APPEND == 0)
            error = append_installed(install);
        if (is_step_over && error == KAFKA_NONE) {
            call_on_user_worker(call, install_for_one_step);
            return;
        }
    }
    if (error == KAFKA_NONE)
        error = append_installed(install);
    if (error != KAFKA_NONE) {
        end_installation(install, error);
        return;
    }
    install->ack.deadline_us = clock_monotonic_us(call->env->clock) + (int64_t)install->timeout_ms * 1000;
    install->ack.done = installed_ack_ended;
    if (pending_ack_must_wait(&install->ack))
        partition_await_ack(install->partition, &install->ack);
    else
        raise_installed_start(call);
}

void produce_install(struct call *call)
{
    const struct produce_request *request = call->request;
    const struct produce_request_install *wanted = &request->install;
    struct installation *install = arena_alloc(call->arena, sizeof *install);
    uint8_t *bytes = arena_alloc(call->arena, wanted->batches.length + 1);
    enum kafka_error error;

    if (request->acks == 0 || install == NULL || bytes == NULL) {
        call_fail(call, request->acks == 0 ? "batches cannot be installed with acks=0" : "out of memory");
        return;
    }
    *install = (struct installation){.call = call,
                                     .wanted = *wanted,
                                     .timeout_ms = request->timeout_ms > 0 ? request->timeout_ms : 0,
                                     .bytes = bytes};
    call->state = install;
    user_memory_count_requests(call->principal, (int64_t)call->request_bytes);
    error = call_partition_by_id(call, ACL_WRITE, &wanted->topic_id, wanted->partition, &install->partition);
    if (error == KAFKA_NONE)
        error = call_authorize(call, ACL_ALTER_CONFIGS, ACL_TOPIC, partition_topic(install->partition));
    if (error != KAFKA_NONE) {
        end_installation(install, error);
        return;
    }
    if (wanted->batches.length > 0) /* they are in the read buffer */
        memcpy(bytes, wanted->batches.at, wanted->batches.length);
    call_set_exclusive(call);
    call_on_user_worker(call, install_for_one_step);
}
