/* How a node of a cluster applies its file. The test stands in for the cluster. */
#define apply_target_read   fake_apply_target_read
#define apply_target_change fake_apply_target_change
#include "broker/services/apply/apply_at_start.c"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct apply_items cluster_acls;
static bool is_reachable;
static unsigned reads;

bool apply_target_read(struct apply_target *target, unsigned kinds, const struct apply_items *wanted,
                       struct apply_items *ret)
{
    (void)wanted;
    reads++;
    ret->kinds = kinds;
    for (size_t i = 0; (kinds & APPLY_ACL) != 0 && i < cluster_acls.count; i++)
        assert_true(apply_items_add(ret, cluster_acls.at[i], &target->problem));
    apply_items_sort(ret);
    return is_reachable;
}

bool apply_target_change(struct apply_target *target, const struct apply_plan *plan)
{
    for (size_t i = 0; i < plan->count; i++)
        assert_true(apply_items_add(&cluster_acls, *plan->changes[i].item, &target->problem));
    return true;
}

static struct start_apply *apply_of_an_allow_and_a_deny(void)
{
    struct start_apply *apply = calloc(1, sizeof *apply);
    struct apply_item item = {.kind = APPLY_ACL, .acl.permission = ACL_DENY};

    assert_non_null(apply);
    pthread_mutex_init(&apply->lock, NULL);
    apply->target.arena = arena_new(APPLY_ARENA_BYTES);
    buf_init(&apply->target.problem, APPLY_TEXT_BYTES);
    apply->pause_us = FIRST_PAUSE_US;
    apply->file.kinds = APPLY_ACL;
    assert_true(apply_items_add(&apply->file, item, &apply->target.problem));
    item.acl.permission = ACL_ALLOW;
    assert_true(apply_items_add(&apply->file, item, &apply->target.problem));
    apply_items_sort(&apply->file);
    return apply;
}

static void the_acls_that_take_access_away_come_first(void **state)
{
    (void)state;
    is_reachable = true;
    for (int is_open = 0; is_open <= 1; is_open++) {
        struct start_apply *apply = apply_of_an_allow_and_a_deny();

        assert_true(collect_restrictions(
            apply, &(struct broker_options){.allow_everyone_if_no_acl_found = is_open}, false));
        reads = 0;
        assert_true(enforce_restrictions(apply));
        assert_int_equal(reads, 2); /* the second shows that they are in force */
        assert_int_equal(cluster_acls.count, is_open ? 2 : 1);
        assert_true(is_open || cluster_acls.at[0].acl.permission == ACL_DENY);
        apply_items_free(&cluster_acls);
        start_apply_free(apply);
    }
}

static void attempts_slow_down_and_end_at_success_or_the_limit(void **state)
{
    static const struct {
        unsigned failures;
        int64_t pause_us;
        size_t applied;
    } rows[] = {{0, 250000, 2}, {1, 500000, 2}, {79, 8000000, 2}, {80, 8000000, 0}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct start_apply *apply = apply_of_an_allow_and_a_deny();

        is_reachable = false;
        for (unsigned k = 0; k < rows[i].failures; k++)
            apply_in_cluster(apply);
        assert_int_equal(apply->pause_us, rows[i].pause_us);
        is_reachable = true;
        apply_in_cluster(apply);
        assert_int_equal(cluster_acls.count, rows[i].applied);
        reads = 0;
        apply_in_cluster(apply);
        assert_int_equal(reads, 0);
        apply_items_free(&cluster_acls);
        start_apply_free(apply);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_acls_that_take_access_away_come_first),
        cmocka_unit_test(attempts_slow_down_and_end_at_success_or_the_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
