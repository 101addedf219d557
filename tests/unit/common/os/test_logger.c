#include "common/os/logged_causes.h"
#include "common/os/logger.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

static int ends[2]; /* of a pipe the logger writes to */

static int open_pipe(void **state)
{
    (void)state;
    if (pipe(ends) != 0)
        return -1;
    logger_set_fd(ends[1]);
    return 0;
}

static int close_pipe(void **state)
{
    (void)state;
    logger_set_fd(2);
    logger_set_json(false);
    close(ends[0]);
    close(ends[1]);
    return 0;
}

/* Returns the output since the last call. The pipe yields whole lines, because each line is one write. */
static const char *written(void)
{
    static char text[65536];
    ssize_t got = read(ends[0], text, sizeof text - 1);

    assert_true(got > 0);
    text[got] = '\0';
    return text;
}

/* Parses the logged line as a JSON object, without its time. */
static json_t *written_object(void)
{
    const char *line = written();
    json_error_t error;
    json_t *object = json_loads(line, JSON_REJECT_DUPLICATES, &error);

    if (object == NULL)
        fail_msg("%s: %s", error.text, line);
    assert_string_equal(strchr(line, '\n'), "\n");
    assert_int_equal(strlen(json_string_value(json_object_get(object, "time"))),
                     sizeof "2026-11-24T12:00:00.123Z" - 1);
    json_object_del(object, "time");
    return object;
}

static void control_characters_never_split_a_line(void **state)
{
    const char *line;

    (void)state;
    LOG_WARN("conn.garbage", "peer=%s reason=\"%s\"", "127.0.0.1:1", "two\nlines \x1b[2J");
    line = written();
    assert_string_equal(strchr(line, ' '),
                        " WARN  conn.garbage peer=127.0.0.1:1 reason=\"two\\x0alines \\x1b[2J\"\n");
}

static void events_below_the_level_are_not_written(void **state)
{
    (void)state;
    LOG_DEBUG("conn.detail", "n=%d", 1);
    LOG_INFO("conn.open", "n=%d", 2);
    assert_non_null(strstr(written(), "INFO  conn.open n=2\n"));
}

static void json_lines_have_the_pairs_as_fields(void **state)
{
    json_t *object;
    json_t *expected;

    (void)state;
    logger_set_json(true);
    LOG_ERROR("log.cut", "file=%s bytes=%d reason=\"%s\" empty=\"\" left=%s", "/data/a b/0.log", -7,
              "a \"quoted\" word and \\ \x01 \xff", "4.5");
    object = written_object();
    expected = json_pack("{s:s, s:s, s:s, s:i, s:s, s:s, s:s}", "level", "error", "event", "log.cut", "file",
                         "/data/a b/0.log", "bytes", -7, "reason",
                         "a \"quoted\" word and \\ \x01 \xef\xbf\xbd", "empty", "", "left", "4.5");
    if (!json_equal(object, expected))
        fail_msg("%s", json_dumps(object, 0));
    json_decref(object);
    json_decref(expected);
}

static void the_format_decides_the_type_of_a_json_field(void **state)
{
    json_t *object;
    json_t *expected;

    (void)state;
    logger_set_json(true);
    LOG_INFO("log.moved", "topic=%s partition=%d group=%.*s bytes=%lld clean=true id=\"%s\" forced=false",
             "2024", 5, 4, "true?", 9000000000LL, "7");
    object = written_object();
    expected = json_pack("{s:s, s:s, s:s, s:i, s:s, s:I, s:b, s:s, s:b}", "level", "info", "event",
                         "log.moved", "topic", "2024", "partition", 5, "group", "true", "bytes",
                         (json_int_t)9000000000LL, "clean", 1, "id", "7", "forced", 0);
    if (!json_equal(object, expected))
        fail_msg("%s", json_dumps(object, 0));
    json_decref(object);
    json_decref(expected);
}

static void a_json_line_that_is_too_long_is_still_json(void **state)
{
    static char text[5000];

    (void)state;
    logger_set_json(true);
    for (size_t i = 0; i + 1 < sizeof text; i++)
        text[i] = i % 7 == 0 ? '"' : i % 11 == 0 ? '\n' : 'x';
    for (size_t from = 0; from < 80; from++) {
        static struct logger_site sites[80]; /* separate sites avoid the rate limit */

        logger_event(&sites[from], LOGGER_INFO, "conn.garbage", "first=1 reason=\"%s\" last=2",
                     text + sizeof text / 2 + from * 30);
        json_decref(written_object());
    }
}

static void a_call_site_is_rate_limited_and_reports_suppressed_lines(void **state)
{
    static struct logger_site site;
    unsigned sent = 0;
    unsigned seen = 0;
    unsigned suppressed = 0;

    (void)state;
    while (suppressed == 0) { /* the first line of the next second reports the count */
        static const struct timespec pause = {0, 5000000};
        const char *line;

        logger_event(&site, LOGGER_INFO, "conn.garbage", "n=%u", sent++);
        if (sent % 50 == 0)
            nanosleep(&pause, NULL);
        if (atomic_load(&site.lines) > LOGGER_LINES_PER_SECOND)
            continue; /* suppressed */
        seen++;
        line = strstr(written(), " suppressed=");
        if (line != NULL)
            suppressed = (unsigned)strtoul(line + strlen(" suppressed="), NULL, 10);
    }
    assert_int_equal(seen + suppressed, sent);
}

static void alternating_causes_whose_hashes_collide_are_logged_once_a_minute(void **state)
{
    unsigned repeated = 0;

    (void)state;
    for (int64_t second = 0; second <= 60; second++)
        for (uint64_t cause = 1; cause <= 4; cause++)
            assert_int_equal(logged_cause_is_due(cause << 32, 0, second, &repeated), second % 60 == 0);
    assert_int_equal(repeated, 59);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(alternating_causes_whose_hashes_collide_are_logged_once_a_minute),
        cmocka_unit_test_setup_teardown(control_characters_never_split_a_line, open_pipe, close_pipe),
        cmocka_unit_test_setup_teardown(events_below_the_level_are_not_written, open_pipe, close_pipe),
        cmocka_unit_test_setup_teardown(json_lines_have_the_pairs_as_fields, open_pipe, close_pipe),
        cmocka_unit_test_setup_teardown(the_format_decides_the_type_of_a_json_field, open_pipe, close_pipe),
        cmocka_unit_test_setup_teardown(a_json_line_that_is_too_long_is_still_json, open_pipe, close_pipe),
        cmocka_unit_test_setup_teardown(a_call_site_is_rate_limited_and_reports_suppressed_lines, open_pipe,
                                        close_pipe),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
