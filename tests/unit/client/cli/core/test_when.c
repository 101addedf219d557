#include "common/os/when.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

static void times_with_a_zone_are_the_same_everywhere(void **state)
{
    static const struct {
        const char *text;
        int64_t ms;
    } times[] = {{"0", 0},
                 {"1700000000123", 1700000000123},
                 {"1970-01-01T00:00:00.000Z", 0},
                 {"2023-11-14T22:13:20.123Z", 1700000000123},
                 {"2023-11-15T00:13:20.123+02:00", 1700000000123},
                 {"2023-11-14T17:13:20.123-0500", 1700000000123},
                 {"2023-11-15T06:13:20.123+08", 1700000000123},
                 {"2023-11-14 22:13:20.123999+00:00", 1700000000123},
                 {"2023-11-14T22:13:20.5", 1700000000500},
                 {"2024-02-29T12:00Z", 1709208000000}};

    (void)state;
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        int64_t ms = -1;

        assert_true(when_parse(times[i].text, &ms));
        assert_int_equal(ms, times[i].ms);
    }
}

static void times_without_a_zone_are_utc_as_in_kafkas_tools(void **state)
{
    int64_t ms;

    (void)state;
    setenv("TZ", "XYZ-3", 1);
    tzset();
    assert_true(when_parse("1970-01-01T00:00:01", &ms));
    assert_int_equal(ms, 1000);
    assert_true(when_parse("1970-01-02", &ms));
    assert_int_equal(ms, 24 * 3600000);
}

static void invalid_times_are_rejected(void **state)
{
    static const char *const texts[] = {"",
                                        "-5",
                                        "1766400000",
                                        "20261222",
                                        "1766400000000000",
                                        "1766400000000000000",
                                        "-1",
                                        "-h",
                                        "- 1h",
                                        "--1h",
                                        "1h",
                                        "2023-13-01",
                                        "2023-02-30",
                                        "2023-1-1",
                                        "2023-01-01T",
                                        "2023-01-01T25:00",
                                        "2023-01-01T10",
                                        "2023-01-01T10:00:00.Z",
                                        "2023-01-01T10:00+1",
                                        "2023-01-01T10:00Zulu",
                                        "2023-01-01 ",
                                        "1969-12-31T00:00Z"};
    int64_t ms;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (when_parse(texts[i], &ms))
            fail_msg("'%s' was taken for a time", texts[i]);
}

static void relative_times_count_from_now(void **state)
{
    int64_t before, hour_ago, after;

    (void)state;
    assert_true(when_parse("now", &before));
    assert_true(when_parse("-1h", &hour_ago));
    assert_true(when_parse("+0s", &after));
    assert_in_range(hour_ago + 3600000, before, after);
    assert_true(when_parse("-99999d", &before));
    assert_int_equal(before, 0);
}

static void durations_are_iso_8601(void **state)
{
    static const struct {
        const char *text;
        int64_t ms; /* -1: refused */
    } durations[] = {{"P1D", 86400000},
                     {"1h30m", 5400000},
                     {"PT1H", 3600000},
                     {"PT90M", 5400000},
                     {"P1DT2H3M4.5S", 93784500},
                     {"P2W", 1209600000},
                     {"PT0.001S", 1},
                     {"PT0S", 0},
                     {"", -1},
                     {"P", -1},
                     {"PT", -1},
                     {"1D", -1},
                     {"P1H", -1},
                     {"PT1D", -1},
                     {"PT5S3M", -1},
                     {"P1M", -1},
                     {"PT1.5H", -1},
                     {"PT5", -1},
                     {"PTS", -1},
                     {"P1DT", -1},
                     {"PT999999999999H", -1}};

    (void)state;
    for (size_t i = 0; i < sizeof durations / sizeof durations[0]; i++) {
        int64_t ms = -1;
        bool parsed = when_parse_duration(durations[i].text, &ms);

        if (parsed != (durations[i].ms >= 0) || (parsed && ms != durations[i].ms))
            fail_msg("'%s' gave %lld", durations[i].text, (long long)ms);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_with_a_zone_are_the_same_everywhere),
        cmocka_unit_test(times_without_a_zone_are_utc_as_in_kafkas_tools),
        cmocka_unit_test(invalid_times_are_rejected),
        cmocka_unit_test(relative_times_count_from_now),
        cmocka_unit_test(durations_are_iso_8601),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
