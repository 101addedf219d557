#include "common/text/units.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

struct parsed {
    const char *text;
    int64_t value; /* -1: refused */
};

static void check_parsed(bool (*parse)(struct str, int64_t *), const struct parsed *rows)
{
    for (; rows->text != NULL; rows++) {
        int64_t value = -1;

        if (parse(str_of(rows->text), &value) != (rows->value >= 0) || value != rows->value)
            fail_msg("'%s' gave %lld", rows->text, (long long)value);
    }
}

static void durations_need_units_largest_first(void **state)
{
    static const struct parsed rows[] = {{"0", 0},
                                         {"500ms", 500},
                                         {"1.5s", 1500},
                                         {"1h30m", 5400000},
                                         {"7d", 604800000},
                                         {"2w1ms", 1209600001},
                                         {"", -1},
                                         {"5", -1},
                                         {"1h30", -1},
                                         {"30m1h", -1},
                                         {"1s1s", -1},
                                         {"1M", -1},
                                         {"-1s", -1},
                                         {"1.5ms", -1},
                                         {"1.s", -1},
                                         {".5s", -1},
                                         {"1 s", -1},
                                         {"1,5s", -1},
                                         {"99999999999999w", -1},
                                         {NULL, 0}};

    (void)state;
    check_parsed(units_parse_duration, rows);
}

static void sizes_are_decimal_or_binary(void **state)
{
    static const struct parsed rows[] = {{"512", 512},
                                         {"512B", 512},
                                         {"10GB", 10000000000},
                                         {"10gb", 10000000000},
                                         {"64KiB", 65536},
                                         {"1.5MiB", 1572864},
                                         {"0.999PB", 999000000000000},
                                         {"8191PiB", INT64_C(8191) << 50},
                                         {"8192PiB", -1},
                                         {"", -1},
                                         {"10G", -1},
                                         {"1.5", -1},
                                         {"1GB1MB", -1},
                                         {"-1", -1},
                                         {"1.0000GB", -1},
                                         {NULL, 0}};

    (void)state;
    check_parsed(units_parse_size, rows);
}

static void settings_are_converted_to_their_own_unit(void **state)
{
    char text[UNITS_TEXT_BYTES];

    (void)state;
    assert_string_equal(units_convert_setting("retention.ms", "7d", text), "604800000");
    assert_string_equal(units_convert_setting("log.retention.hours", "7d", text), "168");
    assert_string_equal(units_convert_setting("producer_byte_rate", "1MiB", text), "1048576");
    assert_string_equal(units_convert_setting("retention.ms", "-1", text), "-1");
    assert_string_equal(units_convert_setting("client.id", "7d", text), "7d");
    assert_null(units_convert_setting("log.retention.hours", "90m", text));
    assert_null(units_convert_setting("retention.ms", "10GB", text));
    assert_null(units_convert_setting("retention.bytes", "7d", text));
}

static void values_are_formatted_for_people(void **state)
{
    char text[UNITS_TEXT_BYTES];

    (void)state;
    assert_string_equal(units_format_duration(0, text), "0");
    assert_string_equal(units_format_duration(604800000 + 61001, text), "7d1m1s1ms");
    assert_string_equal(units_format_size(999, text), "999 B");
    assert_string_equal(units_format_size(999999, text), "1.0 MB");
    assert_string_equal(units_format_size(INT64_MAX, text), "9.2 EB");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(durations_need_units_largest_first),
        cmocka_unit_test(sizes_are_decimal_or_binary),
        cmocka_unit_test(settings_are_converted_to_their_own_unit),
        cmocka_unit_test(values_are_formatted_for_people),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
