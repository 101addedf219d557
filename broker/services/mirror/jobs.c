#include "broker/services/mirror/jobs.h"

#include <stdlib.h>

struct mirror_job {
    struct list link;
    struct mirror_jobs *owner;
    const struct log_dir *dir;
    struct frame_ref *frame;
    struct list tasks;
    bool has_started;
    int64_t started_us;
    struct worker_job job;
    struct mail done;
};

/* Thread: a worker. */
static void run_mirror_job(struct worker_job *worker_job)
{
    struct mirror_job *job = CONTAINER_OF(worker_job, struct mirror_job, job);

    LIST_FOR_EACH (link, &job->tasks)
        mirror_work_run(&CONTAINER_OF(link, struct mirror_task, job_link)->work);
    reactor_post(&job->owner->mirror->reactor, &job->done);
}

static void end_mirror_job(struct mail *mail)
{
    struct mirror_job *job = CONTAINER_OF(mail, struct mirror_job, done);
    struct mirror_jobs *jobs = job->owner;

    LIST_FOR_EACH (link, &job->tasks) {
        struct mirror_task *task = CONTAINER_OF(link, struct mirror_task, job_link);

        task->is_busy = false;
        if (task->is_retired || task->stage == MIRROR_STAGE_PROMOTING)
            mirror_plan_after(jobs->mirror, 0);
        if (!task->is_retired)
            mirror_task_end_work(task);
    }
    list_remove(&job->link);
    frame_ref_drop(job->frame);
    free(job);
    if (jobs->on_done != NULL)
        jobs->on_done(jobs);
    mirror_end_pending(jobs->mirror);
}

static struct mirror_job *find_mirror_job(struct mirror_jobs *jobs, const struct log_dir *dir,
                                          struct frame_ref *frame)
{
    struct mirror_job *job;

    LIST_FOR_EACH (link, &jobs->all) {
        job = CONTAINER_OF(link, struct mirror_job, link);
        if (!job->has_started && job->dir == dir)
            return job;
    }
    job = malloc(sizeof *job);
    if (job == NULL)
        return NULL;
    *job = (struct mirror_job){.owner = jobs,
                               .dir = dir,
                               .frame = frame == NULL ? NULL : frame_ref_share(frame),
                               .job.run = run_mirror_job,
                               .done.deliver = end_mirror_job};
    list_init(&job->tasks);
    list_push_back(&jobs->all, &job->link);
    return job;
}

void mirror_jobs_add(struct mirror_jobs *jobs, struct mirror_task *task, struct frame_ref *frame)
{
    struct mirror_job *job = find_mirror_job(jobs, task->dir, frame);

    if (job == NULL) {
        mirror_task_wait(task, "the broker is out of memory");
        return;
    }
    task->is_busy = true;
    list_push_back(&job->tasks, &task->job_link);
}

void mirror_jobs_start(struct mirror_jobs *jobs)
{
    LIST_FOR_EACH (link, &jobs->all) {
        struct mirror_job *job = CONTAINER_OF(link, struct mirror_job, link);

        if (job->has_started)
            continue;
        job->has_started = true;
        job->started_us = reactor_now_us(&jobs->mirror->reactor);
        mirror_begin_pending(jobs->mirror);
        workers_submit(jobs->mirror->api->workers, &job->job);
    }
}

int64_t mirror_jobs_newest_us(const struct mirror_jobs *jobs)
{
    return list_is_empty(&jobs->all) ? MIRROR_NEVER_US
                                     : CONTAINER_OF(jobs->all.previous, struct mirror_job, link)->started_us;
}

bool mirror_jobs_use_dir(const struct mirror_jobs *jobs, const struct log_dir *dir)
{
    LIST_FOR_EACH (link, &jobs->all) {
        if (CONTAINER_OF(link, struct mirror_job, link)->dir == dir)
            return true;
    }
    return false;
}
