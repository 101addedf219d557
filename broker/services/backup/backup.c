/* The last round, at the broker's stop, has these stages (enum final_stage):
 *
 *   NOT_YET    Rounds run as usual, until backup_finish begins UPLOADING.
 *   UPLOADING  The write job repeats its round until nothing is unfinished, and goes to AUDITING.
 *   AUDITING   The job checks that the store has the objects, and goes to DONE. If the backup is not
 *              intact, the job returns to UPLOADING, and does not repeat the check afterwards.
 *   DONE       The job runs no more. */
#include "broker/services/backup/backup.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_table.h"
#include "broker/services/backup/backup_round.h"
#include "broker/services/backup/bucket_repairs.h"
#include "broker/services/backup/old_layout.h"
#include "broker/services/backup/packer.h"
#include "broker/services/backup/sweep.h"
#include "broker/services/tier/tier_catalogs.h"
#include "common/minmax.h"
#include "common/os/completion.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PASS_MS              1000
#define QUICK_PASS_MS        20    /* while the broker hands over, or a round waits for the tier */
#define LATE_PASS_MS         10000 /* after this time without a pass, the age is unknown */
#define RETRY_PAUSE_MS       10000
#define FINAL_PAUSE_MS       200
#define URGENT_GAP_MS        5000  /* between rounds that are brought forward */
#define UNFINISHED_GAP_MS    60000 /* between rounds while segments catch up, or a head is taken over */
#define FULL_LISTING_MS      (6 * 3600000) /* the longest time between sweeps, and between audits */
#define FIRST_ROUND_GRACE_MS 30000
#define FULL_DISK_WAIT_MS    15000 /* a full disk waits this long for the round after a deletion */
#define ROUNDS_PER_AUDIT     100
#define DISK_WAIT_THREADS    4
#define BACKUP_JOB_THREADS   4

enum final_stage { FINAL_NOT_YET, FINAL_UPLOADING, FINAL_AUDITING, FINAL_DONE };

/* Times in microseconds are monotonic, and those in milliseconds are on the wall clock. */
struct backup {
    struct backup_settings settings;
    bool is_on; /* as in struct backup_status */
    struct backup_logs *logs;
    struct workers *pool;
    struct worker_job watch_job; /* never waits for the store */
    struct worker_job write_job;
    struct worker_job sweep_job;
    struct worker_job repair_job;
    struct bucket_repairs repairs;
    struct completion handed_over; /* a pass has run since backup_begin_handover */
    struct completion finished;
    bool is_incomplete; /* set by backup_finish */

    /* control thread */
    int64_t next_producer_id;
    uint64_t features_hash;

    struct bucket_sweeper sweeper; /* sweep_job */

    /* write_job */
    struct backup_writer writer;
    unsigned wishes;   /* those of the tier that are still open */
    bool is_in_round;  /* one has begun, and has not succeeded yet */
    unsigned failures; /* in a row */
    int64_t round_us;  /* when the last round began; 0: never */
    bool has_final_audit;

    _Atomic int64_t changed_offset; /* of the last metadata change that a restore needs */
    _Atomic bool needs_sweep;       /* a round has ended, or has failed, perhaps for lack of space */
    _Atomic bool has_published;
    _Atomic bool is_handing_over;
    _Atomic int final_stage;

    pthread_mutex_t watch_lock; /* keeps an older pass from replacing a newer one; comes before `lock` */
    int64_t held_us;      /* guarded by watch_lock: since when a deletion waits for its round; 0: none does */
    pthread_mutex_t lock; /* guards the rest */
    int64_t saved_offset; /* the bucket has the metadata up to here */
    int64_t saved_ms;     /* and so all changes before this time; -1: unknown */
    size_t saved_logs;
    unsigned gaps; /* as in the writer */
    struct backup_pass last_pass;
    int64_t started_ms;
    int64_t known_ms; /* of the last pass that knew the age, or else of the last round before the start */
    struct backup_status status; /* only its texts */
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

/* Most records of a cluster are heartbeats of the quorum and changes of an ISR, which need no round. */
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

static void note_deletions_for_backup(void *arg, const struct metadata_image *image,
                                      const struct metadata_delta *delta)
{
    struct backup *backup = arg;

    deleted_topics_mark(&backup->writer, image, delta);
}

/* ---- watching ---- */

/* Short intervals in the settings shorten the broker's own pauses too. */
static int64_t shortened_us(const struct backup *backup, int64_t usual_ms)
{
    const struct broker_options *options = backup->settings.options;

    return min_i64(usual_ms, min_i64(options->remote_log_manager_task_interval_ms,
                                     options->tier_backup_interval_ms / 4)) *
           1000;
}

static void hold_internal_history(struct partition *partition, void *is_held)
{
    if (partition->internal)
        partition_hold_history(partition, *(const bool *)is_held);
}

static void watch_backup(struct backup *backup)
{
    struct backup_pass pass = {.oldest_ms = INT64_MAX};
    bool holds_history;

    pthread_mutex_lock(&backup->watch_lock);
    if (backup->is_on)
        pass = backup_logs_pass(backup->logs, backup->final_stage != FINAL_NOT_YET);
    pthread_mutex_lock(&backup->lock);
    if (backup->saved_ms >= 0 && backup->saved_offset >= backup->changed_offset) {
        backup->saved_ms = pass.now_ms;
    } else {
        pass.oldest_ms = min_i64(pass.oldest_ms, backup->saved_ms);
        pass.is_urgent = true;
    }
    backup->last_pass = pass;
    if (pass.oldest_ms >= 0 || pass.now_ms < backup->known_ms)
        backup->known_ms = pass.now_ms;
    /* The next round must still find how a deleted topic's open transactions have ended. If an
     * earlier release has deleted the topic, its last positions are only in the internal topics too. */
    holds_history = backup->saved_offset < backup->writer.deleted_offset;
    pthread_mutex_unlock(&backup->lock);
    if (holds_history || backup->held_us != 0)
        partition_table_each(backup->settings.partition_table, hold_internal_history, &holds_history);
    if (!holds_history || backup->held_us == 0)
        backup->held_us = holds_history ? clock_monotonic_us(&real_clock) : 0;
    else if (clock_monotonic_us(&real_clock) - backup->held_us > shortened_us(backup, FULL_DISK_WAIT_MS))
        deleted_topics_make_room(&backup->settings); /* the store may hang, and then no round fails */
    pthread_mutex_unlock(&backup->watch_lock);
}

static void run_watch_job(struct worker_job *job)
{
    struct backup *backup = CONTAINER_OF(job, struct backup, watch_job);
    bool is_handing_over = backup->is_handing_over;

    watch_backup(backup);
    if (is_handing_over)
        completion_signal(&backup->handed_over);
    workers_submit_after(backup->pool, job, shortened_us(backup, is_handing_over ? QUICK_PASS_MS : PASS_MS));
}

/* ---- repairing ---- */

static void run_repair_job(struct worker_job *job)
{
    struct backup *backup = CONTAINER_OF(job, struct backup, repair_job);

    bucket_repairs_run(&backup->repairs, shortened_us(backup, PASS_MS));
    workers_submit_after(backup->pool, job, shortened_us(backup, PASS_MS));
}

/* ---- sweeping ---- */

/* Returns a small share of the period, but at least one tick of the tier. */
static int64_t share_of_period_us(const struct backup *backup, int64_t most_ms)
{
    const struct broker_options *options = backup->settings.options;

    return max_i64(min_i64(OPTION_NOW(options, tier_delete_delay_ms) / SERIES_PER_PERIOD, most_ms) * 1000,
                   shortened_us(backup, most_ms));
}

static void run_sweep_job(struct worker_job *job)
{
    struct backup *backup = CONTAINER_OF(job, struct backup, sweep_job);
    struct tier *tier = backup->settings.tier;
    struct manifest_index index = {.store = tier_store(tier), .cluster_id = tier_cluster_id(tier)};
    int64_t pause_us = shortened_us(backup, FULL_LISTING_MS);
    struct store_error error;
    enum pst_status status;

    if (tier_may_expire(tier) && !backup->writer.is_reverted && backup->final_stage == FINAL_NOT_YET &&
        atomic_exchange(&backup->needs_sweep, false)) {
        backup->sweeper.has_published = backup->has_published;
        backup->sweeper.period_ms = OPTION_NOW(backup->settings.options, tier_delete_delay_ms);
        status = backup_drop_old_deletions(&backup->settings, &error);
        if (status == PST_OK)
            status = bucket_sweep(&backup->sweeper, &index, &error);
        manifest_index_free(&index);
        if (status != PST_OK)
            backup->needs_sweep = true;
        if (status != PST_OK && status != PST_AGAIN && status != PST_CLOSED)
            LOG_WARN("backup.cleanup.failed", "prefix=%s/ reason=\"%s\"", index.cluster_id, error.text);
        if (status != PST_AGAIN)
            tier_note_outside_work(tier, TIER_SWEEPING, status, &error);
        pause_us = share_of_period_us(
            backup, status == PST_OK ? FULL_LISTING_MS : backup->settings.options->tier_backup_interval_ms);
    }
    workers_submit_after(backup->pool, job, pause_us);
}

/* ---- rounds ---- */

static bool is_round_due(struct backup *backup)
{
    int64_t since_us = clock_monotonic_us(&real_clock) - backup->round_us;
    bool is_urgent;

    pthread_mutex_lock(&backup->lock);
    is_urgent = backup->last_pass.is_urgent || (backup->wishes & TIER_WANTS_MANIFEST) != 0;
    pthread_mutex_unlock(&backup->lock);
    if (backup->round_us == 0 || (is_urgent && since_us >= shortened_us(backup, URGENT_GAP_MS)))
        return true;
    if ((backup->writer.unfinished > 0 ||
         (backup->writer.suspect_ms != 0 && backup->writer.rival[0] == '\0')) &&
        since_us >= shortened_us(backup, UNFINISHED_GAP_MS))
        return true;
    return since_us >= backup_regular_gap_ms(backup->settings.options) * 1000;
}

static enum pst_status survey_for_tier(struct backup *backup)
{
    enum pst_status status;

    backup->wishes &= ~(unsigned)TIER_WANTS_SURVEY;
    status = backup_survey(&backup->writer);
    return status == PST_OK ? backup_refuse_if_reverted(&backup->writer) : status;
}

static enum pst_status audit_if_due(struct backup *backup)
{
    int64_t every_ms =
        min_i64(FULL_LISTING_MS, ROUNDS_PER_AUDIT * backup->settings.options->tier_backup_interval_ms);
    int64_t now_ms = clock_wall_ms(backup->settings.clock);
    enum pst_status status;
    bool is_intact;

    if (llabs(now_ms - backup->writer.audited_ms) < every_ms)
        return PST_OK;
    status = backup_audit(&backup->writer, &is_intact);
    if (status != PST_OK)
        return status;
    if (backup->is_on)
        backup_spot_check(&backup->writer, &is_intact);
    backup->writer.audited_ms = now_ms;
    backup->is_in_round |= !is_intact;
    return PST_OK;
}

static enum pst_status publish_round(struct backup *backup, bool is_final)
{
    const struct bucket_manifest *last = &backup->writer.publisher.last;
    int64_t began_us = clock_monotonic_us(&real_clock);
    enum pst_status status = backup_run_round(&backup->writer, is_final);

    if (status != PST_OK && status != PST_AGAIN && status != PST_INVALID)
        backup->needs_sweep = true;
    if (status != PST_OK)
        return status;
    backup->has_published = true;
    backup->is_in_round = backup->writer.has_postponed;
    backup->round_us = began_us;
    backup->wishes &= ~(unsigned)TIER_WANTS_MANIFEST;
    pthread_mutex_lock(&backup->lock);
    backup->saved_offset = last->metadata_offset;
    backup->saved_ms = last->name.time_ms;
    backup->saved_logs = last->log_count;
    backup->status.round_ms = last->name.time_ms;
    if (backup->writer.unfinished == 0) /* a large first backup takes several rounds */
        backup->status.whole_ms = last->name.time_ms;
    backup->status.round_bytes = bucket_manifest_bytes(last);
    backup->gaps = backup->writer.gaps;
    pthread_mutex_unlock(&backup->lock);
    watch_backup(backup);
    backup->needs_sweep = true;
    return is_final ? PST_OK : survey_for_tier(backup);
}

static enum pst_status write_what_is_due(struct backup *backup, bool is_final)
{
    enum pst_status status = PST_OK;

    publisher_retry_note(&backup->writer.publisher);
    if (atomic_exchange(&backup->repairs.has_repaired, false)) /* the last round may have left that log out */
        backup->wishes |= TIER_WANTS_MANIFEST;
    backup->wishes |= tier_take_wishes(backup->settings.tier);
    if (!backup->is_in_round && !tier_is_rehearsal(backup->settings.tier) &&
        (is_final || is_round_due(backup))) {
        backup->is_in_round = true;
        if (!metadata_is_standalone(backup->settings.metadata))
            backup->wishes |= TIER_WANTS_SURVEY;
    }
    if (!backup->writer.is_loaded || backup->failures > 0 || (backup->wishes & TIER_WANTS_SURVEY) != 0)
        status = survey_for_tier(backup);
    if (status != PST_OK || tier_is_rehearsal(backup->settings.tier))
        return status;
    if (!is_final)
        status = audit_if_due(backup);
    return status == PST_OK && backup->is_in_round ? publish_round(backup, is_final) : status;
}

/* The audit comes last, so that it takes no time from the uploads. */
static enum pst_status advance_final_stage(struct backup *backup)
{
    enum pst_status status = PST_OK;
    bool is_intact = true;

    if (backup->final_stage == FINAL_UPLOADING)
        status = write_what_is_due(backup, true);
    if (status != PST_OK || backup->writer.unfinished > 0)
        return status;
    backup->final_stage = FINAL_AUDITING;
    if (!backup->has_final_audit)
        status = backup_audit(&backup->writer, &is_intact);
    if (status != PST_OK)
        return status;
    backup->has_final_audit = true;
    backup->final_stage = is_intact ? FINAL_DONE : FINAL_UPLOADING;
    return PST_OK;
}

static void report_writing(struct backup *backup, enum pst_status status)
{
    const struct backup_writer *writer = &backup->writer;
    const char *kept = writer->kept[0] != '\0' ? writer->kept : writer->abandoned;
    char error[TIER_ERROR_BYTES];

    backup->failures = status == PST_OK ? 0 : backup->failures + 1;
    tier_note_outside_work(backup->settings.tier, TIER_PUBLISHING, status, &writer->error);
    memcpy(error, writer->problem, sizeof error);
    if (status != PST_OK)
        snprintf(error, sizeof error, "%s; %s", writer->error.text, writer->error.advice);
    if (backup->is_on && error[0] != '\0' && strcmp(error, backup->status.error) != 0)
        LOG_WARN("backup.failed", "reason=\"%s\"", error);
    if (kept[0] != '\0' && strcmp(kept, backup->status.kept) != 0)
        LOG_WARN("backup.kept", "reason=\"%s\"", kept);
    pthread_mutex_lock(&backup->lock);
    memcpy(backup->status.error, error, sizeof error);
    memcpy(backup->status.rival, writer->is_reverted ? error : writer->rival, sizeof writer->rival);
    memcpy(backup->status.unreadable, writer->unreadable, sizeof writer->unreadable);
    memcpy(backup->status.kept, kept, sizeof writer->kept);
    pthread_mutex_unlock(&backup->lock);
}

static void run_write_job(struct worker_job *job)
{
    struct backup *backup = CONTAINER_OF(job, struct backup, write_job);
    bool is_final = backup->final_stage != FINAL_NOT_YET;
    enum pst_status status;
    int64_t pause_ms;

    if (backup->final_stage == FINAL_DONE)
        return;
    tier_lower_priority();
    status = is_final ? advance_final_stage(backup) : write_what_is_due(backup, false);
    if (status != PST_AGAIN && status != PST_CLOSED)
        report_writing(backup, status);
    if (is_final && (backup->final_stage == FINAL_DONE || status == PST_DENIED || status == PST_INVALID))
        completion_signal(&backup->finished);
    pause_ms =
        is_final ? FINAL_PAUSE_MS : clamp_i64((int64_t)backup->failures * PASS_MS, PASS_MS, RETRY_PAUSE_MS);
    if (backup->failures == 0 && (status == PST_AGAIN || backup->writer.has_postponed))
        pause_ms = QUICK_PASS_MS;
    workers_submit_after(backup->pool, job, shortened_us(backup, pause_ms));
}

/* ---- lifecycle ---- */

static struct backup *new_backup(const struct backup_settings *settings)
{
    struct backup *backup = calloc(1, sizeof *backup);
    struct bucket_note note;

    if (backup == NULL)
        return NULL;
    backup->settings = *settings;
    backup->is_on = settings->options->tier_backup && !tier_is_rehearsal(settings->tier);
    backup->watch_job = (struct worker_job){.run = run_watch_job, .ordering_key = 1};
    backup->write_job = (struct worker_job){.run = run_write_job, .ordering_key = 2};
    backup->sweep_job = (struct worker_job){.run = run_sweep_job, .ordering_key = 3};
    backup->repair_job = (struct worker_job){.run = run_repair_job, .ordering_key = 4};
    backup->repairs.settings = &backup->settings;
    completion_init(&backup->repairs.stopping);
    backup->logs = backup_logs_new(&backup->settings);
    backup_writer_init(&backup->writer, &backup->settings, backup->logs);
    backup->sweeper =
        (struct bucket_sweeper){&real_clock, backup->writer.publisher.run, .dir = settings->dir};
    backup->saved_ms = -1;
    backup->last_pass.oldest_ms = -1;
    backup->known_ms = backup->started_ms = clock_wall_ms(settings->clock);
    if (bucket_note_load(settings->dir, &note) == PST_OK && note.checked.id.run != 0)
        backup->known_ms = min_i64(backup->known_ms, note.checked.time_ms);
    completion_init(&backup->handed_over);
    completion_init(&backup->finished);
    pthread_mutex_init(&backup->watch_lock, NULL);
    pthread_mutex_init(&backup->lock, NULL);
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
    status = backup->logs == NULL ? PST_NOMEM
                                  : metadata_subscribe(settings->metadata, note_metadata_for_backup, backup);
    if (deleted_topics_are_unsaved(settings) && backup->is_on)
        backup->writer.deleted_offset = backup->changed_offset;
    if (status == PST_OK && backup->is_on && settings->logs != NULL)
        status = metadata_subscribe_early(settings->metadata, note_deletions_for_backup, backup);
    if (status == PST_OK)
        status = workers_new("backup-sync", DISK_WAIT_THREADS, &backup->writer.disk_waiters);
    if (status == PST_OK && backup->is_on)
        status = workers_new("copier", PACK_UPLOADS_MAX, &backup->writer.uploaders);
    if (status == PST_OK)
        status = workers_new("backup", BACKUP_JOB_THREADS, &backup->pool);
    if (status != PST_OK)
        return status;
    workers_submit(backup->pool, &backup->watch_job);
    workers_submit(backup->pool, &backup->write_job);
    workers_submit(backup->pool, &backup->sweep_job);
    workers_submit(backup->pool, &backup->repair_job);
    return PST_OK;
}

void backup_begin_handover(struct backup *backup)
{
    if (backup == NULL || backup->pool == NULL || !backup->is_on)
        return;
    backup->is_handing_over = true;
    (void)workers_submit_unless_queued(backup->pool, &backup->watch_job);
    (void)completion_wait_for(&backup->handed_over, PASS_MS * 1000);
}

/* The caller holds the lock. */
static void report_final_round(struct backup *backup, bool has_finished, int64_t took_ms)
{
    const char *reason = "the store has not taken everything within penstock.tier.stop.timeout.ms";
    bool is_uploaded = backup->last_pass.oldest_ms == INT64_MAX && backup->final_stage != FINAL_UPLOADING;

    if (backup->status.error[0] != '\0')
        reason = backup->status.error;
    backup->is_incomplete = !is_uploaded || (has_finished && backup->status.error[0] != '\0');
    if (!backup->is_incomplete && has_finished)
        LOG_INFO("backup.complete", "took_ms=%" PRId64, took_ms);
    else if (!backup->is_incomplete)
        LOG_WARN("backup.unverified",
                 "partitions=%zu reason=\"all records were uploaded, but penstock.tier.stop.timeout.ms has "
                 "ended the check that the store still has them\" help=\"run penstock bucket verify\"",
                 backup->saved_logs);
    else
        LOG_ERROR("backup.incomplete",
                  "partitions=%u reason=\"%s\" help=\"keep the data directory: the backup continues at the "
                  "next start\"",
                  backup->last_pass.incomplete + backup->gaps, reason);
}

void backup_finish(struct backup *backup)
{
    int64_t began_us = clock_monotonic_us(&real_clock);
    bool has_finished;

    if (backup == NULL || backup->pool == NULL || !backup->is_on)
        return;
    backup->repairs.stop = true;
    completion_signal(&backup->repairs.stopping);
    backup->final_stage = FINAL_UPLOADING;
    (void)workers_submit_unless_queued(backup->pool, &backup->watch_job);
    (void)workers_submit_unless_queued(backup->pool, &backup->write_job);
    has_finished =
        completion_wait_for(&backup->finished, backup->settings.options->tier_stop_timeout_ms * 1000);
    pthread_mutex_lock(&backup->lock);
    report_final_round(backup, has_finished, (clock_monotonic_us(&real_clock) - began_us) / 1000);
    pthread_mutex_unlock(&backup->lock);
}

bool backup_is_incomplete(const struct backup *backup)
{
    return backup->is_incomplete;
}

void backup_stop(struct backup *backup)
{
    if (backup == NULL)
        return;
    backup->repairs.stop = true;
    completion_signal(&backup->repairs.stopping);
    store_cancel(tier_store(backup->settings.tier));
    workers_close(backup->pool);
    workers_close(backup->writer.uploaders);
    workers_close(backup->writer.disk_waiters);
    backup_logs_free(backup->logs);
}

void backup_free(struct backup *backup)
{
    if (backup == NULL)
        return;
    workers_free(backup->pool);
    workers_free(backup->writer.uploaders);
    workers_free(backup->writer.disk_waiters);
    bucket_repairs_free(&backup->repairs);
    backup_writer_free(&backup->writer);
    pthread_mutex_destroy(&backup->watch_lock);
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
    *ret = backup->status;
    pthread_mutex_unlock(&backup->lock);
    ret->is_on = backup->is_on;
    if (backup->writer.is_reverted) /* the bucket's head is not of this broker's data */
        ret->age_ms = -1;
    else if (pass.oldest_ms == INT64_MAX)
        ret->age_ms = now_ms - pass.now_ms < LATE_PASS_MS ? 0 : -1;
    else
        ret->age_ms = pass.oldest_ms < 0 ? -1 : max_i64(now_ms - pass.oldest_ms, 1);
    /* After a long stop, the first round gets a moment before the time of the stop counts. */
    ret->unknown_ms =
        ret->age_ms < 0 && now_ms - backup->started_ms > FIRST_ROUND_GRACE_MS ? now_ms - known_ms : 0;
}
