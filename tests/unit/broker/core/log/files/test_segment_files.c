/* What a segment's files refuse, and how they report it. */
#include "broker/core/log/files/txn_index.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/truncation.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>
#include <string.h>

static struct log_fixture fixture;
static struct file_ops files;
static struct segment *sealed;

static int set_up(void **state)
{
    static const struct batch_spec spec = {.count = 1, .value_bytes = 600, .timestamp_ms = FIXTURE_NOW_MS};

    (void)state;
    log_fixture_init(&fixture);
    files = failing_files;
    fixture.env.files = &files;
    fixture.config.segment_bytes = 1000;
    log_fixture_open(&fixture, true, 0);
    log_fixture_append(&fixture, &spec);
    log_fixture_append(&fixture, &spec);
    log_fixture_close(&fixture);
    log_fixture_open(&fixture, true, 2);
    sealed = fixture.log->segments[0];
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    files.open = failing_files.open;
    log_fixture_free(&fixture);
    return 0;
}

static int open_without_descriptors(const char *path, int flags, mode_t mode)
{
    (void)path;
    (void)flags;
    (void)mode;
    errno = EMFILE;
    return -1;
}

/* PST_IO would take the log directory offline. */
static void a_trim_without_a_descriptor_is_no_io_error(void **state)
{
    (void)state;
    segment_close_files(sealed);
    files.open = open_without_descriptors;
    assert_int_equal(segment_trim(sealed), PST_NOMEM);
}

/* Retention deletes segments by this timestamp. */
static void a_torn_time_index_has_no_timestamp(void **state)
{
    const char *path = path_in(fixture.path, "00000000000000000000.timeindex");

    (void)state;
    assert_int_equal(segment_stored_timestamp(sealed), FIXTURE_NOW_MS);
    assert_int_equal(truncate(path, sizeof(struct time_index_entry) + 1), 0);
    assert_int_equal(segment_stored_timestamp(sealed), NO_TIMESTAMP);
}

static void a_transaction_index_stays_in_order(void **state)
{
    struct aborted_txn txn = {.producer_id = 1, .first_offset = 2, .last_offset = 5, .last_stable_offset = 2};
    struct txn_index *index;

    (void)state;
    assert_int_equal(txn_index_new(&files, path_in(fixture.root, "aborted"), &index), PST_OK);
    assert_int_equal(txn_index_append(index, &txn), PST_OK);
    assert_int_equal(txn_index_append(index, &txn), PST_INVALID);
    txn.last_offset++;
    assert_int_equal(txn_index_append(index, &txn), PST_OK);
    assert_int_equal(txn_index_count(index), 2);
    txn_index_close(index);
}

static int rename_without_space(const char *from, const char *to)
{
    if (strstr(to, ".deleted") == NULL)
        return failing_files.rename(from, to);
    errno = ENOSPC;
    return -1;
}

static int unlink_all_but_the_last_segment(const char *path)
{
    if (strstr(path, "00000000000000000001.log") == NULL)
        return failing_files.unlink(path);
    errno = EIO;
    return -1;
}

static void a_truncation_fails_if_a_segment_can_be_neither_renamed_nor_removed(void **state)
{
    (void)state;
    files.rename = rename_without_space;
    files.unlink = unlink_all_but_the_last_segment;
    assert_int_equal(log_truncate(fixture.log, 0), PST_OFFLINE);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_trim_without_a_descriptor_is_no_io_error),
        TEST(a_torn_time_index_has_no_timestamp),
        TEST(a_transaction_index_stays_in_order),
        TEST(a_truncation_fails_if_a_segment_can_be_neither_renamed_nor_removed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
