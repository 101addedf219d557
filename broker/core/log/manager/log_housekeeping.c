/* Periodic work on all logs: checkpoints, retention, flushes by time and the removal of files. */
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/journal.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/manager/cleaner.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "broker/core/log/manager/log_visits.h"
#include "broker/core/log/removed_active.h"
#include "broker/core/log/repair/lost_start.h"
#include "broker/core/log/retention.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdlib.h>

#define UNLINKS_PER_STEP     64u /* then the pool's other jobs get a turn */
#define TICK_MS_MAX          1000
#define URGENT_LIMIT_MS      100 /* one second of writes can be more than a small disk has to spare */
#define SET_ASIDE_MS         3000
#define SYNC_TIMES_MS        60000
#define SATURATION_REPORT_MS 60000
#define MANIFESTS_MS         5000
#define FILE_CHECK_MS        60000
#define FILE_CHECK_TURNS     8u /* see log_manager_hold */

/* Caps the reserve on a small file system. */
#define RESERVE_PERCENT_MAX  1u

static int64_t now_ms(const struct log_manager *manager)
{
    return clock_monotonic_us(manager->env.clock) / 1000;
}

/* Returns whether a directory is full, or lacks inodes. */
static bool watch_free_space(const struct log_manager *manager)
{
    bool has_full = false;

    for (unsigned i = 0; i < manager->dir_count; i++) {
        log_dir_watch_space(manager->dirs[i].dir, manager->settings.reserve_bytes, RESERVE_PERCENT_MAX);
        has_full |= log_dir_needs_cleanup(manager->dirs[i].dir);
    }
    return has_full;
}

/* A short scrub interval also shortens the time until a removed file is noticed. */
static int64_t file_check_interval_ms(const struct log_manager *manager)
{
    int64_t scrub_ms = manager->settings.scrub_interval_ms;

    return scrub_ms > 0 && scrub_ms < FILE_CHECK_MS ? scrub_ms : FILE_CHECK_MS;
}

static void run_limit_check(struct worker_job *job);

static void prepare_limit_check(struct log_manager *manager)
{
    manager->limit_check = (struct worker_job){.run = run_limit_check, .ordering_key = (uintptr_t)manager};
    for (unsigned i = 0; i < manager->dir_count; i++) {
        log_dir_limit(manager->dirs[i].dir)->check = &manager->limit_check;
        log_dir_limit(manager->dirs[i].dir)->check_pool = manager->env.workers;
    }
}

void log_manager_plan_work(struct log_manager *manager)
{
    const int64_t intervals[PERIODIC_COUNT] = {
        [PERIODIC_RECOVERY_POINT] = manager->settings.recovery_point_interval_ms,
        [PERIODIC_START_OFFSET] = manager->settings.start_offset_interval_ms,
        [PERIODIC_HIGH_WATERMARK] = manager->settings.high_watermark_interval_ms,
        [PERIODIC_RETENTION] = manager->settings.retention_check_interval_ms,
        [PERIODIC_SET_ASIDE] = SET_ASIDE_MS,
        [PERIODIC_TICK] = TICK_MS_MAX,
        [PERIODIC_SYNC_TIMES] = SYNC_TIMES_MS,
        [PERIODIC_MANIFESTS] = MANIFESTS_MS,
        [PERIODIC_FILE_CHECK] = file_check_interval_ms(manager),
        [PERIODIC_SCRUB] = TICK_MS_MAX,
        [PERIODIC_LIMIT] = TICK_MS_MAX,
    };

    prepare_limit_check(manager);
    for (int i = 0; i < PERIODIC_COUNT; i++)
        manager->work[i] = (struct periodic_work){.manager = manager,
                                                  .kind = (enum periodic)i,
                                                  .interval_ms = intervals[i],
                                                  .next_ms = now_ms(manager) + intervals[i]};
    manager->has_full_dir = watch_free_space(manager);
    manager->work[PERIODIC_SCRUB].next_ms = now_ms(manager) + log_manager_scrub_delay_ms(manager);
}

/* Also decides whether the log counts as busy. */
static void tick_log(const struct log_manager *manager, struct manager_log *entry)
{
    struct log *log = entry->log;
    unsigned elapsed_ticks = manager->tick_count - entry->last_tick;

    entry->last_tick += elapsed_ticks;
    if (elapsed_ticks > 1)
        log_skip_ticks(log, elapsed_ticks - 1);
    log_tick(log);
    log_age_tail(log);
    if (entry->dirty_since_ms != 0 || !log_manager_is_checkpointed(entry) || !log_is_at_rest(log)) {
        entry->quiet_ticks = 0;
        log_mark_busy(log);
    } else if (log_is_busy(log) && ++entry->quiet_ticks >= IDLE_AFTER_TICKS) {
        entry->quiet_ticks = 0;
        log_mark_idle(log);
    }
}

static void work_on_log(const struct log_manager *manager, enum periodic kind, struct manager_log *entry,
                        bool *has_more)
{
    struct log *log = entry->log;

    if (kind == PERIODIC_TICK)
        tick_log(manager, entry);
    if (manager->stopping || log_dir_is_stalled(log_dir_of(log)))
        return;
    if (log_is_short(log)) {
        if (kind == PERIODIC_MANIFESTS && !log_awaits_backup(log) && log_settle_end(log) == PST_NOSPACE)
            log_dir_note_no_space(log_dir_of(log));
        return;
    }
    if (kind == PERIODIC_MANIFESTS)
        log_replace_removed_active(log);
    if (kind == PERIODIC_RETENTION)
        log_retain_step(log, has_more);
    else if (kind == PERIODIC_MANIFESTS)
        log_refresh_manifest(log);
    else if (kind == PERIODIC_FILE_CHECK)
        log_check_files(log);
    if (kind == PERIODIC_FILE_CHECK)
        log_expire_indexes(log);
    if (kind == PERIODIC_MANIFESTS && !manager->env.replicated && log_lost_start_end(log) >= 0) {
        log_check_files(log); /* a read has found only the first missing file */
        log_skip_lost_start(log, INT64_MAX);
    }
}

bool log_manager_may_retain(const struct log_manager *manager, const struct manager_log *entry)
{
    const struct log_manager_settings *settings = &manager->settings;

    return settings->may_retain == NULL ||
           settings->may_retain(settings->may_retain_arg, str_of_bytes(entry->topic, entry->topic_length),
                                entry->partition);
}

/* Returns whether a log has left work for another round. */
static bool for_each_log(struct log_manager *manager, enum periodic kind)
{
    unsigned turns = kind == PERIODIC_FILE_CHECK ? FILE_CHECK_TURNS : 1;
    bool has_more = false;

    for (unsigned d = 0; d < manager->dir_count; d++) {
        size_t *cursor = kind == PERIODIC_RETENTION ? NULL : &manager->dirs[d].cursors[kind];
        size_t count;
        struct manager_log **entries = log_manager_hold(manager, (int)d, cursor, turns, &count);

        for (size_t i = 0; i < count; i++) {
            if (entries[i]->dir == d &&
                (kind != PERIODIC_RETENTION || log_manager_may_retain(manager, entries[i])))
                work_on_log(manager, kind, entries[i], &has_more);
            log_manager_release(manager, entries[i]);
        }
        free(entries);
    }
    return has_more;
}

void log_manager_keep_set_aside(struct log_manager *manager, int64_t retention_ms)
{
    __atomic_store_n(&manager->settings.set_aside_retention_ms, retention_ms, __ATOMIC_RELAXED);
}

void log_manager_sweep_set_aside(struct log_manager *manager, bool all)
{
    for (unsigned i = 0; i < manager->dir_count; i++)
        if (all || set_aside_any(manager->dirs[i].dir))
            set_aside_sweep(manager->dirs[i].dir, manager->env.trash,
                            __atomic_load_n(&manager->settings.set_aside_retention_ms, __ATOMIC_RELAXED),
                            clock_wall_ms(manager->env.clock));
}

struct removal_job {
    struct worker_job job;
    struct log_manager *manager;
    struct manager_dir *owner; /* NULL: the job works for all directories */
};

static void run_removal_job(struct worker_job *job)
{
    struct removal_job *removal = CONTAINER_OF(job, struct removal_job, job);
    struct log_manager *manager = removal->manager;
    struct manager_dir *owner = removal->owner;
    const struct log_dir *dir = owner == NULL ? NULL : owner->dir;
    unsigned unlink_count = trash_step(manager->env.trash, dir, UNLINKS_PER_STEP);

    for (unsigned i = 0; unlink_count > 0 && i < manager->dir_count; i++)
        if (!log_dir_is_stalled(manager->dirs[i].dir) &&
            (dir == NULL || log_dir_shares_disk(dir, manager->dirs[i].dir)))
            log_dir_refresh_room(manager->dirs[i].dir);
    if (unlink_count == UNLINKS_PER_STEP && !manager->stopping) {
        workers_submit(manager->env.syncers, job); /* let other jobs run first */
        return;
    }
    free(removal);
    pthread_mutex_lock(&manager->mutex);
    manager->removal_jobs--;
    if (owner != NULL)
        owner->has_removal_job = false;
    pthread_cond_broadcast(&manager->idle);
    pthread_mutex_unlock(&manager->mutex);
}

/* An unlink can wait behind all writes of a saturated disk, and then one job removes fewer segments than
 * producers fill. So each tick adds a job while the earlier ones are busy. One thread is left for syncs. A
 * directory can have one more job of its own. */
void log_manager_add_removal_job(struct log_manager *manager, struct manager_dir *owner)
{
    unsigned thread_count = workers_thread_count(manager->env.syncers);
    struct removal_job *removal = NULL;

    pthread_mutex_lock(&manager->mutex);
    if (owner != NULL ? !owner->has_removal_job
                      : manager->removal_jobs == 0 || manager->removal_jobs + 1 < thread_count)
        removal = malloc(sizeof *removal);
    if (removal != NULL)
        manager->removal_jobs++;
    if (removal != NULL && owner != NULL)
        owner->has_removal_job = true;
    pthread_mutex_unlock(&manager->mutex);
    if (removal == NULL)
        return;
    *removal = (struct removal_job){
        .job = {.run = run_removal_job, .may_use_spare = owner != NULL}, .manager = manager, .owner = owner};
    workers_submit(manager->env.syncers, &removal->job);
}

static void watch_backlog(struct log_manager *manager, struct manager_dir *watched)
{
    struct disk_backlog *backlog = log_dir_backlog(watched->dir);

    disk_backlog_set_late_removals(backlog, trash_is_late(manager->env.trash, watched->dir));
    /* A large deletion or a stall on another disk can occupy all shared jobs. */
    if (manager->dir_count > 1 && backlog->unfreed_bytes > 0 && !log_dir_is_stalled(watched->dir))
        log_manager_add_removal_job(manager, watched);
    if (log_dir_pause_us(watched->dir, DISK_PRODUCER, DISK_STEP_BYTES) == 0 ||
        now_ms(manager) < watched->next_saturation_report_ms)
        return;
    watched->next_saturation_report_ms = now_ms(manager) + SATURATION_REPORT_MS;
    LOG_INFO("log.dir.saturated",
             "path=%s unwritten_bytes=%" PRId64 " unfreed_bytes=%" PRId64
             " effect=\"fast producers are slowed down to the speed of the disk\"",
             log_dir_path(watched->dir), (int64_t)backlog->unwritten_bytes,
             max_i64(backlog->unfreed_bytes, 0));
}

static void run_limit_check(struct worker_job *job)
{
    struct log_manager *manager = CONTAINER_OF(job, struct log_manager, limit_check);

    if (manager->has_limit)
        log_manager_check_limit(manager);
    for (unsigned i = 0; i < manager->dir_count && !manager->stopping; i++) {
        if (log_dir_is_stalled(manager->dirs[i].dir))
            continue;
        if (log_manager_limit_is_urgent(manager))
            log_manager_add_removal_job(manager, &manager->dirs[i]);
        if (log_manager_limit_is_urgent(manager) || !manager->has_limit)
            log_dir_refresh_room(manager->dirs[i].dir);
    }
}

static void run_periodic(struct worker_job *job)
{
    struct periodic_work *work = CONTAINER_OF(job, struct periodic_work, job);
    struct log_manager *manager = work->manager;

    switch (work->kind) {
    case PERIODIC_TICK:
        manager->tick_count++;
        log_manager_add_removal_job(manager, NULL);
        for (unsigned i = 0; i < manager->dir_count; i++) {
            watch_backlog(manager, &manager->dirs[i]);
            journal_tick(log_dir_journal(manager->dirs[i].dir));
        }
        manager->has_full_dir = watch_free_space(manager);
        for_each_log(manager, work->kind);
        atomic_store(&manager->files.tolerated, 0); /* some files may be synced by now */
        log_manager_bound_files(manager);
        break;
    case PERIODIC_RETENTION:
    case PERIODIC_MANIFESTS:
    case PERIODIC_FILE_CHECK:
        while (for_each_log(manager, work->kind))
            continue;
        break;
    case PERIODIC_SET_ASIDE:
        log_manager_forget_deleted(manager);
        log_manager_sweep_set_aside(manager, false);
        if (manager->has_begun)
            log_manager_hold_space(manager);
        break;
    case PERIODIC_LIMIT:
        run_limit_check(&manager->limit_check);
        break;
    case PERIODIC_SCRUB:
        log_manager_scrub(manager);
        break;
    case PERIODIC_SYNC_TIMES:
        for (unsigned i = 0; i < manager->dir_count; i++)
            log_dir_report_syncs(manager->dirs[i].dir);
        break;
    default:
        log_manager_report_unwritten(
            manager, log_manager_update_checkpoints(manager, (enum checkpoint_kind)work->kind));
        break;
    }
    pthread_mutex_lock(&manager->mutex);
    work->running = false;
    pthread_cond_broadcast(&manager->idle);
    pthread_mutex_unlock(&manager->mutex);
}

/* The other kinds watch things that grow while a disk is slow, so they must not queue behind syncs. */
static bool waits_for_disk(enum periodic kind)
{
    return kind != PERIODIC_TICK && kind != PERIODIC_SYNC_TIMES && kind != PERIODIC_LIMIT;
}

int64_t log_manager_tick(struct log_manager *manager)
{
    int64_t now = now_ms(manager);
    int64_t wait_ms = TICK_MS_MAX;

    if (manager->cleaner != NULL)
        cleaner_tick(manager->cleaner);
    for (int i = 0; i < PERIODIC_COUNT; i++) {
        struct periodic_work *work = &manager->work[i];
        bool start = false;

        if (i == PERIODIC_LIMIT && !manager->has_limit)
            continue;
        if (i == PERIODIC_LIMIT)
            work->interval_ms = manager->is_limit_urgent ? URGENT_LIMIT_MS : TICK_MS_MAX;
        if (i == PERIODIC_RETENTION && manager->has_full_dir && work->next_ms > now + TICK_MS_MAX)
            work->next_ms = now + TICK_MS_MAX; /* a lowered retention must make room soon */
        if (i == PERIODIC_RECOVERY_POINT && manager->wants_recovery_points)
            work->next_ms = now;
        if (work->next_ms <= now) {
            pthread_mutex_lock(&manager->mutex);
            start = !work->running && (work->kind != PERIODIC_SCRUB || log_manager_scrub_is_due(manager));
            work->running |= start;
            pthread_mutex_unlock(&manager->mutex);
            work->next_ms = now + work->interval_ms;
        }
        if (i == PERIODIC_LIMIT && !manager->is_limit_urgent) /* an idle broker wakes up once for both */
            work->next_ms = manager->work[PERIODIC_TICK].next_ms;
        if (start && i == PERIODIC_RECOVERY_POINT)
            manager->wants_recovery_points = false;
        if (start) {
            work->job = (struct worker_job){.run = run_periodic};
            workers_submit(waits_for_disk(work->kind) ? manager->env.syncers : manager->env.workers,
                           &work->job);
        }
        if (work->next_ms - now < wait_ms)
            wait_ms = work->next_ms - now;
    }
    return max_i64(wait_ms, 1);
}

void log_manager_hasten_recovery_points(struct log_manager *manager)
{
    manager->table_version++; /* so that the write visits all logs */
    manager->wants_recovery_points = true;
}

void log_manager_set_cleaner(struct log_manager *manager, const struct cleaner_settings *settings)
{
    if (manager->cleaner != NULL)
        cleaner_set(manager->cleaner, settings);
}

void log_manager_settle(struct log_manager *manager)
{
    pthread_mutex_lock(&manager->mutex);
    for (int i = 0; i < PERIODIC_COUNT; i++) {
        while (manager->work[i].running)
            pthread_cond_wait(&manager->idle, &manager->mutex);
    }
    for (unsigned i = 0; i < manager->dir_count; i++) {
        while (limit_pass_is_running(&manager->dirs[i]))
            pthread_cond_wait(&manager->idle, &manager->mutex);
    }
    while (manager->removal_jobs > 0)
        pthread_cond_wait(&manager->idle, &manager->mutex);
    pthread_mutex_unlock(&manager->mutex);
}
