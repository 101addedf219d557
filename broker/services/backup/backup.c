#include "broker/services/backup/backup.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/services/backup/backup_logs.h"
#include "broker/services/backup/report_task.h"
#include "broker/services/backup/snapshot_task.h"
#include "broker/services/tier/tier.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/monotonic_cond.h"
#include "common/os/thread.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PASS_MS          1000
#define HANDOVER_PASS_MS 20
#define FINAL_PASS_MS    5
#define LATE_PASS_MS     10000 /* after this time without a pass, the age is unknown */
#define RETRY_PAUSE_MS   10000
#define FINAL_PAUSE_MS   200
#define SNAPSHOT_GAP_MS  5000 /* between snapshots while the metadata keeps changing */
#define FINAL_ROUND      INT64_MAX
#define OWN_TASK_THREADS 3

struct backup {
    struct backup_settings settings;
    pthread_t thread;
    bool has_thread;

    /* control thread */
    int64_t next_producer_id;
    uint64_t features_hash;

    /* the backup's thread */
    struct workers *pool; /* has a thread for each of the next three tasks */
    struct snapshot_task snapshot;
    struct backup_task uploads;
    struct report_task report;
    struct backup_logs *logs;
    int64_t uploads_deadline_us; /* the input of `uploads` */
    int64_t timeline;            /* -1: unknown yet */
    int64_t check_us;            /* as in struct backup_pass */
    int64_t round;
    int64_t round_ms; /* its start on the wall clock */
    int64_t next_round_us;
    int64_t snapshot_round; /* these three: in which the task was last started */
    int64_t uploads_round;
    int64_t report_round;
    int64_t snapshot_us;  /* when that task was last started */
    int64_t snapshot_ms;  /* the same on the wall clock */
    int64_t saved_offset; /* the bucket has the metadata up to here */
    int64_t saved_ms;     /* and so all changes before this time; -1: unknown */

    _Atomic int64_t changed_offset; /* of the last metadata change that a restore needs */

    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t changed;
    int64_t pass_ms; /* the time between passes */
    bool is_woken;   /* the next pass begins at once */
    bool is_in_pass;
    bool is_stopping;
    int64_t deadline_us; /* of the final round; 0 before it */
    bool has_finished;
    struct backup_pass last_pass; /* without its error */
    int64_t known_ms;             /* the time of the last pass that knew the age, or of the start */
    char error[TIER_ERROR_BYTES];
};

/* ---- the metadata ---- */

static bool topic_change_matters(const struct metadata_topic_change *change)
{
    const struct metadata_topic *before = change->before, *after = change->after;

    if (before == NULL || after == NULL || before->partition_count != after->partition_count)
        return true;
    for (int32_t i = 0; i < after->partition_count; i++)
        if (before->partitions[i]->leader_epoch != after->partitions[i]->leader_epoch)
            return true;
    return false;
}

static uint64_t hash_of_features(const struct metadata_image *image)
{
    uint64_t hash = 0;

    for (unsigned i = 0; i < metadata_feature_count(image); i++) {
        struct metadata_feature feature = metadata_feature_at(image, i);

        hash += str_hash(feature.name) * (uint64_t)feature.level;
    }
    return hash;
}

/* Most records of a cluster are heartbeats of the quorum and changes of an ISR, which need no snapshot. */
static void note_metadata_for_backup(void *arg, const struct metadata_image *image,
                                     const struct metadata_delta *delta)
{
    struct backup *backup = arg;
    uint64_t features_hash = hash_of_features(image);
    int64_t next_producer_id = metadata_next_producer_id(image);
    bool matters = delta == NULL || delta->config_count > 0 || delta->record_count > 0 ||
                   features_hash != backup->features_hash || next_producer_id != backup->next_producer_id;

    for (unsigned i = 0; !matters && i < delta->topic_count; i++)
        matters = topic_change_matters(&delta->topics[i]);
    backup->features_hash = features_hash;
    backup->next_producer_id = next_producer_id;
    if (matters)
        backup->changed_offset = metadata_image_offset(image);
}

static bool needs_snapshot_task(const struct backup *backup, const struct backup_pass *pass, int64_t now_us)
{
    int64_t gap_ms = min_i64(SNAPSHOT_GAP_MS, backup->settings.options->tier_backup_interval_ms);
    int64_t rounds = backup->round - backup->snapshot_round;

    if (backup->timeline < 0 || backup->snapshot.task.failures > 0)
        return true;
    if (backup->saved_offset < backup->changed_offset)
        return pass->is_final || now_us - backup->snapshot_us >= gap_ms * 1000;
    if (pass->is_final) /* the snapshot may have vanished */
        return rounds > 0;
    return rounds >= (backup->snapshot.has_leftovers ? 1 : BACKUP_RECHECK_ROUNDS);
}

static void back_up_metadata(struct backup *backup, struct backup_pass *pass, int64_t now_us)
{
    struct snapshot_task *snapshot = &backup->snapshot;

    if (backup_task_collect(&snapshot->task)) {
        backup->timeline = snapshot->task.timeline;
        backup->saved_offset = snapshot->wanted_offset;
        backup->saved_ms = backup->snapshot_ms;
    }
    if (backup_task_is_ready(&snapshot->task, pass->pause_max_ms) &&
        needs_snapshot_task(backup, pass, now_us)) {
        snapshot->wanted_offset = backup->changed_offset;
        backup->snapshot_round = backup->round;
        backup->snapshot_us = now_us;
        backup->snapshot_ms = pass->now_ms;
        backup_task_submit(&snapshot->task, backup->pool, backup->timeline);
    }
    pass->timeline = backup->timeline;
    pass->error = snapshot->task.error;
    if (backup->timeline >= 0 && backup->saved_offset >= backup->changed_offset &&
        (!pass->is_final || (!snapshot->task.is_busy && snapshot->task.failures == 0)))
        backup->saved_ms = pass->now_ms;
    else
        pass->oldest_ms = backup->saved_ms;
}

/* ---- rounds ---- */

/* The next passes show what is still missing. */
static enum pst_status run_round_uploads(struct backup_task *task, struct backup_folder *folder)
{
    const struct backup *backup = CONTAINER_OF(task, struct backup, uploads);

    (void)folder;
    tier_upload_all(task->settings->tier, backup->uploads_deadline_us);
    return PST_OK;
}

/* The copies go first, because they say which records were consumed or delivered. */
static void start_round_uploads(struct backup *backup, const struct backup_pass *pass, int64_t deadline_us)
{
    if (backup->uploads.is_busy || backup->uploads_round == backup->round)
        return;
    if (!pass->is_final && (pass->copying > 0 || pass->timeline < 0))
        return;
    backup->uploads_round = backup->round;
    backup->uploads_deadline_us = deadline_us;
    backup_task_submit(&backup->uploads, backup->pool, backup->timeline);
}

/* A round is reported when it is complete, or else when half of its time is over. One more report, for round
 * 0, withdraws the claim of a clean stop at once. */
static bool is_report_due(const struct backup *backup, const struct backup_pass *pass, int64_t now_us)
{
    int64_t interval_us = backup->settings.options->tier_backup_interval_ms * 1000;

    if (backup->report_round == backup->round)
        return backup->report.task.failures > 0;
    if (!pass->is_final && backup->report.task.failures > 0)
        return true;
    if (pass->is_final)
        return pass->copies_tails && pass->incomplete == pass->stuck && backup->saved_ms == pass->now_ms;
    return pass->oldest_ms >= backup->round_ms || backup->round - backup->report_round > 1 ||
           now_us >= backup->next_round_us - interval_us / 2;
}

static void report_round(struct backup *backup, struct backup_pass *pass, int64_t now_us)
{
    struct backup_task *task = &backup->report.task;

    backup_task_collect(task);
    if (pass->error == NULL)
        pass->error = task->error;
    if (backup->timeline < 0 || !backup_task_is_ready(task, pass->pause_max_ms) ||
        !is_report_due(backup, pass, now_us))
        return;
    if (!backup_logs_report(backup->logs, &backup->report.report))
        return;
    backup->report_round = backup->report_round < 0 ? 0 : backup->round;
    backup_task_submit(task, backup->pool, backup->timeline);
}

/* The copies normally follow the final uploads. Those never begin if the roll of an earlier round hangs on a
 * stalled disk, so the other logs are then copied once a quarter of the time is over. */
static bool may_copy_tails(const struct backup *backup, int64_t left_us)
{
    if (backup->uploads_round == FINAL_ROUND)
        return !backup->uploads.is_busy;
    return backup->uploads.is_busy && left_us / 1000 < backup->settings.options->tier_stop_timeout_ms / 4 * 3;
}

/* deadline_us is 0 unless the broker stops. */
static struct backup_pass run_backup_pass(struct backup *backup, int64_t deadline_us)
{
    int64_t interval_ms = backup->settings.options->tier_backup_interval_ms;
    int64_t now_us = clock_monotonic_us(backup->settings.clock);
    struct backup_pass pass = {.now_ms = clock_wall_ms(backup->settings.clock),
                               .pause_max_ms =
                                   min_i64(interval_ms, deadline_us > 0 ? FINAL_PAUSE_MS : RETRY_PAUSE_MS),
                               .is_final = deadline_us > 0,
                               .check_us = backup->check_us,
                               .oldest_ms = INT64_MAX};

    if (pass.is_final) {
        backup->round = FINAL_ROUND;
    } else if (now_us >= backup->next_round_us) {
        backup->round++;
        backup->round_ms = pass.now_ms;
        backup->next_round_us = now_us + interval_ms * 1000;
    }
    backup_task_collect(&backup->uploads);
    pass.round = backup->round;
    pass.copies_tails = pass.is_final && may_copy_tails(backup, deadline_us - now_us);
    back_up_metadata(backup, &pass, now_us);
    backup_logs_pass(backup->logs, &pass);
    start_round_uploads(backup, &pass, pass.is_final ? deadline_us : now_us);
    report_round(backup, &pass, now_us);
    return pass;
}

static bool has_final_round_ended(const struct backup *backup)
{
    const struct backup_task *report = &backup->report.task;

    if (backup->round != FINAL_ROUND)
        return false;
    if (backup_task_is_stuck(&backup->snapshot.task) || backup_task_is_stuck(report))
        return true;
    return backup->report_round == FINAL_ROUND && !report->is_busy && report->failures == 0;
}

/* The check comes last, so that it takes no time from the uploads. Returns whether the backup has finished.
 */
static bool advance_final_round(struct backup *backup, const struct backup_pass *pass)
{
    if (backup->check_us > 0)
        return pass->unchecked == 0;
    if (!has_final_round_ended(backup))
        return false;
    if (pass->oldest_ms != INT64_MAX)
        return true;
    backup->check_us = clock_monotonic_us(&real_clock);
    return false;
}

static void *run_backup_thread(void *arg)
{
    struct backup *backup = arg;

    pthread_setname_np(pthread_self(), "backup");
    pthread_mutex_lock(&backup->lock);
    while (!backup->is_stopping && !backup->has_finished) {
        int64_t deadline_us = backup->deadline_us;
        struct backup_pass pass;

        backup->is_woken = false;
        backup->is_in_pass = true;
        pthread_mutex_unlock(&backup->lock);
        pass = run_backup_pass(backup, deadline_us);
        pthread_mutex_lock(&backup->lock);
        backup->is_in_pass = false;
        backup->last_pass = pass;
        if (pass.oldest_ms >= 0 || pass.now_ms < backup->known_ms)
            backup->known_ms = pass.now_ms;
        snprintf(backup->error, sizeof backup->error, "%s", pass.error == NULL ? "" : pass.error);
        backup->has_finished = advance_final_round(backup, &pass);
        pthread_cond_broadcast(&backup->changed);
        if (!backup->is_woken)
            monotonic_cond_wait_for(&backup->changed, &backup->lock, backup->pass_ms * 1000);
    }
    pthread_mutex_unlock(&backup->lock);
    return NULL;
}

/* ---- lifecycle ---- */

static struct backup *new_backup(const struct backup_settings *settings)
{
    struct backup *backup = calloc(1, sizeof *backup);

    if (backup == NULL)
        return NULL;
    backup->settings = *settings;
    backup->snapshot.task = (struct backup_task){.settings = &backup->settings, .run = snapshot_task_run};
    backup->report.task = (struct backup_task){.settings = &backup->settings, .run = report_task_run};
    backup->uploads = (struct backup_task){.settings = &backup->settings, .run = run_round_uploads};
    backup->timeline = -1;
    backup->report_round = -1;
    backup->saved_ms = -1;
    backup->pass_ms = min_i64(PASS_MS, settings->options->tier_backup_interval_ms / 4);
    backup->last_pass.oldest_ms = -1;
    backup->known_ms = clock_wall_ms(settings->clock);
    pthread_mutex_init(&backup->lock, NULL);
    monotonic_cond_init(&backup->changed);
    return backup;
}

enum pst_status backup_start(const struct backup_settings *settings, struct backup **ret)
{
    struct backup *backup = new_backup(settings);
    const struct metadata_image *image;
    enum pst_status status;

    if (backup == NULL)
        return PST_NOMEM;
    *ret = backup;
    image = metadata_acquire(settings->metadata);
    note_metadata_for_backup(backup, image, NULL);
    metadata_release(image);
    backup->logs = backup_logs_new(&backup->settings);
    status = backup->logs == NULL ? PST_NOMEM : workers_new("backup", OWN_TASK_THREADS, &backup->pool);
    if (status == PST_OK)
        status = metadata_subscribe(settings->metadata, note_metadata_for_backup, backup);
    if (status != PST_OK)
        return status;
    backup->has_thread = thread_start_without_signals(&backup->thread, run_backup_thread, backup);
    return backup->has_thread ? PST_OK : PST_NOMEM;
}

/* The caller holds the lock. */
static void hurry_backup(struct backup *backup, int64_t pass_ms)
{
    backup->pass_ms = pass_ms;
    backup->is_woken = true;
    pthread_cond_broadcast(&backup->changed);
}

void backup_begin_handover(struct backup *backup)
{
    int64_t deadline_us = clock_monotonic_us(&real_clock) + PASS_MS * 1000;

    if (backup == NULL || !backup->has_thread)
        return;
    pthread_mutex_lock(&backup->lock);
    hurry_backup(backup, HANDOVER_PASS_MS);
    while ((backup->is_woken || backup->is_in_pass) && clock_monotonic_us(&real_clock) < deadline_us)
        monotonic_cond_wait(&backup->changed, &backup->lock, deadline_us);
    pthread_mutex_unlock(&backup->lock);
}

/* The caller holds the lock. */
static void log_final_round(const struct backup *backup, int64_t took_ms)
{
    const struct backup_pass *pass = &backup->last_pass;
    const char *reason = "the store has not taken everything within penstock.tier.stop.timeout.ms";
    struct tier_status tier;

    tier_status(backup->settings.tier, &tier);
    if (backup->has_finished && pass->oldest_ms == INT64_MAX && !tier.is_superseded) {
        LOG_INFO("backup.complete", "took_ms=%" PRId64, took_ms);
        return;
    }
    if (pass->unchecked > 0 && pass->oldest_ms == INT64_MAX && !tier.is_superseded) {
        LOG_WARN("backup.unverified",
                 "partitions=%u reason=\"all records were uploaded, but penstock.tier.stop.timeout.ms has "
                 "ended the check "
                 "that the store still has them\" help=\"run penstock bucket verify\"",
                 pass->unchecked);
        return;
    }
    if (backup->error[0] != '\0')
        reason = backup->error;
    else if (tier.error[0] != '\0')
        reason = tier.error;
    LOG_ERROR("backup.incomplete", "partitions=%u reason=\"%s\" help=\"keep the data directory: %s\"",
              pass->incomplete, reason,
              tier.is_superseded ? "the restored broker lacks its last records"
                                 : "the backup continues at the next start");
}

void backup_finish(struct backup *backup)
{
    int64_t began_us = clock_monotonic_us(&real_clock);

    if (backup == NULL || !backup->has_thread)
        return;
    pthread_mutex_lock(&backup->lock);
    backup->deadline_us = began_us + backup->settings.options->tier_stop_timeout_ms * 1000;
    hurry_backup(backup, FINAL_PASS_MS);
    while (!backup->has_finished && clock_monotonic_us(&real_clock) < backup->deadline_us)
        monotonic_cond_wait(&backup->changed, &backup->lock, backup->deadline_us);
    log_final_round(backup, (clock_monotonic_us(&real_clock) - began_us) / 1000);
    pthread_mutex_unlock(&backup->lock);
}

void backup_stop(struct backup *backup)
{
    if (backup == NULL)
        return;
    pthread_mutex_lock(&backup->lock);
    backup->is_stopping = true;
    hurry_backup(backup, FINAL_PASS_MS);
    pthread_mutex_unlock(&backup->lock);
    store_cancel(tier_store(backup->settings.tier));
    if (backup->has_thread)
        pthread_join(backup->thread, NULL);
    workers_free(backup->pool);
    backup_logs_free(backup->logs);
}

void backup_free(struct backup *backup)
{
    if (backup == NULL)
        return;
    backup_task_free(&backup->snapshot.task);
    backup_task_free(&backup->report.task);
    free(backup->report.report.entries);
    pthread_cond_destroy(&backup->changed);
    pthread_mutex_destroy(&backup->lock);
    free(backup);
}

void backup_status(struct backup *backup, struct backup_status *ret)
{
    int64_t now_ms = clock_wall_ms(backup->settings.clock);
    struct backup_pass pass;
    int64_t known_ms;

    pthread_mutex_lock(&backup->lock);
    pass = backup->last_pass;
    known_ms = backup->known_ms;
    memcpy(ret->error, backup->error, sizeof ret->error);
    pthread_mutex_unlock(&backup->lock);
    ret->copied_bytes = pass.copied_bytes;
    if (pass.oldest_ms == INT64_MAX)
        ret->age_ms = now_ms - pass.now_ms < LATE_PASS_MS ? 0 : -1;
    else
        ret->age_ms = pass.oldest_ms < 0 ? -1 : max_i64(now_ms - pass.oldest_ms, 1);
    ret->unknown_ms = ret->age_ms < 0 ? now_ms - known_ms : 0;
}
