/* Runs the work of tasks on the broker's workers. One job has the tasks of one response and one log
 * directory, so a disk that hangs holds up only its own partitions.
 *
 * Thread: the mirror's reactor. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_JOBS_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_JOBS_H

#include "broker/services/mirror/task.h"
#include "protocol/link/frame_ref.h"

/* The owner sets the first two fields, and initializes the list. */
struct mirror_jobs {
    struct mirror *mirror;
    void (*on_done)(struct mirror_jobs *jobs); /* after the tasks of a job have got their results */
    struct list all;
};

/* Makes the task busy, and adds its work to a job that has not started. The job keeps a reference to `frame`,
 * which may be NULL. If memory runs out, the task waits instead. */
void mirror_jobs_add(struct mirror_jobs *jobs, struct mirror_task *task, struct frame_ref *frame);
void mirror_jobs_start(struct mirror_jobs *jobs);
/* Returns when the newest running job has started, or MIRROR_NEVER_US. */
int64_t mirror_jobs_newest_us(const struct mirror_jobs *jobs);
bool mirror_jobs_use_dir(const struct mirror_jobs *jobs, const struct log_dir *dir);

#endif
