#include "broker/core/replication/fan_out.h"
#include "common/os/completion.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define ITEMS (3 * FAN_OUT_WIDTH)

static _Atomic unsigned calls[ITEMS];
static struct completion released;

static void count_call(void *barrier, unsigned index)
{
    if (barrier != NULL)
        pthread_barrier_wait(barrier);
    calls[index]++;
}

static void run_rounds(struct fan_out *fan)
{
    for (int round = 0; round < 50; round++) {
        fan_out_run(fan, ITEMS);
        for (unsigned i = 0; i < ITEMS; i++)
            assert_int_equal(calls[i]--, 1);
    }
}

static void the_items_run_together_and_end_before_the_return(void **state)
{
    pthread_barrier_t barrier;
    struct workers *pool;
    struct fan_out fan;

    (void)state;
    pthread_barrier_init(&barrier, NULL, FAN_OUT_WIDTH);
    assert_int_equal(workers_new("syncer", 2, &pool), PST_OK);
    fan_out_init(&fan, pool, count_call, &barrier);
    run_rounds(&fan);
    workers_free(pool);
    fan_out_destroy(&fan);
    pthread_barrier_destroy(&barrier);
}

static void occupy_thread(struct worker_job *job)
{
    (void)job;
    completion_wait(&released);
}

static void a_busy_pool_delays_nothing(void **state)
{
    struct worker_job job = {.run = occupy_thread};
    struct workers *pool;
    struct fan_out fan;

    (void)state;
    completion_init(&released);
    assert_int_equal(workers_new("syncer", 1, &pool), PST_OK);
    workers_submit(pool, &job);
    fan_out_init(&fan, pool, count_call, NULL);
    run_rounds(&fan);
    completion_signal(&released);
    workers_free(pool);
    assert_int_equal(calls[0], 0); /* the late job has found no item */
    fan_out_destroy(&fan);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_items_run_together_and_end_before_the_return),
        cmocka_unit_test(a_busy_pool_delays_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
