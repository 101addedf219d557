#include "broker/core/quota/user_workers.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* A job that runs until the test releases it. */
struct held_job {
    struct user_job job;
    sem_t started;
    sem_t released;
};

static void run_held_job(struct user_job *job)
{
    struct held_job *held = CONTAINER_OF(job, struct held_job, job);

    sem_post(&held->started);
    sem_wait(&held->released);
}

static void submit(struct user_workers *pool, char user, int32_t delay_ms, struct held_job *held)
{
    held->job.run = run_held_job;
    sem_init(&held->started, 0, 0);
    sem_init(&held->released, 0, 0);
    user_workers_submit(pool, str_of_bytes(&user, 1), delay_ms, &held->job);
}

static void finish(struct user_workers *pool, struct held_job *jobs, unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        sem_post(&jobs[i].released);
    user_workers_free(pool);
}

static void a_user_gets_only_a_share_unless_the_threads_are_stuck(void **state)
{
    struct user_workers *pool;
    struct held_job jobs[4];

    (void)state;
    assert_int_equal(user_workers_new(2, &pool), PST_OK);
    for (unsigned i = 0; i < 4; i++) {
        submit(pool, "aaab"[i], 0, &jobs[i]);
        if (i != 2)
            sem_wait(&jobs[i].started);
    }
    assert_int_equal(sem_trywait(&jobs[2].started), -1);
    user_workers_replace_stuck(pool);
    user_workers_replace_stuck(pool);
    sem_wait(&jobs[2].started);
    finish(pool, jobs, 4);
}

static void users_take_turns_when_all_threads_are_busy(void **state)
{
    struct user_workers *pool;
    struct held_job jobs[7];

    (void)state;
    assert_int_equal(user_workers_new(1, &pool), PST_OK);
    for (unsigned i = 0; i < 7; i++)
        submit(pool, "abcdeef"[i], 0, &jobs[i]);
    sem_post(&jobs[4].released);
    sem_post(&jobs[0].released);
    sem_wait(&jobs[6].started);
    assert_int_equal(sem_trywait(&jobs[5].started), -1);
    finish(pool, jobs, 7);
}

static void a_delayed_job_holds_no_thread_and_runs_at_the_stop(void **state)
{
    struct user_workers *pool;
    struct held_job jobs[2];

    (void)state;
    assert_int_equal(user_workers_new(1, &pool), PST_OK);
    submit(pool, 'a', INT32_MAX, &jobs[0]);
    submit(pool, 'a', 1, &jobs[1]);
    sem_wait(&jobs[1].started);
    finish(pool, jobs, 2);
    assert_int_equal(sem_trywait(&jobs[0].started), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_user_gets_only_a_share_unless_the_threads_are_stuck),
        cmocka_unit_test(users_take_turns_when_all_threads_are_busy),
        cmocka_unit_test(a_delayed_job_holds_no_thread_and_runs_at_the_stop),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
