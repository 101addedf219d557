#include "protocol/health_report.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void the_worst_finding_decides(void **state)
{
    struct health_report report = {0};

    (void)state;
    health_report_add(&report, CHECK_PASSED);
    assert_int_equal(health_report_level(&report), HEALTH_LEVEL_OK);
    report.is_incomplete = true;
    assert_int_equal(health_report_level(&report), HEALTH_LEVEL_UNKNOWN);
    health_report_add(&report, CHECK_DISK_FILLING);
    assert_int_equal(health_report_level(&report), HEALTH_LEVEL_AT_RISK);
    health_report_add(&report, CHECK_UNDER_REPLICATED);
    assert_int_equal(health_report_level(&report), HEALTH_LEVEL_DEGRADED);
    health_report_add(&report, CHECK_DAMAGED);
    assert_int_equal(health_report_level(&report), HEALTH_LEVEL_BAD);
}

static void every_check_is_described_in_full(void **state)
{
    char text[HEALTH_TEXT_BYTES];

    (void)state;
    for (enum health_check check = 0; check < CHECK_COUNT; check++) {
        health_check_describe(check, INT64_MAX, text);
        assert_in_range(strlen(text), 10, sizeof text - 2);
        assert_true(health_check_level(check) >= HEALTH_LEVEL_AT_RISK);
        assert_true(check == 0 || health_check_level(check) <= health_check_level(check - 1));
    }
    health_check_describe(CHECK_BROKER_DOWN, 1, text);
    assert_string_equal(text, "1 broker is down");
}

static void disks_and_partitions_are_classified(void **state)
{
    const int64_t terabyte = INT64_C(1) << 40;

    (void)state;
    assert_int_equal(health_of_disk(&(struct disk_facts){true, true, -1, -1, true, 0}), CHECK_DIR_FAILED);
    assert_int_equal(health_of_disk(&(struct disk_facts){false, true, 1000, 5, false, 0}), CHECK_DISK_FULL);
    assert_int_equal(health_of_disk(&(struct disk_facts){false, false, 1000, 99, false, 0}), CHECK_DISK_LOW);
    assert_int_equal(health_of_disk(&(struct disk_facts){false, false, 1000, 100, false, 7}), CHECK_PASSED);
    assert_int_equal(health_of_disk(&(struct disk_facts){false, true, -1, -1, true, 0}), CHECK_DIR_STALLED);
    assert_true(disk_is_within_reserve(terabyte, DISK_RESERVE_DEFAULT));
    assert_false(disk_is_within_reserve(terabyte, 2 * DISK_RESERVE_DEFAULT));
    assert_false(disk_is_within_reserve(1000000, 20000));
    assert_false(disk_is_within_reserve(-1, -1));
}

static void a_partition_counts_once_however_many_replicas_are_damaged(void **state)
{
    struct replica_problem problems[] = {
        {CHECK_DAMAGED, str_of("b"), 0, 2},
        {CHECK_NO_LEADER, str_of("a"), 1, 3},
        {CHECK_DAMAGED, str_of("a"), 0, 2},
        {CHECK_DAMAGED, str_of("b"), 0, 1},
        {health_check_named(str_of("of a later release")), str_of("c"), 0, 1}};
    struct health_report report = {0};

    (void)state;
    health_report_add_replicas(&report, problems, 5);
    assert_int_equal(report.counts[CHECK_DAMAGED], 2);
    assert_true(report.is_incomplete);
    assert_true(health_leader_is_offline(problems, 5, str_of("a"), 1, 3));
    assert_false(health_leader_is_offline(problems, 5, str_of("a"), 1, 2));
    assert_false(health_leader_is_offline(problems, 5, str_of("a"), 0, 2));
}

static void offline_partitions_say_what_they_wait_for(void **state)
{
    struct health_report report = {.counts[CHECK_NO_LEADER] = 2};
    char text[HEALTH_TEXT_BYTES];

    (void)state;
    health_report_await(&report, 3);
    health_report_await(&report, 2);
    health_report_await(&report, 3);
    health_report_describe(&report, CHECK_NO_LEADER, text);
    assert_string_equal(text,
                        "2 partitions are offline and cannot be read or written; waiting for brokers 3, 2");
    for (int32_t i = 0; i < 100; i++)
        health_report_await(&report, INT32_MAX - i);
    report.needs_election = true;
    health_report_describe(&report, CHECK_NO_LEADER, text);
    assert_non_null(strstr(text, "`penstock partitions elect` shows the replicas"));
}

static void each_check_is_found_by_its_name(void **state)
{
    (void)state;
    for (enum health_check check = 0; check < CHECK_COUNT; check++)
        assert_int_equal(health_check_named(str_of(health_check_name(check))), check);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_worst_finding_decides),
        cmocka_unit_test(each_check_is_found_by_its_name),
        cmocka_unit_test(every_check_is_described_in_full),
        cmocka_unit_test(disks_and_partitions_are_classified),
        cmocka_unit_test(a_partition_counts_once_however_many_replicas_are_damaged),
        cmocka_unit_test(offline_partitions_say_what_they_wait_for),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
