#include "broker/core/log/reported_start.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_start.h"
#include "common/minmax.h"

#include <stdlib.h>

#define STORE_RETRY_US 1000000

struct start_job {
    struct worker_job job;
    struct log *log;
};

/* After a lack of room, a later report tries again. An I/O error takes the log offline. */
static void run_start_job(struct worker_job *job)
{
    struct start_job *start_job = CONTAINER_OF(job, struct start_job, job);
    struct log *log = start_job->log;

    free(start_job);
    pthread_mutex_lock(&log->files_lock);
    reserve_enter(log_dir_reserve(log->dir), RESERVE_FOR_PREPARATION);
    if (log_may(log, LOG_SAVE) && log_store_start(log, log_offsets(log).start) == PST_NOSPACE)
        log->start_retry_us = clock_monotonic_us(log->env.clock) + STORE_RETRY_US;
    reserve_leave();
    pthread_mutex_unlock(&log->files_lock);
    log->is_storing_start = false;
    log_job_ended(log);
}

/* Without memory, the next report tries again. */
static void submit_start_job(struct log *log)
{
    struct start_job *start_job;

    if (!log_may(log, LOG_SAVE) || clock_monotonic_us(log->env.clock) < log->start_retry_us ||
        atomic_exchange(&log->is_storing_start, true))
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

int64_t log_report_start(struct log *log, bool *ret_is_storing)
{
    int64_t reported = log->reported_start;
    int64_t start = log_offsets(log).start;

    *ret_is_storing = reported < start && !log_is_offline(log);
    if (*ret_is_storing)
        submit_start_job(log);
    return min_i64(reported, start);
}
