/* Tests rates and token buckets against results recorded from Apache Kafka's classes. */
#include "common/meter/rate.h"
#include "common/meter/token_bucket.h"
#include "tests/harness/c/lines.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>
#include <jansson.h>

static double real(const json_t *list, size_t index)
{
    return json_number_value(json_array_get(list, index));
}

static int64_t whole(const json_t *list, size_t index)
{
    return json_integer_value(json_array_get(list, index));
}

static struct rate_window window_of(const json_t *run)
{
    return (struct rate_window){.samples = (unsigned)json_integer_value(json_object_get(run, "samples")),
                                .sample_ms = json_integer_value(json_object_get(run, "window_ms"))};
}

static void rate_run(char *line, size_t length, void *arg)
{
    json_t *run = json_loadb(line, length, 0, NULL);
    struct rate_window window = window_of(run);
    double limit = json_number_value(json_object_get(run, "limit"));
    struct rate *rate = calloc(1, RATE_BYTES(&window));
    const json_t *event;
    size_t i;

    json_array_foreach(json_object_get(run, "events"), i, event)
    {
        rate_add(rate, &window, real(event, 1), whole(event, 0));
        if (real(event, 1) >= 0)
            assert_int_equal(rate_excess_ms(rate, &window, limit, whole(event, 0)), whole(event, 2));
        ++*(unsigned *)arg;
    }
    free(rate);
    json_decref(run);
}

static void rates_are_those_of_kafka(void **state)
{
    unsigned events = 0;

    (void)state;
    assert_int_equal(lines_each("tests/vectors/security/quota-rate.jsonl", rate_run, &events), 24);
    assert_int_equal(events, 1069);
}

static void token_run(char *line, size_t length, void *arg)
{
    json_t *run = json_loadb(line, length, 0, NULL);
    struct rate_window window = window_of(run);
    double limit = json_number_value(json_object_get(run, "limit"));
    bool strict = json_is_true(json_object_get(run, "strict"));
    struct token_bucket bucket = TOKEN_BUCKET_FULL;
    const json_t *event;
    size_t i;

    json_array_foreach(json_object_get(run, "events"), i, event)
    {
        int32_t wait_ms;
        bool done = token_bucket_take(&bucket, limit, window.samples * window.sample_ms, real(event, 1),
                                      strict, whole(event, 0), &wait_ms);

        assert_int_equal(done, json_is_true(json_array_get(event, 2)));
        assert_int_equal(wait_ms, whole(event, 3));
        ++*(unsigned *)arg;
    }
    json_decref(run);
}

static void token_buckets_are_those_of_kafka(void **state)
{
    unsigned events = 0;

    (void)state;
    assert_int_equal(lines_each("tests/vectors/security/quota-tokens.jsonl", token_run, &events), 16);
    assert_int_equal(events, 400);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rates_are_those_of_kafka),
        cmocka_unit_test(token_buckets_are_those_of_kafka),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
