/* DeleteRecords: advances log start offsets, and waits until the replicas have advanced theirs. */
#include "broker/core/partition/partition_log.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/handlers.h"
#include "broker/core/security/audit.h"
#include "protocol/error_codes.h"

#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/lookup.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "msg/delete_records.h"

#include <inttypes.h>

#define POLL_INTERVAL_MS 50 /* followers report their log start offsets when they fetch */

/* A partition whose log start offset this broker has advanced. */
struct raised_start {
    struct str topic;
    int64_t offset; /* the log start offset that all replicas must reach */
    struct delete_records_response_partition_result *result;
};

struct record_deletion {
    struct call *call;
    struct delete_records_response response;
    int32_t next_topic; /* where the next step begins in the request */
    int32_t next_partition;
    struct raised_start *awaited;
    uint32_t awaited_count;
    struct loop_timer timer;
    int64_t deadline_us;
};

/* The queue learns only every few minutes which jobs are finished, so the warning may be needless. */
static void warn_of_deleted_jobs(struct call *call, struct partition *partition, int64_t old_start,
                                 int64_t start)
{
    const struct metadata_image *image;

    if (start <= max_i64(old_start, partition_kept_from(partition)))
        return;
    image = metadata_acquire(call->env->metadata);
    if (queue_guard_holds_jobs(image, partition_topic(partition)))
        LOG_WARN("queue.records_deleted",
                 "topic=%.*s partition=%d before_offset=%" PRId64
                 " effect=\"unfinished jobs below this offset never run\"",
                 STR_FORMAT(partition_topic(partition)), partition->index, start);
    metadata_release(image);
}

static bool is_copy_of_source(const struct log_config *config, struct str *ret_refusal)
{
    if (config->writer == LOG_WRITER_CLIENTS)
        return false;
    *ret_refusal = STR_LITERAL("The topic is a copy of another cluster's topic. Delete the records there.");
    return true;
}

/* A batch whose records are deleted can never be sent again, so nobody could learn whether it has arrived.
 * The purge therefore fails with REQUEST_TIMED_OUT while a batch is on its way. On a single node, no attempt
 * outlasts the relay's wait. */
static enum kafka_error purge_delayed_jobs(const struct call *call, struct partition *partition,
                                           const struct log_config *config, int64_t *ret_start)
{
    bool needs_relay = in_cluster(call->env->peers) && config->floor == LOG_FLOOR_MOVES;
    enum kafka_error error = KAFKA_REQUEST_TIMED_OUT;

    if (atomic_exchange(&partition->is_outlet_held, true))
        return error;
    if (!needs_relay || atomic_load(&partition->settled_epoch) - 1 == partition_leader_epoch(partition))
        error = error_of_status(partition_raise_start(partition, -1, ret_start));
    /* While the first deletion has synced the log, the relay may have moved old jobs to its end. The second
     * one deletes those copies, and the relay ignores any later ones. */
    if (error == KAFKA_NONE)
        error = error_of_status(partition_raise_start(partition, -1, ret_start));
    atomic_store(&partition->is_outlet_held, false);
    return error;
}

static enum kafka_error delete_from(struct call *call, struct str topic,
                                    const struct delete_records_request_partition *want,
                                    struct delete_records_response_partition_result *result,
                                    int64_t *ret_start)
{
    bool purges = ((const struct delete_records_request *)call->request)->purges_queue;
    struct partition *partition;
    struct log_offsets before = {0};
    struct log_config config;
    enum kafka_error error;

    error = call_partition(call, ACL_DELETE, topic, want->partition_index, &partition);
    if (error != KAFKA_NONE)
        return error;
    if (partition->internal)
        error = KAFKA_INVALID_TOPIC_EXCEPTION;
    else if (partition_status(partition) != PST_OK || partition_is_stalled(partition) ||
             !partition_log_config(partition, &config) || !partition_offsets(partition, &before))
        error = KAFKA_KAFKA_STORAGE_ERROR;
    else if (!partition_is_led(partition))
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    else if (is_copy_of_source(&config, &result->refusal) || (config.compact && !config.delete_expired))
        error = KAFKA_POLICY_VIOLATION;
    else
        error = purges ? purge_delayed_jobs(call, partition, &config, ret_start)
                       : error_of_status(partition_raise_start(partition, want->offset, ret_start));
    result->is_purged = purges && error == KAFKA_NONE;
    if (error == KAFKA_NONE) {
        audit_change(call->principal, "records.deleted", "topic=\"%.*s\" partition=%d before_offset=%" PRId64,
                     STR_FORMAT(topic), want->partition_index, *ret_start);
        if (!purges)
            warn_of_deleted_jobs(call, partition, before.start, *ret_start);
    }
    partition_unref(partition);
    return error;
}

/* ---- waiting for the replicas ---- */

/* Returns true if the partition needs no more waiting. The call holds no reference while it waits, because
 * the partition may be deleted meanwhile. */
static bool has_reached_start(struct call *call, const struct raised_start *raised)
{
    struct delete_records_response_partition_result *result = raised->result;
    struct partition *partition;

    result->error_code =
        call_partition(call, ACL_NOTHING, raised->topic, result->partition_index, &partition);
    result->low_watermark = -1;
    if (result->error_code != KAFKA_NONE)
        return true;
    result->error_code = partition_low_watermark(partition, &result->low_watermark);
    partition_unref(partition);
    return result->error_code != KAFKA_NONE || result->low_watermark >= raised->offset;
}

static void poll_replica_starts(struct loop_timer *timer)
{
    struct record_deletion *deletion = CONTAINER_OF(timer, struct record_deletion, timer);
    struct call *call = deletion->call;
    uint32_t left = 0;

    for (uint32_t i = 0; i < deletion->awaited_count; i++) {
        if (!has_reached_start(call, &deletion->awaited[i]))
            deletion->awaited[left++] = deletion->awaited[i];
    }
    deletion->awaited_count = left;
    if (left > 0 && clock_monotonic_us(call->env->clock) < deletion->deadline_us) {
        loop_timer_start(call->loop, timer, POLL_INTERVAL_MS);
        return;
    }
    for (uint32_t i = 0; i < left; i++)
        deletion->awaited[i].result->error_code = KAFKA_REQUEST_TIMED_OUT;
    call_set_cancel(call, NULL);
    call_respond(call, &deletion->response);
}

static void cancel_deletion(struct call *call)
{
    struct record_deletion *deletion = call->state;

    loop_timer_stop(call->loop, &deletion->timer);
    call_discard(call);
}

static void await_replicas(struct call *call)
{
    struct record_deletion *deletion = call->state;

    loop_timer_init(&deletion->timer, poll_replica_starts);
    call_set_cancel(call, cancel_deletion);
    poll_replica_starts(&deletion->timer);
}

/* ---- the request ---- */

static void set_deletion_deadline(struct record_deletion *deletion,
                                  const struct delete_records_request *request)
{
    deletion->deadline_us =
        clock_monotonic_us(deletion->call->env->clock) + (int64_t)request->timeout_ms * 1000;
}

static void delete_from_next_partition(struct record_deletion *deletion,
                                       const struct delete_records_request_topic *topic)
{
    int32_t k = deletion->next_partition++;
    struct delete_records_response_partition_result *part =
        &deletion->response.topics[deletion->next_topic].partitions[k];
    int64_t start = -1;

    part->partition_index = topic->partitions[k].partition_index;
    part->error_code = delete_from(deletion->call, topic->name, &topic->partitions[k], part, &start);
    part->low_watermark = part->error_code == KAFKA_NONE ? start : -1;
    if (part->error_code == KAFKA_NONE)
        deletion->awaited[deletion->awaited_count++] = (struct raised_start){topic->name, start, part};
}

/* Returns false if the step has ended before the last partition. */
static bool delete_for_one_step(struct record_deletion *deletion,
                                const struct delete_records_request *request)
{
    for (; deletion->next_topic < request->topics_count; deletion->next_topic++) {
        const struct delete_records_request_topic *topic = &request->topics[deletion->next_topic];

        while (deletion->next_partition < topic->partitions_count) {
            if (call_step_is_over(deletion->call))
                return false;
            delete_from_next_partition(deletion, topic);
        }
        deletion->next_partition = 0;
    }
    return true;
}

/* Returns true if a purge has to wait for the relay, and has time left. */
static bool rewinds_purge(struct record_deletion *deletion, const struct delete_records_request *request)
{
    struct delete_records_response_partition_result *result;

    if (!request->purges_queue ||
        deletion->response.topics->partitions->error_code != KAFKA_REQUEST_TIMED_OUT)
        return false;
    result = deletion->response.topics->partitions;
    if (clock_monotonic_us(deletion->call->env->clock) < deletion->deadline_us) {
        deletion->next_topic = 0;
        return true;
    }
    result->refusal = STR_LITERAL("Delayed jobs may be on their way into the queue. Repeat the purge when "
                                  "`penstock cluster status` shows no problem with its partitions.");
    return false;
}

static void delete_records_in_steps(struct call *call)
{
    const struct delete_records_request *request = call->request;
    struct record_deletion *deletion = call->state;

    if (call->is_disconnected || user_workers_are_stopping(call->env->user_workers)) {
        call_refuse(call, KAFKA_REQUEST_TIMED_OUT);
    } else if (!delete_for_one_step(deletion, request)) {
        call_on_user_worker(call, delete_records_in_steps);
    } else if (rewinds_purge(deletion, request)) {
        call_on_user_worker_after(call, POLL_INTERVAL_MS, delete_records_in_steps);
    } else if (!in_cluster(call->env->peers)) {
        call_respond(call, &deletion->response);
    } else {
        if (!request->purges_queue)
            set_deletion_deadline(deletion, request);
        call_on_loop(call, await_replicas);
    }
}

static bool prepare_deletion(struct record_deletion *deletion, const struct delete_records_request *request)
{
    struct arena *arena = deletion->call->arena;
    struct delete_records_response *response = &deletion->response;
    size_t count = 0;

    message_init(&delete_records_response_schema, response);
    response->topics = arena_array(arena, (size_t)request->topics_count, sizeof *response->topics);
    if (response->topics == NULL)
        return false;
    response->topics_count = request->topics_count;
    for (int32_t i = 0; i < request->topics_count; i++) {
        struct delete_records_response_topic_result *result = &response->topics[i];

        result->name = request->topics[i].name;
        result->partitions_count = request->topics[i].partitions_count;
        result->partitions = arena_array(arena, (size_t)result->partitions_count, sizeof *result->partitions);
        if (result->partitions == NULL)
            return false;
        count += (size_t)result->partitions_count;
    }
    deletion->awaited = arena_array(arena, count, sizeof *deletion->awaited);
    return deletion->awaited != NULL;
}

static void begin_record_deletion(struct call *call)
{
    const struct delete_records_request *request = call->request;
    struct record_deletion *deletion = arena_alloc_zero(call->arena, sizeof *deletion);

    if (deletion != NULL)
        deletion->call = call;
    if (deletion == NULL || !prepare_deletion(deletion, request)) {
        call_fail(call, "out of memory");
        return;
    }
    call->state = deletion;
    set_deletion_deadline(deletion, request);
    delete_records_in_steps(call);
}

/* The delayed jobs of a queue are purged by deleting their records, and the others in the share group. The
 * first kind of purge waits for the jobs that the relay is delivering, so that the second kind finds them. */
static void begin_queue_purge(struct call *call)
{
    const struct delete_records_request *request = call->request;
    const struct metadata_image *image = call_image(call);

    if (image == NULL)
        call_fail(call, "out of memory");
    else if (request->topics_count != 1 || request->topics->partitions_count != 1)
        call_refuse(call, KAFKA_INVALID_REQUEST);
    else if (topic_is_of_queue(image, request->topics->name, QUEUE_DELAYED))
        begin_record_deletion(call);
    else
        api_handle_purge_jobs(call);
}

void api_handle_delete_records(struct call *call)
{
    if (((const struct delete_records_request *)call->request)->purges_queue)
        begin_queue_purge(call);
    else
        begin_record_deletion(call);
}
