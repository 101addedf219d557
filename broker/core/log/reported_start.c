#include "broker/core/log/reported_start.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_start.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define STORE_WAIT_US 2000000

struct start_job {
    struct worker_job job;
    struct log *log;
};

/* After a lack of room the manifest stays stale, so the manager saves it later. An I/O error takes the log
 * offline. */
static void run_start_job(struct worker_job *job)
{
    struct start_job *start_job = CONTAINER_OF(job, struct start_job, job);
    struct log *log = start_job->log;

    free(start_job);
    pthread_mutex_lock(&log->files_lock);
    reserve_enter(log_dir_reserve(log->dir), RESERVE_FOR_PREPARATION);
    if (log_may(log, LOG_SAVE))
        (void)!log_store_start(log, log_offsets(log).start);
    reserve_leave();
    pthread_mutex_unlock(&log->files_lock);
    log->is_storing_start = false;
    log_job_ended(log);
}

/* Without memory, the next report tries again. */
static void submit_start_job(struct log *log)
{
    struct start_job *start_job;

    if (!log_may(log, LOG_SAVE) || log->is_storing_start)
        return;
    /* The time comes first, or another thread could judge the new job by the time of the last one. */
    log->start_overdue_us = clock_monotonic_us(log->env.clock) + STORE_WAIT_US;
    if (atomic_exchange(&log->is_storing_start, true))
        return;
    start_job = malloc(sizeof *start_job);
    if (start_job == NULL) {
        log->is_storing_start = false;
        return;
    }
    *start_job = (struct start_job){
        .job = {.run = run_start_job, .held_while = log_dir_stalled_flag(log->dir)}, .log = log};
    log_job_started(log);
    workers_submit(log->env.syncers, &start_job->job);
}

static bool is_start_job_overdue(struct log *log)
{
    if (!log->is_storing_start || clock_monotonic_us(log->env.clock) < log->start_overdue_us)
        return false;
    if (atomic_exchange(&log->start_overdue_us, 0) != 0)
        LOG_WARN("log.start.late", "path=%s effect=\"a crash now could bring deleted records back\"",
                 log->path);
    return true;
}

int64_t log_report_start(struct log *log, bool *ret_is_storing)
{
    int64_t reported = log->reported_start;
    int64_t start = log_offsets(log).start;

    *ret_is_storing = reported < start && !log_is_offline(log);
    if (*ret_is_storing && is_start_job_overdue(log)) {
        *ret_is_storing = false;
        return start;
    }
    if (*ret_is_storing)
        submit_start_job(log);
    return min_i64(reported, start);
}
