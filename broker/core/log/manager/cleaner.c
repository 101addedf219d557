#include "broker/core/log/manager/cleaner.h"

#include "broker/core/log/compaction/compaction.h"
#include "broker/core/log/damage.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/log_limit.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "broker/core/log/manager/log_visits.h"
#include "common/meter/pace.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/memory_budget.h"
#include "common/os/monotonic_cond.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define TURN_MS                                                                                              \
    3750 /* a check takes one turn of idle logs (log_visits.h) for each such time since the last */
#define SAVE_MS 1000 /* between writes of the checkpoint, while more logs wait */

#define REMOTE_PART_TEXT                                                                                     \
    "its oldest records are only in the bucket. Set cleanup.policy=delete for the topic, or copy its "       \
    "records to a new compacted topic"

/* A requested round rewrites at most this many times the bytes that are new. */
#define REWRITES_MAX 10

#define LOAD_MIN     0.01
#define LOAD_MAX     0.99

struct cleaner_thread {
    struct worker_job job;
    struct cleaner *cleaner;
    bool busy;          /* cleaner's mutex */
    size_t cursor;      /* see log_manager_hold */
    int64_t checked_ms; /* monotonic */
};

struct cleaner {
    struct log_manager *manager;
    struct workers *workers;
    int64_t last_ms; /* time of the last check; used only by cleaner_tick */
    _Atomic bool stopping;
    _Atomic bool has_requests;   /* since the last check began */
    _Atomic uint64_t read_bytes; /* since the broker started */
    _Atomic uint64_t written_bytes;
    _Atomic unsigned waiting; /* logs that needed compaction at the last check */
    pthread_mutex_t mutex;
    pthread_cond_t stopped;
    struct cleaner_settings settings; /* mutex */
    struct pace pace;                 /* mutex */
    struct cleaner_thread threads[CLEANER_THREADS_MAX];
};

/* ---- throttling ---- */

/* Short waits are skipped. Long waits are split into steps, so that a stop is noticed. */
#define WAIT_US_MIN  20000
#define WAIT_STEP_US 10000

struct cleaning {
    struct cleaner *cleaner;
    struct log *log;
};

/* The caller holds the mutex. */
static bool cleaner_is_ahead(struct cleaner *cleaner, uint64_t bytes)
{
    return pace_wait_us(&cleaner->pace, clock_monotonic_us(cleaner->manager->env.clock), bytes,
                        cleaner->settings.io_bytes_per_second) > WAIT_US_MIN;
}

static void cleaner_used_disk(void *arg, uint64_t bytes)
{
    const struct cleaning *cleaning = arg;
    struct cleaner *cleaner = cleaning->cleaner;

    pthread_mutex_lock(&cleaner->mutex);
    while (cleaner_is_ahead(cleaner, bytes) && !cleaner->stopping && !log_compaction_stopped(cleaning->log)) {
        monotonic_cond_wait_for(&cleaner->stopped, &cleaner->mutex, WAIT_STEP_US);
        bytes = 0;
    }
    pthread_mutex_unlock(&cleaner->mutex);
}

/* ---- room ---- */

#define FREEING_STEPS 200 /* of WAIT_STEP_US */

/* The segments that a round has replaced keep their space for file.delete.delay.ms, so a round that waited
 * for that would need room for a copy of the whole log. XFS frees the blocks of a file a moment after its
 * removal. */
static bool cleaner_find_room(void *arg, int64_t bytes)
{
    const struct cleaning *cleaning = arg;
    struct cleaner *cleaner = cleaning->cleaner;
    const struct log_dir *dir = log_dir_of(cleaning->log);
    unsigned steps = 0;

    while (log_dir_spare_bytes(dir) < bytes) {
        if (steps++ == 0) {
            if (trash_empty_folder(cleaner->manager->env.trash, log_path(cleaning->log)) == 0)
                return false;
            continue;
        }
        if (steps > FREEING_STEPS || log_compaction_stopped(cleaning->log))
            return false;
        pthread_mutex_lock(&cleaner->mutex);
        monotonic_cond_wait_for(&cleaner->stopped, &cleaner->mutex, WAIT_STEP_US);
        pthread_mutex_unlock(&cleaner->mutex);
    }
    return true;
}

/* ---- choosing ---- */

static int64_t cleaner_now_ms(const struct cleaner *cleaner)
{
    return clock_monotonic_us(cleaner->manager->env.clock) / 1000;
}

/* The caller holds the manager's mutex. */
static void forget_failed_rounds(struct manager_log *entry)
{
    free(entry->compaction_failure);
    entry->compaction_failure = NULL;
    entry->uncleanable = false;
    entry->failed_rounds = 0;
    entry->next_round_ms = 0;
}

/* Once the disk is full, a round may use the margin, so it does not wait for its time. The caller holds the
 * manager's mutex. */
static bool may_begin_round(const struct cleaner *cleaner, const struct manager_log *entry)
{
    bool has_filled =
        entry->failed_rounds > 0 && !entry->failed_when_full && log_dir_is_full(log_dir_of(entry->log));

    return !entry->cleaning && !entry->uncleanable &&
           (has_filled || entry->next_round_ms <= cleaner_now_ms(cleaner));
}

/* Warns only once per log and run, because all logs are checked every few seconds. */
static void warn_future_timestamps(struct manager_log *entry, const struct log_dirty_range *range)
{
    if (range->future && !atomic_exchange(&entry->future_warned, true))
        LOG_WARN("log.compaction.future",
                 "path=%s offset=%" PRId64
                 " reason=\"min.compaction.lag.ms counts from timestamps in the future\"",
                 log_path(entry->log), range->end);
}

/* A topic may get cleanup.policy=compact after a restore has left its closed segments in the bucket. */
static void warn_of_remote_part(struct manager_log *entry)
{
    bool needs_download = log_cannot_be_compacted(entry->log);

    if (!atomic_exchange(&entry->needs_download, needs_download) && needs_download)
        LOG_WARN("log.compaction.failed", "path=%s reason=\"%s\"", log_path(entry->log), REMOTE_PART_TEXT);
    if (needs_download) /* so that the next check sees a change */
        log_mark_busy(entry->log);
}

/* Measures the log's dirty part, and returns true if it needs compaction. */
static bool needs_compaction(const struct cleaner *cleaner, struct manager_log *entry,
                             struct log_dirty_range *range)
{
    bool is_requested = entry->is_round_requested;
    bool needs_space = is_requested || log_dir_is_full(log_dir_of(entry->log));
    int64_t end_offset = log_offsets(entry->log).end;
    bool needed = false;

    warn_of_remote_part(entry);
    if (log_is_compacted(entry->log) && !log_is_offline(entry->log)) {
        log_roll_overdue(entry->log, needs_space);
        log_measure_dirty_range(entry->log, range);
        warn_future_timestamps(entry, range);
        range->overdue |= range->first_dirty < entry->round_end || needs_space;
        needed = log_wants_compaction(entry->log, range);
    }
    if (is_requested && !needed) { /* as with min.compaction.lag.ms, or an open transaction */
        entry->declined_end = end_offset;
        entry->is_round_requested = false;
    }
    if (!needed)
        entry->dirty_since_ms = 0;
    else if (entry->dirty_since_ms == 0)
        entry->dirty_since_ms = cleaner_now_ms(cleaner);
    if (needed)
        log_mark_busy(entry->log);
    return needed;
}

/* A failure stops counting once the log is repaired, or no longer needs compaction. A round in a stalled
 * directory would hang, and keep its thread from all other logs. */
static bool is_due_for_round(const struct cleaner *cleaner, struct manager_log *entry,
                             struct log_dirty_range *range)
{
    struct log_manager *manager = cleaner->manager;
    bool may_begin, has_failed, is_needed;

    if (log_dir_is_stalled(log_dir_of(entry->log)))
        return false;
    pthread_mutex_lock(&manager->mutex);
    if (entry->uncleanable && log_take_repaired(entry->log))
        forget_failed_rounds(entry);
    may_begin = may_begin_round(cleaner, entry);
    has_failed = entry->failed_rounds > 0;
    pthread_mutex_unlock(&manager->mutex);
    is_needed =
        may_begin ? needs_compaction(cleaner, entry, range) : has_failed && log_is_compacted(entry->log);
    if (has_failed && !is_needed) {
        pthread_mutex_lock(&manager->mutex);
        forget_failed_rounds(entry);
        pthread_mutex_unlock(&manager->mutex);
    }
    return may_begin && is_needed;
}

struct dirty_log {
    struct manager_log *entry;
    double ratio;
};

static int by_falling_ratio(const void *a, const void *b)
{
    const struct dirty_log *left = a, *right = b;

    return (left->ratio < right->ratio) - (left->ratio > right->ratio);
}

/* Queues the logs that need compaction, the dirtiest first, and returns their number. */
static unsigned list_dirty_logs(struct cleaner_thread *thread, struct log_queue *queue)
{
    struct cleaner *cleaner = thread->cleaner;
    struct log_manager *manager = cleaner->manager;
    int64_t now_ms = cleaner_now_ms(cleaner);
    unsigned turns = (unsigned)clamp_i64((now_ms - thread->checked_ms) / TURN_MS, 1, INT16_MAX);
    size_t count;
    struct manager_log **entries = log_manager_hold(manager, -1, &thread->cursor, turns, &count);
    struct dirty_log *dirty = malloc((count + 1) * sizeof *dirty);
    unsigned dirty_count = 0;

    thread->checked_ms = now_ms;
    for (size_t i = 0; i < count; i++) {
        struct log_dirty_range range;

        if (dirty != NULL && !cleaner->stopping && is_due_for_round(cleaner, entries[i], &range))
            dirty[dirty_count++] = (struct dirty_log){entries[i], log_dirty_ratio(&range)};
        else
            log_manager_release(manager, entries[i]);
    }
    if (dirty_count > 1)
        qsort(dirty, dirty_count, sizeof *dirty, by_falling_ratio);
    for (unsigned i = 0; i < dirty_count; i++)
        entries[i] = dirty[i].entry;
    if (!log_queue_fill(queue, manager, entries, dirty_count))
        dirty_count = 0;
    free(dirty);
    free(entries);
    return dirty_count;
}

/* Marks the log as cleaning, if it still needs compaction and no other thread has taken it. */
static bool claim_for_round(struct cleaner *cleaner, struct manager_log *entry,
                            struct log_dirty_range *ret_range)
{
    bool is_claimed = is_due_for_round(cleaner, entry, ret_range);

    pthread_mutex_lock(&cleaner->manager->mutex);
    is_claimed = is_claimed && may_begin_round(cleaner, entry);
    entry->cleaning |= is_claimed;
    pthread_mutex_unlock(&cleaner->manager->mutex);
    return is_claimed;
}

/* ---- compacting ---- */

static void save_offsets(struct cleaner *cleaner)
{
    enum pst_status status = log_manager_update_checkpoints(cleaner->manager, CHECKPOINT_CLEANED_OFFSET);

    if (status != PST_OK) /* the next start will compact some records again */
        LOG_WARN("log.compaction.checkpoint", "reason=\"%s\"", pst_status_text(status));
}

static struct cleaner_settings settings_now(struct cleaner *cleaner)
{
    struct cleaner_settings settings;

    pthread_mutex_lock(&cleaner->mutex);
    settings = cleaner->settings;
    pthread_mutex_unlock(&cleaner->mutex);
    return settings;
}

/* With log.cleaner.threads=0 no work is started, but the pool keeps a thread, which may still be busy. */
static unsigned cleaner_pool_size(const struct cleaner_settings *settings)
{
    return settings->threads > 0 ? settings->threads : 1;
}

/* Makes the log wait, so that the other logs get their turn. `reason` is NULL if the round was only
 * abandoned. */
static void postpone_rounds(struct cleaner *cleaner, struct manager_log *entry, const char *reason,
                            bool is_lasting)
{
    int64_t backoff_ms = min_i64(max_i64(settings_now(cleaner).backoff_ms, 1), INT32_MAX);
    int64_t backoffs = 1;

    pthread_mutex_lock(&cleaner->manager->mutex);
    for (unsigned i = 0; i < entry->failed_rounds && backoffs < CLEANER_BACKOFFS_MAX; i++)
        backoffs *= 2;
    entry->next_round_ms = cleaner_now_ms(cleaner) + backoffs * backoff_ms;
    entry->failed_when_full = log_dir_is_full(log_dir_of(entry->log));
    if (reason != NULL) {
        free(entry->compaction_failure);
        entry->compaction_failure = strdup(reason);
        entry->uncleanable = is_lasting;
        entry->failed_rounds++;
    }
    pthread_mutex_unlock(&cleaner->manager->mutex);
}

static void note_failed_round(struct cleaner *cleaner, struct manager_log *entry, enum pst_status status,
                              const struct compaction_result *result)
{
    char reason[sizeof result->text];

    if (result->wanted_bytes > 0)
        snprintf(reason, sizeof reason, "the disk has no room for %" PRId64 " bytes of compacted records",
                 result->wanted_bytes);
    else
        snprintf(reason, sizeof reason, "%s",
                 result->text[0] != '\0' ? result->text : pst_status_text(status));
    LOG_WARN("log.compaction.failed", "path=%s reason=\"%s\"", log_path(entry->log), reason);
    postpone_rounds(cleaner, entry, reason, false);
}

/* Readers keep the other half of the memory that large claims may take. */
static uint64_t key_map_share_bytes(const struct cleaner_settings *settings)
{
    uint64_t bytes_max = memory_claim_limit() / 2;

    return (settings->key_map_bytes < bytes_max ? settings->key_map_bytes : bytes_max) /
           cleaner_pool_size(settings);
}

/* Returns whether the round has succeeded. */
static bool compact(struct cleaner *cleaner, struct manager_log *entry, const struct log_dirty_range *range)
{
    struct cleaning cleaning = {cleaner, entry->log};
    struct cleaner_settings all = settings_now(cleaner);
    struct compaction_settings settings = {
        .key_map_bytes = key_map_share_bytes(&all),
        .key_map_load = all.key_map_load,
        .io_buffer_bytes = (uint32_t)(all.io_buffer_bytes / cleaner_pool_size(&all) / 2),
        .used_disk = cleaner_used_disk,
        .find_room = cleaner_find_room,
        .arg = &cleaning,
    };
    struct compaction_result result;
    enum pst_status status;

    reserve_enter(log_dir_reserve(log_dir_of(entry->log)), RESERVE_FOR_PREPARATION);
    status = log_compact(entry->log, range, &settings, &result);
    reserve_leave();
    switch (status) {
    case PST_OK:
        LOG_INFO("log.compacted",
                 "path=%s offset=%" PRId64 " read_bytes=%" PRIu64 " kept_bytes=%" PRIu64 " segments=%" PRId64
                 " now=%" PRId64,
                 log_path(entry->log), log_first_dirty(entry->log), result.bytes_read, result.bytes_written,
                 result.segments_before, result.segments_after);
        entry->round_end = range->end;
        cleaner->read_bytes += result.bytes_read;
        cleaner->written_bytes += result.bytes_written;
        entry->dirty_since_ms = 0;
        pthread_mutex_lock(&cleaner->manager->mutex);
        forget_failed_rounds(entry);
        pthread_mutex_unlock(&cleaner->manager->mutex);
        break;
    case PST_AGAIN:
    case PST_OFFLINE: /* already logged */
        postpone_rounds(cleaner, entry, NULL, false);
        break;
    case PST_CORRUPT:
    case PST_FULL:
        LOG_ERROR("log.uncleanable", "path=%s reason=\"%s\"", log_path(entry->log), result.text);
        postpone_rounds(cleaner, entry, result.text, true);
        break;
    default:
        note_failed_round(cleaner, entry, status, &result);
        break;
    }
    return status == PST_OK;
}

/* One check serves many rounds, but only for the time of a back-off, because other logs may have become
 * dirtier by then. Returns whether it has begun a round. */
static bool compact_dirty_logs(struct cleaner_thread *thread)
{
    struct cleaner *cleaner = thread->cleaner;
    struct log_manager *manager = cleaner->manager;
    struct log_queue queue = {0};
    unsigned waiting = list_dirty_logs(thread, &queue);
    int64_t listed_ms = cleaner_now_ms(cleaner);
    int64_t saved_ms = listed_ms;
    bool has_begun = false;
    bool has_unsaved = false;
    struct manager_log *entry;

    cleaner->waiting = waiting;
    while (!cleaner->stopping && (entry = log_queue_hold_first(&queue, manager)) != NULL) {
        bool is_requested = entry->is_round_requested;
        struct log_dirty_range range;

        cleaner->waiting = waiting--;
        if (claim_for_round(cleaner, entry, &range)) {
            has_begun = true;
            has_unsaved |= compact(cleaner, entry, &range);
            if (is_requested)
                entry->is_round_requested = false;
            pthread_mutex_lock(&manager->mutex);
            entry->cleaning = false;
            pthread_cond_broadcast(&manager->idle);
            pthread_mutex_unlock(&manager->mutex);
        }
        log_manager_release(manager, entry);
        log_queue_drop_first(&queue);
        if (has_begun && cleaner_now_ms(cleaner) - listed_ms >= settings_now(cleaner).backoff_ms)
            break;
        if (has_unsaved && cleaner_now_ms(cleaner) - saved_ms >= SAVE_MS) {
            save_offsets(cleaner);
            saved_ms = cleaner_now_ms(cleaner);
            has_unsaved = false;
        }
    }
    if (has_unsaved)
        save_offsets(cleaner);
    log_queue_clear(&queue);
    return has_begun;
}

static void run_cleaner(struct worker_job *job)
{
    struct cleaner_thread *thread = CONTAINER_OF(job, struct cleaner_thread, job);
    struct cleaner *cleaner = thread->cleaner;

    while (!cleaner->stopping && compact_dirty_logs(thread))
        continue;
    pthread_mutex_lock(&cleaner->mutex);
    thread->busy = false;
    pthread_mutex_unlock(&cleaner->mutex);
}

/* ---- rounds for the disk limit ---- */

int64_t cleaner_dirty_bytes(struct log_manager *manager, struct manager_log *entry)
{
    struct log *log = entry->log;
    int64_t from = log_first_dirty(log), declined_end = entry->declined_end, bytes;
    bool has_failed;

    if (manager->cleaner == NULL || !log_is_compacted(log) || log_config_of(log).cleanup_paused ||
        log_holds_history(log) || settings_now(manager->cleaner).threads == 0)
        return 0;
    pthread_mutex_lock(&manager->mutex);
    has_failed = entry->failed_rounds > 0;
    pthread_mutex_unlock(&manager->mutex);
    bytes = log_bytes_above(log, declined_end <= log_offsets(log).end ? max_i64(from, declined_end) : from);
    return !has_failed && (entry->is_round_requested || bytes >= log_size_bytes(log) / REWRITES_MAX) ? bytes
                                                                                                     : 0;
}

void cleaner_request_round(struct log_manager *manager, struct manager_log *entry)
{
    if (cleaner_dirty_bytes(manager, entry) == 0) /* a round has just ended */
        return;
    entry->is_round_requested = true;
    log_mark_busy(entry->log);
    manager->cleaner->has_requests = true;
}

/* ---- statistics ---- */

static void describe_failed_round(const struct manager_log *entry, struct cleaner_counts *to)
{
    snprintf(to->first_failure, sizeof to->first_failure, "%s-%" PRId32 ": %s. %s", entry->topic,
             entry->partition,
             entry->compaction_failure != NULL ? entry->compaction_failure : pst_status_text(PST_NOMEM),
             entry->uncleanable ? "Correct that. Unless the broker repairs the partition itself, restart it"
                                : "Correct that, and the broker tries again by itself");
}

bool cleaner_count(struct log_manager *manager, struct cleaner_counts *ret)
{
    const struct cleaner *cleaner = manager->cleaner;
    int64_t time_ms = clock_monotonic_us(manager->env.clock) / 1000;
    size_t cursor = 0;
    void *value;

    if (cleaner == NULL)
        return false;
    *ret = (struct cleaner_counts){.read_bytes = cleaner->read_bytes,
                                   .written_bytes = cleaner->written_bytes,
                                   .waiting = cleaner->waiting};
    pthread_mutex_lock(&manager->mutex);
    while (hashmap_next(manager->logs, &cursor, NULL, &value)) {
        const struct manager_log *entry = value;
        int64_t since_ms = entry->dirty_since_ms;

        if (entry->failed_rounds > 0 && ret->failed++ == 0)
            describe_failed_round(entry, ret);
        if (entry->failed_rounds == 0 && entry->needs_download && ret->failed++ == 0)
            snprintf(ret->first_failure, sizeof ret->first_failure, "%s-%" PRId32 ": " REMOTE_PART_TEXT,
                     entry->topic, entry->partition);
        if (since_ms != 0 && time_ms - since_ms > ret->oldest_ms)
            ret->oldest_ms = time_ms - since_ms;
    }
    pthread_mutex_unlock(&manager->mutex);
    return true;
}

/* ---- lifecycle ---- */

enum pst_status cleaner_new(struct log_manager *manager, const struct cleaner_settings *settings,
                            struct cleaner **ret)
{
    struct cleaner *cleaner = calloc(1, sizeof *cleaner);
    enum pst_status status;

    if (cleaner == NULL)
        return PST_NOMEM;
    cleaner->manager = manager;
    status = workers_new("cleaner", cleaner_pool_size(settings), &cleaner->workers);
    if (status != PST_OK) {
        free(cleaner);
        return status;
    }
    pthread_mutex_init(&cleaner->mutex, NULL);
    monotonic_cond_init(&cleaner->stopped);
    cleaner->last_ms = cleaner_now_ms(cleaner);
    for (unsigned i = 0; i < CLEANER_THREADS_MAX; i++)
        cleaner->threads[i] = (struct cleaner_thread){.cleaner = cleaner, .checked_ms = cleaner->last_ms};
    cleaner_set(cleaner, settings);
    *ret = cleaner;
    return PST_OK;
}

void cleaner_set(struct cleaner *cleaner, const struct cleaner_settings *settings)
{
    struct cleaner_settings taken = *settings;

    if (!(taken.key_map_load >= LOAD_MIN)) /* at 0 no key would fit, at 1 a search would not end */
        taken.key_map_load = LOAD_MIN;
    if (taken.key_map_load > LOAD_MAX)
        taken.key_map_load = LOAD_MAX;
    if (workers_resize(cleaner->workers, cleaner_pool_size(&taken)) !=
        PST_OK) /* the old threads do the work */
        LOG_ERROR("log.compaction.threads", "wanted=%u", taken.threads);
    pthread_mutex_lock(&cleaner->mutex);
    cleaner->settings = taken;
    pthread_mutex_unlock(&cleaner->mutex);
}

static void stop_log(void *arg, struct str topic, int32_t partition, struct log *log)
{
    (void)arg;
    (void)topic;
    (void)partition;
    log_stop_compaction(log);
}

void cleaner_free(struct cleaner *cleaner)
{
    if (cleaner == NULL)
        return;
    pthread_mutex_lock(&cleaner->mutex);
    cleaner->stopping = true;
    pthread_cond_broadcast(&cleaner->stopped);
    pthread_mutex_unlock(&cleaner->mutex);
    log_manager_each(cleaner->manager, stop_log, NULL);
    workers_free(cleaner->workers);
    pthread_cond_destroy(&cleaner->stopped);
    pthread_mutex_destroy(&cleaner->mutex);
    free(cleaner);
}

void cleaner_tick(struct cleaner *cleaner)
{
    int64_t now_ms = cleaner_now_ms(cleaner);
    struct cleaner_settings settings = settings_now(cleaner);

    if (!atomic_exchange(&cleaner->has_requests, false) && now_ms - cleaner->last_ms < settings.backoff_ms)
        return;
    cleaner->last_ms = now_ms;
    for (unsigned i = 0; i < settings.threads; i++) {
        struct cleaner_thread *thread = &cleaner->threads[i];
        bool start;

        pthread_mutex_lock(&cleaner->mutex);
        start = !thread->busy;
        thread->busy = true;
        pthread_mutex_unlock(&cleaner->mutex);
        if (!start)
            continue;
        thread->job = (struct worker_job){.run = run_cleaner};
        workers_submit(cleaner->workers, &thread->job);
    }
}

void cleaner_settle(struct cleaner *cleaner)
{
    workers_drain(cleaner->workers);
}
