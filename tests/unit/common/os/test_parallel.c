#include "common/os/parallel.h"

#include "common/os/completion.h"
#include "common/os/workers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define STEPS       (3 * PARALLEL_STEPS_MAX)
#define CALLERS     (4 + 2 * WORKERS_SPARE) /* more than the pool runs at once */
#define PATIENCE_US 60000000

struct meeting {
    _Atomic unsigned arrived, gave_up;
    struct completion is_full;
};

static void meet(void *arg, unsigned index)
{
    struct meeting *meeting = arg;

    (void)index;
    if (++meeting->arrived == PARALLEL_STEPS_MAX)
        completion_signal(&meeting->is_full);
    meeting->gave_up += !completion_wait_for(&meeting->is_full, PATIENCE_US);
}

static void steps_run_at_the_same_time(void **state)
{
    struct meeting meeting = {0};
    struct workers *workers;

    (void)state;
    completion_init(&meeting.is_full);
    assert_int_equal(workers_new("sync", 2, &workers), PST_OK);
    parallel_run(workers, PARALLEL_STEPS_MAX, meet, &meeting);
    assert_int_equal(meeting.gave_up, 0);
    workers_free(workers);
}

/* The counts are not atomic, so that a sanitizer sees if the caller returns too early. */
static void count_step(void *counts, unsigned index)
{
    ((unsigned *)counts)[index]++;
}

static bool runs_each_step_once(struct workers *workers, unsigned count)
{
    unsigned counts[STEPS] = {0};
    bool is_right = true;

    parallel_run(workers, count, count_step, counts);
    for (unsigned i = 0; i < STEPS; i++)
        is_right &= counts[i] == (i < count);
    return is_right;
}

struct caller {
    struct worker_job job;
    struct workers *workers;
    unsigned mistakes;
};

static void call_with_every_count(struct worker_job *job)
{
    struct caller *caller = CONTAINER_OF(job, struct caller, job);

    for (unsigned count = 0; count <= STEPS; count++)
        caller->mistakes += !runs_each_step_once(caller->workers, count);
}

static void jobs_of_the_pool_may_call_it(void **state)
{
    (void)state;
    for (unsigned threads = 1; threads <= 2; threads++) {
        struct caller callers[CALLERS];
        struct workers *workers;

        assert_int_equal(workers_new("sync", threads, &workers), PST_OK);
        for (unsigned i = 0; i < CALLERS; i++) {
            callers[i] = (struct caller){{.run = call_with_every_count, .may_use_spare = true}, workers, 0};
            workers_submit(workers, &callers[i].job);
        }
        workers_drain(workers);
        workers_free(workers);
        for (unsigned i = 0; i < CALLERS; i++)
            assert_int_equal(callers[i].mistakes, 0);
    }
}

static void the_caller_runs_all_steps_if_the_pool_is_closed(void **state)
{
    struct workers *workers;

    (void)state;
    assert_int_equal(workers_new("sync", 2, &workers), PST_OK);
    workers_close(workers);
    assert_true(runs_each_step_once(workers, STEPS));
    workers_free(workers);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(steps_run_at_the_same_time),
        cmocka_unit_test(jobs_of_the_pool_may_call_it),
        cmocka_unit_test(the_caller_runs_all_steps_if_the_pool_is_closed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
