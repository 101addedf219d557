#include "broker/services/mirror/task.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/services/mirror/source.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/link/backoff.h"

#include "msg/fetch.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define PAUSE_FIRST_US    20000
#define PAUSE_MAX_US      2000000
#define FULL_DISK_STEP_US 500000
#define FAILURES_TO_LOG   8 /* about three seconds, so that an election is not logged */
#define SETTINGS_VALID_US 10000000

#define STOP_REMEDY                                                                                          \
    "To keep the copy, promote it with --force. Delete the topic here only after saving the records that "   \
    "the source lacks"
#define FULL_DISK_TEXT "the disk of the copy is full; free some space"
#define OFFLINE_TEXT   "the copy's log cannot be used; see penstock cluster status"

struct mirror_task *mirror_task_new(struct mirror *mirror, const struct metadata_topic *topic, int32_t index,
                                    const struct mirror_setting *setting)
{
    struct mirror_task *task = malloc(sizeof *task);

    if (task == NULL)
        return NULL;
    *task = (struct mirror_task){
        .mirror = mirror,
        .topic_id = topic->id,
        .index = index,
        .topic = str_dup(metadata_topic_name(topic)),
        .source_cluster_id = str_dup(setting->cluster_id.length > 0 ? setting->cluster_id : STR_LITERAL("")),
        .source_topic_id = setting->topic_id,
        .stage = setting->stage,
        .missing_since_us = MIRROR_NEVER_US,
        .leader_epoch = -1,
        .promoted_offset = -1,
        .cut_offset = -1,
        .newest_ms = -1,
        .needs_check = true,
        .listed_start = -1,
        .source_epoch_max = -1,
        .latest.offset = -1,
        .source_start_offset = -1,
        .reached_us = MIRROR_NEVER_US,
        .complete_us = MIRROR_NEVER_US,
    };
    list_init(&task->link);
    if (task->topic != NULL && task->source_cluster_id != NULL)
        return task;
    mirror_task_free(task);
    return NULL;
}

void mirror_task_free(struct mirror_task *task)
{
    if (task->settings.is_pending)
        source_cancel(&task->settings.request);
    list_remove(&task->link);
    partition_unref(task->partition);
    free(task->topic);
    free(task->source_cluster_id);
    free(task);
}

/* ---- trouble ---- */

/* A stopped task can be promoted, and its reason stays. */
static bool keeps_stop_reason(const struct mirror_task *task)
{
    return task->stop != MIRROR_STOP_NONE;
}

static void pause_task(struct mirror_task *task)
{
    task->retry_us =
        reactor_now_us(&task->mirror->reactor) + backoff_us(PAUSE_FIRST_US, PAUSE_MAX_US, task->failures++);
}

void mirror_task_wait(struct mirror_task *task, const char *format, ...)
{
    char reason[MIRROR_REASON_BYTES];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    if (!keeps_stop_reason(task))
        memcpy(task->reason, reason, sizeof reason);
    pause_task(task);
    if (task->failures == FAILURES_TO_LOG)
        LOG_WARN("mirror.waiting", "topic=%s partition=%d reason=\"%s\"", task->topic, task->index, reason);
}

/* Such an obstacle is normal for a moment, so the status shows it only if it lasts. */
static void wait_quietly(struct mirror_task *task, const char *reason)
{
    if (task->failures + 1 < FAILURES_TO_LOG)
        pause_task(task);
    else
        mirror_task_wait(task, "%s", reason);
}

/* On a full disk, the task asks only for the source's start, so that it does not fetch the same records again
 * and again. Such tasks wake at the same moments, and share one request. */
static void wait_for_room(struct mirror_task *task)
{
    mirror_task_wait(task, FULL_DISK_TEXT);
    if (!log_dir_is_full(task->dir))
        return;
    task->question = MIRROR_ASK_DELETION;
    task->retry_us += FULL_DISK_STEP_US - task->retry_us % FULL_DISK_STEP_US;
}

static void wait_for_saturated_disk(struct mirror_task *task, int64_t copied_bytes)
{
    disk_pause_extend(&task->mirror->disk_pause, reactor_now_us(&task->mirror->reactor),
                      log_dir_pause_us(task->dir, DISK_PRODUCER, copied_bytes));
}

static void end_waiting(struct mirror_task *task)
{
    task->failures = 0;
    if (!keeps_stop_reason(task))
        task->reason[0] = '\0';
}

void mirror_task_stop(struct mirror_task *task, enum mirror_stop stop, const char *format, ...)
{
    char reason[MIRROR_REASON_BYTES - sizeof ". " STOP_REMEDY];
    va_list arguments;

    if (task->stop != MIRROR_STOP_NONE)
        return;
    va_start(arguments, format);
    vsnprintf(reason, sizeof reason, format, arguments);
    va_end(arguments);
    task->stop = stop;
    snprintf(task->reason, sizeof task->reason, "%s. " STOP_REMEDY, reason);
    LOG_ERROR("mirror.stopped", "topic=%s partition=%d kind=%s reason=\"%s\" help=\"" STOP_REMEDY "\"",
              task->topic, task->index, mirror_stop_name(stop), reason);
    mirror_plan_after(task->mirror, 0);
}

void mirror_task_doubt(struct mirror_task *task)
{
    task->needs_check = true;
    task->listed_start = -1;
    task->question = MIRROR_ASK_RECORDS;
    task->is_doubted_again = true;
    task->settings.valid_until_us = 0;
}

static void take_source_error(struct mirror_task *task, int16_t error)
{
    mirror_task_doubt(task);
    source_refresh(task->mirror->source, str_of(task->topic));
    if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        mirror_task_wait(task, "the source refuses to be read; allow the mirror's user READ on the topic");
    else
        mirror_task_wait(task, "the source responds with %s", kafka_error_name(error));
}

/* ---- the copy ---- */

/* The broker opens a partition and takes over its leadership a moment after the metadata says so. A task
 * keeps a partition that is gone, because a pending response may still begin work on it. */
bool mirror_task_find_partition(struct mirror_task *task)
{
    struct partition *found;

    if (task->partition != NULL &&
        (task->is_busy || (!atomic_load(&task->partition->deleted) && partition_is_led(task->partition))))
        return true;
    if (partition_table_find_by_id(task->mirror->api->partition_table, &task->topic_id, task->index,
                                   &found) != PST_OK)
        return false;
    partition_unref(task->partition);
    task->partition = found;
    return true;
}

static bool leads_copy(struct mirror_task *task)
{
    if (!mirror_task_find_partition(task) || !partition_is_led(task->partition))
        return false;
    if (task->leader_epoch != partition_leader_epoch(task->partition)) {
        task->leader_epoch = partition_leader_epoch(task->partition);
        task->promoted_offset = -1;
        task->is_unused = false;
        mirror_task_doubt(task);
    }
    return true;
}

bool mirror_task_notes_time(const struct mirror_task *task)
{
    return task->compaction.is_on && task->compaction.delete_retention_ms > MIRROR_NOTE_INTERVAL_MIN_MS;
}

/* The first records of a compacted topic may be old. After a kill, only the note could tell that their copy
 * has just begun. */
static void await_first_note(struct mirror_task *task, int64_t now_us)
{
    task->complete_us = now_us;
    task->complete_offset = 0;
    mirror_plan_after(task->mirror, 0);
    wait_quietly(task, "the broker cannot store the mirror's state in the cluster's metadata");
}

bool mirror_task_is_ready(struct mirror_task *task, int64_t now_us)
{
    struct log_summary log;

    if (task->is_busy || task->is_retired || task->retry_us > now_us)
        return false;
    if (!leads_copy(task)) {
        wait_quietly(task, "this broker does not serve the partition yet");
    } else if (!partition_summarize_log(task->partition, &log) || log.is_offline) {
        mirror_task_wait(task, OFFLINE_TEXT);
    } else if (partition_is_stalled(task->partition)) {
        mirror_task_wait(task, "the disk of the copy does not respond");
    } else if (task->stage == MIRROR_STAGE_COPYING && log.offsets.end == 0 && mirror_task_notes_time(task) &&
               task->note.complete_ms == 0) {
        await_first_note(task, now_us);
    } else {
        task->dir = log.dir;
        task->offsets = log.offsets;
        task->is_unused |= log.offsets.end == 0;
        if (task->is_just_attached) {
            task->is_just_attached = false;
            task->attached_offset = log.offsets.end;
            mirror_plan_after(task->mirror, 0);
        }
        return true;
    }
    return false;
}

/* ---- the lag ---- */

void mirror_task_reach(struct mirror_task *task, int64_t high_watermark)
{
    unsigned count = 0;

    while (count < task->sample_count && task->samples[count].offset <= high_watermark)
        count++;
    if (count == 0)
        return;
    task->reached_us = task->samples[count - 1].received_us;
    task->complete_us = task->samples[count - 1].sent_us;
    task->complete_offset = task->samples[count - 1].offset;
    task->sample_count -= count;
    memmove(task->samples, task->samples + count, task->sample_count * sizeof *task->samples);
}

/* A full list loses every second sample, so the rest stay spread over the whole backlog. */
static void add_latest_sample(struct mirror_task *task)
{
    if (task->sample_count > 0 && task->samples[task->sample_count - 1].offset >= task->latest.offset)
        task->sample_count--;
    if (task->sample_count == MIRROR_SAMPLES_MAX) {
        task->sample_count /= 2;
        for (size_t i = 1; i < task->sample_count; i++)
            task->samples[i] = task->samples[2 * i];
    }
    task->samples[task->sample_count++] = task->latest;
}

/* ---- the source's settings ---- */

static void take_task_settings(struct source_request *request, link_err_t error, const char *text,
                               const void *message)
{
    struct mirror_task *task = CONTAINER_OF(request, struct mirror_task, settings.request);
    const struct describe_configs_response *response = message;
    struct mirror_settings_query *query = &task->settings;

    (void)text;
    query->is_pending = false;
    if (error != LINK_ERR_NONE || response->results_count != 1 ||
        response->results[0].error_code != KAFKA_NONE)
        return;
    query->valid_until_us = reactor_now_us(&task->mirror->reactor) + SETTINGS_VALID_US;
    query->delete_retention_ms = INT64_MAX;
    for (int32_t i = 0; i < response->results[0].configs_count; i++) {
        struct str name = response->results[0].configs[i].name;
        int64_t number;

        if (!str_parse_i64(response->results[0].configs[i].value, &number))
            continue;
        if (str_equal(name, query->keys[0]))
            query->delete_retention_ms = number;
        else if (str_equal(name, query->keys[1]) && number > 0)
            mirror_task_stop(task, MIRROR_STOP_HIDDEN,
                             "the source's topic has got penstock.ttl.ms, which hides records from the "
                             "mirror; remove that setting");
    }
}

static void ask_task_settings(struct mirror_task *task)
{
    struct mirror_settings_query *query = &task->settings;

    if (query->is_pending)
        return;
    *query = (struct mirror_settings_query){
        .request = {.api_key = API_DESCRIBE_CONFIGS,
                    .version_min = 1,
                    .version_max = 4,
                    .body = &query->body,
                    .on_response = take_task_settings},
        .body = {.resources = &query->resource, .resources_count = 1},
        .resource = {METADATA_RESOURCE_TOPIC, str_of(task->topic), query->keys, 2},
        .keys = {STR_LITERAL("delete.retention.ms"), STR_LITERAL("penstock.ttl.ms")},
        .is_pending = true};
    source_send(task->mirror->source, SOURCE_ANY_BROKER, &query->request);
}

/* ---- responses ---- */

/* A slow link has no room to fetch records twice, so the settings are read while the records arrive. */
void mirror_task_expect_fetched(struct mirror_task *task, int64_t sent_us, int64_t now_us)
{
    task->arriving_us = now_us;
    if (task->compaction.is_on && task->latest.offset != task->offsets.end &&
        sent_us >= task->settings.valid_until_us)
        ask_task_settings(task);
}

static bool begins_anew(const struct mirror_task *task)
{
    return task->is_unused || task->listed_start > task->offsets.end;
}

/* A fetch of the last batch never waits at the source, so a task that has caught up polls first. */
enum mirror_fetch_kind mirror_task_fetch_kind(const struct mirror_task *task)
{
    int64_t start = max_i64(task->offsets.start, max_i64(task->source_start_offset, task->listed_start));

    if (!task->needs_overlap || task->is_overlap_too_large || task->needs_check || begins_anew(task) ||
        task->offsets.end <= start)
        return MIRROR_FETCH_PLAIN;
    return task->latest.offset > task->offsets.end ? MIRROR_FETCH_OVERLAP : MIRROR_FETCH_POLL;
}

int64_t mirror_task_fetch_offset(const struct mirror_task *task)
{
    int64_t end = task->offsets.end;

    if (begins_anew(task))
        return max_i64(end, task->listed_start);
    if (mirror_task_fetch_kind(task) == MIRROR_FETCH_OVERLAP)
        return end - 1;
    return task->needs_check && end > task->offsets.start && end > task->listed_start ? end - 1 : end;
}

static void begin_copying(struct mirror_task *task, const struct wire_records *records)
{
    task->is_doubted_again = false;
    if (records->length > 0)
        task->needs_overlap = task->is_overlap_too_large = false;
    task->work = (struct mirror_work){
        .partition = task->partition,
        .clock = task->mirror->api->clock,
        .leader_epoch = task->leader_epoch,
        .checks = task->needs_check || (task->asked_kind == MIRROR_FETCH_OVERLAP && records->length > 0),
        .begins_anew = begins_anew(task),
        .records = (uint8_t *)(uintptr_t)records->at, /* only this task has these bytes of the response */
        .records_bytes = records->length,
        .source_start_offset = max_i64(task->source_start_offset, task->listed_start),
        .source_high_watermark = task->latest.offset,
        .compaction = task->compaction,
        .complete_us = task->offsets.end >= task->complete_offset ? task->complete_us : MIRROR_NEVER_US,
        .has_old_settings = task->latest.sent_us >= task->settings.valid_until_us,
    };
    if (!task->work.has_old_settings)
        task->work.compaction.delete_retention_ms =
            min_i64(task->compaction.delete_retention_ms, task->settings.delete_retention_ms);
}

static bool lags_source_start(const struct mirror_task *task)
{
    if (begins_anew(task))
        return max_i64(task->source_start_offset, task->listed_start) > task->offsets.end;
    return min_i64(task->source_start_offset, task->offsets.high_watermark) > task->offsets.start;
}

bool mirror_task_take_fetched(struct mirror_task *task, const struct fetch_response_partition_data *data,
                              int64_t sent_us, int64_t now_us)
{
    struct wire_records records = {0};
    int64_t high_watermark = data == NULL ? task->latest.offset : data->high_watermark;

    if (data != NULL && data->error_code != KAFKA_NONE && data->error_code != KAFKA_OFFSET_OUT_OF_RANGE) {
        take_source_error(task, data->error_code);
        return false;
    }
    if ((data != NULL && data->error_code != KAFKA_NONE) || high_watermark < task->offsets.end) {
        mirror_task_doubt(task);
        task->question = MIRROR_ASK_START;
        return false;
    }
    task->latest =
        (struct mirror_sample){.offset = high_watermark, .sent_us = sent_us, .received_us = now_us};
    task->source_epoch_max = (int32_t)max_i64(task->source_epoch_max, task->source_epoch);
    if (data != NULL) {
        task->source_start_offset = data->log_start_offset;
        if (task->asked_kind != MIRROR_FETCH_POLL &&
            mirror_records_are_usable(data->records.at, data->records.length))
            records = data->records;
    }
    if (task->needs_check && task->asked_offset >= task->offsets.end) { /* there is no batch to compare */
        task->needs_check = false;
        task->is_unchecked = !begins_anew(task) && (task->offsets.start < task->offsets.end ||
                                                    task->source_start_offset < task->offsets.end);
    }
    if (begins_anew(task)) {
        task->complete_us = sent_us;
        task->complete_offset = 0;
    }
    if (!task->needs_check) {
        add_latest_sample(task);
        mirror_task_reach(task, task->offsets.high_watermark);
    }
    if (records.length == 0 && task->asked_kind != MIRROR_FETCH_PLAIN && high_watermark > task->offsets.end)
        return false; /* the comparison also precedes a deletion */
    if (records.length > 0 || (!task->needs_check && lags_source_start(task))) {
        begin_copying(task, &records);
        return true;
    }
    if (high_watermark == task->offsets.end)
        end_waiting(task);
    return false;
}

static void take_source_start(struct mirror_task *task, int64_t start)
{
    task->listed_start = start;
    task->question = start > task->asked_offset ? MIRROR_ASK_RECORDS : MIRROR_ASK_END;
}

/* A new leader gives no end until its high watermark is certain. Only a deposed leader, which old metadata
 * may name, can be behind without a loss. */
static void take_source_end(struct mirror_task *task, int64_t end)
{
    task->question = MIRROR_ASK_RECORDS;
    if (end >= task->offsets.end) {
        wait_quietly(task, "the source refuses an offset that is between its start and its end");
    } else if (task->source_epoch < task->source_epoch_max) {
        source_refresh(task->mirror->source, str_of(task->topic));
        mirror_task_wait(task,
                         "the source's leader ends at offset %" PRId64 ", below the copy, and its leader "
                         "epoch has fallen from %d to %d",
                         end, task->source_epoch_max, task->source_epoch);
    } else {
        mirror_task_stop(task, MIRROR_STOP_DIVERGED,
                         "diverged at offset %" PRId64 ": the source ends there, and the copy at %" PRId64,
                         end, task->offsets.end);
    }
}

void mirror_task_take_listed(struct mirror_task *task, int16_t error, int64_t offset)
{
    if (error != KAFKA_NONE || offset < 0)
        take_source_error(task, error != KAFKA_NONE ? error : KAFKA_OFFSET_NOT_AVAILABLE);
    else if (task->question == MIRROR_ASK_START)
        take_source_start(task, offset);
    else if (task->question != MIRROR_ASK_DELETION)
        take_source_end(task, offset);
    else if (offset <= task->offsets.start && log_dir_is_full(task->dir))
        wait_for_room(task);
    else
        task->question = MIRROR_ASK_RECORDS;
}

/* ---- the results of work ---- */

bool mirror_task_cut(struct mirror_task *task, int64_t now_us)
{
    if (!mirror_task_is_ready(task, now_us) || task->promoted_offset >= 0)
        return false;
    if (task->cut_offset < 0)
        task->cut_offset = task->offsets.end;
    return true;
}

void mirror_task_begin_promotion(struct mirror_task *task, struct shared_producers shared)
{
    task->work = (struct mirror_work){
        .partition = task->partition, .leader_epoch = task->leader_epoch, .promotes = true, .shared = shared};
}

static void take_work_stop(struct mirror_task *task, enum mirror_stop stop, int64_t offset)
{
    if (stop == MIRROR_STOP_DIVERGED)
        mirror_task_stop(
            task, stop,
            "diverged at offset %" PRId64 " or earlier: the source does not have the copy's batch", offset);
    else if (stop == MIRROR_STOP_OLD_FORMAT)
        mirror_task_stop(task, stop,
                         "the source has messages in format 0 or 1 at offset %" PRId64
                         ", which Penstock cannot store; they must be deleted there first",
                         offset);
    else
        mirror_task_stop(task, stop,
                         "the source has compacted offset %" PRId64
                         " or later ones while the copy was behind "
                         "by delete.retention.ms, so tombstones or markers may be missing",
                         offset);
}

static void take_work_failure(struct mirror_task *task, enum append_outcome outcome)
{
    switch (outcome) {
    case APPEND_STALE_LEADER:
    case APPEND_SUSPENDED:
        wait_quietly(task, "the copy's log takes no records at the moment");
        break;
    case APPEND_CORRUPT:
    case APPEND_INVALID_RECORD:
        mirror_task_wait(task, "the source sends a damaged batch at offset %" PRId64, task->work.end_offset);
        break;
    case APPEND_NO_SPACE:
        wait_for_room(task);
        break;
    case APPEND_NOMEM:
        mirror_task_wait(task, "the broker is out of memory");
        break;
    default:
        mirror_task_wait(task, OFFLINE_TEXT);
    }
}

static void report_skipped(struct mirror_task *task, struct mirror_range range)
{
    task->skipped = range;
    LOG_WARN("mirror.skipped",
             "topic=%s partition=%d first_offset=%" PRId64 " last_offset=%" PRId64
             " reason=\"the source has deleted these records before they were copied\"",
             task->topic, task->index, range.first_offset, range.end_offset - 1);
}

void mirror_task_end_work(struct mirror_task *task)
{
    const struct mirror_work *work = &task->work;
    struct log_offsets offsets;

    task->copied_bytes += work->copied_bytes;
    task->newest_ms = work->newest_ms;
    task->aborted_count += (int32_t)work->promotion.aborted_count;
    if (work->skipped.end_offset > task->skipped.end_offset && !task->is_unused)
        report_skipped(task, work->skipped);
    task->is_unused &= work->copied_bytes == 0;
    task->needs_overlap |= work->checks && work->check == MIRROR_CHECK_UNDECIDED;
    if (work->check != MIRROR_CHECK_UNDECIDED && !task->is_doubted_again) {
        task->needs_check = false;
        task->is_unchecked = work->check == MIRROR_CHECK_IMPOSSIBLE;
        add_latest_sample(task);
    }
    if (partition_offsets(task->partition, &offsets))
        mirror_task_reach(task, offsets.high_watermark);
    if (work->stop != MIRROR_STOP_NONE) {
        take_work_stop(task, work->stop, work->stop_offset);
    } else if (work->outcome != APPEND_OK) {
        take_work_failure(task, work->outcome);
    } else if (work->needs_settings) {
        wait_quietly(task, "the source does not report the topic's settings; the mirror's user needs "
                           "DESCRIBE_CONFIGS on it");
        ask_task_settings(task); /* the same records are fetched again after the pause */
    } else {
        end_waiting(task);
        wait_for_saturated_disk(task, (int64_t)work->copied_bytes);
        if (work->promotes)
            task->promoted_offset = work->end_offset;
    }
}
