/* Lets other threads wait for the logs, so that they sync together, and a stalled disk holds up only its own
 * logs. */
#include "broker/services/backup/backup_round.h"

#include "common/os/completion.h"
#include "common/os/workers.h"

#include <stdlib.h>

#define STALL_CHECK_US 100000

struct disk_wait {
    struct worker_job job;
    struct completion ended;
    struct partition *partition; /* referenced */
    int64_t synced_end;
    enum pst_status status;
};

static void run_disk_wait(struct worker_job *job)
{
    struct disk_wait *wait = CONTAINER_OF(job, struct disk_wait, job);

    wait->status = partition_await_disk(wait->partition, wait->synced_end);
    partition_unref(wait->partition);
    completion_signal(&wait->ended);
}

static void begin_disk_wait(struct backup_round *round, struct round_log *log)
{
    struct disk_wait *wait = log->wait = calloc(1, sizeof *wait);

    if (wait == NULL) {
        round->lacks_memory = true;
        return;
    }
    wait->job.run = run_disk_wait;
    wait->partition = partition_ref(log->partition);
    wait->synced_end = log->capture.offsets.high_watermark;
    completion_init(&wait->ended);
    if (round->writer->disk_waiters != NULL)
        workers_submit(round->writer->disk_waiters, &wait->job);
    else
        run_disk_wait(&wait->job);
}

static bool has_stalled_log(const struct backup_round *round)
{
    for (size_t i = 0; i < round->count; i++)
        if (partition_is_stalled(round->logs[i].partition))
            return true;
    return false;
}

static void end_disk_wait(const struct backup_round *round, struct round_log *log)
{
    struct disk_wait *wait = log->wait;
    bool has_ended;

    while (!partition_is_stalled(log->partition) && !completion_wait_for(&wait->ended, STALL_CHECK_US))
        if (has_stalled_log(round))
            workers_replace_stuck(round->writer->disk_waiters);
    has_ended = completion_wait_or_abandon(&wait->ended, 0, wait);
    if (!has_ended || wait->status != PST_OK)
        log->plan = PLAN_UNUSABLE;
    if (has_ended)
        free(wait);
    log->wait = NULL;
}

void backup_await_disks(struct backup_round *round, enum log_plan plan)
{
    for (size_t i = 0; i < round->count; i++)
        if (round->logs[i].plan == plan && !partition_is_stalled(round->logs[i].partition))
            begin_disk_wait(round, &round->logs[i]);
        else if (round->logs[i].plan == plan)
            round->logs[i].plan = PLAN_UNUSABLE;
    for (size_t i = 0; i < round->count; i++)
        if (round->logs[i].wait != NULL)
            end_disk_wait(round, &round->logs[i]);
}
