/* A fixture with a log in a temporary directory, batch builders, and file operations that fail on demand.
 * Any internal failure fails the test. */
#ifndef PENSTOCK_TESTS_SUPPORT_LOG_FIXTURE_H
#define PENSTOCK_TESTS_SUPPORT_LOG_FIXTURE_H

#include "broker/core/log/log.h"
#include "common/os/clock.h"
#include "protocol/record_batch.h"
#include "tests/harness/c/manual_clock.h"

#define FIXTURE_NOW_MS INT64_C(1700000000000)

struct log_fixture {
    char *root;
    char path[256]; /* of the partition's directory */
    struct manual_clock clock;
    struct workers *workers;
    struct log_env env;
    struct log_config config;
    struct log *log;
    _Atomic int32_t bad_record; /* index of the first record that the last append rejected, or -1 */
};

/* Sets up the environment with Kafka's defaults, without opening a log. */
void log_fixture_init(struct log_fixture *fixture);
void log_fixture_open(struct log_fixture *fixture, bool clean, int64_t recovery_point);
void log_fixture_close(struct log_fixture *fixture);
/* Closes the log if it is open, and removes all files. */
void log_fixture_free(struct log_fixture *fixture);
/* Removes the closed log's manifest, for a state from before its seals, or one that another program left. */
void log_fixture_remove_manifest(const struct log_fixture *fixture);
/* Simulates a kill: copies the open log's files to `to`, without anything that closing would write. */
void log_fixture_crash_copy(const struct log_fixture *fixture, const char *to);

/* Describes a batch of `count` records with values of `value_bytes`. batch_make returns it malloc'ed. */
struct batch_spec {
    int count;
    size_t value_bytes;
    int64_t timestamp_ms; /* of the first record; each later one adds 1 */
    int64_t producer_id;  /* 0: none */
    int16_t producer_epoch;
    int32_t sequence;
    enum compress_codec codec;
    bool null_keys;
    int64_t first_key; /* 0: all records have the same key; otherwise keys count up from here */
};
uint8_t *batch_make(const struct batch_spec *spec, uint32_t *ret_size_bytes);
/* Returns a malloc'ed transaction marker for this producer, with epoch 0. */
uint8_t *marker_make(int64_t producer_id, uint8_t coordinator_epoch, bool commit, uint32_t *ret_size_bytes);

/* Builds and appends a batch, asserts APPEND_OK, and returns the base offset. */
int64_t log_fixture_append(struct log_fixture *fixture, const struct batch_spec *spec);
/* Appends a copy of the bytes as a client's batch. */
struct log_append log_fixture_append_bytes(struct log_fixture *fixture, const uint8_t *bytes,
                                           uint32_t size_bytes);

/* Append three records in a transaction of the fixture's only transactional producer, and the marker that
 * ends the transaction. */
void log_fixture_append_in_txn(struct log_fixture *fixture, int32_t sequence);
struct log_append log_fixture_end_txn(struct log_fixture *fixture, bool commit);

/* Reads every batch with log_read and fails on any gap. Returns the number of records. */
int64_t log_fixture_read_all(struct log_fixture *fixture);
/* Like log_read with first_whole, but never returns PST_AGAIN. A worker may unload a sealed segment, and the
 * kernel may evict its pages, at any time. */
enum pst_status log_fixture_read(struct log *log, int64_t offset, int64_t end_offset, uint32_t length_max,
                                 struct log_slice *ret);

/* Asserts that two closed logs have identical log, index and time index files, and at least three
 * segments. */
void log_fixture_expect_same_files(const struct log_fixture *a, const struct log_fixture *b);

/* Controls failing_files, a wrapper around posix_files. Process-wide; log_fixture_init resets it. */
struct failing {
    _Atomic int pwritev_errno; /* if set, pwritev fails with it after pwritev_partial_bytes */
    _Atomic int pwritev_partial_bytes;
    _Atomic int64_t disk_end; /* writes beyond this file offset fail with ENOSPC; 0: no limit */
    _Atomic int fdatasync_errno;
    _Atomic int fallocate_errno;
    _Atomic int populate_errno;
    _Atomic int64_t populated_bytes; /* bytes prefaulted for writing */
    _Atomic int fdatasync_calls;
    _Atomic int map_calls;
    _Atomic int pwritev_calls;
};
extern struct failing failing;
extern const struct file_ops failing_files;

#endif
