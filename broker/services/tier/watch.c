/* Watches the partitions without asking the store: measures their backlog, and
 * applies remote.log.delete.on.disable. */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_table.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdlib.h>

#define HASTENED_BACKLOG_BYTES (16 << 20)

struct watched_tasks {
    struct tier_task **at; /* each with a reference to its partition */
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

/* The caller holds the catalog's lock. */
static void describe_uploads(struct tier_task *task, const struct log_offsets *offsets, int64_t now_ms,
                             struct tier_partition_status *ret)
{
    ret->uploaded_end = known_uploaded_end(task, offsets);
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
    if (!partition_offsets(partition, &offsets))
        return true;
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

/* An object from before a compaction may have values whose tombstones are gone. If the topic is tiered later,
 * such an object must not stand for the local segments. */
static bool is_compacted_locally(struct partition *partition, const struct log_config *config,
                                 const struct log_offsets *offsets)
{
    if (config->is_tiered || offsets->start < offsets->local_start || offsets->start == offsets->end)
        return false;
    return config->compact || (config->uploads && !partition_uploads_segments(partition, config));
}

static int64_t current_metadata_offset(const struct tier *tier)
{
    const struct metadata_image *image = metadata_acquire(tier->env.metadata);
    int64_t offset = metadata_image_offset(image);

    metadata_release(image);
    return offset;
}

/* After a restore, a topic that was never tiered has records in the store too. There the setting alone is no
 * consent to delete them. */
static void note_tier_settings(struct tier_task *task, const struct log_config *config,
                               const struct log_offsets *offsets)
{
    bool may_be_restored = task->tier->generation > TIER_FIRST_GENERATION;

    task->was_tiered |= config->is_tiered;
    task->is_turned_off =
        config->deletes_on_disable && !config->cleanup_paused && (task->was_tiered || !may_be_restored);
    task->drops_objects =
        (task->is_turned_off && !config->uploads) || is_compacted_locally(task->partition, config, offsets);
    if (task->drops_objects)
        task->dropped_offset = current_metadata_offset(task->tier);
    task->uploads = !task->tier->env.is_rehearsal && partition_uploads_segments(task->partition, config);
    pthread_mutex_lock(&task->remote.lock);
    task->is_in_use = config->uploads || task->is_turned_off || offsets->start < offsets->local_start ||
                      task->remote.objects.count > 0 || task->has_unjudged_news;
    pthread_mutex_unlock(&task->remote.lock);
}

void tier_begin_watching(struct tier_task *task)
{
    struct log_offsets offsets;
    struct log_config config;

    task->listed = unlisted;
    task->summary_epoch = -1;
    task->watched_offset = current_metadata_offset(task->tier);
    if (!partition_offsets(task->partition, &offsets) || !partition_log_config(task->partition, &config))
        return;
    note_tier_settings(task, &config, &offsets);
    if (partition_cleaned_offset(task->partition) > offsets.start)
        task->dropped_offset = task->watched_offset;
}

static void drop_remote_part(struct partition *partition, const struct log_offsets *offsets)
{
    int64_t start;

    if (offsets->start < offsets->local_start &&
        partition_raise_start(partition, offsets->local_start, &start) == PST_OK)
        LOG_INFO("tier.disabled", "topic=%s partition=%d from_offset=%" PRId64 " before_offset=%" PRId64,
                 partition->topic, partition->index, offsets->start, start);
}

static void measure_backlog(struct tier_task *task)
{
    struct log_backlog backlog = {0};
    struct tier_partition_status status;

    if (tier_partition_status(task->partition, &status))
        backlog = partition_upload_backlog(task->partition, status.uploaded_end);
    pthread_mutex_lock(&task->remote.lock);
    task->backlog = backlog;
    task->backlog.closed_ms = max_i64(backlog.closed_ms, task->lagged_ms);
    if (task->is_lagging)
        task->backlog.closed_bytes = 0;
    /* Without a listing, the local segments count only once the store fails. */
    if (status.uploaded_end < 0 && task->round_failed_us == 0 &&
        task->tier->outside_failed_us[TIER_PUBLISHING] == 0)
        task->backlog.closed_bytes = 0;
    pthread_mutex_unlock(&task->remote.lock);
}

void tier_hasten_uploads(struct partition *partition, bool retries)
{
    struct tier_partition_status status;
    struct tier_task *task;

    if (!tier_partition_status(partition, &status))
        return;
    task = tier_task_of(partition);
    if (task->uploads && task->upload_state == UPLOAD_IDLE &&
        (retries || (task->upload_failed_us == 0 && task->round_failed_us == 0)) &&
        partition_upload_backlog(partition, status.uploaded_end).closed_bytes >= HASTENED_BACKLOG_BYTES)
        (void)tier_queue_round(task);
}

static void watch_partition(struct tier_task *task)
{
    struct partition *partition = task->partition;
    struct log_offsets offsets;
    struct log_config config;

    if (partition_is_stalled(partition) || !partition_offsets(partition, &offsets) ||
        !partition_log_config(partition, &config))
        return;
    note_tier_settings(task, &config, &offsets);
    if (task->is_turned_off)
        drop_remote_part(partition, &offsets);
    if (task->uploads && partition_is_led(partition))
        measure_backlog(task);
}

/* ---- all partitions ---- */

static void collect_watched_task(struct partition *partition, void *arg)
{
    struct watched_tasks *tasks = arg;

    if (ARRAY_RESERVE(tasks->at, tasks->capacity, tasks->count + 1))
        tasks->at[tasks->count++] = tier_task_of(partition_ref(partition));
    else
        tasks->is_incomplete = true;
}

static bool awaits_first_listing(const struct tier_task *task)
{
    struct log_offsets offsets;

    return !task->is_compared && task->is_in_use && partition_is_led(task->partition) &&
           partition_offsets(task->partition, &offsets);
}

int64_t tier_watch_all(struct tier *tier)
{
    struct watched_tasks tasks = {0};
    int64_t failed_us = 0;
    bool are_all_compared = tier->has_surveyed;

    partition_table_each(tier->env.partition_table, collect_watched_task, &tasks);
    for (size_t i = 0; i < tasks.count; i++) {
        struct tier_task *task = tasks.at[i];

        watch_partition(task);
        are_all_compared = are_all_compared && !awaits_first_listing(task);
        if (task->is_in_use)
            (void)tier_queue_round(task);
        else
            task->round_failed_us = 0;
        if (!task->uploads || !partition_is_led(task->partition))
            task->upload_failed_us = 0;
        failed_us = tier_earlier_failure(failed_us, task->round_failed_us);
        failed_us = tier_earlier_failure(failed_us, task->upload_failed_us);
        partition_unref(task->partition);
    }
    if (are_all_compared && !tasks.is_incomplete)
        tier->are_all_compared = true;
    free(tasks.at);
    return failed_us;
}
