/* Validation and storage of option values. */
#include "broker/core/options/options.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MESSAGES_BYTES_MAX 65536

struct fixture {
    struct broker_options options;
    struct buf messages;
};

static int setup(void **state)
{
    static struct fixture fixture;

    assert_int_equal(options_init(&fixture.options), PST_OK);
    buf_init(&fixture.messages, MESSAGES_BYTES_MAX);
    *state = &fixture;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *fixture = *state;

    options_free(&fixture->options);
    buf_free(&fixture->messages);
    return 0;
}

/* Sets an option. Returns the messages, which are valid until the next call. */
static const char *set(struct fixture *fixture, const char *key, const char *value, enum pst_status expected)
{
    buf_reset(&fixture->messages);
    assert_int_equal(options_set(&fixture->options, key, value, "file:7", &fixture->messages), expected);
    buf_put_u8(&fixture->messages, 0);
    return (const char *)fixture->messages.at;
}

static void assert_value(struct fixture *fixture, const char *key, const char *expected)
{
    struct buf value;

    buf_init(&value, MESSAGES_BYTES_MAX);
    options_format(&fixture->options, options_find(key), &value);
    buf_put_u8(&value, 0);
    assert_string_equal((const char *)value.at, expected);
    buf_free(&value);
}

static void an_invalid_value_is_refused_with_the_expected_form(void **state)
{
    static const struct {
        const char *key, *value, *expected;
    } rows[] = {
        {"log.retention.ms", "0", "a whole number from 1 to 9223372036854775807 ms, or negative"},
        {"log.retention.minutes", "0", "from 1 to 2147483647 minutes, or negative"},
        {"log.retention.hours", "0", "from 1 to 2147483647 hours, or negative"},
        {"log.retention.hours", "1.5", "a whole number"},
        {"compression.gzip.level", "0", "from 1 to 9, or -1"},
        {"compression.gzip.level", "-2", "from 1 to 9, or -1"},
        {"log.cleaner.min.cleanable.ratio", "1.1", "a number from 0 to 1"},
        {"log.cleaner.min.cleanable.ratio", "nan", "a number from 0 to 1"},
        {"log.cleanup.policy", "delet", "some of: compact, delete"},
        {"log.cleanup.policy", "delete,compcat", "some of: compact, delete"},
        {"compression.type", "zsdt", "one of: uncompressed, zstd, lz4, snappy, gzip, producer"},
        {"compression.type", "", "one of: uncompressed"},
        {"log.message.timestamp.type", "foo", "one of: CreateTime, LogAppendTime"},
        {"group.consumer.migration.policy", "up", "one of: bidirectional, upgrade, downgrade, disabled"},
        {"penstock.logger.level", "loud", "one of: error, warn, info, debug"},
        {"penstock.logger.format", "xml", "one of: text, json"},
        {"delete.topic.enable", "yes", "true or false"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const char *said = set(*state, rows[i].key, rows[i].value, PST_INVALID);

        assert_ptr_equal(strstr(said, "error: file:7: "), said);
        assert_non_null(strstr(said, rows[i].key));
        assert_non_null(strstr(said, rows[i].expected));
    }
}

static void a_value_is_kept_as_kafka_reads_it(void **state)
{
    static const struct {
        const char *key, *value, *kept;
    } rows[] = {
        {"log.retention.ms", "-5", "-5"},
        {"log.retention.hours", "\t5 ", "5"},
        {"log.index.size.max.bytes", "4", "4"},
        {"delete.topic.enable", "FALSE ", "false"},
        {"log.dirs", " /one two , /three\t,", "/one two,/three"},
        {"log.cleanup.policy", "delete ,\tcompact", "delete,compact"},
        {"log.cleanup.policy", "", ""},
        {"penstock.logger.level", "INFO", "info"},
        {"penstock.logger.format", " Json", "json"},
        {"group.consumer.migration.policy", "UPGRADE", "upgrade"},
    };

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_string_equal(set(*state, rows[i].key, rows[i].value, PST_OK), "");
        assert_value(*state, rows[i].key, rows[i].kept);
    }
}

static void every_default_may_be_given(void **state)
{
    unsigned count;
    const struct option_row *rows = options_rows(&count);
    struct buf value;
    const char *said;

    for (unsigned i = 0; i < count; i++) {
        buf_init(&value, MESSAGES_BYTES_MAX);
        options_format_default(&rows[i], &value);
        buf_put_u8(&value, 0);
        said = set(*state, rows[i].key, (const char *)value.at, PST_OK);
        if ((rows[i].flags & NO_EFFECT) != 0)
            assert_non_null(strstr(said, "has no effect"));
        else
            assert_string_equal(said, "");
        buf_free(&value);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(an_invalid_value_is_refused_with_the_expected_form),
        TEST(a_value_is_kept_as_kafka_reads_it),
        TEST(every_default_may_be_given),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
