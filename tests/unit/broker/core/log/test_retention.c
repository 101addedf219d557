/* Which segments retention deletes. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "common/os/logger.h"
#include "tests/harness/c/log_fixture.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define HOUR_MS INT64_C(3600000)

/* Fills the log with one-record segments of the given ages. Returns the size of one segment. */
static int64_t fill(struct log_fixture *fixture, const int64_t *ages_ms, unsigned count)
{
    struct batch_spec spec = {.count = 1, .value_bytes = 1000, .timestamp_ms = FIXTURE_NOW_MS};
    uint32_t size;

    free(batch_make(&spec, &size));
    log_fixture_init(fixture);
    fixture->config.segment_bytes = size;
    fixture->config.timestamp_after_max_ms = INT64_MAX;
    log_fixture_open(fixture, true, 0);
    for (unsigned i = 0; i < count; i++) {
        spec.timestamp_ms = FIXTURE_NOW_MS - ages_ms[i];
        log_fixture_append(fixture, &spec);
    }
    workers_drain(fixture->workers); /* the tests change the log in ways that would race with the seal jobs */
    return size;
}

static void set_limits(struct log_fixture *fixture, int64_t retention_ms, int64_t retention_bytes)
{
    fixture->config.retention_ms = retention_ms;
    fixture->config.retention_bytes = retention_bytes;
    log_set_config(fixture->log, &fixture->config);
}

static void segments_expired_by_time_count_toward_the_size(void **state)
{
    static const int64_t ages_ms[] = {3 * HOUR_MS, 3 * HOUR_MS, 0, 0, 0};
    static const struct {
        int64_t retention_ms;
        int64_t segments; /* retention.bytes */
        int64_t start;
    } cases[] = {
        {HOUR_MS, 4, 2},  {HOUR_MS, 3, 2}, {HOUR_MS, 2, 3}, {HOUR_MS, 0, 5},
        {HOUR_MS, -1, 2}, {-1, 4, 1},      {-1, 1, 4},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct log_fixture fixture;
        int64_t size = fill(&fixture, ages_ms, 5);
        int64_t by_time;
        struct log_dir *dir;
        char *text;

        assert_int_equal(log_dir_open(&posix_files, fixture.root, &dir, &text), PST_OK);
        fixture.log->dir = dir;
        set_limits(&fixture, cases[i].retention_ms, cases[i].segments < 0 ? -1 : cases[i].segments * size);
        log_retain(fixture.log);
        assert_int_equal(log_offsets(fixture.log).start, cases[i].start);
        workers_drain(fixture.workers);
        fixture.log->dir = NULL;
        by_time = cases[i].retention_ms < 0 ? 0 : 2;
        assert_int_equal(log_dir_deleted_bytes(dir, LOG_DELETED_BY_TIME), by_time * size);
        assert_int_equal(log_dir_deleted_bytes(dir, LOG_DELETED_BY_SIZE), (cases[i].start - by_time) * size);
        log_dir_close(dir);
        assert_int_equal(log_retain(fixture.log), 0); /* a second pass deletes nothing */
        log_fixture_free(&fixture);
    }
}

static void an_excess_smaller_than_a_segment_deletes_nothing(void **state)
{
    static const int64_t ages_ms[] = {3 * HOUR_MS, 0, 0};
    struct log_fixture fixture;
    int64_t size = fill(&fixture, ages_ms, 3);

    (void)state;
    set_limits(&fixture, HOUR_MS, size + 1);
    assert_int_equal(log_retain(fixture.log), 1);
    assert_int_equal(log_offsets(fixture.log).start, 1);
    log_fixture_free(&fixture);
}

static void paused_cleanup_deletes_neither_by_time_nor_by_size(void **state)
{
    static const int64_t ages_ms[] = {3 * HOUR_MS, 0, 0};
    struct log_fixture fixture;
    int64_t size = fill(&fixture, ages_ms, 3);

    (void)state;
    for (int is_paused = 1; is_paused >= 0; is_paused--) {
        fixture.config.cleanup_paused = is_paused;
        set_limits(&fixture, HOUR_MS, size);
        log_retain(fixture.log);
        assert_int_equal(log_offsets(fixture.log).start, is_paused ? 0 : 2);
    }
    log_fixture_free(&fixture);
}

/* Captures the log output of one retention pass over a segment that was written age_ms ago. */
static void retain_and_listen(struct log_fixture *fixture, int64_t age_ms, char *to, size_t size)
{
    struct timespec written = {.tv_sec = (FIXTURE_NOW_MS - age_ms) / 1000};
    ssize_t length;
    int pipe_fds[2];

    assert_int_equal(
        utimensat(AT_FDCWD, fixture->log->segments[0]->path, (struct timespec[]){written, written}, 0), 0);
    assert_int_equal(pipe2(pipe_fds, O_CLOEXEC | O_NONBLOCK), 0);
    logger_set_fd(pipe_fds[1]);
    assert_int_equal(log_retain(fixture->log), 0);
    logger_set_fd(STDERR_FILENO);
    length = read(pipe_fds[0], to, size - 1);
    to[length < 0 ? 0 : length] = '\0';
    close(pipe_fds[0]);
    close(pipe_fds[1]);
}

static void future_timestamps_delay_retention_and_are_logged(void **state)
{
    static const int64_t ages_ms[] = {-FIXTURE_NOW_MS}; /* as if the clock counted twice as fast */
    struct log_fixture fixture;
    char logged[1000];

    (void)state;
    fill(&fixture, ages_ms, 1);
    set_limits(&fixture, HOUR_MS, -1);
    retain_and_listen(&fixture, HOUR_MS / 2, logged, sizeof logged);
    assert_string_equal(logged, ""); /* the segment would not have expired yet anyway */
    retain_and_listen(&fixture, 2 * HOUR_MS, logged, sizeof logged);
    assert_non_null(strstr(logged, "log.retention.future"));
    assert_non_null(strstr(logged, fixture.log->segments[0]->path));
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(segments_expired_by_time_count_toward_the_size),
        cmocka_unit_test(future_timestamps_delay_retention_and_are_logged),
        cmocka_unit_test(paused_cleanup_deletes_neither_by_time_nor_by_size),
        cmocka_unit_test(an_excess_smaller_than_a_segment_deletes_nothing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
