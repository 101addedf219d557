/* DeleteRecords with PurgesQueue: finishes the jobs that wait in one partition of a queue. The user needs
 * Delete on the topic. */
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/request/call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/share/backlog.h"
#include "broker/core/share/queue_keeper.h"

#include "msg/delete_records.h"

#include <inttypes.h>

#define COMMIT_POLL_MS 10

/* Owner: the call. */
struct job_purge {
    struct call *call;
    struct backlog_call backlogs;
    struct share_backlog backlog;
    bool is_queue;
    int64_t end_offset; /* of the log when the request arrived; -1: not read yet */
    int64_t deadline_us;
};

static void respond_to_purge(struct call *call, enum kafka_error error, int64_t count)
{
    const struct delete_records_request_topic *wanted =
        ((const struct delete_records_request *)call->request)->topics;
    struct delete_records_response_partition_result result = {.partition_index =
                                                                  wanted->partitions->partition_index,
                                                              .low_watermark = -1,
                                                              .error_code = error,
                                                              .is_purged = error == KAFKA_NONE};
    struct delete_records_response_topic_result topic = {
        .name = wanted->name, .partitions = &result, .partitions_count = 1};
    struct delete_records_response response = {.topics = &topic, .topics_count = 1};

    if (error == KAFKA_NONE)
        audit_change(call->principal, "queue.purged", "queue=\"%.*s\" partition=%d jobs=%" PRId64,
                     STR_FORMAT(wanted->name), result.partition_index, count);
    if (error == KAFKA_POLICY_VIOLATION)
        result.refusal =
            STR_LITERAL("The queue has no state for this partition until a worker has asked for jobs.");
    if (error == KAFKA_COORDINATOR_NOT_AVAILABLE)
        result.refusal = STR_LITERAL(
            "The broker cannot store the queue's progress; `penstock cluster status` shows why. If a disk is "
            "full, free some space, or give up the jobs with `penstock records delete`.");
    if (error == KAFKA_REQUEST_TIMED_OUT)
        result.refusal =
            STR_LITERAL("The newest jobs still wait for a disk or a replica. Repeat the purge when "
                        "`penstock cluster status` shows no problem with the queue's partitions.");
    call_respond(call, &response);
}

static void end_job_purge(struct backlog_call *backlogs)
{
    struct job_purge *purge = CONTAINER_OF(backlogs, struct job_purge, backlogs);
    const struct share_backlog *backlog = &purge->backlog;
    enum kafka_error error = backlog->error;
    struct log_offsets offsets;

    if (error == KAFKA_NONE && !backlog->has_state &&
        !(partition_offsets(backlog->source, &offsets) && offsets.start == offsets.end))
        error = KAFKA_POLICY_VIOLATION;
    if (error == KAFKA_NONE)
        queue_keeper_hurry(purge->call->env->shares, backlog->source);
    partition_unref(backlog->source);
    respond_to_purge(purge->call, error, backlog->purged);
}

/* The share group knows only committed jobs. A job whose send has timed out can be committed later, so the
 * purge waits for it, and returns REQUEST_TIMED_OUT until then. */
static enum kafka_error check_purged_partition(struct job_purge *purge, struct partition *source)
{
    enum kafka_error error = partition_check_leader(source, -1);
    struct log_offsets offsets;

    if (error != KAFKA_NONE)
        return error;
    if (!partition_offsets(source, &offsets))
        return KAFKA_KAFKA_STORAGE_ERROR;
    if (purge->end_offset < 0)
        purge->end_offset = offsets.end;
    return offsets.high_watermark < purge->end_offset ? KAFKA_REQUEST_TIMED_OUT : KAFKA_NONE;
}

/* The call holds no reference while it waits, because the partition may be deleted meanwhile. */
static void attempt_job_purge(struct call *call)
{
    const struct delete_records_request_topic *wanted =
        ((const struct delete_records_request *)call->request)->topics;
    struct job_purge *purge = call->state;
    struct partition *source = NULL;
    enum kafka_error error =
        call_partition(call, ACL_DELETE, wanted->name, wanted->partitions->partition_index, &source);

    if (error != KAFKA_NONE) {
        respond_to_purge(call, error, 0);
        return;
    }
    error = purge->is_queue ? check_purged_partition(purge, source) : KAFKA_INVALID_TOPIC_EXCEPTION;
    if (error == KAFKA_NONE) {
        purge->backlog = (struct share_backlog){.group = wanted->name, .source = source, .purges = true};
        share_backlog_submit(call->env->shares, &purge->backlogs);
        return;
    }
    partition_unref(source);
    if (error == KAFKA_REQUEST_TIMED_OUT && clock_monotonic_us(call->env->clock) < purge->deadline_us &&
        !call->is_disconnected && !user_workers_are_stopping(call->env->user_workers))
        call_on_user_worker_after(call, COMMIT_POLL_MS, attempt_job_purge);
    else
        respond_to_purge(call, error, 0);
}

void api_handle_purge_jobs(struct call *call)
{
    const struct delete_records_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct job_purge *purge = arena_alloc(call->arena, sizeof *purge);

    if (image == NULL || purge == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    *purge = (struct job_purge){.call = call,
                                .backlogs = {.items = &purge->backlog, .count = 1, .done = end_job_purge},
                                .is_queue = topic_is_of_queue(image, request->topics->name, QUEUE_JOBS),
                                .end_offset = -1,
                                .deadline_us = clock_monotonic_us(call->env->clock) +
                                               (int64_t)request->timeout_ms * 1000};
    call->state = purge;
    attempt_job_purge(call);
}
