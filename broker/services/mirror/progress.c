#include "broker/services/mirror/progress.h"

#include "broker/core/partition/partition_log.h"
#include "broker/services/mirror/plan.h"
#include "broker/services/mirror/settings.h"
#include "broker/services/mirror/task.h"
#include "common/minmax.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* A source that works responds twice a second. */
#define SILENCE_MAX_US 5000000

/* A question for the reactor. */
struct progress_query {
    struct mirror *mirror;
    struct mirror_progress *found;
    size_t count;
};

/* Until the copy has reached a state of the source that it has seen, only its records tell its age. */
static int64_t lag_ms_of(const struct mirror_task *task, int64_t now_us)
{
    if (task->reached_us != MIRROR_NEVER_US)
        return (now_us - task->reached_us) / 1000;
    if (task->newest_ms < 0 || task->sample_count == 0)
        return -1;
    return max_i64(clock_wall_ms(task->mirror->api->clock) - task->newest_ms,
                   (now_us - task->samples[0].received_us) / 1000);
}

static void describe_promotion(const struct mirror_task *task, struct mirror_progress *to)
{
    bool is_committed = task->promoted_offset >= 0 && to->high_watermark >= task->promoted_offset &&
                        partition_check_leader(task->partition, task->leader_epoch) == KAFKA_NONE;

    to->state = is_committed ? MIRROR_TASK_PROMOTED : MIRROR_TASK_PROMOTING;
}

static void describe_copying(const struct mirror_task *task, int64_t now_us, struct mirror_progress *to)
{
    bool is_silent = task->latest.offset >= 0 &&
                     now_us - max_i64(task->latest.received_us, task->arriving_us) > SILENCE_MAX_US;

    if (!task->needs_check && !is_silent && task->reason[0] == '\0' && to->high_watermark >= 0) {
        to->lag_records = max_i64(task->latest.offset - to->high_watermark, 0);
        to->lag_ms = to->lag_records == 0 ? 0 : lag_ms_of(task, now_us);
    }
    if (is_silent && to->reason[0] == '\0')
        snprintf(to->reason, sizeof to->reason, "%s for %" PRId64 " seconds",
                 task->is_busy ? "the disk of the copy has not responded"
                               : "the source has been silent, or has throttled the mirror,",
                 (now_us - task->latest.received_us) / 1000000);
    to->is_at_risk = task->compaction.is_on && to->lag_records != 0 && task->complete_us != MIRROR_NEVER_US &&
                     (now_us - task->complete_us) / 1000 >= task->compaction.delete_retention_ms / 2;
    to->state = to->reason[0] != '\0' ? MIRROR_TASK_WAITING
                : task->needs_check   ? MIRROR_TASK_CHECKING
                                      : MIRROR_TASK_COPYING;
}

static void describe_task(struct mirror_task *task, struct mirror_progress *to)
{
    int64_t now_us = reactor_now_us(&task->mirror->reactor);
    struct log_offsets offsets;

    if (!mirror_task_find_partition(task) || !partition_offsets(task->partition, &offsets))
        offsets = (struct log_offsets){.start = -1, .high_watermark = -1, .end = -1};
    mirror_task_reach(task, offsets.high_watermark);
    *to = (struct mirror_progress){
        .topic_id = task->topic_id,
        .partition = task->index,
        .leader_epoch = task->leader_epoch,
        .state = MIRROR_TASK_STOPPED,
        .stop = task->stop,
        .is_unchecked = task->is_unchecked,
        .lacks_tiering = task->mirror->image != NULL &&
                         source_settings_lack_tiering(task->mirror->image, str_of(task->topic)),
        .end_offset = offsets.end,
        .high_watermark = offsets.high_watermark,
        .source_start_offset = task->source_start_offset,
        .source_high_watermark = task->latest.offset,
        .contact_age_ms = task->latest.offset < 0 ? -1 : (now_us - task->latest.sent_us + 999) / 1000,
        .lag_records = -1,
        .lag_ms = -1,
        .copied_bytes = task->copied_bytes,
        .skipped_first_offset = task->skipped.first_offset,
        .skipped_end_offset = task->skipped.end_offset,
        .cut_offset = task->cut_offset,
        .aborted_count = task->aborted_count,
    };
    snprintf(to->topic, sizeof to->topic, "%s", task->topic);
    memcpy(to->reason, task->reason, sizeof to->reason);
    /* The leader goes on copying, because the source may delete the records meanwhile. */
    if (to->reason[0] == '\0' && offsets.end > offsets.high_watermark &&
        partition_check_write(task->partition, true) == KAFKA_NOT_ENOUGH_REPLICAS)
        snprintf(to->reason, sizeof to->reason,
                 "the copy has fewer in-sync replicas than min.insync.replicas");
    if (task->stage == MIRROR_STAGE_PROMOTING)
        describe_promotion(task, to);
    else if (task->stop == MIRROR_STOP_NONE)
        describe_copying(task, now_us, to);
}

static void list_progress(void *arg)
{
    struct progress_query *query = arg;
    size_t count = 0;

    LIST_FOR_EACH (link, &query->mirror->tasks)
        count++;
    query->found = malloc((count + 1) * sizeof *query->found);
    LIST_FOR_EACH (link, &query->mirror->tasks) {
        struct mirror_task *task = CONTAINER_OF(link, struct mirror_task, link);

        if (query->found != NULL && !task->is_retired)
            describe_task(task, &query->found[query->count++]);
    }
}

enum pst_status mirror_progress_list(struct mirror *mirror, struct mirror_progress **ret, size_t *ret_count)
{
    struct progress_query query = {.mirror = mirror};

    reactor_run(&mirror->reactor, list_progress, &query);
    *ret = query.found;
    *ret_count = query.count;
    return *ret == NULL ? PST_NOMEM : PST_OK;
}
