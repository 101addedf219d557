#include "broker/core/replication/repairs.h"

#include "broker/core/log/repair/lost_start.h"
#include "broker/core/log/repair/repair.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/peers.h"
#include "broker/core/replication/lost_starts.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/fetch.h"

#include <inttypes.h>
#include <stdlib.h>

#define REPAIR_POLL_US       500000
#define REPAIR_BACKOFF_MAX   7 /* doublings of the poll interval, which reach about half a minute */
#define REPAIR_TASKS_MAX     1024
#define REPAIR_FETCH_BYTES   (1 << 20)
#define REPAIR_FETCH_VERSION 13 /* has topic ids, and the replica id in its body */

/* Suspected damage, or confirmed damage after the check. The task does not keep the log pinned,
 * because deleting the log would then have to wait for another broker. */
struct repair_task {
    struct list link;
    struct uuid topic_id;
    int32_t index;
    struct log_damage_report report;
    bool is_confirmed;
    struct log_damage damage;
    unsigned failures;
    int64_t due_us;
};

/* Owned in turn by the peers' thread and one worker. */
struct repairs {
    struct fetcher_env *fetching;
    struct timer timer;
    struct mail idle;
    struct worker_job job;
    struct list tasks;
    unsigned task_count;
    bool has_lost_start; /* the repair of a leader's oldest segments has failed */
    struct lost_starts lost_starts;

    /* the repair in progress; `task` is NULL if there is none */
    struct repair_task *task;
    struct log_repair *repair;
    struct log_gap gap;
    int32_t sources[REPLICAS_MAX]; /* the brokers to fetch from, in this order */
    unsigned source_count;
    unsigned source_at;
    unsigned failed_sources; /* since the last good batch */
    bool may_have_copy;      /* one of those sources has not said that it lacks the batches */
    const char *refusal;     /* why the last source could not help; a static string */

    struct peer_request request;
    struct fetch_request fetch;
    struct fetch_request_topic fetch_topic;
    struct fetch_request_partition fetch_partition;
    struct frame_ref *frame; /* holds `records`; NULL if the fetch failed */
    struct wire_records records;
};

/* ---- tasks ---- */

static bool is_same_replica(const struct repair_task *a, const struct repair_task *b)
{
    return a->index == b->index && uuid_equal(&a->topic_id, &b->topic_id);
}

static bool add_repair_task(struct repairs *repairs, const struct partition *partition, struct log *log)
{
    struct repair_task *task = calloc(1, sizeof *task);

    if (task == NULL || !log_take_damage_report(log, &task->report)) {
        free(task);
        return false;
    }
    task->topic_id = partition->topic_id;
    task->index = partition->index;
    list_push_back(&repairs->tasks, &task->link);
    repairs->task_count++;
    return true;
}

static bool has_repair_task(const struct repairs *repairs, const struct partition *partition)
{
    LIST_FOR_EACH (link, &repairs->tasks) {
        const struct repair_task *task = CONTAINER_OF(link, const struct repair_task, link);

        if (task->index == partition->index && uuid_equal(&task->topic_id, &partition->topic_id))
            return true;
    }
    return false;
}

/* The reports that find no room stay in the log. */
static void collect_damage_reports(struct partition *partition, void *arg)
{
    struct repairs *repairs = arg;
    unsigned pin;
    struct log *log = partition_pin_log(partition, &pin);

    if (log == NULL)
        return;
    while (repairs->task_count < REPAIR_TASKS_MAX && add_repair_task(repairs, partition, log))
        continue;
    /* The damaged segment may have been deleted before its report was taken. */
    if ((atomic_load(&partition->faults) & PARTITION_DAMAGED) != 0 && !log_has_damage(log) &&
        !has_repair_task(repairs, partition))
        partition_set_damaged(partition, false);
    partition_unpin_log(partition, pin);
}

/* Returns true if another task has confirmed damage in the current task's replica: at `damage`, or
 * anywhere if `damage` is NULL. */
static bool is_known_damage(const struct repairs *repairs, const struct log_damage *damage)
{
    LIST_FOR_EACH (link, &repairs->tasks) {
        const struct repair_task *other = CONTAINER_OF(link, const struct repair_task, link);

        if (other != repairs->task && other->is_confirmed && is_same_replica(other, repairs->task) &&
            (damage == NULL || (other->damage.segment_offset == damage->segment_offset &&
                                other->damage.position == damage->position)))
            return true;
    }
    return false;
}

static struct repair_task *next_due_task(const struct repairs *repairs)
{
    int64_t now_us = clock_monotonic_us(repairs->fetching->clock);

    LIST_FOR_EACH (link, &repairs->tasks) {
        struct repair_task *task = CONTAINER_OF(link, struct repair_task, link);

        if (task->due_us <= now_us)
            return task;
    }
    return NULL;
}

/* ---- the task's replica ---- */

struct repaired_replica {
    struct partition *partition;
    struct log *log;
    unsigned pin;
};

/* Returns false if the replica is deleted or offline. */
static bool pin_repaired_replica(const struct repairs *repairs, struct repaired_replica *ret)
{
    const struct repair_task *task = repairs->task;

    if (partition_table_find_by_id(repairs->fetching->partition_table, &task->topic_id, task->index,
                                   &ret->partition) != PST_OK)
        return false;
    ret->log = partition_pin_log(ret->partition, &ret->pin);
    if (ret->log == NULL)
        partition_unref(ret->partition);
    return ret->log != NULL;
}

static void unpin_repaired_replica(const struct repaired_replica *replica)
{
    partition_unpin_log(replica->partition, replica->pin);
    partition_unref(replica->partition);
}

static enum pst_status with_log(struct repairs *repairs,
                                enum pst_status (*step)(struct log *, struct log_repair *))
{
    struct repaired_replica replica;
    enum pst_status status;

    if (!pin_repaired_replica(repairs, &replica))
        return PST_NOT_FOUND;
    status = step(replica.log, repairs->repair);
    unpin_repaired_replica(&replica);
    return status;
}

/* ---- the steps of a repair ---- */

/* Returns PST_OK if the damage is new or still there, and PST_NOT_FOUND if the task has nothing to repair. */
static enum pst_status confirm_damage(struct repairs *repairs)
{
    struct repair_task *task = repairs->task;
    struct repaired_replica replica;
    enum pst_status status;

    if (!pin_repaired_replica(repairs, &replica))
        return PST_NOT_FOUND;
    status =
        log_repair_open(replica.log, task->report.offset, &repairs->fetching->stopping, &repairs->repair);
    unpin_repaired_replica(&replica);
    if (status != PST_OK)
        return status;
    status = log_repair_check(repairs->repair, task->report.is_certain, &task->damage);
    if (status == PST_OK && task->report.is_certain)
        status = with_log(repairs, log_repair_note_intact);
    if (status != PST_CORRUPT)
        return status == PST_OK ? PST_NOT_FOUND : status;
    if (is_known_damage(repairs, &task->damage))
        return PST_NOT_FOUND;
    task->is_confirmed = true;
    return PST_OK;
}

/* Any replica will do, in the ISR or not, because it sends only committed records and their leader epochs
 * are checked. */
static void choose_sources(struct repairs *repairs)
{
    const struct metadata_image *image = metadata_acquire(repairs->fetching->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, &repairs->task->topic_id);

    repairs->source_count = repairs->source_at = repairs->failed_sources = 0;
    repairs->may_have_copy = false;
    repairs->refusal = "the partition has no other replica";
    if (topic != NULL && repairs->task->index < topic->partition_count) {
        const struct metadata_partition *partition = topic->partitions[repairs->task->index];

        for (int32_t i = 0; i < partition->replica_count && i < REPLICAS_MAX; i++) {
            int32_t id = partition->replicas[i];

            if (id == repairs->fetching->node_id)
                continue;
            repairs->sources[repairs->source_count++] = id;
            if (id == partition->leader) {
                repairs->sources[repairs->source_count - 1] = repairs->sources[0];
                repairs->sources[0] = id;
            }
        }
    }
    metadata_release(image);
}

/* A leader keeps its leadership if the damage lies above the high watermark. No follower could copy the
 * records after the damage, so a new leader would cause them to be truncated. */
static void announce_damage(const struct repairs *repairs)
{
    struct repaired_replica replica;

    if (!pin_repaired_replica(repairs, &replica))
        return;
    if (!partition_is_led(replica.partition) || repairs->gap.first < log_offsets(replica.log).high_watermark)
        partition_set_damaged(replica.partition, true);
    if (repairs->task->failures == 0)
        LOG_WARN("replica.damaged", "topic=%s partition=%d first_offset=%" PRId64 " end_offset=%" PRId64,
                 replica.partition->topic, replica.partition->index, repairs->gap.first, repairs->gap.end);
    unpin_repaired_replica(&replica);
}

static enum pst_status begin_repair(struct repairs *repairs)
{
    enum pst_status status = confirm_damage(repairs);

    if (status == PST_OK)
        status = with_log(repairs, log_repair_prepare);
    if (status == PST_OK)
        status = log_repair_find_gap(repairs->repair, &repairs->gap);
    if (status != PST_OK)
        return status;
    announce_damage(repairs);
    choose_sources(repairs);
    return PST_OK;
}

static const char *repair_failure(const struct repairs *repairs, enum pst_status status)
{
    if (status == PST_CORRUPT)
        return repairs->refusal;
    return status == PST_INVALID ? "the other replica's batches do not match this segment"
                                 : pst_status_text(status);
}

static void report_repair(const struct repairs *repairs, const struct repaired_replica *replica,
                          enum pst_status status)
{
    const struct partition *partition = replica->partition;

    if (status == PST_OK)
        LOG_INFO("replica.repaired", "topic=%s partition=%d first_offset=%" PRId64 " end_offset=%" PRId64,
                 partition->topic, partition->index, repairs->gap.first, repairs->gap.end);
    else if (status == PST_IO)
        log_repair_fail(replica->log);
    else if (status != PST_AGAIN && status != PST_NOT_FOUND && status != PST_CLOSED)
        LOG_ERROR(
            "replica.repair.failed",
            "topic=%s partition=%d offset=%" PRId64 " reason=\"%s\" effect=\"the log stays as it is, and the "
            "broker tries again\" help=\"start a broker that has these records, or stop this one and run "
            "`penstock recover DIR`\"",
            partition->topic, partition->index, repairs->task->report.offset,
            repair_failure(repairs, status));
}

/* The task stays until a check finds nothing, because a segment may be damaged in several places. */
static void end_repair(struct repairs *repairs, enum pst_status status)
{
    struct repair_task *task = repairs->task;
    struct repaired_replica replica;

    if (pin_repaired_replica(repairs, &replica)) {
        report_repair(repairs, &replica, status);
        repairs->has_lost_start |= status == PST_CORRUPT && partition_is_led(replica.partition) &&
                                   log_lost_start_end(replica.log) >= 0;
        if (repairs->repair != NULL && (status == PST_CORRUPT || status == PST_INVALID))
            log_repair_note_no_copy(replica.log, repairs->repair, !repairs->may_have_copy);
        if (status == PST_NOT_FOUND && !is_known_damage(repairs, NULL) && !log_has_damage(replica.log))
            partition_set_damaged(replica.partition, false);
        unpin_repaired_replica(&replica);
    }
    log_repair_free(repairs->repair);
    repairs->repair = NULL;
    repairs->task = NULL;
    if (status == PST_NOT_FOUND) {
        list_remove(&task->link);
        repairs->task_count--;
        free(task);
    } else if (status == PST_OK) {
        task->report.is_certain = true;
        task->failures = 0;
        task->due_us = clock_monotonic_us(repairs->fetching->clock) + REPAIR_POLL_US / 2;
    } else {
        if (status != PST_AGAIN && task->failures < REPAIR_BACKOFF_MAX)
            task->failures++;
        task->due_us =
            clock_monotonic_us(repairs->fetching->clock) + ((int64_t)REPAIR_POLL_US << task->failures) / 2;
    }
}

static void fetch_missing(struct repairs *repairs, int64_t offset)
{
    message_init(&fetch_request_schema, &repairs->fetch);
    message_init(&fetch_request_topic_schema, &repairs->fetch_topic);
    message_init(&fetch_request_partition_schema, &repairs->fetch_partition);
    repairs->fetch.replica_id = REPAIR_REPLICA_ID;
    repairs->fetch.max_bytes = REPAIR_FETCH_BYTES;
    repairs->fetch.session_epoch = -1;
    repairs->fetch.rack_id = STR_LITERAL("");
    repairs->fetch.topics = &repairs->fetch_topic;
    repairs->fetch.topics_count = 1;
    repairs->fetch_topic.topic_id = repairs->task->topic_id;
    repairs->fetch_topic.partitions = &repairs->fetch_partition;
    repairs->fetch_topic.partitions_count = 1;
    repairs->fetch_partition.partition = repairs->task->index;
    repairs->fetch_partition.fetch_offset = offset;
    repairs->fetch_partition.partition_max_bytes = REPAIR_FETCH_BYTES;
    peers_send(repairs->fetching->peers, repairs->sources[repairs->source_at], &repairs->request);
}

/* A source is used for as long as it sends good batches; then the next one continues. The first gets
 * another turn, because the sources may be damaged in different places. */
static enum pst_status take_repair_response(struct repairs *repairs)
{
    enum pst_status status = PST_CORRUPT;

    if (repairs->frame != NULL) {
        status = log_repair_add(repairs->repair, repairs->records.at, repairs->records.length);
        repairs->refusal = "the other replica's copy is also damaged, or has a different leader epoch";
        frame_ref_drop(repairs->frame);
        repairs->frame = NULL;
    }
    if (status != PST_CORRUPT) {
        repairs->failed_sources = 0;
        repairs->may_have_copy = false;
        return status;
    }
    repairs->source_at = (repairs->source_at + 1) % repairs->source_count;
    return ++repairs->failed_sources < repairs->source_count ? PST_OK : PST_CORRUPT;
}

/* Returns true if a fetch is in flight. The caller then no longer owns `repairs`. */
static bool continue_repair(struct repairs *repairs, enum pst_status status)
{
    if (status == PST_OK) {
        struct log_gap missing = log_repair_missing(repairs->repair);

        if (missing.first < missing.end && repairs->source_count > 0) {
            fetch_missing(repairs, missing.first);
            return true;
        }
        status = missing.first < missing.end ? PST_CORRUPT : log_repair_finish(repairs->repair);
    }
    if (status == PST_OK)
        status = with_log(repairs, log_repair_commit);
    end_repair(repairs, status);
    return false;
}

/* Runs on a worker. */
static void run_repairs(struct worker_job *job)
{
    struct repairs *repairs = CONTAINER_OF(job, struct repairs, job);
    const _Atomic bool *stopping = &repairs->fetching->stopping;

    if (*stopping || (repairs->task != NULL && continue_repair(repairs, take_repair_response(repairs))))
        return;
    lost_starts_apply(&repairs->lost_starts);
    if (log_damage_is_reported())
        partition_table_each(repairs->fetching->partition_table, collect_damage_reports, repairs);
    while (!*stopping && (repairs->task = next_due_task(repairs)) != NULL)
        if (continue_repair(repairs, begin_repair(repairs)))
            return;
    if (!*stopping && repairs->has_lost_start) {
        repairs->has_lost_start = false;
        lost_starts_query(&repairs->lost_starts);
    } else if (!*stopping) {
        peers_post(repairs->fetching->peers, &repairs->idle);
    }
}

/* ---- the peers' thread ---- */

static void source_responded(struct peer_request *request, link_err_t error, const char *text,
                             const void *body)
{
    struct repairs *repairs = CONTAINER_OF(request, struct repairs, request);
    const struct fetch_response *response = body;
    bool is_damaged_too = false;

    (void)text; /* broker/core/peers logs it */
    repairs->refusal = "the other replica does not respond";
    if (error == LINK_ERR_NONE && response->responses_count == 1 &&
        response->responses[0].partitions_count == 1) {
        const struct fetch_response_partition_data *data = response->responses[0].partitions;

        repairs->refusal = data->error_code != KAFKA_NONE ? kafka_error_name(data->error_code)
                                                          : "the other replica does not have these records";
        if (data->error_code == KAFKA_NONE && data->records.at != NULL && data->records.length > 0) {
            repairs->records = data->records;
            repairs->frame = frame_ref_share(request->frame);
        }
        is_damaged_too = data->error_code == KAFKA_CORRUPT_MESSAGE;
    }
    repairs->may_have_copy |= repairs->frame == NULL && !is_damaged_too;
    if (!atomic_load(&repairs->fetching->stopping))
        workers_submit(repairs->fetching->workers, &repairs->job);
}

static void wait_for_damage(struct mail *mail)
{
    struct repairs *repairs = CONTAINER_OF(mail, struct repairs, idle);

    reactor_arm(peers_reactor(repairs->fetching->peers), &repairs->timer,
                clock_monotonic_us(repairs->fetching->clock) + REPAIR_POLL_US);
}

static void poll_for_damage(struct timer *timer)
{
    struct repairs *repairs = CONTAINER_OF(timer, struct repairs, timer);

    if (atomic_load(&repairs->fetching->stopping))
        return;
    if (log_damage_is_reported() || next_due_task(repairs) != NULL)
        workers_submit(repairs->fetching->workers, &repairs->job);
    else
        wait_for_damage(&repairs->idle);
}

/* ---- lifecycle ---- */

struct repairs *repairs_start(struct fetcher_env *fetching)
{
    struct repairs *repairs = calloc(1, sizeof *repairs);

    if (repairs == NULL)
        return NULL;
    repairs->fetching = fetching;
    list_init(&repairs->tasks);
    timer_init(&repairs->timer, poll_for_damage);
    repairs->idle.deliver = wait_for_damage;
    repairs->job.run = run_repairs;
    repairs->lost_starts.fetching = fetching;
    repairs->lost_starts.then = &repairs->job;
    repairs->request = (struct peer_request){.api_key = API_FETCH,
                                             .version_min = REPAIR_FETCH_VERSION,
                                             .version_max = REPAIR_FETCH_VERSION,
                                             .body = &repairs->fetch,
                                             .timeout_ms = fetching->options->replica_socket_timeout_ms,
                                             .on_response = source_responded};
    peers_post(fetching->peers, &repairs->idle);
    return repairs;
}

void repairs_free(struct repairs *repairs)
{
    if (repairs == NULL)
        return;
    reactor_disarm(peers_reactor(repairs->fetching->peers), &repairs->timer);
    LIST_FOR_EACH (link, &repairs->tasks)
        free(CONTAINER_OF(link, struct repair_task, link));
    frame_ref_drop(repairs->frame);
    log_repair_free(repairs->repair);
    lost_starts_end(&repairs->lost_starts);
    free(repairs);
}
