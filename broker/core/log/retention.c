/* Deletes old segments: by time, by size, for the disk limit, and below the log start offset. */
#include "broker/core/log/retention.h"

#include "broker/core/log/busy_logs.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_limit.h"
#include "broker/core/log/log_start.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/summary.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/text/disk_limit.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#define KEPT_ROLL_BYTES (1 << 20) /* a smaller segment is not closed for the sake of its waiting records */

bool segment_claims_future(const struct segment *segment, int64_t newest_ms, int64_t now_ms, int64_t age_ms)
{
    return newest_ms > now_ms && file_modified_ms(segment->path) < now_ms - age_ms;
}

int64_t log_largest_timestamp(struct log *log, struct segment *segment)
{
    int64_t timestamp_ms = log_claimed_timestamp(log, segment);

    return timestamp_ms >= 0 ? timestamp_ms
                             : file_modified_ms(segment->path); /* an unknown time never expires */
}

/* Returns the time of the first or the last segment that has records. */
static int64_t outer_segment_time(struct log *log, bool is_last)
{
    struct segment *segment = NULL;
    int64_t newest_ms;

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = 0; i < log->segment_count && segment == NULL; i++) {
        unsigned index = is_last ? log->segment_count - 1 - i : i;

        if (log->segments[index]->size_bytes > 0)
            segment = log->segments[index];
    }
    if (segment != NULL)
        segment_ref(segment);
    pthread_mutex_unlock(&log->state_lock);
    if (segment == NULL)
        return NO_TIMESTAMP;
    newest_ms = log_largest_timestamp(log, segment);
    segment_unref(segment);
    return newest_ms == INT64_MAX ? NO_TIMESTAMP : newest_ms;
}

int64_t log_oldest_time(struct log *log)
{
    return outer_segment_time(log, false);
}

int64_t log_newest_time(struct log *log)
{
    return outer_segment_time(log, true);
}

static bool has_expired(const struct segment *segment, int64_t newest_ms, int64_t retention_ms,
                        int64_t now_ms)
{
    if (segment_claims_future(segment, newest_ms, now_ms, retention_ms))
        LOG_WARN("log.retention.future",
                 "file=%s timestamp_ms=%" PRId64
                 " reason=\"records with timestamps in the future do not expire before that time\"",
                 segment->path, newest_ms);
    return newest_ms <= now_ms && now_ms - newest_ms > retention_ms;
}

void log_note_followers_start(struct log *log, int64_t offset)
{
    if (atomic_load_explicit(&log->followers_start, memory_order_relaxed) != offset)
        log->followers_start = offset;
}

/* A swap takes a segment's name away for a moment, under files_lock. A file that is still missing then has no
 * records to keep. */
bool log_has_arrived_before(struct log *log, const struct segment *segment, int64_t end_offset,
                            int64_t time_ms)
{
    int64_t written_ms;
    bool is_missing;

    if (end_offset <= log->followers_start)
        return true;
    written_ms = file_modified_ms(segment->path);
    if (written_ms != INT64_MAX)
        return written_ms < time_ms;
    pthread_mutex_lock(&log->files_lock);
    is_missing = !segment->replaced && access(segment->path, F_OK) != 0 && errno == ENOENT;
    pthread_mutex_unlock(&log->files_lock);
    return is_missing;
}

/* One search for the segments that have expired by time. */
struct expiry_search {
    int64_t retention_ms;
    bool is_local; /* local retention loses nothing, so it ignores timestamps in the future */
    bool counts_from_arrival;
    bool is_estimate;   /* no record is deleted, so the time indexes are trusted */
    int64_t read_bytes; /* of the segments that had no summary */
};

/* Returns the time from which the segment's age counts. A time that would delete the segment, or keep it
 * without end, is checked first; if that is not possible now, the result is the present. */
static int64_t expiry_time(struct log *log, struct segment *segment, struct expiry_search *search,
                           int64_t now_ms)
{
    int64_t newest_ms = log_largest_timestamp(log, segment);

    if (!search->is_estimate && (newest_ms > now_ms || now_ms - newest_ms > search->retention_ms)) {
        if (search->read_bytes >= CHECKED_BYTES_PER_PASS ||
            !log_check_timestamp(log, segment, &search->read_bytes))
            return now_ms;
        newest_ms = log_largest_timestamp(log, segment);
    }
    return search->is_local && newest_ms > now_ms ? file_modified_ms(segment->path) : newest_ms;
}

/* Returns the offset below which all segments have expired by time. A closed segment whose records are lost
 * has no time, and expires with the next one. Reads the disk.
 *
 * Segments may be merged, deleted or appended to meanwhile. So the search goes by offsets, and takes each
 * segment's end before its time. */
static int64_t first_unexpired(struct log *log, struct expiry_search *search)
{
    int64_t now_ms = clock_wall_ms(log->env.clock);
    int64_t expired_end = 0, offset = 0;

    for (bool active = false; !active;) {
        struct segment *segment = log_hold_segment(log, offset, &offset);
        int64_t newest_ms = expiry_time(log, segment, search, now_ms);
        bool expired, is_lost;

        pthread_mutex_lock(&log->state_lock);
        is_lost = segment->size_bytes == 0 || (segment->incomplete && newest_ms == INT64_MAX);
        active = segment == log_active(log);
        pthread_mutex_unlock(&log->state_lock);
        expired = !(active && is_lost) && has_expired(segment, newest_ms, search->retention_ms, now_ms) &&
                  (!search->counts_from_arrival ||
                   log_has_arrived_before(log, segment, offset, now_ms - search->retention_ms));
        segment_unref(segment);
        if (expired)
            expired_end = offset;
        else if (!is_lost)
            break;
    }
    return expired_end;
}

/* What one pass may delete. */
struct retention_limits {
    int64_t unexpired_from; /* the segments up to here have expired by time */
    int64_t size_bytes;     /* -1: unlimited */
    int64_t floor;          /* from here on, only records below the log start may go */
    int64_t end;            /* from here on, nothing may go */
};

static struct retention_limits total_limits(const struct log *log, const struct log_config *config,
                                            int64_t unexpired_from, int64_t end)
{
    return (struct retention_limits){
        .unexpired_from = unexpired_from,
        .size_bytes = config->delete_expired && !config->cleanup_paused ? config->retention_bytes : -1,
        .floor = config->floor == LOG_FLOOR_NONE ? INT64_MAX : log->kept_from,
        .end = end};
}

/* Counts the oldest segments that the limits allow to be deleted. The caller holds append_lock. */
static unsigned count_expired(const struct log *log, struct retention_limits limits)
{
    int64_t excess = log->size_bytes - limits.size_bytes;
    bool is_copy =
        log->config.writer == LOG_WRITER_SOURCE; /* no retention would ever roll its last segment */
    unsigned count = 0;

    while (count < log->segment_count) {
        int64_t size = log->segments[count]->size_bytes;
        int64_t end = log_end_of_segment(log, count);
        bool active = count + 1 == log->segment_count;
        bool goes = end <= limits.unexpired_from || (limits.size_bytes >= 0 && excess - size >= 0);

        goes &= end <= limits.floor || end <= log->start_offset;
        goes |= (!active || is_copy || log_dir_lacks_room(log->dir, size)) && end <= log->start_offset;
        if (!goes || (active && size == 0) || end > limits.end)
            break;
        excess -= size; /* whatever the reason for deleting it */
        count++;
    }
    return count;
}

void log_keep_from(struct log *log, int64_t offset)
{
    atomic_store(&log->kept_from, offset);
}

int64_t log_kept_from(const struct log *log)
{
    return atomic_load(&log->kept_from);
}

/* The first `count` segments are about to be deleted. The caller holds append_lock. */
static void note_kept_segments(struct log *log, unsigned count, int64_t unexpired_from,
                               int64_t high_watermark)
{
    struct retention_limits limits = total_limits(log, &log->config, unexpired_from, high_watermark);
    int64_t bytes = 0;
    unsigned expired;

    if (log_limit_wants_moves(log, &log->config))
        limits.unexpired_from = INT64_MAX;
    limits.floor = INT64_MAX;
    expired = count_expired(log, limits);
    /* Moving a record within the active segment would free nothing. */
    if (expired == log->segment_count && count < expired &&
        (log->segments[expired - 1]->size_bytes < KEPT_ROLL_BYTES || log_roll(log) != PST_OK))
        expired--;
    for (unsigned i = count; i < expired; i++)
        bytes += log->segments[i]->size_bytes;
    atomic_store(&log->kept_bytes, bytes);
    atomic_store(&log->kept_end, expired > count ? log_end_of_segment(log, expired - 1) : 0);
}

int64_t log_kept_bytes(const struct log *log, int64_t *ret_end_offset)
{
    *ret_end_offset = atomic_load(&log->kept_end);
    return atomic_load(&log->kept_bytes);
}

int64_t log_deleted_bytes(struct log *log)
{
    int64_t bytes = 0;

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = 0; i < log->segment_count && log->segments[i]->base_offset < log->start_offset; i++) {
        const struct segment *segment = log->segments[i];

        if (log_end_of_segment(log, i) <= log->start_offset)
            bytes += segment->size_bytes;
        else if (segment->indexes_loaded)
            bytes += segment_find(segment, log->start_offset);
    }
    pthread_mutex_unlock(&log->state_lock);
    return bytes;
}

/* The segments that one pass deletes for one reason. */
struct deleted_run {
    unsigned segments;
    int64_t bytes;
    int64_t from_offset;
    int64_t to_offset; /* exclusive */
};

/* Counts the expired segments by reason, before they are removed. Those from index own_count on go only for
 * the disk limit. The caller holds append_lock. */
static void note_expired(const struct log *log, unsigned count, unsigned own_count, int64_t unexpired_from,
                         struct deleted_run runs[LOG_DELETION_COUNT])
{
    for (unsigned i = 0; i < count; i++) {
        int64_t end = log_end_of_segment(log, i);
        enum log_deletion reason = end <= log->start_offset ? LOG_DELETED_ON_REQUEST
                                   : end <= unexpired_from  ? LOG_DELETED_BY_TIME
                                   : i < own_count          ? LOG_DELETED_BY_SIZE
                                                            : LOG_DELETED_BY_DISK_LIMIT;

        log_dir_note_deleted(log->dir, reason, log->segments[i]->size_bytes);
        if (runs[reason].segments++ == 0)
            runs[reason].from_offset = log->segments[i]->base_offset;
        runs[reason].to_offset = end;
        runs[reason].bytes += log->segments[i]->size_bytes;
    }
}

/* These events bypass the rate limit: a pass logs at most four per partition, and only the broker's timer
 * starts passes. */
static void log_deleted_runs(const struct log *log, const struct log_config *config, int64_t start_offset,
                             const struct deleted_run runs[LOG_DELETION_COUNT])
{
    const struct {
        const char *name;
        int64_t value;
    } limits[LOG_DELETION_COUNT] = {
        [LOG_DELETED_BY_TIME] = {"retention.ms", config->retention_ms},
        [LOG_DELETED_BY_SIZE] = {"retention.bytes", config->retention_bytes},
        [LOG_DELETED_ON_REQUEST] = {"log-start-offset", start_offset},
        [LOG_DELETED_BY_DISK_LIMIT] = {DISK_LIMIT_KEY,
                                       log->dir != NULL ? log_dir_limit(log->dir)->bytes : 0}};

    for (unsigned i = 0; i < LOG_DELETION_COUNT; i++) {
        struct logger_site site = {0};

        if (runs[i].segments > 0)
            logger_event(&site, LOGGER_INFO, "log.segments.deleted",
                         "path=%s reason=%s limit=%" PRId64 " segments=%u bytes=%" PRId64
                         " from_offset=%" PRId64 " before_offset=%" PRId64,
                         log->path, limits[i].name, limits[i].value, runs[i].segments, runs[i].bytes,
                         runs[i].from_offset, runs[i].to_offset);
    }
}

/* On full disks the high watermark may stand still until there is room, so it must not hold
 * retention back. */
static int64_t deletable_end(const struct log *log)
{
    return log->dir != NULL && log_dir_is_full(log->dir) ? INT64_MAX : log_offsets(log).high_watermark;
}

/* A waiting record that was moved must be on the disk before its original is deleted. Returns the offset up
 * to which that holds. */
static int64_t sync_moved_records(struct log *log, int64_t unexpired_from, int64_t high_watermark)
{
    struct retention_limits limits;
    int64_t end_offset = -1;
    unsigned count;

    pthread_mutex_lock(&log->append_lock);
    limits = total_limits(log, &log->config, unexpired_from, high_watermark);
    if (log_dir_has_limit(log->dir))
        limits.floor = log_limit_floor(log);
    count = count_expired(log, limits);
    if (count > 0)
        end_offset = log_end_of_segment(log, count - 1);
    pthread_mutex_unlock(&log->append_lock);
    return count > 0 && log_flush(log) == PST_OK ? end_offset : -1;
}

/* The settings may have changed since the limit chose limit_end. A tiered log gives up only local copies. The
 * caller holds append_lock. */
static unsigned count_over_limit(const struct log *log, int64_t limit_end)
{
    struct limit_bound bound;

    if (limit_end <= 0 || log->config.is_tiered)
        return 0;
    bound = log_limit_bound(log, &log->config);
    return bound.is_unconfirmed ? 0 : log_segment_index(log, min_i64(limit_end, bound.ready_offset));
}

/* Deletes records from the whole log. Sets *ret_has_more if more segments may have expired. */
static unsigned apply_total_retention(struct log *log, int64_t limit_end, bool *ret_has_more)
{
    struct expiry_search search = {0};
    int64_t unexpired_from = 0;
    int64_t high_watermark = deletable_end(log);
    struct deleted_run runs[LOG_DELETION_COUNT] = {{0}};
    int64_t end_offset = high_watermark;
    int64_t old_start = log->start_offset;
    struct segment **expired = NULL;
    struct log_config config = log_config_of(log);
    unsigned truncations = log->truncations;
    unsigned own_count, count;

    search.retention_ms = config.retention_ms;
    search.counts_from_arrival = config.counts_from_arrival;
    if (config.delete_expired && !config.cleanup_paused && config.retention_ms >= 0)
        unexpired_from = first_unexpired(log, &search);
    *ret_has_more = search.read_bytes >= CHECKED_BYTES_PER_PASS;
    if (config.floor == LOG_FLOOR_MOVES)
        end_offset = sync_moved_records(log, max_i64(unexpired_from, limit_end), high_watermark);
    pthread_mutex_lock(&log->files_lock);
    pthread_mutex_lock(&log->append_lock);
    /* The remote records, and those that have followed a truncation, may have later timestamps. */
    if (log_has_remote_part(log) || log->truncations != truncations)
        unexpired_from = 0;
    own_count = log_may(log, LOG_REWRITE)
                    ? count_expired(log, total_limits(log, &log->config, unexpired_from, end_offset))
                    : 0;
    count = (unsigned)max_i64(own_count, count_over_limit(log, min_i64(limit_end, end_offset)));
    if (log->config.floor == LOG_FLOOR_MOVES)
        note_kept_segments(log, count, unexpired_from, high_watermark);
    count = log_spare_gaps(log, count);
    if (count == log->segment_count && log_roll_for_cleanup(log) != PST_OK)
        count--;
    if (count > 0) {
        int64_t start = log->segments[count]->base_offset;

        note_expired(log, count, own_count, unexpired_from, runs);
        if (start > log->start_offset)
            log_advance_start(log, start);
        expired = log_take_front(log, count);
    }
    pthread_mutex_unlock(&log->append_lock);
    log_deleted_runs(log, &config, old_start, runs);
    log_discard_front(log, expired, count);
    pthread_mutex_unlock(&log->files_lock);
    return count;
}

/* ---- local retention ---- */

/* Returns the end of the last segment, the active one included, that is beyond local retention, or -1. */
static int64_t locally_expired_end(struct log *log)
{
    struct log_config config = log_config_of(log);
    /* The store keeps these records, so a wrong timestamp loses nothing, and no pause or floor applies. */
    struct expiry_search search = {
        .retention_ms = config.local_retention_ms, .is_local = true, .is_estimate = true};
    struct retention_limits limits = {.size_bytes = config.local_retention_bytes, .floor = INT64_MAX};
    int64_t end = -1;
    unsigned count;

    if (!config.is_tiered)
        return -1;
    if (config.local_retention_ms >= 0)
        limits.unexpired_from = first_unexpired(log, &search);
    limits.unexpired_from = max_i64(limits.unexpired_from, log->remote.limit_end);
    pthread_mutex_lock(&log->append_lock);
    limits.end = log_offsets(log).high_watermark;
    count = count_expired(log, limits);
    if (count > 0)
        end = log_end_of_segment(log, count - 1);
    pthread_mutex_unlock(&log->append_lock);
    return end;
}

int64_t log_local_excess_end(struct log *log)
{
    int64_t end = min_i64(max_i64(locally_expired_end(log), log->remote.limit_end),
                          log_backlog(log, INT64_MAX).active_offset);

    return end > log->start_offset ? end : -1;
}

/* Deletes the uploaded segments that end at or below `end`. They must be sealed, so that the snapshot and the
 * epochs at the new local start are durable. The caller holds files_lock. */
static unsigned delete_uploaded_segments(struct log *log, int64_t end)
{
    struct segment **taken;
    unsigned count;

    pthread_mutex_lock(&log->append_lock);
    end = min_i64(end, min_i64(log->remote.deletable_end, log_offsets(log).recovery_point));
    count = log->config.is_tiered ? log_segment_index(log, end) : 0;
    log_advance_local_start(log, log->segments[count]->base_offset);
    taken = log_take_front(log, count);
    pthread_mutex_unlock(&log->append_lock);
    log_discard_front(log, taken, count);
    if (count > 0)
        LOG_INFO("log.segments.tiered", "path=%s segments=%u local_start=%" PRId64, log->path, count,
                 (int64_t)log->start_offset);
    return count;
}

/* Only segments below the recovery point are uploaded, and that point waits for the file of the leader
 * epochs, which a full disk may have refused. */
static void flush_for_upload(struct log *log, int64_t end)
{
    if (end <= log_offsets(log).recovery_point || !log_dir_needs_cleanup(log->dir))
        return;
    reserve_enter(log_dir_reserve(log->dir), RESERVE_FOR_CLEANUP);
    (void)!log_flush(log); /* an error takes the log offline, or the next round tries again */
    reserve_leave();
}

static unsigned apply_local_retention(struct log *log)
{
    int64_t end = locally_expired_end(log);
    unsigned count = 0;

    if (end >= 0 && log_roll_below(log, end) == PST_OFFLINE)
        return 0;
    flush_for_upload(log, end);
    pthread_mutex_lock(&log->files_lock);
    /* Before the first uploaded segment can go, a new file must say where the log starts. */
    reserve_enter(min_i64(end, log->remote.deletable_end) > log->start_offset ? log_dir_reserve(log->dir)
                                                                              : NULL,
                  RESERVE_FOR_CLEANUP);
    if (log_may(log, LOG_REWRITE) && log_settle_remote_start(log, log_config_of(log).is_tiered))
        count = delete_uploaded_segments(log, end);
    reserve_leave();
    pthread_mutex_unlock(&log->files_lock);
    return count;
}

unsigned log_retain_step(struct log *log, bool *has_more)
{
    bool has_unread;
    unsigned count;

    if (!log_may(log, LOG_REWRITE))
        return 0;
    count = apply_total_retention(log, 0, &has_unread);
    count += apply_local_retention(log);
    log_expire_producers(log);
    *has_more |= has_unread;
    return count;
}

void log_retain_for_limit(struct log *log, int64_t limit_end)
{
    bool has_unread;

    if (!log_may(log, LOG_REWRITE))
        return;
    apply_total_retention(log, limit_end, &has_unread);
    apply_local_retention(log);
}

unsigned log_retain(struct log *log)
{
    unsigned count = 0;

    for (bool has_more = true; has_more;) {
        has_more = false;
        count += log_retain_step(log, &has_more);
    }
    return count;
}
