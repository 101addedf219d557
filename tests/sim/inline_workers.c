#include "tests/sim/inline_workers.h"

#include "common/bug.h"

#include <stdlib.h>

struct workers {
    struct list queue;
    struct list delayed;
    unsigned backlog; /* includes the running job */
    bool is_closing;
    bool is_closed;
};

enum pst_status workers_new(const char *name, unsigned thread_count, struct workers **ret)
{
    struct workers *workers = calloc(1, sizeof *workers);

    (void)name;
    (void)thread_count;
    if (workers == NULL)
        return PST_NOMEM;
    list_init(&workers->queue);
    list_init(&workers->delayed);
    *ret = workers;
    return PST_OK;
}

static void take(struct worker_job *job)
{
    list_remove(&job->link);
    job->state = WORKER_JOB_IDLE;
}

static void run(struct workers *workers, struct worker_job *job)
{
    take(job);
    job->run(job);
    workers->backlog--;
}

static bool is_first_of_key(const struct workers *workers, const struct worker_job *job)
{
    LIST_FOR_EACH (link, &workers->queue) {
        const struct worker_job *other = CONTAINER_OF(link, struct worker_job, link);

        if (other == job || job->ordering_key == 0)
            return true;
        if (other->ordering_key == job->ordering_key)
            return false;
    }
    return true;
}

bool inline_workers_run(struct workers *workers, struct dice *dice)
{
    struct worker_job *chosen = NULL;
    uint32_t count = 0;

    LIST_FOR_EACH (link, &workers->queue) {
        struct worker_job *job = CONTAINER_OF(link, struct worker_job, link);

        if (is_first_of_key(workers, job) && dice_hit(dice, ++count))
            chosen = job;
    }
    if (chosen != NULL)
        run(workers, chosen);
    return chosen != NULL;
}

void workers_drain(struct workers *workers)
{
    while (!list_is_empty(&workers->queue))
        run(workers, CONTAINER_OF(workers->queue.next, struct worker_job, link));
}

bool workers_drain_until(struct workers *workers, int64_t deadline_us)
{
    (void)deadline_us;
    workers_drain(workers);
    return true;
}

void workers_close(struct workers *workers)
{
    if (workers == NULL)
        return;
    workers->is_closing = true;
    LIST_FOR_EACH (link, &workers->delayed)
        take(CONTAINER_OF(link, struct worker_job, link));
    workers_drain(workers);
    workers->is_closed = true;
}

void workers_free(struct workers *workers)
{
    workers_close(workers);
    free(workers);
}

void workers_submit(struct workers *workers, struct worker_job *job)
{
    BUG_ON(workers->is_closed || job->state != WORKER_JOB_IDLE);
    list_push_back(&workers->queue, &job->link);
    job->state = WORKER_JOB_QUEUED;
    workers->backlog++;
}

bool workers_submit_unless_queued(struct workers *workers, struct worker_job *job)
{
    if (workers->is_closing || job->state == WORKER_JOB_QUEUED)
        return false;
    if (job->state == WORKER_JOB_DELAYED)
        take(job);
    workers_submit(workers, job);
    return true;
}

void workers_submit_after(struct workers *workers, struct worker_job *job, int64_t delay_us)
{
    (void)delay_us;
    if (workers->is_closing || job->state != WORKER_JOB_IDLE)
        return;
    list_push_back(&workers->delayed, &job->link);
    job->state = WORKER_JOB_DELAYED;
}

void inline_workers_end_delays(struct workers *workers)
{
    LIST_FOR_EACH (link, &workers->delayed)
        workers_submit_unless_queued(workers, CONTAINER_OF(link, struct worker_job, link));
}

enum pst_status workers_resize(struct workers *workers, unsigned thread_count)
{
    (void)workers;
    (void)thread_count;
    return PST_OK;
}

unsigned workers_thread_count(struct workers *workers)
{
    (void)workers;
    return 1;
}

unsigned workers_backlog(const struct workers *workers)
{
    return workers->backlog;
}
