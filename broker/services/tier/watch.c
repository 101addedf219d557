/* Watches the partitions without asking the store: measures their backlog, rolls their logs for a backup, and
 * applies remote.log.delete.on.disable. */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/partition/partition_table.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define UPLOAD_POLL_US 10000

struct watched_task {
    struct tier_task *task;
    int64_t awaited_start; /* both for tier_upload_all; 0: nothing */
    int64_t awaited_end;
};

struct watched_tasks {
    struct watched_task *at; /* each with a reference to its partition */
    size_t count;
    size_t capacity;
    bool is_incomplete;
};

/* ---- the status ---- */

static const struct tier_partition_status unlisted = {
    .remote_bytes = -1, .objects = -1, .tiered_end = -1, .uploaded_end = -1};

/* The caller holds the catalog's lock. What a follower has listed may be old. */
static int64_t known_uploaded_end(const struct tier_task *task, const struct log_offsets *offsets)
{
    if (offsets->local_start == offsets->end)
        return offsets->end;
    if (task->summary_epoch != partition_leader_epoch(task->partition))
        return -1;
    return max_i64(task->listed.uploaded_end, offsets->local_start);
}

/* The caller holds the catalog's lock, and has read now_ms before the offsets. */
static void describe_uploads(struct tier_task *task, const struct log_offsets *offsets, int64_t now_ms,
                             struct tier_partition_status *ret)
{
    ret->uploaded_end = known_uploaded_end(task, offsets);
    if (task->cut_offset > 0 && ret->uploaded_end >= task->cut_offset) {
        task->complete_ms = task->cut_ms;
        task->cut_offset = 0;
    }
    if (ret->uploaded_end >= offsets->end) {
        task->complete_ms = now_ms;
        task->cut_offset = 0;
    }
    ret->complete_ms = task->complete_ms;
    if (task->backlog.closed_bytes == 0 || ret->uploaded_end >= task->backlog.active_offset)
        return;
    ret->backlog_bytes = task->backlog.closed_bytes;
    ret->backlog_ms = max_i64(1, now_ms - task->backlog.closed_ms);
}

bool tier_partition_status(struct partition *partition, struct tier_partition_status *ret)
{
    struct tier_task *task = partition->remote == NULL ? NULL : tier_task_of(partition);
    struct log_offsets offsets;
    int64_t now_ms;

    *ret = unlisted;
    if (task == NULL || !task->is_in_use)
        return false;
    now_ms = clock_wall_ms(task->tier->env.clock);
    if (!partition_offsets(partition, &offsets)) {
        ret->complete_ms = -1;
        return true;
    }
    pthread_mutex_lock(&task->remote.lock);
    *ret = task->listed;
    if (offsets.end == 0) /* such a log may never be listed */
        *ret = (struct tier_partition_status){.stray_bytes = task->listed.stray_bytes};
    ret->uploaded_end = 0;
    if (task->uploads && partition_is_led(partition))
        describe_uploads(task, &offsets, now_ms, ret);
    pthread_mutex_unlock(&task->remote.lock);
    return true;
}

/* ---- one partition ---- */

/* After a restore, a topic that was never tiered has records in the store too. There the setting alone is no
 * consent to delete them. */
static void note_tier_settings(struct tier_task *task, const struct log_config *config,
                               const struct log_offsets *offsets)
{
    bool may_be_restored = task->tier->generation > TIER_FIRST_GENERATION;

    task->was_tiered |= config->is_tiered;
    task->is_turned_off =
        config->deletes_on_disable && !config->cleanup_paused && (task->was_tiered || !may_be_restored);
    task->uploads = partition_uploads_segments(task->partition, config);
    pthread_mutex_lock(&task->remote.lock);
    task->is_in_use = config->uploads || task->is_turned_off || offsets->start < offsets->local_start ||
                      task->remote.objects.count > 0;
    pthread_mutex_unlock(&task->remote.lock);
}

void tier_begin_watching(struct tier_task *task)
{
    struct log_offsets offsets;
    struct log_config config;

    task->listed = unlisted;
    task->summary_epoch = -1;
    task->complete_ms = -1;
    if (!partition_offsets(task->partition, &offsets) || !partition_log_config(task->partition, &config))
        return;
    note_tier_settings(task, &config, &offsets);
    task->rolled_us = tier_now_us();
    if (offsets.local_start == offsets.end && partition_is_led(task->partition))
        task->complete_ms = clock_wall_ms(task->tier->env.clock);
}

static void drop_remote_part(struct partition *partition, const struct log_offsets *offsets)
{
    int64_t start;

    if (offsets->start < offsets->local_start &&
        partition_raise_start(partition, offsets->local_start, &start) == PST_OK)
        LOG_INFO("tier.disabled", "topic=%s partition=%d from_offset=%" PRId64 " before_offset=%" PRId64,
                 partition->topic, partition->index, offsets->start, start);
}

/* A backup's rounds roll the logs. This is for a round that takes too long. */
static bool is_roll_overdue(const struct tier_task *task)
{
    const struct broker_options *options = task->tier->env.options;

    return options->tier_backup && tier_now_us() - task->rolled_us >=
                                       options->tier_backup_interval_ms * 1000 + task->tier->interval_us;
}

/* Returns the end of what was appended before the call. */
static int64_t roll_for_backup(struct tier_task *task)
{
    int64_t now_ms = clock_wall_ms(task->tier->env.clock);
    struct tier_partition_status status;
    struct log_offsets offsets;

    task->rolled_us = tier_now_us();
    if (!partition_offsets(task->partition, &offsets) || !tier_partition_status(task->partition, &status))
        return INT64_MAX;
    if (status.uploaded_end >= offsets.end)
        return 0;
    partition_roll_below(task->partition, offsets.end);
    task->held_offset = -1;
    pthread_mutex_lock(&task->remote.lock);
    if (task->cut_offset == 0) {
        task->cut_offset = offsets.end;
        task->cut_ms = now_ms;
    }
    pthread_mutex_unlock(&task->remote.lock);
    return offsets.end;
}

static struct log_backlog measure_backlog(struct tier_task *task)
{
    struct log_backlog backlog = {0};
    struct tier_partition_status status;

    if (tier_partition_status(task->partition, &status))
        backlog = partition_upload_backlog(task->partition, status.uploaded_end);
    pthread_mutex_lock(&task->remote.lock);
    task->backlog = backlog;
    /* Without a listing, the local segments count only once the store fails. */
    if (status.uploaded_end < 0 && task->round_failed_us == 0)
        task->backlog.closed_bytes = 0;
    pthread_mutex_unlock(&task->remote.lock);
    return backlog;
}

/* Returns false if the partition has records that it should upload and cannot. */
static bool watch_partition(struct watched_task *watched, bool must_roll)
{
    struct tier_task *task = watched->task;
    struct partition *partition = task->partition;
    struct log_offsets offsets;
    struct log_config config;
    int64_t end = 0;

    if (partition_is_stalled(partition) || !partition_offsets(partition, &offsets) ||
        !partition_log_config(partition, &config))
        return !task->uploads || !partition_is_led(partition);
    note_tier_settings(task, &config, &offsets);
    if (task->is_turned_off)
        drop_remote_part(partition, &offsets);
    if (!task->uploads || !partition_is_led(partition))
        return true;
    if (!task->tier->is_superseded && (must_roll || is_roll_overdue(task)))
        end = roll_for_backup(task);
    watched->awaited_start = offsets.start;
    watched->awaited_end = min_i64(end, measure_backlog(task).active_offset);
    return watched->awaited_end == end;
}

/* ---- all partitions ---- */

static void collect_watched_task(struct partition *partition, void *arg)
{
    struct watched_tasks *tasks = arg;

    if (ARRAY_RESERVE(tasks->at, tasks->capacity, tasks->count + 1))
        tasks->at[tasks->count++] = (struct watched_task){.task = tier_task_of(partition_ref(partition))};
    else
        tasks->is_incomplete = true;
}

static void watch_partitions(struct tier *tier, bool must_roll, struct watched_tasks *ret)
{
    *ret = (struct watched_tasks){0};
    partition_table_each(tier->env.partition_table, collect_watched_task, ret);
    for (size_t i = 0; i < ret->count; i++) {
        pthread_mutex_lock(&tier->watch_lock);
        ret->is_incomplete |= !watch_partition(&ret->at[i], must_roll);
        pthread_mutex_unlock(&tier->watch_lock);
        if (ret->at[i].task->is_in_use)
            (void)tier_queue_round(ret->at[i].task);
    }
}

static void release_watched_tasks(struct watched_tasks *tasks)
{
    for (size_t i = 0; i < tasks->count; i++)
        partition_unref(tasks->at[i].task->partition);
    free(tasks->at);
}

static bool awaits_first_listing(const struct tier_task *task)
{
    struct log_offsets offsets;

    return !task->is_compared && task->is_in_use && partition_is_led(task->partition) &&
           partition_offsets(task->partition, &offsets);
}

int64_t tier_watch_all(struct tier *tier)
{
    struct watched_tasks tasks;
    int64_t failed_us = 0;
    bool are_all_compared = true;

    watch_partitions(tier, false, &tasks);
    for (size_t i = 0; i < tasks.count; i++) {
        struct tier_task *task = tasks.at[i].task;

        are_all_compared = are_all_compared && !awaits_first_listing(task);
        if (!task->is_in_use)
            task->round_failed_us = 0;
        if (!task->uploads || !partition_is_led(task->partition))
            task->upload_failed_us = 0;
        failed_us = tier_earlier_failure(failed_us, task->round_failed_us);
        failed_us = tier_earlier_failure(failed_us, task->upload_failed_us);
    }
    if (are_all_compared)
        tier->are_all_compared = true;
    release_watched_tasks(&tasks);
    return failed_us;
}

/* Returns PST_AGAIN while waiting can help. */
static enum pst_status progress_of_uploads(const struct watched_task *watched)
{
    struct tier_task *task = watched->task;
    struct tier_partition_status status;
    struct log_offsets offsets;

    if ((watched->awaited_start == 0 && watched->awaited_end == 0) || task->partition->deleted)
        return PST_OK;
    if (!task->uploads || !partition_is_led(task->partition) || task->tier->is_superseded)
        return PST_CLOSED;
    if (!tier_partition_status(task->partition, &status) || !partition_offsets(task->partition, &offsets))
        return PST_OFFLINE;
    if (task->published_start < watched->awaited_start || status.uploaded_end < 0)
        return PST_AGAIN;
    if (status.uploaded_end >= watched->awaited_end)
        return PST_OK;
    return offsets.last_stable < watched->awaited_end && task->held_offset == status.uploaded_end ? PST_BUSY
                                                                                                  : PST_AGAIN;
}

/* No tick may follow, so this queues the rounds that retry. */
static bool await_uploads_of(const struct watched_task *watched, int64_t deadline_us)
{
    enum pst_status status;

    while ((status = progress_of_uploads(watched)) == PST_AGAIN) {
        if (tier_now_us() >= deadline_us || !tier_queue_round(watched->task))
            break;
        usleep(watched->task->round_failed_us == 0 ? UPLOAD_POLL_US : 10 * UPLOAD_POLL_US);
    }
    return status == PST_OK;
}

bool tier_upload_all(struct tier *tier, int64_t deadline_us)
{
    struct watched_tasks tasks;

    watch_partitions(tier, true, &tasks);
    for (size_t i = 0; i < tasks.count; i++)
        tasks.is_incomplete |= !await_uploads_of(&tasks.at[i], deadline_us);
    release_watched_tasks(&tasks);
    return !tasks.is_incomplete && !tier->is_superseded;
}
