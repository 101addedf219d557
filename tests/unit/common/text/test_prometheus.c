/* Prometheus rejects a whole scrape for one invalid byte, so any label and number must be written validly. */
#include "common/text/prometheus.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void any_bytes_can_be_a_label_value(void **state)
{
    static const struct {
        const char *value;
        const char *written;
    } rows[] = {
        {"", ""},
        {"orders-1", "orders-1"},
        {"a\"b\\c\nd", "a\\\"b\\\\c\\nd"},
        {"\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80", "\xc3\xa4\xe2\x82\xac\xf0\x9f\x98\x80"},
        {"a\xff", "a\\\\xff"},
        {"\xc3", "\\\\xc3"},                                  /* truncated */
        {"\xc0\xaf", "\\\\xc0\\\\xaf"},                       /* overlong */
        {"\xed\xa0\x80", "\\\\xed\\\\xa0\\\\x80"},            /* a surrogate */
        {"\xf4\x90\x80\x80", "\\\\xf4\\\\x90\\\\x80\\\\x80"}, /* above U+10FFFF */
    };

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct buf expected;
        struct buf text;

        buf_init(&expected, 1000);
        buf_printf(&expected, "x{l=\"%s\",n=\"7\"} 1\n", rows[i].written);
        buf_init(&text, 1000);
        metric_name(&text, "x");
        metric_label(&text, "l", str_of(rows[i].value));
        metric_label_number(&text, "n", 7);
        metric_value(&text, 1);
        assert_int_equal(text.length, expected.length);
        assert_memory_equal(text.at, expected.at, text.length);
        buf_free(&text);
        buf_free(&expected);
    }
}

static void numbers_are_exact(void **state)
{
    static const char expected[] = "x 0\nx 9223372036854775807\nx -9223372036854775808\nx 1.500000\n";
    struct buf text;

    (void)state;
    buf_init(&text, 1000);
    metric_name(&text, "x");
    metric_value(&text, 0);
    metric_name(&text, "x");
    metric_value(&text, INT64_MAX);
    metric_name(&text, "x");
    metric_value(&text, INT64_MIN);
    metric_name(&text, "x");
    metric_value_seconds(&text, 1500000);
    assert_int_equal(text.length, sizeof expected - 1);
    assert_memory_equal(text.at, expected, text.length);
    buf_free(&text);
}

static void histogram_buckets_are_cumulative(void **state)
{
    static const char first[] = "x_bucket{a=\"1\",b=\"2\",le=\"0.0001\"} 1\n"
                                "x_bucket{a=\"1\",b=\"2\",le=\"0.00025\"} 1\n"
                                "x_bucket{a=\"1\",b=\"2\",le=\"0.0005\"} 2\n";
    static const char last[] = "x_bucket{a=\"1\",b=\"2\",le=\"10\"} 2\n"
                               "x_bucket{a=\"1\",b=\"2\",le=\"+Inf\"} 3\n"
                               "x_sum{a=\"1\",b=\"2\"} 11.000400\n"
                               "x_count{a=\"1\",b=\"2\"} 3\n";
    const struct metric_tag tags[] = {{"a", STR_LITERAL("1")}, {"b", STR_LITERAL("2")}};
    struct durations durations = {0};
    struct duration_sums sums = {0};
    struct buf text;

    (void)state;
    durations_note(&durations, 100);
    durations_note(&durations, 300);
    durations_note(&durations, 11000000);
    duration_sums_add(&sums, &durations);
    buf_init(&text, 10000);
    metric_durations(&text, "x", tags, 2, &sums);
    assert_memory_equal(text.at, first, sizeof first - 1);
    assert_memory_equal(text.at + text.length - (sizeof last - 1), last, sizeof last - 1);
    buf_free(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_bytes_can_be_a_label_value),
        cmocka_unit_test(numbers_are_exact),
        cmocka_unit_test(histogram_buckets_are_cumulative),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
