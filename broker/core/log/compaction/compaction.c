#include "broker/core/log/compaction/compaction.h"

#include "broker/core/log/compaction/batch_filter.h"
#include "broker/core/log/damage.h"
#include "broker/core/log/files/cleaned_offset.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/segment_reader.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/retention.h"
#include "broker/core/log/summary.h"
#include "broker/core/log/swap.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/memory_budget.h"
#include "protocol/record_stream.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* ---- measuring the dirty part ---- */

/* References the segments from the one that holds `from` up to the last with a base offset below `end`. */
static enum pst_status hold_segments(struct log *log, int64_t from, int64_t end, struct segment ***ret,
                                     unsigned *ret_count)
{
    unsigned first;

    pthread_mutex_lock(&log->state_lock);
    *ret = malloc((log->segment_count + 1) * sizeof(struct segment *));
    *ret_count = 0;
    first = log_segment_index(log, from);
    for (unsigned i = first; *ret != NULL && i < log->segment_count; i++) {
        if (log->segments[i]->base_offset >= end)
            break;
        segment_ref(log->segments[i]);
        (*ret)[(*ret_count)++] = log->segments[i];
    }
    pthread_mutex_unlock(&log->state_lock);
    return *ret == NULL ? PST_NOMEM : PST_OK;
}

static void unref_segments(struct segment **segments, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        segment_unref(segments[i]);
        segments[i] = NULL;
    }
}

/* Call this as soon as segments are done, because a referenced segment's files stay open. */
static void finish_with_segments(struct log *log, struct segment **segments, unsigned count)
{
    unref_segments(segments, count);
    log_make_room(log);
}

static void release_segments(struct segment **segments, unsigned count)
{
    if (segments != NULL)
        unref_segments(segments, count);
    free(segments);
}

static int64_t first_timestamp(const struct segment *segment)
{
    struct record_batch_info batch;

    if (segment_read_header(segment, 0, segment->size_bytes, true, &batch) != PST_OK)
        return NO_TIMESTAMP;
    return batch.max_timestamp_ms;
}

/* Applies min.compaction.lag.ms and max.compaction.lag.ms to the timestamps of the dirty segments. */
static void apply_lags(struct log *log, const struct log_config *config, struct log_dirty_range *range)
{
    int64_t now_ms = clock_wall_ms(log->env.clock);
    struct segment **segments;
    unsigned count;

    if ((config->min_compaction_lag_ms <= 0 && config->max_compaction_lag_ms == INT64_MAX) ||
        hold_segments(log, range->first_dirty, range->end, &segments, &count) != PST_OK)
        return;
    for (unsigned i = 0; i < count && config->min_compaction_lag_ms > 0; i++) {
        int64_t newest_ms = log_largest_timestamp(log, segments[i]);

        if (newest_ms <= now_ms - config->min_compaction_lag_ms)
            continue;
        range->future = segment_claims_future(segments[i], newest_ms, now_ms, config->min_compaction_lag_ms);
        range->end = segments[i]->base_offset;
        break;
    }
    for (unsigned i = 0; i < count && config->max_compaction_lag_ms < INT64_MAX && !range->overdue; i++) {
        int64_t first_ms = first_timestamp(segments[i]);

        range->overdue = first_ms > 0 && now_ms - first_ms > config->max_compaction_lag_ms;
        finish_with_segments(log, &segments[i], 1);
    }
    release_segments(segments, count);
}

void log_measure_dirty_range(struct log *log, struct log_dirty_range *ret)
{
    unsigned truncations = log->truncations;
    struct log_offsets offsets = log_offsets(log);
    struct log_config config = log_config_of(log);
    struct log_dirty_range range = {.first_dirty = log->first_dirty, .truncations = truncations};
    unsigned last;

    if (range.first_dirty < offsets.start || range.first_dirty > offsets.end)
        range.first_dirty = offsets.start; /* never compacted, or the checkpoint is stale */
    pthread_mutex_lock(&log->state_lock);
    /* Never the active segment, and never past an open transaction. */
    last = log_segment_index(log, offsets.last_stable);
    range.end = log->segments[last]->base_offset;
    pthread_mutex_unlock(&log->state_lock);
    apply_lags(log, &config, &range);
    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = 0; i < log->segment_count; i++) {
        int64_t base = log->segments[i]->base_offset;
        int64_t end = i + 1 < log->segment_count ? log->segments[i + 1]->base_offset : offsets.end;

        if (base < range.first_dirty)
            range.clean_bytes += log->segments[i]->size_bytes;
        if (end > range.first_dirty && base < range.end)
            range.dirty_bytes += log->segments[i]->size_bytes;
    }
    pthread_mutex_unlock(&log->state_lock);
    *ret = range;
}

double log_dirty_ratio(const struct log_dirty_range *range)
{
    return range->dirty_bytes == 0
               ? 0
               : (double)range->dirty_bytes / (double)(range->clean_bytes + range->dirty_bytes);
}

bool log_is_compacted(struct log *log)
{
    /* A tombstone must outlive the old values in a remote part. */
    return log_config_of(log).compact && !log_has_remote_part(log);
}

bool log_cannot_be_compacted(struct log *log)
{
    return log_has_remote_part(log) && log_config_of(log).compact;
}

bool log_wants_compaction(struct log *log, const struct log_dirty_range *range)
{
    struct log_config config = log_config_of(log);

    return !config.cleanup_paused && !log_holds_history(log) && log_is_compacted(log) &&
           range->dirty_bytes > 0 && (range->overdue || log_dirty_ratio(range) > config.min_cleanable_ratio);
}

void log_hold_history(struct log *log, bool is_held)
{
    atomic_store(&log->holds_history, is_held);
}

bool log_holds_history(const struct log *log)
{
    return log->holds_history && (log->dir == NULL || !log_dir_is_full(log->dir));
}

void log_set_all_in_sync(struct log *log, bool all_in_sync)
{
    atomic_store(&log->all_in_sync, all_in_sync);
}

int64_t log_first_dirty(const struct log *log)
{
    return log->first_dirty;
}

int64_t log_cleaned_offset(const struct log *log)
{
    return log->cleaned_offset;
}

void log_stop_compaction(struct log *log)
{
    log_enter(log, LOG_STOPPING);
}

bool log_compaction_stopped(const struct log *log)
{
    return !log_may(log, LOG_SCAN);
}

/* ---- a round ---- */

struct compaction_round {
    struct log *log;
    const struct compaction_settings *settings;
    const struct log_dirty_range *range;
    struct compaction_result *result;
    struct log_config config;
    struct segment_reader reader;
    struct key_map *keys;
    struct memory_claim claim;
    size_t keys_bytes; /* the part of `claim` for `keys` */
    struct cleaned_txns *txns;
    struct log_producer *producers;
    struct batch_filter *filter;
    struct buf out;
    int64_t end;            /* the key map covers everything below */
    int64_t kept_bytes_max; /* the most that one group of segments keeps */
    int64_t expected_until; /* `txns` knows the aborted transactions that begin below */
};

static void compaction_used_disk(const struct compaction_round *round, uint64_t bytes)
{
    if (round->settings->used_disk != NULL)
        round->settings->used_disk(round->settings->arg, bytes);
}

/* Records which batch stopped the round and why. An I/O error takes the log offline. */
static enum pst_status explain_compaction(struct compaction_round *round, enum pst_status status)
{
    if (status == PST_CORRUPT || status == PST_FULL)
        snprintf(round->result->text, sizeof round->result->text, "%s at position %" PRId64 ": %s",
                 round->reader.segment->path, round->reader.position, pst_status_text(status));
    if (status != PST_IO && status != PST_DENIED)
        return status;
    log_fail(round->log, "reading for compaction", status);
    return PST_OFFLINE;
}

/* Aborted transactions are looked up for this many offsets at a time. */
#define EXPECTED_OFFSETS 50000

/* Loads the aborted transactions that overlap the batch and the offsets after it. One search returns a
 * limited number, ordered by their markers, so the next continues after the last. */
static enum pst_status expect_txns(struct compaction_round *round, const struct record_batch_info *batch)
{
    int64_t from = batch->base_offset;
    enum pst_status status = PST_FULL;

    round->expected_until = batch->last_offset + 1 + EXPECTED_OFFSETS;
    cleaned_txns_forget_expected(round->txns);
    while (status == PST_FULL) {
        struct txn_index_found found = {0};

        status = log_find_aborted(round->log, from, round->expected_until, &found);
        if (found.count > 0)
            from = found.txns[found.count - 1].last_offset + 1;
        if ((status == PST_OK || status == PST_FULL) && cleaned_txns_expect(round->txns, &found) != PST_OK)
            status = PST_NOMEM;
        free(found.txns);
    }
    return status;
}

static enum pst_status next_batch(struct compaction_round *round, struct record_batch_info *info,
                                  const uint8_t **bytes)
{
    enum pst_status status;

    if (log_compaction_stopped(round->log))
        return PST_AGAIN;
    status = segment_reader_next(&round->reader, info, bytes);
    if (status == PST_CORRUPT)
        log_report_damage(round->log, round->reader.segment->base_offset, true);
    if (status != PST_OK)
        return status == PST_EOF ? status : explain_compaction(round, status);
    round->result->bytes_read += info->size_bytes;
    compaction_used_disk(round, info->size_bytes);
    return info->last_offset < round->expected_until ? PST_OK : expect_txns(round, info);
}

/* Returns PST_FULL if the key map is full. */
static enum pst_status map_records(struct compaction_round *round, const uint8_t *bytes,
                                   const struct record_batch_info *info)
{
    struct record_stream records;
    struct record record;
    enum pst_status status;

    record_stream_open_keys(&records, bytes, info->size_bytes);
    records.own_claim.granted_bytes = memory_claim_limit(); /* the cleaner does not give way to readers */
    while ((status = record_stream_next(&records, &record)) == PST_OK) {
        if (!str_is_null(record.key) && record.offset >= round->range->first_dirty &&
            !key_map_put(round->keys, record.key, record.offset))
            break;
    }
    record_stream_close(&records);
    if (status == PST_OK)
        return PST_FULL;
    if (status == PST_EOF)
        return PST_OK;
    status = explain_compaction(round, status);
    return status == PST_FULL ? PST_NOMEM : status;
}

static enum pst_status map_batch(struct compaction_round *round, const uint8_t *bytes,
                                 const struct record_batch_info *info)
{
    enum pst_status status;
    bool skip = false;

    if ((info->attributes & RECORD_BATCH_CONTROL) != 0)
        return cleaned_txns_marker(round->txns, bytes, info, NULL, &skip);
    status = cleaned_txns_data(round->txns, info, &skip);
    if (status == PST_OK && !skip)
        status = map_records(round, bytes, info);
    return status;
}

/* Returns PST_FULL if the key map is full; round->end says how far it got. */
static enum pst_status map_segment_keys(struct compaction_round *round, const struct segment *segment,
                                        int64_t next_base)
{
    struct record_batch_info info;
    const uint8_t *bytes;
    enum pst_status status;

    segment_reader_start(&round->reader, segment, 0, segment->size_bytes);
    while ((status = next_batch(round, &info, &bytes)) == PST_OK) {
        bool is_dirty = info.last_offset >= round->range->first_dirty;

        /* An earlier marker counts too, or its producer's next transaction would pass for aborted. */
        if (is_dirty || (info.attributes & RECORD_BATCH_CONTROL) != 0)
            status = map_batch(round, bytes, &info);
        if (status != PST_OK)
            return status;
        if (is_dirty)
            round->end = info.last_offset + 1;
    }
    if (status == PST_EOF)
        round->end = next_base; /* offsets that an earlier round removed count as covered */
    return status == PST_EOF ? PST_OK : status;
}

/* Reads as many keys of the dirty part as fit into memory. */
static enum pst_status map_keys(struct compaction_round *round)
{
    uint64_t records = (uint64_t)(round->range->end - round->range->first_dirty);
    uint64_t room = (uint64_t)((double)(round->settings->key_map_bytes / KEY_MAP_SLOT_BYTES) *
                               round->settings->key_map_load);
    struct segment **segments = NULL;
    unsigned count = 0;
    enum pst_status status;

    if (room > records)
        room = records;
    if (room == 0)
        room = 1;
    round->claim.granted_bytes = key_map_size_bytes(room, round->settings->key_map_load);
    status = memory_claim_set(&round->claim, &round->keys_bytes, round->claim.granted_bytes);
    if (status == PST_OK)
        status = key_map_new(room, round->settings->key_map_load, &round->keys);
    if (status == PST_OK)
        status = hold_segments(round->log, round->range->first_dirty, round->range->end, &segments, &count);
    for (unsigned i = 0; i < count && status == PST_OK; i++) {
        status = map_segment_keys(round, segments[i],
                                  i + 1 < count ? segments[i + 1]->base_offset : round->range->end);
        finish_with_segments(round->log, &segments[i], 1);
    }
    release_segments(segments, count);
    if (status == PST_FULL && round->end > round->range->first_dirty)
        return PST_OK;
    if (status == PST_FULL)
        snprintf(round->result->text, sizeof round->result->text,
                 "the keys of one batch at offset %" PRId64
                 " need more memory than log.cleaner.dedupe.buffer.size and the memory limit allow",
                 round->end);
    return status;
}

/* ---- writing the kept records ---- */

static bool round_finds_room(const struct compaction_round *round, int64_t bytes)
{
    return round->settings->find_room == NULL || round->settings->find_room(round->settings->arg, bytes);
}

static enum pst_status require_room(struct compaction_round *round, int64_t bytes)
{
    if (round_finds_room(round, bytes))
        return PST_OK;
    round->result->wanted_bytes = bytes;
    return PST_NOSPACE;
}

/* Producers may have taken the room since the group began, so each write asks again. */
static enum pst_status write_cleaned(struct compaction_round *round, struct segment *cleaned)
{
    enum pst_status status = require_room(round, (int64_t)round->out.length);

    if (status == PST_OK)
        status = file_write_all(round->log->env.files, cleaned->fd, round->out.at, round->out.length,
                                cleaned->size_bytes);
    if (status != PST_OK)
        return status;
    atomic_fetch_add(&cleaned->size_bytes, (int64_t)round->out.length);
    round->result->bytes_written += round->out.length;
    compaction_used_disk(round, round->out.length);
    buf_reset(&round->out);
    return PST_OK;
}

static enum pst_status clean_segment(struct compaction_round *round, const struct segment *source,
                                     bool last_of_group, struct segment *cleaned)
{
    struct record_batch_info info;
    const uint8_t *bytes;
    enum pst_status status = PST_OK;

    segment_reader_start(&round->reader, source, 0, source->size_bytes);
    while (status == PST_OK && (status = next_batch(round, &info, &bytes)) == PST_OK) {
        /* Keep the group's last batch, so that recovery knows which segments an interrupted swap replaces. */
        bool keep_empty = last_of_group && round->reader.position >= round->reader.end;
        size_t before = round->out.length;

        status = batch_filter_apply(round->filter, bytes, &info, keep_empty, cleaned->txns, &round->out);
        if (status != PST_OK)
            return explain_compaction(round, status);
        if (round->out.length > before) {
            status = record_batch_read_header(round->out.at + before, round->out.length - before, &info);
            segment_note_append(cleaned, info.last_offset, cleaned->size_bytes + (int64_t)before,
                                info.size_bytes, info.max_timestamp_ms, round->config.index_interval_bytes);
        }
        if (status == PST_OK && round->out.length >= round->settings->io_buffer_bytes)
            status = write_cleaned(round, cleaned);
    }
    return status == PST_EOF ? PST_OK : status;
}

/* Syncs the segment and gives it the file time of its newest source, which retention uses for records
 * without timestamps. */
static enum pst_status finish_segment(struct compaction_round *round, struct segment *cleaned,
                                      const struct segment *newest_source)
{
    struct stat info;
    enum pst_status status = write_cleaned(round, cleaned);

    if (status == PST_OK && round->log->env.files->fdatasync(cleaned->fd) != 0)
        status = pst_status_of_errno(errno);
    if (status == PST_OK)
        status = txn_index_flush(cleaned->txns);
    if (status == PST_OK)
        status = segment_write_indexes(cleaned);
    if (status == PST_OK && fstat(newest_source->fd, &info) == 0) {
        struct timespec times[2] = {info.st_atim, info.st_mtim};

        futimens(cleaned->fd, times); /* a failure only makes the segment look newer */
    }
    cleaned->indexes_saved = status == PST_OK;
    cleaned->sealed = true;
    return status;
}

static int64_t group_bytes(struct segment *const *sources, unsigned count)
{
    int64_t bytes = 0;

    for (unsigned i = 0; i < count; i++)
        bytes += sources[i]->size_bytes;
    return bytes;
}

/* A round may be interrupted after any swap. Backups, repairs and truncations must know even then that the
 * records below its end have replaced others. */
static enum pst_status raise_cleaned_offset(const struct compaction_round *round)
{
    struct log *log = round->log;
    enum pst_status status;

    if (log->cleaned_offset >= round->end)
        return PST_OK;
    status = cleaned_offset_save(log->env.files, log->path, round->end);
    pthread_mutex_lock(&log->append_lock);
    /* After a truncation, the swap is refused anyway. */
    if (status == PST_OK && log->truncations == round->range->truncations) {
        atomic_store(&log->cleaned_offset, round->end);
        atomic_store(&log->has_cleaned_file, true);
    }
    pthread_mutex_unlock(&log->append_lock);
    return status;
}

static enum pst_status clean_group(struct compaction_round *round, struct segment **sources, unsigned count)
{
    struct log *log = round->log;
    struct segment *cleaned = NULL;
    enum pst_status status = require_room(round, min_i64(group_bytes(sources, count), round->kept_bytes_max));

    if (status == PST_OK)
        status = segment_open_suffixed(log->env.files, log->path, sources[0]->base_offset,
                                       CLEANED_FILE_SUFFIX, true, &cleaned);
    buf_reset(&round->out);
    for (unsigned i = 0; i < count && status == PST_OK; i++)
        status = clean_segment(round, sources[i], i + 1 == count, cleaned);
    if (status == PST_OK)
        status = finish_segment(round, cleaned, sources[count - 1]);
    if (status == PST_OK)
        status = raise_cleaned_offset(round);
    if (status == PST_OK) {
        round->result->segments_before += count;
        round->result->segments_after++;
        /* takes ownership of `cleaned` */
        return log_swap_in(log, sources, count, cleaned, round->range->truncations, round->result->text,
                           sizeof round->result->text);
    }
    if (cleaned != NULL)
        segment_remove(cleaned);
    segment_unref(cleaned);
    if (status == PST_IO) {
        log_fail(log, "writing a compacted segment", status);
        status = PST_OFFLINE;
    }
    return status;
}

/* Returns how many segments from sources[0] on are merged: as many as fit into segment.bytes and a 31-bit
 * offset range. They are open together, so they may take only a part of the descriptors. */
static unsigned group_size(const struct compaction_round *round, struct segment **sources, unsigned count,
                           int64_t end)
{
    int64_t size = sources[0]->size_bytes;
    unsigned n = 1;

    while (n < count && n <= open_files_max() / 8) {
        int64_t next_base = n + 1 < count ? sources[n + 1]->base_offset : end;

        size += sources[n]->size_bytes;
        if (size > round->config.segment_bytes || next_base - 1 - sources[0]->base_offset > INT32_MAX)
            break;
        n++;
    }
    return n;
}

typedef enum pst_status segment_group_fn(struct compaction_round *round, struct segment **sources,
                                         unsigned count);

static enum pst_status each_segment_group(struct compaction_round *round, segment_group_fn *fn)
{
    struct segment **segments = NULL;
    unsigned count = 0;
    enum pst_status status = hold_segments(round->log, 0, round->end, &segments, &count);

    for (unsigned at = 0; at < count && status == PST_OK;) {
        unsigned n = group_size(round, segments + at, count - at, round->range->end);

        status = fn(round, segments + at, n);
        finish_with_segments(round->log, segments + at, n);
        at += n;
    }
    release_segments(segments, count);
    return status;
}

static enum pst_status make_filter(struct compaction_round *round)
{
    const struct log *log = round->log;
    bool waits = log->env.replicated && !log->all_in_sync;
    struct batch_filter_settings settings = {
        .keys = round->keys,
        .keys_end = round->end,
        .round_end = round->range->end,
        .now_ms = clock_wall_ms(round->log->env.clock),
        .delete_retention_ms = round->config.delete_retention_ms,
        .extra_retention_ms = waits ? COMPACTION_WAITS_FOR_REPLICAS_MS : 0,
        .renews_horizons = log->env.replicated,
        .first_dirty = round->range->first_dirty,
    };
    enum pst_status status;

    batch_filter_free(round->filter);
    free(round->producers);
    round->filter = NULL;
    round->producers = NULL;
    status = log_producers(round->log, &round->producers, &settings.producer_count);
    cleaned_txns_free(round->txns); /* each pass starts from the beginning */
    round->txns = cleaned_txns_new();
    round->expected_until = 0;
    if (status != PST_OK || round->txns == NULL)
        return PST_NOMEM;
    settings.txns = round->txns;
    settings.producers = round->producers;
    round->filter = batch_filter_new(&settings);
    return round->filter == NULL ? PST_NOMEM : PST_OK;
}

/* ---- checking for room ---- */

static enum pst_status bound_kept_bytes(struct compaction_round *round, struct segment **sources,
                                        unsigned count)
{
    round->kept_bytes_max = max_i64(round->kept_bytes_max, group_bytes(sources, count));
    return PST_OK;
}

static enum pst_status measure_kept_bytes(struct compaction_round *round, struct segment **sources,
                                          unsigned count)
{
    struct record_batch_info info;
    int64_t kept_bytes = 0;
    const uint8_t *bytes;

    for (unsigned i = 0; i < count; i++) {
        enum pst_status status;

        segment_reader_start(&round->reader, sources[i], 0, sources[i]->size_bytes);
        while ((status = next_batch(round, &info, &bytes)) == PST_OK) {
            buf_reset(&round->out);
            status = batch_filter_apply(round->filter, bytes, &info, false, NULL, &round->out);
            if (status != PST_OK)
                return explain_compaction(round, status);
            kept_bytes += (int64_t)round->out.length;
        }
        if (status != PST_EOF)
            return status;
    }
    round->kept_bytes_max = max_i64(round->kept_bytes_max, kept_bytes);
    return PST_OK;
}

/* On a disk that is nearly full, a compaction that keeps little is what frees space. So the round does not
 * give up merely because a whole copy would not fit. */
static enum pst_status check_round_room(struct compaction_round *round)
{
    enum pst_status status = each_segment_group(round, bound_kept_bytes);

    if (status != PST_OK || round_finds_room(round, round->kept_bytes_max))
        return status;
    round->kept_bytes_max = 0;
    status = make_filter(round);
    if (status == PST_OK)
        status = each_segment_group(round, measure_kept_bytes);
    return status == PST_OK ? require_room(round, round->kept_bytes_max) : status;
}

enum pst_status log_compact(struct log *log, const struct log_dirty_range *range,
                            const struct compaction_settings *settings, struct compaction_result *ret)
{
    struct compaction_round round = {
        .log = log, .settings = settings, .range = range, .result = ret, .end = range->first_dirty};
    enum pst_status status;

    *ret = (struct compaction_result){0};
    if (log_is_offline(log))
        return PST_OFFLINE;
    log_job_started(log);
    round.config = log_config_of(log);
    segment_reader_init(&round.reader, settings->io_buffer_bytes);
    buf_init(&round.out, (size_t)INT32_MAX + settings->io_buffer_bytes);
    round.txns = cleaned_txns_new();
    status = round.txns == NULL ? PST_NOMEM : log_check_range(log, 0, range->end);
    if (status == PST_OK)
        status = map_keys(&round);
    atomic_store(&log->cleaning_end, log->end_offset); /* a transaction's marker may lie beyond round.end */
    if (status == PST_OK)
        status = check_round_room(&round);
    if (status == PST_OK)
        status = make_filter(&round);
    if (status == PST_OK) /* a power cut must not take the records and commits that replace older values */
        status = log_flush(log);
    if (status == PST_OK)
        status = each_segment_group(&round, clean_group);
    pthread_mutex_lock(&log->append_lock);
    if (log->truncations != range->truncations &&
        status != PST_OFFLINE) /* the round may have read truncated records */
        status = PST_AGAIN;
    if (status == PST_OK)
        atomic_store(&log->first_dirty, round.end);
    pthread_mutex_unlock(&log->append_lock);
    batch_filter_free(round.filter);
    cleaned_txns_free(round.txns);
    key_map_free(round.keys);
    memory_claim_drop(&round.claim, &round.keys_bytes);
    free(round.producers);
    buf_free(&round.out);
    segment_reader_free(&round.reader);
    log_job_ended(log);
    return status;
}
