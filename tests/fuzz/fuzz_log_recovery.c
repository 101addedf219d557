/* A partition directory with arbitrary files, opened as after a crash or a clean shutdown. Unless the log
 * is refused, it must serve whole batches with increasing offsets, accept a new batch, and be unchanged
 * after a restart, also after compaction.
 *
 * Input: flags, the recovery point, then files: kind and base offset (one byte each), int16 length, bytes. */
#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/lost_end.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/log_fixture.h"
#include "tests/harness/c/temp_dir.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_BYTES_MAX 65536u

enum flags { STOPPED_CLEANLY = 1, SEAL_BATCHES = 2, KEPT_POWER = 4 };

static struct log_fixture fixture;
static bool all_verified; /* if false, readers may meet damage, which is reported and not truncated */

static void write_files(struct wire_reader *reader, bool seal)
{
    static const char *const names[] = {".log",      ".index",    ".timeindex",
                                        ".txnindex", ".snapshot", ".log.deleted"};
    static const char *const others[] = {"leader-epoch-checkpoint", "partition.metadata"};

    while (wire_left(reader) > 4) {
        unsigned kind = wire_read_u8(reader) % 8;
        unsigned base_offset = wire_read_u8(reader);
        char name[64];
        struct str part;
        uint8_t *bytes;

        if (!fuzz_next_part(reader, &part))
            return;
        if (kind < 6)
            snprintf(name, sizeof name, "%020u%s", base_offset, names[kind]);
        else
            snprintf(name, sizeof name, "%s", others[kind - 6]);
        bytes = malloc(part.length + 1);
        BUG_ON(bytes == NULL);
        memcpy(bytes, part.at, part.length);
        if (seal && kind == 0)
            fuzz_seal_batches(bytes, part.length);
        if (seal && kind == 4)
            fuzz_seal_snapshot(bytes, part.length);
        file_put(path_in(fixture.path, name), bytes, part.length);
        free(bytes);
    }
}

/* Reads the next batches through the fetch path. Returns the offset after them. */
static int64_t read_slice(struct log *log, int64_t at, int64_t end)
{
    static uint8_t bytes[READ_BYTES_MAX];
    struct log_slice slice;
    enum pst_status status = log_read(log, at, end, READ_BYTES_MAX, true, &slice);
    uint32_t from = 0;

    if (status == PST_AGAIN) {
        log_read_warm(log, at, end);
        return at;
    }
    if (status == PST_CORRUPT) {
        BUG_ON(all_verified);
        return end;
    }
    BUG_ON(status != PST_OK);
    if (slice.length_bytes == 0) { /* only offset gaps remain */
        segment_unref(slice.segment);
        return end;
    }
    BUG_ON(slice.length_bytes > READ_BYTES_MAX);
    BUG_ON(pread(slice.fd, bytes, slice.length_bytes, slice.position_bytes) != (ssize_t)slice.length_bytes);
    while (from < slice.length_bytes) {
        struct record_batch_info info;

        if (record_batch_read_header(bytes + from, slice.length_bytes - from, &info) != PST_OK ||
            info.size_bytes > slice.length_bytes - from || info.last_offset < at) {
            BUG_ON(all_verified || from == 0);
            break;
        }
        at = info.last_offset + 1;
        from += info.size_bytes;
    }
    segment_unref(slice.segment);
    return at;
}

static void read_all(struct log *log)
{
    struct log_offsets offsets = log_offsets(log);
    struct log_aborted_txn *aborted = NULL;
    struct log_producer *producers = NULL;
    unsigned count;
    int64_t offset;
    int64_t timestamp_ms;
    int32_t epoch;

    BUG_ON(offsets.start < 0 || offsets.start > offsets.end || offsets.last_stable > offsets.high_watermark);
    for (int64_t at = offsets.start; at < offsets.end;)
        at = read_slice(log, at, offsets.end);
    if (log_aborted_txns(log, offsets.start, offsets.end, &aborted, &count) == PST_OK)
        free(aborted);
    if (log_producers(log, &producers, &count) == PST_OK)
        free(producers);
    if (log_find_time(log, FIXTURE_NOW_MS, offsets.end, &offset, &timestamp_ms, &epoch) == PST_OK)
        BUG_ON(offset < offsets.start || offset >= offsets.end);
    if (log_find_max_time(log, &offset, &timestamp_ms, &epoch) == PST_OK)
        BUG_ON(offset >= offsets.end);
}

static struct log *open_log(unsigned flags, int64_t recovery_point)
{
    struct log_opening opening = {.path = fixture.path,
                                  .clean = (flags & STOPPED_CLEANLY) != 0,
                                  .has_all_writes = (flags & KEPT_POWER) != 0,
                                  .recovery_point = recovery_point,
                                  .log_start_checkpoint = -1};
    struct log *log = NULL;
    char *text = NULL;
    enum pst_status status = log_open(&fixture.env, NULL, &opening, &fixture.config, &log, &text);

    BUG_ON((status == PST_OK) != (log != NULL));
    free(text);
    return log;
}

static void append_one(struct log *log)
{
    static const struct batch_spec spec = {.count = 2, .value_bytes = 10, .timestamp_ms = FIXTURE_NOW_MS};
    int64_t end = log_offsets(log).end;
    struct log_append append = {.origin = APPEND_FROM_CLIENT, .leader_epoch = log_latest_epoch(log)};

    append.bytes = batch_make(&spec, &append.size_bytes);
    log_append(log, &append, 1);
    BUG_ON(append.outcome == APPEND_OK && (append.base_offset != end || log_offsets(log).end != end + 2));
    free(append.bytes);
}

/* Compacts all sealed segments twice, so that the second round reads the output of the first. */
static void compact(struct log *log)
{
    const struct compaction_settings settings = {
        .key_map_bytes = 4096, .key_map_load = 0.5, .io_buffer_bytes = 4096};
    int64_t end = log_offsets(log).end;
    struct log_config config = log_config_of(log);

    config.compact = true;
    log_set_config(log, &config);
    pthread_mutex_lock(&log->append_lock);
    BUG_ON(log_active(log)->size_bytes > 0 && log_roll(log) != PST_OK);
    pthread_mutex_unlock(&log->append_lock);
    workers_drain(fixture.workers); /* compaction waits for the seal */
    for (int round = 0; round < 2; round++) {
        struct compaction_result result;
        struct log_dirty_range dirt;
        enum pst_status status;
        unsigned tries = 0;

        do { /* a round first waits for the segments without a summary */
            workers_drain(fixture.workers);
            log_measure_dirty_range(log, &dirt);
            status = log_compact(log, &dirt, &settings, &result);
        } while (status == PST_AGAIN && ++tries <= log->segment_count);
        BUG_ON(status != PST_OK && status != PST_CORRUPT && status != PST_FULL);
        BUG_ON(status != PST_OK && result.text[0] == '\0');
    }
    BUG_ON(log_offsets(log).end != end);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    unsigned flags = wire_read_u8(&reader);
    int64_t recovery_point = wire_read_u8(&reader);
    struct log *log;
    int64_t end;

    if (fixture.root == NULL) {
        free(fuzz_temp_dir());
        log_fixture_init(&fixture);
        fixture.config.index_interval_bytes = 100;
    }
    if (mkdir(fixture.path, 0755) != 0)
        return 0;
    write_files(&reader, (flags & SEAL_BATCHES) != 0);
    all_verified = (flags & STOPPED_CLEANLY) == 0 && recovery_point == 0;
    log = open_log(flags, recovery_point);
    if (log != NULL) {
        all_verified &= !log->segments[0]->missing; /* other files have shown that a segment is lost */
        all_verified &= (flags & KEPT_POWER) == 0;  /* a bad batch may have stayed as damage */
        read_all(log);
        while (log_settle_end(log) == PST_AGAIN)
            workers_drain(fixture.workers);
        append_one(log);
        end = log_offsets(log).end;
        BUG_ON(log_close(log) != PST_OK);
        log = open_log(STOPPED_CLEANLY, end);
        BUG_ON(log == NULL || log_offsets(log).end != end);
        read_all(log);
        compact(log);
        read_all(log);
        BUG_ON(log_close(log) != PST_OK);
        log = open_log(STOPPED_CLEANLY, end);
        BUG_ON(log == NULL || log_offsets(log).end != end);
        BUG_ON(log_close(log) != PST_OK);
    }
    temp_dir_remove(strdup(fixture.root)); /* with the batches that recovery has set aside */
    BUG_ON(mkdir(fixture.root, 0700) != 0);
    return 0;
}
