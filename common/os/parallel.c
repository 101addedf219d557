#include "common/os/parallel.h"

#include "common/os/completion.h"
#include "common/os/workers.h"

#include <stdlib.h>

/* A helper may start after the caller has returned, so the last user frees this. */
struct parallel_steps {
    void (*step)(void *arg, unsigned index);
    void *arg;
    unsigned count;
    _Atomic unsigned next;
    _Atomic unsigned ended;
    _Atomic unsigned users;
    struct completion all_ended;
    struct parallel_helper {
        struct worker_job job;
        struct parallel_steps *steps;
    } helpers[PARALLEL_STEPS_MAX - 1];
};

static void run_steps_from(struct parallel_steps *steps, unsigned index)
{
    for (; index < steps->count; index = steps->next++) {
        steps->step(steps->arg, index);
        if (++steps->ended == steps->count)
            completion_signal(&steps->all_ended);
    }
}

static void leave_steps(struct parallel_steps *steps)
{
    if (--steps->users == 0)
        free(steps);
}

static void help_with_steps(struct worker_job *job)
{
    struct parallel_steps *steps = CONTAINER_OF(job, struct parallel_helper, job)->steps;

    run_steps_from(steps, steps->next++);
    leave_steps(steps);
}

void parallel_run(struct workers *workers, unsigned count, void (*step)(void *arg, unsigned index), void *arg)
{
    struct parallel_steps *steps =
        count > 1 && workers != NULL && workers_thread_count(workers) > 1 ? malloc(sizeof *steps) : NULL;

    if (steps == NULL) {
        for (unsigned i = 0; i < count; i++)
            step(arg, i);
        return;
    }
    *steps = (struct parallel_steps){.step = step, .arg = arg, .count = count, .next = 1, .users = 1};
    completion_init(&steps->all_ended);
    for (unsigned i = 0; i + 1 < count && i + 1 < PARALLEL_STEPS_MAX; i++) {
        steps->helpers[i] = (struct parallel_helper){{.run = help_with_steps, .may_use_spare = true}, steps};
        steps->users++;
        if (!workers_submit_unless_queued(workers, &steps->helpers[i].job)) /* the pool is closing */
            steps->users--;
    }
    run_steps_from(steps, 0);
    completion_wait(&steps->all_ended);
    leave_steps(steps);
}
