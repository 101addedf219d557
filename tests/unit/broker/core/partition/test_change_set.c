/* A change set reports exactly the partitions that have changed. */
#include "broker/core/partition/change_set.h"
#include "broker/core/partition/partition_internal.h"

#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define PARTS  4
#define ROUNDS 2000
#define SPINS  2000 /* before a waiting thread yields its CPU */

static struct change_set *changes;
static struct partition *partitions[PARTS];
static struct change_entry watched[PARTS];
static unsigned wakes;

static void note_wake(struct change_set_waiter *waiter)
{
    (void)waiter;
    wakes++;
}

static struct change_set_waiter waiter = {note_wake};

static struct partition *new_partition(int index)
{
    static const struct uuid topic_id = {.bytes = {1}};
    struct partition *partition = partition_new(NULL, STR_LITERAL("t"), &topic_id, index, NULL);

    assert_non_null(partition);
    return partition;
}

static int set_up(void **state)
{
    (void)state;
    wakes = 0;
    changes = change_set_new();
    assert_non_null(changes);
    for (int i = 0; i < PARTS; i++) {
        partitions[i] = new_partition(i);
        watched[i] = (struct change_entry){0};
        change_set_add(changes, &watched[i], partitions[i]);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (int i = 0; i < PARTS; i++) {
        change_set_remove(&watched[i]);
        partition_unref(partitions[i]);
    }
    change_set_unref(changes);
    return 0;
}

/* Takes the changed entries and expects these indexes, in this order. The list ends with -1. */
static void expect_changed(const int *indexes)
{
    for (; *indexes >= 0; indexes++)
        assert_ptr_equal(change_set_next(changes), &watched[*indexes]);
    assert_int_equal(change_set_count(changes), 0);
    assert_null(change_set_next(changes));
}

#define EXPECT_CHANGED(...) expect_changed((const int[]){__VA_ARGS__, -1})

static void all_start_changed_then_only_changes_are_reported(void **state)
{
    (void)state;
    EXPECT_CHANGED(0, 1, 2, 3);
    partition_wake(partitions[2], EVENT_FOR_FOLLOWERS);
    partition_wake(partitions[1], EVENT_FOR_CONSUMERS);
    partition_wake(partitions[2], EVENT_FOR_FOLLOWERS);
    partition_wake(partitions[3], EVENT_WITHOUT_WAKEUP);
    assert_int_equal(change_set_count(changes), 3);
    EXPECT_CHANGED(2, 1, 3);
    partition_notify(partitions[0]);
    change_set_requeue(&watched[1]);
    partition_notify(partitions[3]);
    change_set_requeue(&watched[0]); /* queued behind the others */
    EXPECT_CHANGED(1, 3, 0);
}

static void only_records_wake_the_waiter(void **state)
{
    (void)state;
    change_set_wait(changes, &waiter);
    partition_wake(partitions[0], EVENT_FOR_CONSUMERS);
    partition_wake(partitions[1], EVENT_WITHOUT_WAKEUP);
    change_set_requeue(&watched[2]);
    assert_int_equal(wakes, 0);
    partition_wake(partitions[0], EVENT_FOR_FOLLOWERS);
    assert_int_equal(wakes, 1);
    partition_notify(partitions[3]); /* as after a new leader or a new log */
    assert_int_equal(wakes, 2);
    change_set_wait_end(changes, &waiter);
    partition_notify(partitions[3]);
    assert_int_equal(wakes, 2);
}

static void a_second_waiter_replaces_the_first(void **state)
{
    struct change_set_waiter second = {note_wake};

    (void)state;
    change_set_wait(changes, &waiter);
    change_set_wait(changes, &second);
    change_set_wait_end(changes, &waiter);
    partition_notify(partitions[0]);
    assert_int_equal(wakes, 1);
    change_set_wait_end(changes, &second);
}

static void a_deleted_partition_is_detached_and_reported(void **state)
{
    (void)state;
    EXPECT_CHANGED(0, 1, 2, 3);
    change_set_wait(changes, &waiter);
    assert_true(change_set_covers(&watched[1], partitions[1]));
    partition_set_deleted(partitions[1]);
    assert_int_equal(partitions[1]->references, 1); /* the set holds none */
    assert_int_equal(wakes, 1);
    assert_false(change_set_covers(&watched[1], partitions[1]));
    EXPECT_CHANGED(1);
    partition_notify(partitions[1]);
    assert_int_equal(change_set_count(changes), 0);
    change_set_remove(&watched[1]);
    change_set_add(changes, &watched[1], partitions[1]); /* a lookup had found it just before */
    assert_false(change_set_covers(&watched[1], partitions[1]));
    EXPECT_CHANGED(1);
    change_set_wait_end(changes, &waiter);
}

static pthread_mutex_t partition_table = PTHREAD_MUTEX_INITIALIZER; /* guards partitions[0] */

static struct partition *find_first(void)
{
    struct partition *partition;

    pthread_mutex_lock(&partition_table);
    partition = partition_ref(partitions[0]);
    pthread_mutex_unlock(&partition_table);
    return partition;
}

static void *replace_first(void *arg)
{
    (void)arg;
    for (int i = 0; i < ROUNDS; i++) {
        struct partition *before = partitions[0];
        struct partition *after = new_partition(0);

        pthread_mutex_lock(&partition_table);
        partitions[0] = after;
        pthread_mutex_unlock(&partition_table);
        partition_wake(before, EVENT_FOR_FOLLOWERS);
        partition_set_deleted(before);
        partition_unref(before);
    }
    return NULL;
}

/* The set holds no reference, so it must not touch a freed partition. The sanitizers check this. */
static void entries_and_partitions_may_be_removed_concurrently(void **state)
{
    pthread_t thread;

    (void)state;
    assert_int_equal(pthread_create(&thread, NULL, replace_first, NULL), 0);
    for (int i = 0; i < ROUNDS; i++) {
        struct partition *partition = find_first();

        change_set_remove(&watched[0]);
        change_set_add(changes, &watched[0], partition);
        partition_unref(partition);
        (void)change_set_next(changes);
    }
    pthread_join(thread, NULL);
}

static void *dismiss(void *partition)
{
    partition_set_deleted(partition);
    return NULL;
}

/* An owner may free its entry as soon as the partition is gone, so the partition must be done with it by
 * then. */
static void a_partition_is_reported_in_the_step_that_removes_it(void **state)
{
    (void)state;
    for (int i = 0; i < ROUNDS; i++) {
        struct partition *partition = new_partition(0);
        pthread_t thread;
        unsigned changed;

        change_set_remove(&watched[0]);
        change_set_add(changes, &watched[0], partition);
        while (change_set_next(changes) != NULL)
            continue;
        assert_int_equal(pthread_create(&thread, NULL, dismiss, partition), 0);
        for (unsigned spins = 0; change_set_covers(&watched[0], partition); spins++)
            if (spins > SPINS)
                sched_yield();
        changed = change_set_count(changes);
        pthread_join(thread, NULL);
        partition_unref(partition);
        assert_int_equal(changed, 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(all_start_changed_then_only_changes_are_reported, set_up, tear_down),
        cmocka_unit_test_setup_teardown(only_records_wake_the_waiter, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_second_waiter_replaces_the_first, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_deleted_partition_is_detached_and_reported, set_up, tear_down),
        cmocka_unit_test_setup_teardown(entries_and_partitions_may_be_removed_concurrently, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_partition_is_reported_in_the_step_that_removes_it, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
