/* The threads for work whose length a user controls, such as decompressing a batch.
 *
 * One user gets at most a quarter of the threads, so the step of another user starts at once, however long a
 * codec takes. If all threads are busy, users take turns, and so do the jobs of one user. Threads start on
 * demand. All functions may be called on any thread. */
#ifndef PENSTOCK_BROKER_CORE_QUOTA_USER_WORKERS_H
#define PENSTOCK_BROKER_CORE_QUOTA_USER_WORKERS_H

#include "common/list.h"
#include "common/status.h"
#include "common/str.h"

struct user_workers;
struct work_account;

/* One step. It should end after WORK_STEP_US, or as soon after that as it can, and submit the next one. */
struct user_job {
    void (*run)(struct user_job *job); /* may free the job, or submit it again */

    /* private */
    struct list link;
    struct work_account *account;
    int64_t due_us;
};

/* Returns how many threads one user should get, from the CPUs and the memory of this machine. */
unsigned user_workers_share(void);
/* Returns PST_NOMEM, or PST_IO if the first thread does not start. */
MUST_CHECK enum pst_status user_workers_new(unsigned threads_per_user, struct user_workers **ret);
/* Runs the job no earlier than after `delay_ms`. Copies the name. Never blocks on the work, never fails. */
void user_workers_submit(struct user_workers *pool, struct str user, int32_t delay_ms, struct user_job *job);
/* Threads that have been in one step since the previous call no longer count against the limits. Call it
 * periodically while a disk does not respond. */
void user_workers_replace_stuck(struct user_workers *pool);
/* Ends all delays, and waits until no job is left. Jobs may still be submitted, and need another call.
 * Accepts NULL. */
void user_workers_stop(struct user_workers *pool);
/* Whether user_workers_stop has been called. Long jobs should give up then. */
bool user_workers_are_stopping(const struct user_workers *pool);
unsigned user_workers_backlog(const struct user_workers *pool); /* jobs that wait or run */
void user_workers_free(struct user_workers *pool);              /* stops first; accepts NULL */

#endif
