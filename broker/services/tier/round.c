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
        .tiered_end = catalog_covered_end(round->objects, round->offsets.start),
        .uploaded_end = catalog_covered_end(round->objects, round->offsets.local_start)};
    int64_t start = max_i64(round->offsets.start, tier_expired_end(round->task)); /* a follower may lag */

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
                  "penstock.tier.url and the bucket's lifecycle rules; if the objects are lost, copy the "
                  "intact records before the gap, and then delete the records up to the end of the gap\"",
                  partition->topic, partition->index, now->tiered_end, task->remote.prefix);
    if (now->stray_bytes > task->listed.stray_bytes)
        LOG_WARN("tier.objects.stray",
                 "topic=%s partition=%d bytes=%" PRId64
                 " prefix=%s reason=\"the store has records that this log lacks, after an unclean election "
                 "or a start from old data\" effect=\"they are not served, and are deleted after the log "
                 "start has passed them\"",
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

/* A listing that fails leaves the catalog as it was, so retention goes on during an outage. */
static enum pst_status do_tier_round(struct tier_round *round)
{
    struct tier_task *task = round->task;
    enum pst_status status;

    tier_collect_upload(round);
    status = tier_update_catalog(round);
    if (status == PST_OK)
        status = tier_release_segments(round);
    if (!remote_log_is_listed(&task->remote))
        return status;
    if (round->leader_epoch >= 0)
        tier_apply_retention(round);
    if (status == PST_OK || task->summary_epoch == round->leader_epoch)
        publish_catalog_summary(round);
    if (status == PST_OK && round->leader_epoch >= 0)
        tier_begin_upload(round);
    return status;
}

void tier_run_round(struct worker_job *job)
{
    struct tier_task *task = CONTAINER_OF(job, struct tier_task, round);
    struct tier_round round = {
        .tier = task->tier, .task = task, .partition = task->partition, .objects = &task->remote.objects};

    task->is_round_queued = false;
    /* Read in this order, a first survey that succeeds just now is not taken for a failed one. */
    if (!begin_tier_round(&round) || (task->tier->ended_surveys > 0 && !task->tier->has_surveyed)) {
        task->round_failed_us = 0;
        if (remote_log_wants_listing(&task->remote))
            remote_log_end_listing(&task->remote, false);
    } else if (task->tier->has_surveyed && !tier_awaits_survey(&round)) {
        tier_note_outcome(task->tier, &task->round_failed_us, do_tier_round(&round), &round.error);
    }
    partition_unref(task->partition);
}
