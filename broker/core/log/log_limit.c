#include "broker/core/log/log_limit.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/retention.h"
#include "broker/core/log/summary.h"
#include "common/minmax.h"
#include "common/text/disk_limit.h"
#include "protocol/record_batch.h"

/* A broker at its limit asks for a confirmation every second. */
#define CONFIRMED_US 3000000

/* ---- the floor ---- */

int64_t log_limit_floor(const struct log *log)
{
    return max_i64(log_kept_from(log), log->leader_floor);
}

/* A follower that is behind may lack the copies of the delayed records that its leader has moved. */
void log_follow_floor(struct log *log, int64_t floor, int64_t high_watermark)
{
    if (floor < log->leader_floor || (floor > log->leader_floor && log->end_offset >= high_watermark))
        log->leader_floor = floor;
}

void log_forget_leader_floor(struct log *log)
{
    log->leader_floor = 0;
    log->floor_wait_end_us = 0;
}

void log_await_floor(struct log *log)
{
    if (log->floor_wait_end_us == 0)
        log->floor_wait_end_us = clock_monotonic_us(log->env.clock) + FLOOR_WAIT_US;
}

static bool may_await_floor(const struct log *log)
{
    int64_t end_us = log->floor_wait_end_us, now_us = clock_monotonic_us(log->env.clock);

    if (log_dir_has_limit(log->dir) && now_us < log_dir_limit(log->dir)->floors_due_us)
        return true;
    return log_limit_floor(log) == 0 && (end_us == 0 || now_us < end_us);
}

void log_confirm_floor(struct log *log, int64_t stored_start, int64_t asked_us)
{
    int64_t until_us = asked_us + CONFIRMED_US;

    if (until_us < log->confirmed_until_us || until_us <= clock_monotonic_us(log->env.clock))
        return;
    log->confirmed_floor = stored_start; /* first, because a reader takes no lock */
    log->confirmed_until_us = until_us;
    log->confirm_by_us = 0;
}

void log_await_confirmation(struct log *log)
{
    if (log->confirm_by_us == 0)
        log->confirm_by_us = clock_monotonic_us(log->env.clock) + FLOOR_WAIT_US;
}

/* ---- what stays ---- */

/* Returns NULL if the settings let the limit take segments. */
static const char *reason_to_spare(const struct log_config *config)
{
    if (config->cleanup_paused)
        return "has its cleanup paused";
    if (config->is_tiered) /* the store keeps its records */
        return NULL;
    if (config->compact)
        return "is compacted";
    if (config->limit_exemption == LIMIT_EXEMPTS_DEAD_LETTERS)
        return LIMIT_DEAD_LETTERS_TEXT;
    if (config->limit_exemption == LIMIT_EXEMPTS_OWN_STATE)
        return "holds the broker's own state";
    if (config->writer != LOG_WRITER_CLIENTS)
        return "is a copy of another cluster's topic";
    if (!config->delete_expired || disk_limit_spares(config->retention_ms, config->retention_bytes))
        return "has no retention";
    return NULL;
}

static void lower_limit_bound(struct limit_bound *bound, int64_t offset, const char *reason)
{
    if (offset < bound->end_offset) {
        bound->end_offset = offset;
        bound->reason = reason;
    }
}

static void require_confirmed_floor(const struct log *log, struct limit_bound *bound)
{
    int64_t now_us = clock_monotonic_us(log->env.clock), confirm_by_us = log->confirm_by_us;

    if (now_us < log->confirmed_until_us)
        lower_limit_bound(bound, log->confirmed_floor, "has unfinished jobs");
    else if (confirm_by_us == 0 || now_us < confirm_by_us)
        bound->is_unconfirmed = true;
    else
        lower_limit_bound(bound, 0, "waits for its share coordinator");
}

struct limit_bound log_limit_bound(const struct log *log, const struct log_config *config)
{
    struct log_offsets offsets = log_offsets(log);
    struct limit_bound bound = {.end_offset = offsets.high_watermark, .reason = "waits for its replicas"};
    const char *reason = reason_to_spare(config);

    if (!log_may(log, LOG_REWRITE) || log_is_in(log, LOG_SHORT))
        return (struct limit_bound){.reason = "is being moved or repaired"};
    if (reason != NULL)
        lower_limit_bound(&bound, -1, reason);
    if (!config->uploads && log_has_remote_part(log))
        lower_limit_bound(&bound, -1, "would also lose its older records in the bucket");
    if (config->floor != LOG_FLOOR_NONE && !config->is_tiered) {
        bound.awaited_end = may_await_floor(log) ? max_i64(bound.end_offset, 0) : 0;
        lower_limit_bound(&bound, log_limit_floor(log), "has unfinished jobs or delayed records");
        if (config->floor == LOG_FLOOR_WAITS && log->env.replicated)
            require_confirmed_floor(log, &bound);
    }
    lower_limit_bound(&bound, offsets.last_stable, "has an open transaction");
    bound.ready_offset = bound.end_offset;
    if (config->uploads)
        bound.ready_offset =
            min_i64(bound.end_offset, config->is_tiered ? log->remote.deletable_end : log_tiered_end(log));
    /* The records below the start are deleted already, and only take space. */
    bound.end_offset = max_i64(bound.end_offset, offsets.local_start);
    bound.ready_offset = max_i64(bound.ready_offset, offsets.local_start);
    return bound;
}

int64_t log_bytes_above(struct log *log, int64_t offset)
{
    int64_t bytes = 0;

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = log->segment_count; i > 0 && log_end_of_segment(log, i - 1) > offset; i--)
        bytes += log->segments[i - 1]->size_bytes;
    pthread_mutex_unlock(&log->state_lock);
    return bytes;
}

int64_t log_side_bytes_above(struct log *log, int64_t offset)
{
    int64_t bytes = 0;

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = log->segment_count; i > 0 && log_end_of_segment(log, i - 1) > offset; i--) {
        struct segment *segment = log->segments[i - 1];
        int64_t base_offset = segment->base_offset;

        if (segment->is_measured) {
            bytes += segment->side_bytes;
            continue;
        }
        segment_ref(segment);
        pthread_mutex_unlock(&log->state_lock);
        segment_measure_side_files(segment);
        bytes += segment->side_bytes;
        segment_unref(segment);
        pthread_mutex_lock(&log->state_lock);
        i = log_segment_index(log, base_offset) + 1; /* the list may have changed */
    }
    pthread_mutex_unlock(&log->state_lock);
    return bytes;
}

bool log_limit_wants_moves(const struct log *log, const struct log_config *config)
{
    return config->floor == LOG_FLOOR_MOVES && !config->is_tiered && reason_to_spare(config) == NULL &&
           log_dir_has_limit(log->dir) && log_dir_limit(log->dir)->is_reached;
}

bool log_saves_deleted_records(struct log *log)
{
    struct log_config config = log_config_of(log);

    return !log_dir_has_limit(log->dir) || reason_to_spare(&config) != NULL;
}

/* ---- the age of segments ---- */

/* A timestamp in the future must not shield a segment, so the file's time replaces it. A segment whose file
 * is lost has no time, and takes that of the next one. So does one from before the clock was set back. */
static int64_t newest_time_from(struct log *log, int64_t offset)
{
    int64_t now_ms = clock_wall_ms(log->env.clock);
    int64_t newest_ms = INT64_MAX;

    while (newest_ms > now_ms && offset < log->end_offset) {
        struct segment *segment = log_hold_segment(log, offset, &offset);

        if (segment->size_bytes > 0)
            newest_ms = log_largest_timestamp(log, segment);
        if (segment->size_bytes > 0 && newest_ms > now_ms)
            newest_ms = file_modified_ms(segment->path);
        segment_unref(segment);
    }
    return clamp_i64(newest_ms, 0, now_ms);
}

static bool is_past_retention_time(struct log *log, const struct segment *segment,
                                   const struct limit_segment *found)
{
    struct log_config config = log_config_of(log);
    int64_t due_ms = clock_wall_ms(log->env.clock) - config.retention_ms;

    return config.retention_ms >= 0 && found->newest_ms < due_ms &&
           (!config.counts_from_arrival || log_has_arrived_before(log, segment, found->end_offset, due_ms));
}

bool log_limit_segment(struct log *log, int64_t offset, int64_t *read_bytes, struct limit_segment *ret)
{
    struct segment *segment = log_hold_segment(log, offset, &ret->end_offset);
    bool is_found = ret->end_offset > max_i64(offset, segment->base_offset);
    bool has_records;

    pthread_mutex_lock(&log->state_lock);
    ret->size_bytes = segment->size_bytes;
    ret->side_bytes = segment->side_bytes;
    ret->is_active = segment == log_active(log);
    has_records = ret->size_bytes > 0 && !segment->incomplete;
    pthread_mutex_unlock(&log->state_lock);
    if (is_found && has_records && read_bytes != NULL)
        is_found = log_check_timestamp(log, segment, read_bytes);
    ret->is_gap = log_is_bare_gap(segment->base_offset, ret->end_offset, ret->size_bytes);
    ret->newest_ms = newest_time_from(log, segment->base_offset);
    ret->has_expired = is_past_retention_time(log, segment, ret);
    segment_unref(segment);
    return is_found;
}

int64_t log_first_batch_time(struct log *log)
{
    struct segment *segment = log_hold_segment(log, log->start_offset, NULL);
    struct record_batch_info first;
    bool is_read;

    log_make_room(log);
    is_read = segment_read_header(segment, 0, segment->size_bytes, true, &first) == PST_OK;
    segment_unref(segment);
    return is_read ? first.max_timestamp_ms : -1;
}

/* ---- deleting and rolling ---- */

void log_apply_limit(struct log *log, int64_t end_offset)
{
    if (log_config_of(log).uploads && end_offset > log->remote.limit_end)
        atomic_store(&log->remote.limit_end, end_offset);
    if (end_offset > log_backlog(log, INT64_MAX).active_offset)
        (void)!log_roll_below(log, end_offset); /* the next pass tries again */
    log_retain_for_limit(log, end_offset);
}

int64_t log_roll_bytes_min(const struct log_config *config)
{
    /* Compaction never takes the active segment, so a large one would keep old values. */
    if (!config->has_disk_limit || (reason_to_spare(config) != NULL && !config->compact))
        return config->segment_bytes;
    return min_i64(config->segment_bytes, LIMIT_SEGMENT_BYTES_MIN);
}

int64_t log_roll_bytes(const struct log *log)
{
    if (!log_dir_has_limit(log->dir))
        return log->config.segment_bytes;
    return clamp_i64(log_dir_limit(log->dir)->segment_bytes, log->roll_bytes_min, log->config.segment_bytes);
}
