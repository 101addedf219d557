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
    assert_int_equal(health_of_disk(&(struct disk_facts){true, true, -1, -1}), CHECK_DIR_FAILED);
    assert_int_equal(health_of_disk(&(struct disk_facts){false, true, 1000, 5}), CHECK_DISK_FULL);
    assert_int_equal(health_of_disk(&(struct disk_facts){false, false, 1000, 99}), CHECK_DISK_LOW);
    assert_int_equal(health_of_disk(&(struct disk_facts){false, false, 1000, 100}), CHECK_PASSED);
    assert_true(disk_is_within_reserve(terabyte, DISK_RESERVE_DEFAULT));
    assert_false(disk_is_within_reserve(terabyte, 2 * DISK_RESERVE_DEFAULT));
    assert_false(disk_is_within_reserve(1000000, 20000));
    assert_false(disk_is_within_reserve(-1, -1));
    assert_int_equal(health_of_partition(&(struct isr_facts){false, 3, 0, 3, 2}), CHECK_NO_LEADER);
    assert_int_equal(health_of_partition(&(struct isr_facts){true, 3, 0, 1, 2}), CHECK_UNDER_MIN_ISR);
    assert_int_equal(health_of_partition(&(struct isr_facts){true, 3, 0, 2, 2}), CHECK_UNDER_REPLICATED);
    assert_int_equal(health_of_partition(&(struct isr_facts){true, 4, 1, 3, 2}), CHECK_PASSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_worst_finding_decides),
        cmocka_unit_test(every_check_is_described_in_full),
        cmocka_unit_test(disks_and_partitions_are_classified),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
