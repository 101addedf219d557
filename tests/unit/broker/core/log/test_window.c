/* Appends through a log's window: when it is mapped, how large it is, and when it is released. */
#include "broker/core/log/log_internal.h"
#include "broker/core/log/sizing/window_budget.h"
#include "broker/core/log/write.h"
#include "protocol/record_batch.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <limits.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define HEAT_APPENDS 61

static const struct batch_spec large = {.count = 4, .value_bytes = 60000, .timestamp_ms = FIXTURE_NOW_MS};
static const struct batch_spec middling = {.count = 4, .value_bytes = 15000, .timestamp_ms = FIXTURE_NOW_MS};
static const struct batch_spec small = {.count = 4, .value_bytes = 200, .timestamp_ms = FIXTURE_NOW_MS};

/* Whether the next append of this size goes into the mapped window. */
static bool is_mapped(struct log_fixture *fixture, uint32_t size)
{
    struct log *log = fixture->log;
    bool mapped;

    pthread_mutex_lock(&log->append_lock);
    mapped = window_address(log, log_active(log)->size_bytes, size) != NULL;
    pthread_mutex_unlock(&log->append_lock);
    return mapped;
}

/* Appends a few megabytes and waits for the window. Returns false if none opens. */
static bool heat(struct log_fixture *fixture)
{
    for (int i = 0; i < HEAT_APPENDS; i++) {
        log_fixture_append(fixture, &middling);
        workers_drain(fixture->workers);
    }
    return is_mapped(fixture, 100000);
}

static void init_mapped(struct log_fixture *fixture)
{
    log_fixture_init(fixture);
    fixture->env.map_appends = true;
    window_budget_set(window_budget_for(65530, UINT64_C(8) << 30));
}

static void pass_time(struct log_fixture *fixture, int64_t ms)
{
    manual_clock_advance_ms(&fixture->clock, ms);
    log_tick(fixture->log);
    workers_drain(fixture->workers);
}

static void mapped_appends_update_the_time_of_the_file(void **state)
{
    static const struct timespec long_ago[2] = {{.tv_sec = 1000}, {.tv_sec = 1000}};
    struct log_fixture fixture;
    struct stat info;

    (void)state;
    init_mapped(&fixture);
    log_fixture_open(&fixture, true, 0);
    for (int i = 0; i < 3; i++) {
        log_fixture_append(&fixture, &small);
        pass_time(&fixture, 1000);
    }
    assert_int_equal(futimens(log_active(fixture.log)->fd, long_ago), 0);
    pass_time(&fixture, 1000);
    assert_int_equal(fstat(log_active(fixture.log)->fd, &info), 0);
    assert_int_equal(info.st_mtime, 1000);
    log_fixture_append(&fixture, &small);
    assert_true(log_is_mapped(fixture.log));
    assert_int_equal(futimens(log_active(fixture.log)->fd, long_ago), 0); /* in case the store has faulted */
    pass_time(&fixture, 1000);
    assert_int_equal(fstat(log_active(fixture.log)->fd, &info), 0);
    assert_true(info.st_mtime > 1000);
    log_fixture_free(&fixture);
}

/* Appends `count` batches, `apart_ms` from each other, and returns how many of them were mapped. */
static int append_paced(struct log_fixture *fixture, const struct batch_spec *spec, int count,
                        int64_t apart_ms)
{
    int mapped = 0;

    for (int i = 0; i < count; i++) {
        pass_time(fixture, apart_ms);
        log_fixture_append(fixture, spec);
        mapped += log_is_mapped(fixture->log);
        workers_drain(fixture->workers);
    }
    return mapped;
}

/* How much longer the active segment's file is than its batches. */
static int64_t bytes_ahead(const struct log_fixture *fixture)
{
    const struct segment *active = log_active(fixture->log);
    struct stat info;

    assert_int_equal(stat(active->path, &info), 0);
    return info.st_size - active->size_bytes;
}

static void expect_all_records(struct log_fixture *fixture)
{
    assert_int_equal(log_fixture_read_all(fixture), log_offsets(fixture->log).end);
}

/* *mapped_count counts the batches that were copied into the window. */
static struct log_append append_counted(struct log_fixture *fixture, const uint8_t *bytes, uint32_t size,
                                        unsigned *mapped_count)
{
    *mapped_count += is_mapped(fixture, size);
    return log_fixture_append_bytes(fixture, bytes, size);
}

static void mapped_and_written_appends_leave_the_same_bytes(void **state)
{
    struct log_fixture mapped;
    struct log_fixture written;
    unsigned mapped_count = 0;

    (void)state;
    log_fixture_init(&mapped);
    log_fixture_init(&written);
    mapped.config.segment_bytes = written.config.segment_bytes = 12 << 20;
    mapped.env.map_appends = true;
    log_fixture_open(&mapped, true, 0);
    log_fixture_open(&written, true, 0);
    assert_true(heat(&mapped));
    for (int i = 0; i < HEAT_APPENDS; i++)
        log_fixture_append(&written, &middling);
    for (int i = 0; i < 400; i++) {
        struct batch_spec spec = {.count = 1 + i % 5,
                                  .value_bytes = (size_t)(i * 7919 % 60000),
                                  .timestamp_ms = FIXTURE_NOW_MS + i,
                                  .codec = i % 7 == 0 ? COMPRESS_LZ4 : COMPRESS_NONE};
        uint32_t size;
        uint8_t *bytes = batch_make(&spec, &size);
        struct log_append by_write = log_fixture_append_bytes(&written, bytes, size);
        struct log_append append = append_counted(&mapped, bytes, size, &mapped_count);

        if (i % 4 == 0) /* the other appends race with the window's jobs */
            workers_drain(mapped.workers);
        assert_int_equal(append.outcome, APPEND_OK);
        assert_int_equal(append.base_offset, by_write.base_offset);
        if (i % 13 == 0) { /* a refused one: bad CRC */
            bytes[size - 1] ^= 1;
            assert_int_equal(append_counted(&mapped, bytes, size, &mapped_count).outcome, APPEND_CORRUPT);
        }
        free(bytes);
        if (i % 50 == 0)
            assert_int_equal(log_fixture_read_all(&mapped), log_offsets(mapped.log).end);
    }
    assert_true(mapped_count > 50);
    assert_int_equal(log_fixture_read_all(&mapped), log_offsets(written.log).end);
    log_fixture_close(&mapped);
    log_fixture_close(&written);
    log_fixture_expect_same_files(&mapped, &written);
    log_fixture_free(&mapped);
    log_fixture_free(&written);
}

static void a_kill_with_a_mapped_window_leaves_a_log_that_recovers(void **state)
{
    struct log_fixture fixture;
    struct log *running;
    char original[sizeof fixture.path];
    char copy[sizeof fixture.path];
    uint32_t size;
    uint8_t *bytes = batch_make(&small, &size);
    unsigned mapped_count = 0;
    int64_t end;

    (void)state;
    log_fixture_init(&fixture);
    memcpy(original, fixture.path, sizeof original);
    assert_true(snprintf(copy, sizeof copy, "%s/killed-0", fixture.root) < (int)sizeof copy);
    fixture.env.map_appends = true;
    log_fixture_open(&fixture, true, 0);
    assert_true(heat(&fixture));
    assert_int_equal(append_counted(&fixture, bytes, size, &mapped_count).outcome, APPEND_OK);
    end = log_offsets(fixture.log).end;
    bytes[100] ^= 1;
    assert_int_equal(append_counted(&fixture, bytes, size, &mapped_count).outcome, APPEND_CORRUPT);
    assert_int_equal(mapped_count, 2); /* includes the damaged batch, which would have been mapped */
    log_fixture_crash_copy(&fixture, copy);
    running = fixture.log;
    fixture.log = NULL;
    memcpy(fixture.path, copy, sizeof copy);
    log_fixture_open(&fixture, false, 0);
    assert_int_equal(log_offsets(fixture.log).end, end);
    assert_int_equal(log_fixture_read_all(&fixture), end);
    log_fixture_close(&fixture);
    memcpy(fixture.path, original, sizeof original);
    fixture.log = running;
    free(bytes);
    log_fixture_free(&fixture);
}

static void a_slow_log_is_mapped_from_its_third_append_on(void **state)
{
    static const int64_t apart_ms[] = {1, 50, 1000, 20000};

    (void)state;
    for (size_t i = 0; i < sizeof apart_ms / sizeof apart_ms[0]; i++) {
        uint64_t mapped_before = write_total_bytes(WRITE_MMAP);
        uint64_t written_before = write_total_bytes(WRITE_PWRITEV);
        struct log_fixture fixture;
        int64_t batch_bytes;

        init_mapped(&fixture);
        log_fixture_open(&fixture, true, 0);
        assert_int_equal(append_paced(&fixture, &small, 200, apart_ms[i]), 198);
        batch_bytes = log_active(fixture.log)->size_bytes / 200;
        /* The slowest log lives long enough for a sync, which saves its leader epochs. */
        assert_int_equal(failing.pwritev_calls, apart_ms[i] == 20000 ? 3 : 2);
        assert_int_equal(write_total_bytes(WRITE_MMAP) - mapped_before, 198 * batch_bytes);
        assert_int_equal(write_total_bytes(WRITE_PWRITEV) - written_before, 2 * batch_bytes);
        if (apart_ms[i] >= 50)
            assert_in_range(bytes_ahead(&fixture), 1, 4 * WINDOW_BYTES_MIN);
        if (apart_ms[i] >= 1000) /* writeback would find zeros in dirty pages */
            assert_true(failing.populated_bytes <= 200 * batch_bytes);
        expect_all_records(&fixture);
        log_fixture_free(&fixture);
    }
}

static void a_follower_appends_through_its_window(void **state)
{
    struct log_fixture fixture;
    uint32_t size;
    uint8_t *bytes = batch_make(&small, &size);

    (void)state;
    init_mapped(&fixture);
    log_fixture_open(&fixture, true, 0);
    log_become_follower(fixture.log);
    for (int i = 0; i < 100; i++) {
        struct log_replicated append = {.bytes = bytes, .size_bytes = size};

        record_batch_set_offsets(bytes, log_offsets(fixture.log).end, 0);
        log_append_replicated(fixture.log, &append);
        assert_int_equal(append.outcome, APPEND_OK);
        assert_int_equal(log_is_mapped(fixture.log), i >= 2);
        pass_time(&fixture, 50);
    }
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 400);
    assert_int_equal(log_fixture_read_all(&fixture), 400);
    free(bytes);
    log_fixture_free(&fixture);
}

static void a_mapping_is_replaced_at_the_end_of_its_span_and_of_a_segment(void **state)
{
    const uint8_t scale = (uint8_t)(getpagesize() / 4096); /* the span grows with the page size */
    static const struct batch_spec spec = {.count = 4, .value_bytes = 1500, .timestamp_ms = FIXTURE_NOW_MS};
    struct log_fixture fixture;

    (void)state;
    init_mapped(&fixture);
    fixture.config.segment_bytes = scale * (5 << 20);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(append_paced(&fixture, &spec, scale * 1000, 2000),
                     scale * 1000 - 3); /* not the first of the second segment */
    assert_int_equal(fixture.log->segment_count, 2);
    assert_int_equal(failing.map_calls, 3);
    assert_int_equal(window_budget_used().windows, 1);
    expect_all_records(&fixture);
    log_fixture_free(&fixture);
    assert_int_equal(window_budget_used().windows, 0);
    assert_int_equal(window_budget_used().bytes, 0);
}

static void the_window_grows_and_shrinks_with_the_rate(void **state)
{
    struct log_fixture fixture;

    (void)state;
    init_mapped(&fixture);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(append_paced(&fixture, &middling, 300, 1), 298);
    assert_in_range(bytes_ahead(&fixture), HUGE_PAGE_BYTES, WINDOW_BYTES_MAX);
    assert_in_range(append_paced(&fixture, &small, 150, 1000), 140, 150);
    assert_in_range(bytes_ahead(&fixture), 1, 8 * WINDOW_BYTES_MIN);
    expect_all_records(&fixture);
    log_fixture_free(&fixture);
}

/* Whether /proc/self/smaps has this flag for the mapping at the log's end. */
static bool window_has_flag(struct log_fixture *fixture, const char *flag)
{
    unsigned long at = (unsigned long)window_address(fixture->log, log_active(fixture->log)->size_bytes, 1);
    FILE *maps = fopen("/proc/self/smaps", "re");
    bool inside = false, found = false;
    char line[PATH_MAX + 128];

    assert_true(at != 0);
    assert_non_null(maps);
    while (fgets(line, sizeof line, maps) != NULL) {
        char *rest;
        unsigned long begin = strtoul(line, &rest, 16);

        if (*rest == '-')
            inside = begin <= at && at < strtoul(rest + 1, NULL, 16);
        else if (inside && strncmp(line, "VmFlags:", 8) == 0)
            found = strstr(line, flag) != NULL;
    }
    fclose(maps);
    return found;
}

/* Without the sequential advice only the first 200 MB of a segment get huge pages.  Whether a page is huge
 * also depends on the machine's free memory, so the test looks at the advice. */
static void a_huge_window_is_advised_sequential_and_a_small_one_random(void **state)
{
    struct log_fixture fixture;

    (void)state;
    init_mapped(&fixture);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(append_paced(&fixture, &small, 10, 10), 8);
    assert_true(window_has_flag(&fixture, " rr "));
    assert_true(heat(&fixture));
    assert_true(window_has_flag(&fixture, " sr "));
    log_fixture_free(&fixture);
}

static void a_quiet_log_releases_its_window_and_is_trimmed(void **state)
{
    struct log_fixture fixture;

    (void)state;
    init_mapped(&fixture);
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(append_paced(&fixture, &small, 10, 10), 8);
    pass_time(&fixture, 4000);
    assert_true(bytes_ahead(&fixture) > 0);
    pass_time(&fixture, 1000);
    assert_int_equal(bytes_ahead(&fixture), 0);
    assert_int_equal(window_budget_used().windows, 0);
    assert_false(log_is_mapped(fixture.log));
    assert_int_equal(append_paced(&fixture, &small, 10, 10), 9);
    expect_all_records(&fixture);
    log_fixture_free(&fixture);
}

static sem_t trim_began, trim_may_end;

static int slow_ftruncate(int fd, off_t length)
{
    sem_post(&trim_began);
    sem_wait(&trim_may_end);
    return ftruncate(fd, length);
}

static ssize_t pwritev_that_ends_the_trim(int fd, const struct iovec *parts, int count, off_t offset)
{
    ssize_t written = pwritev(fd, parts, count, offset);

    sem_post(&trim_may_end);
    return written;
}

static void *append_small(void *fixture)
{
    log_fixture_append(fixture, &small);
    return NULL;
}

/* Returns the log if an append would still block. */
static void *prepare_append(void *log)
{
    log_append_prepare(log);
    return log_append_blocks(log) ? log : NULL;
}

static void an_append_during_a_trim_is_not_lost(void **state)
{
    struct file_ops files = failing_files;
    struct log_fixture fixture;
    pthread_t appender, preparer;
    void *blocked;

    (void)state;
    init_mapped(&fixture);
    sem_init(&trim_began, 0, 0);
    sem_init(&trim_may_end, 0, 0);
    fixture.env.files = &files;
    log_fixture_open(&fixture, true, 0);
    append_paced(&fixture, &small, 10, 10);
    files.ftruncate = slow_ftruncate;
    files.pwritev = pwritev_that_ends_the_trim;
    manual_clock_advance_ms(&fixture.clock, 5000);
    log_tick(fixture.log);
    sem_wait(&trim_began);
    assert_true(log_append_blocks(fixture.log));
    assert_int_equal(pthread_create(&preparer, NULL, prepare_append, fixture.log), 0);
    assert_int_equal(pthread_create(&appender, NULL, append_small, &fixture), 0);
    usleep(
        100000); /* lets an append that does not wait overtake the trim; correct code passes without this */
    sem_post(&trim_may_end);
    pthread_join(appender, NULL);
    pthread_join(preparer, &blocked);
    assert_null(blocked);
    workers_drain(fixture.workers);
    files = failing_files;
    assert_false(log_append_blocks(fixture.log));
    assert_int_equal(log_fixture_read_all(&fixture), 11 * small.count);
    log_fixture_free(&fixture);
}

static void the_exceptions_are_written_unless_the_mode_is_mmap(void **state)
{
    static const struct {
        const struct batch_spec *spec;
        int64_t flush_messages;
        int64_t apart_ms;
    } cases[] = {{&large, INT64_MAX, 1000}, {&small, 1, 10}, {&small, INT64_MAX, 45000}};

    (void)state;
    for (size_t i = 0; i < 2 * sizeof cases / sizeof cases[0]; i++) {
        struct log_fixture fixture;
        int mapped;

        init_mapped(&fixture);
        fixture.env.map_always = i % 2 == 1;
        fixture.config.flush_messages = cases[i / 2].flush_messages;
        log_fixture_open(&fixture, true, 0);
        mapped = append_paced(&fixture, cases[i / 2].spec, 10, cases[i / 2].apart_ms);
        if (fixture.env.map_always) {
            assert_in_range(mapped, 8, 9);
        } else {
            assert_int_equal(failing.map_calls, 0);
            assert_int_equal(bytes_ahead(&fixture), 0);
        }
        expect_all_records(&fixture);
        log_fixture_free(&fixture);
    }
}

static void a_busy_written_log_is_allocated_ahead(void **state)
{
    uint64_t written_before = write_total_bytes(WRITE_PWRITEV);
    struct log_fixture fixture;

    (void)state;
    init_mapped(&fixture);
    fixture.env.map_appends = false;
    log_fixture_open(&fixture, true, 0);
    append_paced(&fixture, &middling, 50, 1);
    assert_int_equal(bytes_ahead(&fixture), 0);
    append_paced(&fixture, &middling, 100, 1);
    assert_in_range(bytes_ahead(&fixture), 1, WINDOW_BYTES_MAX);
    assert_int_equal(failing.map_calls, 0);
    assert_int_equal(write_total_bytes(WRITE_PWRITEV) - written_before, log_active(fixture.log)->size_bytes);
    pass_time(&fixture, 5000);
    assert_int_equal(bytes_ahead(&fixture), 0);
    expect_all_records(&fixture);
    log_fixture_free(&fixture);
}

static off_t last_write_end;

static ssize_t noting_pwritev(int fd, const struct iovec *parts, int count, off_t offset)
{
    ssize_t written = pwritev(fd, parts, count, offset);

    last_write_end = offset + written;
    return written;
}

/* Returns how far the write of one batch went beyond that batch. */
static int64_t padding_of(struct log_fixture *fixture, const struct batch_spec *spec)
{
    append_paced(fixture, spec, 1, 1);
    return last_write_end - log_active(fixture->log)->size_bytes;
}

static void only_large_writes_into_allocated_blocks_are_padded(void **state)
{
    static const struct batch_spec huge = {.count = 5, .value_bytes = 60000, .timestamp_ms = FIXTURE_NOW_MS};
    struct file_ops files = failing_files;
    struct log_fixture fixture;
    char copy[sizeof fixture.path];
    int64_t end;

    (void)state;
    init_mapped(&fixture);
    files.pwritev = noting_pwritev;
    fixture.env.files = &files;
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(padding_of(&fixture, &huge), 0);
    append_paced(&fixture, &huge, 40, 1);
    assert_int_equal(padding_of(&fixture, &large), 0);
    for (int i = 0; i < 30; i++) {
        assert_in_range(padding_of(&fixture, &huge), 0, WRITE_PADDING_STEP_BYTES - 1);
        assert_int_equal(last_write_end % WRITE_PADDING_STEP_BYTES, 0);
    }
    expect_all_records(&fixture);

    end = log_offsets(fixture.log).end;
    assert_true(snprintf(copy, sizeof copy, "%s/killed-0", fixture.root) < (int)sizeof copy);
    log_fixture_crash_copy(&fixture, copy);
    pass_time(&fixture, 5000);
    assert_int_equal(bytes_ahead(&fixture), 0);
    log_fixture_close(&fixture);
    memcpy(fixture.path, copy, sizeof copy);
    log_fixture_open(&fixture, false, 0);
    assert_int_equal(log_fixture_read_all(&fixture), end);
    log_fixture_free(&fixture);
}

static void a_refused_window_is_tried_again_later(void **state)
{
    (void)state;
    for (int i = 0; i < 2; i++) {
        struct log_fixture fixture;

        init_mapped(&fixture);
        failing.fallocate_errno = i == 0 ? ENOSPC : 0;
        failing.populate_errno = i == 0 ? 0 : EFAULT;
        log_fixture_open(&fixture, true, 0);
        assert_int_equal(append_paced(&fixture, &middling, 10, 10), 0);
        assert_int_equal(bytes_ahead(&fixture), 0);
        failing.fallocate_errno = failing.populate_errno = 0;
        assert_int_equal(append_paced(&fixture, &middling, 9, 1000), 0);
        assert_int_equal(append_paced(&fixture, &middling, 9, 1000), 8);
        expect_all_records(&fixture);
        log_fixture_free(&fixture);
    }
}

static void a_kernel_that_cannot_populate_still_maps(void **state)
{
    struct log_fixture fixture;

    (void)state;
    init_mapped(&fixture);
    failing.populate_errno = EINVAL;
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(append_paced(&fixture, &middling, 20, 10), 18);
    expect_all_records(&fixture);
    log_fixture_free(&fixture);
}

static void windows_stay_within_the_budget(void **state)
{
    const struct window_budget limits[] = {{2, 1 << 30}, {1000, 2 * WINDOW_BYTES_MIN}};

    (void)state;
    for (size_t k = 0; k < sizeof limits / sizeof limits[0]; k++) {
        struct log_fixture fixtures[3];

        for (int i = 0; i < 3; i++)
            init_mapped(&fixtures[i]);
        window_budget_set(limits[k]);
        for (int i = 0; i < 3; i++) {
            log_fixture_open(&fixtures[i], true, 0);
            assert_int_equal(append_paced(&fixtures[i], &small, 100, 1), i < 2 ? 98 : 0);
            assert_true(window_budget_used().bytes <= limits[k].bytes);
        }
        pass_time(&fixtures[0], 5000);
        assert_int_equal(append_paced(&fixtures[2], &small, 10, 1), 9);
        for (int i = 0; i < 3; i++)
            log_fixture_free(&fixtures[i]);
    }
}

static void the_budget_follows_the_machine(void **state)
{
    (void)state;
    assert_int_equal(window_budget_for(65530, UINT64_C(1) << 40).windows, 16382);
    assert_int_equal(window_budget_for(65530, UINT64_C(1) << 40).bytes, 512 << 20);
    assert_int_equal(window_budget_for(65530, 256 << 20).bytes, 16 << 20);
    window_budget_set((struct window_budget){16, 1 << 30});
    for (int i = 0; i < 15; i++)
        assert_true(window_budget_open(WINDOW_BYTES_MIN));
    assert_false(window_budget_open(WINDOW_BYTES_MIN));
    assert_true(window_budget_open(WINDOW_BYTES_MAX)); /* slow logs leave a slot for a busy one */
    window_budget_close(WINDOW_BYTES_MAX);
    for (int i = 0; i < 15; i++)
        window_budget_close(WINDOW_BYTES_MIN);
    open_files_set_max(10);
    assert_int_equal(window_budget_limits().windows, 5);
    open_files_set_max(UINT_MAX);
}

static void a_log_that_is_flushed_often_has_few_dirty_pages_ahead(void **state)
{
    struct log_fixture fixture;

    (void)state;
    init_mapped(&fixture);
    fixture.config.flush_ms = 1000;
    log_fixture_open(&fixture, true, 0);
    assert_int_equal(append_paced(&fixture, &middling, 100, 1), 98);
    assert_true(failing.populated_bytes < log_active(fixture.log)->size_bytes);
    log_fixture_free(&fixture);
}

static void a_truncated_log_gets_a_new_window(void **state)
{
    struct log_fixture fixture;

    (void)state;
    init_mapped(&fixture);
    log_fixture_open(&fixture, true, 0);
    append_paced(&fixture, &small, 20, 10);
    assert_int_equal(log_truncate(fixture.log, 40), PST_OK);
    assert_in_range(append_paced(&fixture, &small, 100, 10), 98, 99);
    assert_false(log_is_offline(fixture.log));
    assert_int_equal(log_fixture_read_all(&fixture), 440);
    log_fixture_free(&fixture);
}

static void a_file_truncated_by_another_process_takes_the_log_offline(void **state)
{
    (void)state;
    for (int quiet = 0; quiet < 2; quiet++) {
        struct log_fixture fixture;
        uint32_t size;
        uint8_t *bytes = batch_make(&small, &size);

        init_mapped(&fixture);
        log_fixture_open(&fixture, true, 0);
        append_paced(&fixture, &small, 20, 10);
        assert_int_equal(truncate(log_active(fixture.log)->path, 100), 0);
        if (quiet)
            pass_time(&fixture, 5000);
        assert_int_equal(log_fixture_append_bytes(&fixture, bytes, size).outcome, APPEND_OFFLINE);
        assert_int_equal(log_close(fixture.log), PST_OFFLINE);
        fixture.log = NULL;
        free(bytes);
        log_fixture_free(&fixture);
    }
}

static void a_disk_that_fills_up_under_a_window_refuses_and_recovers(void **state)
{
    struct log_fixture fixture;
    char filler[300];
    unsigned mapped_count = 0;
    uint32_t size;
    uint8_t *bytes = batch_make(&middling, &size);
    struct log_append append = {.outcome = APPEND_OK};
    char *block = calloc(1, 16 << 20);
    int64_t end;

    (void)state;
    log_fixture_init(&fixture);
    if (mount("tmpfs", fixture.root, "tmpfs", 0, "size=48m") != 0) {
        print_message("skipped: mounting a small tmpfs is not permitted (%s)\n", strerror(errno));
        free(block);
        free(bytes);
        log_fixture_free(&fixture);
        skip();
    }
    snprintf(filler, sizeof filler, "%s/filler", fixture.root);
    file_put(filler, block, 16 << 20);
    free(block);
    fixture.env.map_appends = true;
    log_fixture_open(&fixture, true, 0);
    assert_true(heat(&fixture));
    for (int i = 0; i < 2000 && append.outcome == APPEND_OK; i++) {
        append = append_counted(&fixture, bytes, size, &mapped_count);
        manual_clock_advance_ms(&fixture.clock, 10);
    }
    assert_int_equal(append.outcome, APPEND_NO_SPACE);
    assert_true(mapped_count > 0);
    end = log_offsets(fixture.log).end;
    assert_int_equal(log_fixture_read_all(&fixture), end);
    assert_int_equal(unlink(filler), 0);
    for (int i = 0; i < 5; i++)
        assert_int_equal(append_counted(&fixture, bytes, size, &mapped_count).outcome, APPEND_OK);
    assert_int_equal(log_fixture_read_all(&fixture), end + 20);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, end + 20);
    assert_int_equal(log_fixture_read_all(&fixture), end + 20);
    log_fixture_close(&fixture);
    assert_int_equal(umount2(fixture.root, MNT_DETACH), 0);
    free(bytes);
    log_fixture_free(&fixture);
}

static void a_mapped_window_offers_no_blocks_for_padding(void **state)
{
    struct log_fixture fixture;

    (void)state;
    init_mapped(&fixture);
    log_fixture_open(&fixture, true, 0);
    append_paced(&fixture, &small, 10, 10);
    assert_true(is_mapped(&fixture, 1));
    assert_false(window_has_blocks_to(fixture.log, log_active(fixture.log)->size_bytes + 1));
    log_fixture_free(&fixture);
}

static void a_mapped_batch_is_patched_in_the_segment(void **state)
{
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = 77};
    struct record_batch_info received, stored;
    struct log_fixture fixture;
    int64_t position;

    (void)state;
    init_mapped(&fixture);
    log_fixture_open(&fixture, true, 0);
    append_paced(&fixture, &small, 10, 10);
    position = log_size_bytes(fixture.log);
    append.bytes = batch_make(&small, &append.size_bytes);
    log_append(fixture.log, &append, 1);
    assert_true(log_is_mapped(fixture.log));
    assert_int_equal(record_batch_read_header(append.bytes, append.size_bytes, &received), PST_OK);
    assert_int_equal(received.base_offset, 0);
    assert_int_equal(segment_read_header(log_active(fixture.log), position, INT64_MAX, true, &stored),
                     PST_OK);
    assert_int_equal(stored.base_offset, 40);
    assert_int_equal(stored.leader_epoch, 77);
    free(append.bytes);
    log_fixture_free(&fixture);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(mapped_appends_update_the_time_of_the_file),
        cmocka_unit_test(a_mapped_batch_is_patched_in_the_segment),
        cmocka_unit_test(mapped_and_written_appends_leave_the_same_bytes),
        cmocka_unit_test(a_kill_with_a_mapped_window_leaves_a_log_that_recovers),
        cmocka_unit_test(a_slow_log_is_mapped_from_its_third_append_on),
        cmocka_unit_test(a_follower_appends_through_its_window),
        cmocka_unit_test(a_mapping_is_replaced_at_the_end_of_its_span_and_of_a_segment),
        cmocka_unit_test(the_window_grows_and_shrinks_with_the_rate),
        cmocka_unit_test(a_huge_window_is_advised_sequential_and_a_small_one_random),
        cmocka_unit_test(a_quiet_log_releases_its_window_and_is_trimmed),
        cmocka_unit_test(an_append_during_a_trim_is_not_lost),
        cmocka_unit_test(the_exceptions_are_written_unless_the_mode_is_mmap),
        cmocka_unit_test(a_busy_written_log_is_allocated_ahead),
        cmocka_unit_test(only_large_writes_into_allocated_blocks_are_padded),
        cmocka_unit_test(a_refused_window_is_tried_again_later),
        cmocka_unit_test(a_kernel_that_cannot_populate_still_maps),
        cmocka_unit_test(windows_stay_within_the_budget),
        cmocka_unit_test(the_budget_follows_the_machine),
        cmocka_unit_test(a_log_that_is_flushed_often_has_few_dirty_pages_ahead),
        cmocka_unit_test(a_truncated_log_gets_a_new_window),
        cmocka_unit_test(a_file_truncated_by_another_process_takes_the_log_offline),
        cmocka_unit_test(a_disk_that_fills_up_under_a_window_refuses_and_recovers),
        cmocka_unit_test(a_mapped_window_offers_no_blocks_for_padding),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
