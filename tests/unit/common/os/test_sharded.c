/* The sharded counter and lock, with loops that have a shard to themselves and loops that have the
 * same one. */
#include "common/os/sharded.h"

#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LOOPS  3
#define ROUNDS 1000

static unsigned indexes[LOOPS] = {0, SHARDED_LOOPS_MAX - 1, SHARDED_LOOPS_MAX};
static struct sharded_counter counter;
static struct sharded_lock lock;
static volatile unsigned version; /* odd during a write */
static _Atomic unsigned disturbed_reads;

static void run_loops(void *(*run)(void *))
{
    pthread_t threads[LOOPS];

    for (unsigned i = 0; i < LOOPS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, run, &indexes[i]), 0);
    for (unsigned i = 0; i < LOOPS; i++)
        pthread_join(threads[i], NULL);
}

static void *add_twos(void *index)
{
    sharded_set_loop(*(unsigned *)index);
    for (unsigned i = 0; i < ROUNDS; i++)
        sharded_add(&counter, 2);
    return NULL;
}

static void the_total_includes_every_thread(void **state)
{
    (void)state;
    sharded_add(&counter, 1);
    run_loops(add_twos);
    assert_int_equal(sharded_total(&counter), 1 + 2 * LOOPS * ROUNDS);
}

/* Threads on one CPU would otherwise hardly meet inside the lock. */
static void yield_sometimes(unsigned round)
{
    if (round % 100 == 0)
        sched_yield();
}

static void read_version(unsigned round)
{
    unsigned before = version;

    yield_sometimes(round);
    if (before % 2 != 0 || version != before)
        disturbed_reads++;
}

static void *read_and_write(void *index)
{
    sharded_set_loop(*(unsigned *)index);
    for (unsigned i = 0; i < ROUNDS; i++) {
        for (unsigned k = 0; k < 2; k++) { /* the first read opens the shard */
            sharded_read_lock(&lock);
            read_version(i + k);
            sharded_read_unlock(&lock);
        }
        sharded_scan_lock(&lock);
        read_version(i);
        sharded_scan_unlock(&lock);
        sharded_write_lock(&lock);
        version++;
        yield_sometimes(i);
        version++;
        sharded_write_unlock(&lock);
    }
    return NULL;
}

static void a_writer_excludes_readers_and_other_writers(void **state)
{
    (void)state;
    sharded_lock_init(&lock);
    run_loops(read_and_write);
    assert_int_equal(disturbed_reads, 0);
    assert_int_equal(version, 2 * LOOPS * ROUNDS);
    sharded_lock_destroy(&lock);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_total_includes_every_thread),
        cmocka_unit_test(a_writer_excludes_readers_and_other_writers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
