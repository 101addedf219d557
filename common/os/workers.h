/* A thread pool for work that may block: fsync, fallocate, populate, unlink, cold reads.
 *
 * The owner embeds a struct worker_job and keeps it alive until its function has run. The function runs on
 * a worker and usually ends by posting to the owner's mailbox. Jobs with the same non-zero ordering key
 * run one at a time, in submission order (one partition's flushes, one directory's deletions). */
#ifndef PENSTOCK_COMMON_OS_WORKERS_H
#define PENSTOCK_COMMON_OS_WORKERS_H

#include "common/list.h"
#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

struct workers;

struct worker_job {
    void (*run)(struct worker_job *job); /* runs on a worker; may free the job as its last step */
    uint64_t ordering_key;               /* 0: any order */
    /* The job does not start while this flag is set, as for a stalled disk. May be NULL. Jobs with one
     * ordering key have the same flag. The thread that clears it calls workers_resume. */
    const _Atomic bool *held_while;
    /* If all active threads are busy, a spare one runs the job. This is for syncs, because those that run at
     * the same time share the disk's flushes. WORKERS_SPARE more such jobs can run than there are active
     * threads. The other jobs do not wait for them, unless the pool has only one thread. */
    bool may_use_spare;

    /* The rest belongs to the pool, and starts as zero. Do not assign to a job that is queued or delayed. */
    enum { WORKER_JOB_IDLE, WORKER_JOB_DELAYED, WORKER_JOB_QUEUED } state;
    int64_t due_us;
    struct list link;
};

/* Starts threads named "NAME-0" and so on. Linux keeps 15 bytes, so a number that does not fit is left out.
 * Returns PST_NOMEM or PST_IO if not all of them could be started. */
MUST_CHECK enum pst_status workers_new(const char *name, unsigned thread_count, struct workers **ret);
#define WORKERS_MAX   256u
#define WORKERS_SPARE 32u

/* Sets the number of active threads (1 to WORKERS_MAX); surplus threads become spare. Returns PST_IO or
 * PST_NOMEM if fewer could be started. Any thread. */
MUST_CHECK enum pst_status workers_resize(struct workers *workers, unsigned thread_count);
/* Activates an additional thread for each that has been in one job since the previous call, up to WORKERS_MAX
 * in all. Call it periodically while a disk does not respond. Any thread. */
void workers_replace_stuck(struct workers *workers);
/* Sends the additional threads to sleep, and starts the jobs that are no longer held. Any thread. */
void workers_resume(struct workers *workers);
/* Returns the number of active threads, without the additional ones. Any thread. */
unsigned workers_thread_count(struct workers *workers);
/* Drops the delayed jobs, runs the queued ones and those that they submit, and joins the threads. The pool
 * stays valid, but runs nothing more. Accepts NULL and a closed pool. */
void workers_close(struct workers *workers);
/* Closes the pool and frees it. Accepts NULL. */
void workers_free(struct workers *workers);
/* Any thread. Never blocks on the work, never fails. The job must not be queued or delayed, and the pool must
 * not be closed. Sanitizer builds assert both. */
void workers_submit(struct workers *workers, struct worker_job *job);
/* Makes sure that the job starts once more after this call. A delayed job is queued at once. A running job is
 * queued again, so it needs an ordering key if the pool has several threads. Returns false, and does nothing,
 * if the job is queued already or workers_close has begun. The job always uses the same pool. Any thread. */
bool workers_submit_unless_queued(struct workers *workers, struct worker_job *job);
/* Does the same after a delay in real time. If the job is delayed already, the earlier time holds. A periodic
 * job calls this as its last step. Until it is due, neither the backlog nor workers_drain counts the job. */
void workers_submit_after(struct workers *workers, struct worker_job *job, int64_t delay_us);
/* Waits until no job is queued or running, after which the jobs' data may be freed. Do not call it from a
 * job. */
void workers_drain(struct workers *workers);
/* Like workers_drain, but returns false at this time of real_clock's monotonic clock. */
MUST_CHECK bool workers_drain_until(struct workers *workers, int64_t deadline_us);
/* Runs fn(arg) as a job with this ordering key, and waits until it has returned. Do not call it from
 * a job. */
void workers_call(struct workers *workers, uint64_t ordering_key, void (*fn)(void *arg), void *arg);
/* Returns the number of queued and running jobs, for metrics and backpressure. */
unsigned workers_backlog(const struct workers *workers);

#endif
