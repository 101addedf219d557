#include "tests/harness/c/log_fixture.h"

#include "broker/core/log/files/manifest.h"
#include "protocol/record_batch_builder.h"
#include "tests/harness/c/manual_clock.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

struct failing failing;

static ssize_t failing_pwritev(int fd, const struct iovec *iov, int count, off_t offset)
{
    struct iovec part = {iov[0].iov_base, (size_t)failing.pwritev_partial_bytes};
    int64_t end = offset;

    failing.pwritev_calls++;
    for (int i = 0; i < count; i++)
        end += (int64_t)iov[i].iov_len;
    if (failing.disk_end != 0 && end > failing.disk_end) {
        errno = ENOSPC;
        return -1;
    }
    if (failing.pwritev_errno == 0)
        return posix_files.pwritev(fd, iov, count, offset);
    if (part.iov_len > 0) {
        failing.pwritev_partial_bytes = 0;
        return posix_files.pwritev(fd, &part, 1, offset);
    }
    errno = failing.pwritev_errno;
    return -1;
}

static int failing_fdatasync(int fd)
{
    failing.fdatasync_calls++;
    if (failing.fdatasync_errno == 0)
        return posix_files.fdatasync(fd);
    errno = failing.fdatasync_errno;
    return -1;
}

static int failing_fallocate(int fd, int mode, off_t offset, off_t length)
{
    if (failing.fallocate_errno == 0)
        return posix_files.fallocate(fd, mode, offset, length);
    errno = failing.fallocate_errno;
    return -1;
}

static void *failing_map(int fd, off_t offset, size_t length)
{
    failing.map_calls++;
    return posix_files.map(fd, offset, length);
}

static int failing_populate(void *at, size_t length)
{
    if (failing.populate_errno == 0) {
        failing.populated_bytes += (int64_t)length;
        return posix_files.populate(at, length);
    }
    errno = failing.populate_errno;
    return -1;
}

static int real_open(const char *path, int flags, mode_t mode)
{
    return posix_files.open(path, flags, mode);
}

static int real_sync_range(int fd, off_t offset, off_t length)
{
    return posix_files.sync_range(fd, offset, length);
}

const struct file_ops failing_files = {
    .open = real_open,
    .close = close,
    .pwritev = failing_pwritev,
    .fallocate = failing_fallocate,
    .ftruncate = ftruncate,
    .fdatasync = failing_fdatasync,
    .fsync = fsync,
    .rename = rename,
    .link = link,
    .unlink = unlink,
    .mkdir = mkdir,
    .rmdir = rmdir,
    .map = failing_map,
    .unmap = munmap,
    .populate = failing_populate,
    .sync_range = real_sync_range,
};

static void failing_reset(void)
{
    failing.pwritev_errno = 0;
    failing.pwritev_partial_bytes = 0;
    failing.disk_end = 0;
    failing.fdatasync_errno = 0;
    failing.fallocate_errno = 0;
    failing.populate_errno = 0;
    failing.populated_bytes = 0;
    failing.fdatasync_calls = 0;
    failing.map_calls = 0;
    failing.pwritev_calls = 0;
}

void log_fixture_init(struct log_fixture *fixture)
{
    memset(fixture, 0, sizeof *fixture);
    failing_reset();
    fixture->root = temp_dir_make();
    snprintf(fixture->path, sizeof fixture->path, "%s/topic-0", fixture->root);
    manual_clock_init(&fixture->clock, FIXTURE_NOW_MS);
    assert_int_equal(workers_new("test", 2, &fixture->workers), PST_OK);
    fixture->env = (struct log_env){
        .clock = &fixture->clock.clock,
        .files = &failing_files,
        .workers = fixture->workers,
        .syncers = fixture->workers,
        .map_appends = false,
        .mapped_batch_max = 128 << 10,
    };
    fixture->config = (struct log_config){
        .segment_bytes = 1 << 30,
        .segment_ms = INT64_C(604800000),
        .segment_index_bytes = 10485760,
        .index_interval_bytes = 4096,
        .max_message_bytes = 1048588,
        .retention_ms = -1,
        .retention_bytes = -1,
        .flush_messages = INT64_MAX,
        .flush_ms = INT64_MAX,
        .producer_id_expiration_ms = 86400000,
        .timestamp_before_max_ms = INT64_MAX,
        .timestamp_after_max_ms = 3600000,
        .compression_codec = LOG_COMPRESSION_PRODUCER,
        .compression_level = COMPRESS_LEVEL_DEFAULT,
        .delete_expired = true,
    };
}

void log_fixture_open(struct log_fixture *fixture, bool clean, int64_t recovery_point)
{
    struct log_opening opening = {
        .path = fixture->path, .clean = clean, .recovery_point = recovery_point, .log_start_checkpoint = -1};
    char *text = NULL;

    assert_null(fixture->log);
    assert_int_equal(log_open(&fixture->env, NULL, &opening, &fixture->config, &fixture->log, &text), PST_OK);
    assert_null(text);
}

void log_fixture_close(struct log_fixture *fixture)
{
    struct log *log = fixture->log;

    fixture->log = NULL;
    assert_int_equal(log_close(log), PST_OK);
}

void log_fixture_free(struct log_fixture *fixture)
{
    enum pst_status ignored;

    failing_reset();
    if (fixture->log != NULL)
        ignored = log_close(fixture->log);
    (void)ignored;
    workers_free(fixture->workers);
    temp_dir_remove(fixture->root);
}

void log_fixture_remove_manifest(const struct log_fixture *fixture)
{
    assert_int_equal(unlink(path_in(fixture->path, MANIFEST_FILE)), 0);
}

void log_fixture_crash_copy(const struct log_fixture *fixture, const char *to)
{
    char command[1024];

    snprintf(command, sizeof command, "rm -rf '%s' && cp -a '%s' '%s'", to, fixture->path, to);
    for (int tries = 1; system(command) != 0; tries++) /* retry if a worker renamed a file during the copy */
        assert_true(tries < 100);
}

/* Returns a malloc'ed copy of the batch, and frees the builder. */
static uint8_t *finish(struct record_batch_builder *builder, uint32_t *ret_size_bytes)
{
    struct str batch;
    uint8_t *bytes;

    assert_int_equal(record_batch_builder_finish(builder, &batch), PST_OK);
    bytes = malloc(batch.length);
    assert_non_null(bytes);
    memcpy(bytes, batch.at, batch.length);
    *ret_size_bytes = (uint32_t)batch.length;
    record_batch_builder_free(builder);
    return bytes;
}

uint8_t *batch_make(const struct batch_spec *spec, uint32_t *ret_size_bytes)
{
    struct record_batch_settings settings = {
        .codec = spec->codec,
        .compress_level = COMPRESS_LEVEL_DEFAULT,
        .producer_id = spec->producer_id > 0 ? spec->producer_id : NO_PRODUCER_ID,
        .producer_epoch = spec->producer_id > 0 ? spec->producer_epoch : -1,
        .base_sequence = spec->producer_id > 0 ? spec->sequence : NO_SEQUENCE,
        .leader_epoch = -1,
        .size_max = 64u << 20,
    };
    struct record_batch_builder *builder = record_batch_builder_new();
    char *value = malloc(spec->value_bytes + 1);

    assert_non_null(builder);
    assert_non_null(value);
    record_batch_builder_reset(builder, &settings);
    for (size_t i = 0; i < spec->value_bytes; i++)
        value[i] = (char)('a' + (i * 7 + (size_t)spec->timestamp_ms) % 26);
    for (int i = 0; i < spec->count; i++) {
        char key[24] = "key";

        if (spec->first_key != 0)
            snprintf(key, sizeof key, "%lld", (long long)spec->first_key + i);
        assert_int_equal(record_batch_builder_add(builder, spec->timestamp_ms + i,
                                                  spec->null_keys ? (struct str){0} : str_of(key),
                                                  str_of_bytes(value, spec->value_bytes), NULL, 0),
                         PST_OK);
    }
    free(value);
    return finish(builder, ret_size_bytes);
}

uint8_t *marker_make(int64_t producer_id, uint8_t coordinator_epoch, bool commit, uint32_t *ret_size_bytes)
{
    const uint8_t key[4] = {0, 0, 0, commit};                    /* version, type */
    const uint8_t value[6] = {0, 0, 0, 0, 0, coordinator_epoch}; /* version, epoch */
    struct record_batch_settings settings = {.compress_level = COMPRESS_LEVEL_DEFAULT,
                                             .attributes = RECORD_BATCH_TRANSACTIONAL | RECORD_BATCH_CONTROL,
                                             .producer_id = producer_id,
                                             .base_sequence = NO_SEQUENCE,
                                             .size_max = 1000};
    struct record_batch_builder *builder = record_batch_builder_new();

    assert_non_null(builder);
    record_batch_builder_reset(builder, &settings);
    assert_int_equal(record_batch_builder_add(builder, FIXTURE_NOW_MS, str_of_bytes(key, sizeof key),
                                              str_of_bytes(value, sizeof value), NULL, 0),
                     PST_OK);
    return finish(builder, ret_size_bytes);
}

struct log_append log_fixture_append_bytes(struct log_fixture *fixture, const uint8_t *bytes,
                                           uint32_t size_bytes)
{
    uint8_t *copy = malloc(size_bytes);
    struct log_append append = {
        .bytes = copy, .size_bytes = size_bytes, .origin = APPEND_FROM_CLIENT, .txn_verified = true};

    assert_non_null(copy);
    memcpy(copy, bytes, size_bytes);
    log_append(fixture->log, &append, 1);
    free(copy);
    append.bytes = NULL;
    if (append.bad != NULL) { /* tests need only the first index */
        fixture->bad_record = append.bad->at[0].index;
        free(append.bad);
        append.bad = NULL;
    } else {
        fixture->bad_record = -1;
    }
    return append;
}

int64_t log_fixture_append(struct log_fixture *fixture, const struct batch_spec *spec)
{
    uint32_t size;
    uint8_t *bytes = batch_make(spec, &size);
    struct log_append append = log_fixture_append_bytes(fixture, bytes, size);

    free(bytes);
    if (append.outcome != APPEND_OK)
        print_error("append: outcome %d %s\n", append.outcome, append.text == NULL ? "" : append.text);
    assert_int_equal(append.outcome, APPEND_OK);
    return append.base_offset;
}

#define TXN_PRODUCER_ID 11

void log_fixture_append_in_txn(struct log_fixture *fixture, int32_t sequence)
{
    struct batch_spec spec = {.count = 3,
                              .value_bytes = 100,
                              .timestamp_ms = FIXTURE_NOW_MS,
                              .producer_id = TXN_PRODUCER_ID,
                              .sequence = sequence};
    uint32_t size;
    uint8_t *bytes = batch_make(&spec, &size);

    bytes[RECORD_BATCH_ATTRIBUTES_AT + 1] |= RECORD_BATCH_TRANSACTIONAL;
    record_batch_set_max_timestamp(bytes, size, spec.timestamp_ms + 2); /* also updates the CRC */
    assert_int_equal(log_fixture_append_bytes(fixture, bytes, size).outcome, APPEND_OK);
    free(bytes);
}

struct log_append log_fixture_end_txn(struct log_fixture *fixture, bool commit)
{
    struct log_append append = {.origin = APPEND_FROM_COORDINATOR};
    uint8_t *bytes = marker_make(TXN_PRODUCER_ID, 3, commit, &append.size_bytes);

    append.bytes = bytes;
    log_append(fixture->log, &append, 1);
    assert_null(append.bad);
    free(bytes);
    append.bytes = NULL;
    return append;
}

/* Checks that the slice's batches continue from offset `expected`. Returns the offset after them. */
static int64_t check_slice(const struct log_slice *slice, int64_t expected)
{
    uint8_t *bytes = malloc(slice->length_bytes);
    uint32_t at = 0;

    assert_non_null(bytes);
    assert_int_equal(pread(slice->fd, bytes, slice->length_bytes, slice->position_bytes),
                     slice->length_bytes);
    while (at < slice->length_bytes) {
        struct record_batch_info info;

        assert_int_equal(record_batch_read_header(bytes + at, slice->length_bytes - at, &info), PST_OK);
        assert_true(info.size_bytes <= slice->length_bytes - at);
        assert_true(record_batch_crc_matches(bytes + at, info.size_bytes));
        if (at == 0) /* the log start may lie inside a batch */
            assert_true(info.base_offset <= expected && expected <= info.last_offset);
        else
            assert_int_equal(info.base_offset, expected);
        expected = info.last_offset + 1;
        at += info.size_bytes;
    }
    free(bytes);
    return expected;
}

enum pst_status log_fixture_read(struct log *log, int64_t offset, int64_t end_offset, uint32_t length_max,
                                 struct log_slice *ret)
{
    enum pst_status status;

    while ((status = log_read(log, offset, end_offset, length_max, true, ret)) == PST_AGAIN)
        log_read_warm(log, offset, end_offset);
    return status;
}

int64_t log_fixture_read_all(struct log_fixture *fixture)
{
    struct log_offsets offsets = log_offsets(fixture->log);
    int64_t at = offsets.start;

    while (at < offsets.end) {
        struct log_slice slice;

        assert_int_equal(log_fixture_read(fixture->log, at, offsets.end, 65536, &slice), PST_OK);
        assert_true(slice.length_bytes > 0);
        at = check_slice(&slice, at);
        segment_unref(slice.segment);
    }
    return at - offsets.start;
}

void log_fixture_expect_same_files(const struct log_fixture *a, const struct log_fixture *b)
{
    static const char *const suffixes[] = {"log", "index", "timeindex"};
    unsigned compared = 0;

    for (int64_t offset = 0; offset < 10000; offset++) {
        for (size_t i = 0; i < 3; i++) {
            char name[64];
            size_t a_length;
            size_t b_length;
            char *a_bytes;
            char *b_bytes;

            snprintf(name, sizeof name, "%020lld.%s", (long long)offset, suffixes[i]);
            assert_int_equal(path_exists(path_in(a->path, name)), path_exists(path_in(b->path, name)));
            if (!path_exists(path_in(a->path, name)))
                continue;
            a_bytes = file_get(path_in(a->path, name), &a_length);
            b_bytes = file_get(path_in(b->path, name), &b_length);
            assert_int_equal(a_length, b_length);
            assert_memory_equal(a_bytes, b_bytes, a_length);
            free(a_bytes);
            free(b_bytes);
            compared++;
        }
    }
    assert_true(compared >= 9);
}
