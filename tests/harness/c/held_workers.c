#include "tests/harness/c/held_workers.h"

#include "common/bug.h"

static void wait_for_release(struct worker_job *job)
{
    struct worker_hold *hold = CONTAINER_OF(job, struct worker_hold, job);

    while (sem_wait(&hold->open) != 0)
        continue;
}

struct workers *held_workers_new(struct worker_hold *hold)
{
    struct workers *workers;

    BUG_ON(workers_new("held", 1, &workers) != PST_OK);
    sem_init(&hold->open, 0, 0);
    hold->job = (struct worker_job){.run = wait_for_release};
    workers_submit(workers, &hold->job);
    return workers;
}

void held_workers_release(struct worker_hold *hold, struct workers *workers)
{
    sem_post(&hold->open);
    workers_drain(workers);
}
