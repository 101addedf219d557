/* One round of the work for a partition. A tick, the end of an upload or a reader queues it. */
#include "broker/services/tier/tier_internal.h"

#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>

static bool begin_tier_round(struct tier_round *round)
{
    struct partition *partition = round->partition;
    int32_t epoch = partition_leader_epoch(partition);

    if (round->tier->is_stopping || partition_is_stalled(partition))
        return false;
    /* Before the first tick, a single node has not settled its epochs. */
    round->leader_epoch = round->tier->has_ticked && partition_is_led(partition) ? epoch : -1;
    return partition_offsets(partition, &round->offsets) && partition_log_config(partition, &round->config);
}

static struct tier_partition_status summarize_catalog(const struct tier_round *round)
{
    struct tier_partition_status sums = {
        .listed_us = round->task->listed_us,
        .tiered_end = catalog_covered_end(round->objects, round->offsets.start),
        .uploaded_end = catalog_covered_end(round->objects, round->offsets.local_start)};
    int64_t start = round->offsets.start;

    if (round->task->marker.generation == round->tier->generation) /* a follower may not know of it yet */
        start = max_i64(start, round->task->marker.offset);
    sums.has_gap = catalog_covered_end(round->objects, start) < round->offsets.local_start;
    for (size_t i = 0; i < round->objects->count; i++) {
        const struct catalog_entry *entry = &round->objects->at[i];

        if (entry->state == ENTRY_STRAY)
            sums.stray_bytes += entry->object.log_bytes;
        if (entry->state != ENTRY_COUNTS || entry->object.next_offset <= round->offsets.start)
            continue;
        sums.remote_bytes += entry->object.log_bytes;
        sums.objects++;
    }
    return sums;
}

static void report_new_problems(const struct tier_task *task, const struct tier_partition_status *now)
{
    const struct partition *partition = task->partition;

    if (now->has_gap && !task->listed.has_gap)
        LOG_ERROR("tier.objects.missing",
                  "topic=%s partition=%d offset=%" PRId64
                  " prefix=%s reason=\"the store lacks records that are not on this disk either\" "
                  "effect=\"they cannot be read, and local retention deletes nothing more\" help=\"check "
                  "penstock.tier.url and the bucket's lifecycle rules; if the objects are lost, delete the "
                  "records up to the end of the gap\"",
                  partition->topic, partition->index, now->tiered_end, task->remote.prefix);
    if (now->stray_bytes > task->listed.stray_bytes)
        LOG_WARN("tier.objects.stray",
                 "topic=%s partition=%d bytes=%" PRId64
                 " prefix=%s reason=\"the store has records that this log lacks, after an unclean election "
                 "or a start from old data\" effect=\"they are not served, and expire by retention.ms\"",
                 partition->topic, partition->index, now->stray_bytes, task->remote.prefix);
}

static void publish_catalog_summary(const struct tier_round *round)
{
    struct tier_task *task = round->task;
    struct tier_partition_status sums = summarize_catalog(round);

    report_new_problems(task, &sums);
    pthread_mutex_lock(&task->remote.lock);
    task->listed = sums;
    task->summary_epoch = round->leader_epoch;
    pthread_mutex_unlock(&task->remote.lock);
}

/* The start is published first, so that the bucket alone tells a missing object from an expired one. */
static enum pst_status lead_tier_round(struct tier_round *round)
{
    enum pst_status status;

    tier_apply_retention(round);
    publish_catalog_summary(round);
    status = tier_publish_start(round);
    if (status != PST_OK)
        return status;
    round->task->published_start = round->task->marker.offset;
    tier_begin_upload(round);
    return tier_delete_expired(round);
}

/* A log that has lost everything leaves the bucket as it is until its first record. */
static bool may_change_bucket(const struct tier_round *round)
{
    return round->leader_epoch >= 0 && round->task->listed_epoch == round->leader_epoch &&
           round->offsets.end > 0 && !round->tier->is_superseded;
}

static enum pst_status do_tier_round(struct tier_round *round)
{
    struct tier_task *task = round->task;
    enum pst_status status;

    tier_collect_upload(round);
    status = tier_update_catalog(round);
    if (status != PST_OK)
        return status;
    tier_compare_history(round);
    status = tier_release_segments(round);
    if (status != PST_OK || !remote_log_is_listed(&task->remote))
        return status;
    if (may_change_bucket(round))
        return lead_tier_round(round);
    publish_catalog_summary(round);
    return PST_OK;
}

void tier_run_round(struct worker_job *job)
{
    struct tier_task *task = CONTAINER_OF(job, struct tier_task, round);
    struct tier_round round = {
        .tier = task->tier, .task = task, .partition = task->partition, .objects = &task->remote.objects};
    enum pst_status status = PST_OK;

    task->is_round_queued = false;
    if (begin_tier_round(&round))
        status = do_tier_round(&round);
    else if (remote_log_wants_listing(&task->remote))
        remote_log_end_listing(&task->remote, false);
    tier_note_outcome(task->tier, &task->round_failed_us, status, &round.error);
    partition_unref(task->partition);
}
