#include "tests/sim/inline_workers.h"

#include <stdlib.h>

struct workers {
    struct list queue;
    unsigned backlog; /* includes the running job */
};

enum pst_status workers_new(const char *name, unsigned thread_count, struct workers **ret)
{
    struct workers *workers = calloc(1, sizeof *workers);

    (void)name;
    (void)thread_count;
    if (workers == NULL)
        return PST_NOMEM;
    list_init(&workers->queue);
    *ret = workers;
    return PST_OK;
}

static void run(struct workers *workers, struct worker_job *job)
{
    list_remove(&job->link);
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

void workers_free(struct workers *workers)
{
    if (workers == NULL)
        return;
    workers_drain(workers);
    free(workers);
}

void workers_submit(struct workers *workers, struct worker_job *job)
{
    list_push_back(&workers->queue, &job->link);
    workers->backlog++;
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
