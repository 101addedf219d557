/* Takes the state that a round publishes. On a single node, that is the state of one moment. */
#include "broker/services/backup/backup_round.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_end.h"
#include "broker/core/partition/partition_table.h"
#include "common/array.h"
#include "common/minmax.h"

#include <stdlib.h>

#define CUT_ATTEMPTS_MAX     16
#define PACKED_BACKLOG_BYTES (64 << 20)

void backup_release_cut(struct backup_round *round)
{
    for (size_t i = 0; i < round->count; i++) {
        log_capture_free(&round->logs[i].capture);
        free(round->logs[i].catalog.objects);
        partition_unref(round->logs[i].partition);
    }
    free(round->logs);
    metadata_release(round->image);
    packer_free(&round->packer);
    bucket_manifest_free(&round->manifest);
    *round = (struct backup_round){round->writer, round->settings, round->is_final, .packer = round->packer};
}

static void collect_round_log(struct partition *partition, void *arg)
{
    struct backup_round *round = arg;

    if (!bucket_manifest_has_topic(&round->manifest, &partition->topic_id))
        return;
    if (ARRAY_RESERVE(round->logs, round->capacity, round->count + 1))
        round->logs[round->count++] =
            (struct round_log){.partition = partition_ref(partition),
                               .earlier = bucket_manifest_find(&round->writer->publisher.last,
                                                               &partition->topic_id, partition->index)};
    else
        round->lacks_memory = true;
}

/* ---- before the cut ---- */

/* Packing a long backlog would upload it twice, and hold up all other logs. */
static bool awaits_segment_uploads(const struct round_log *log, const struct log_config *config)
{
    int64_t saved_end = log->earlier != NULL && log->earlier->has_copy ? log->earlier->copy.end_offset : 0;
    struct log_backlog backlog =
        partition_upload_backlog(log->partition, max_i64(log->copied_from, saved_end));

    return backlog.closed_bytes > max_i64(2 * (int64_t)config->segment_bytes, PACKED_BACKLOG_BYTES) &&
           log->summary.offsets.last_stable >= backlog.active_offset;
}

static bool is_copied_by_peer(const struct backup_round *round, const struct round_log *log)
{
    const struct manifest_log key = {.topic_id = log->partition->topic_id,
                                     .partition = log->partition->index};
    const struct peer_manifest *peer;
    const struct manifest_log *best = peer_manifests_best(&round->writer->peers, &key, true, &peer);

    return best != NULL && best->leader_epoch > log->duty.led_epoch &&
           best->copy.end_offset >= log->summary.offsets.high_watermark;
}

static enum log_plan plan_round_log(const struct backup_round *round, struct round_log *log,
                                    const struct log_config *config)
{
    if (!log->duty.is_responsible)
        return PLAN_OBJECTS;
    if (!log->duty.is_leading && !round->is_final)
        return PLAN_UNFINISHED;
    if (!log->duty.is_leading && is_copied_by_peer(round, log))
        return PLAN_AT_PEER;
    if (!partition_uploads_segments(log->partition, config))
        return PLAN_CAPTURED;
    log->copied_from = log->catalog.uploaded_end;
    return log->duty.is_leading && awaits_segment_uploads(log, config) ? PLAN_UNFINISHED : PLAN_CAPTURED;
}

/* An object tells how its transactions ended, so one that is finished after the cut would know too much. */
static enum pst_status prepare_round_log(const struct backup_round *round, struct round_log *log)
{
    struct partition *partition = log->partition;
    struct partition_end end;
    struct log_config config;
    enum pst_status status;

    log->is_short = partition_end_of(partition, &end) && end.is_short;
    status = partition_is_stalled(partition) ? PST_IO : tier_view_catalog(partition, &log->catalog);
    log->duty = backup_logs_take_duty(round->writer->logs, partition);
    if (status == PST_OK && partition_log_config(partition, &config) &&
        partition_summarize_log(partition, &log->summary) && partition_end_of(partition, &end) &&
        !end.is_short)
        log->plan = plan_round_log(round, log, &config);
    return status == PST_IO ? PST_OK : status;
}

/* ---- after the cut ---- */

static bool is_copy_current(const struct backup_round *round, const struct round_log *log, int64_t end_offset)
{
    const struct manifest_log *earlier = log->earlier;

    if (earlier == NULL || !earlier->has_copy || earlier->leader_epoch != log->duty.led_epoch ||
        earlier->copied_from != log->copied_from)
        return false;
    for (size_t i = 0; i < earlier->copy.part_count; i++)
        if (!packer_may_reuse(&round->packer, &earlier->copy.parts[i]))
            return false;
    return earlier->local_bytes == log->summary.size_bytes && earlier->copy.end_offset == end_offset &&
           earlier->copy.start_offset == log->summary.offsets.start;
}

/* Returns false if retention, DeleteRecords or compaction has removed records that the log may have had at
 * the cut. */
static bool capture_round_log(struct backup_round *round, struct round_log *log, uint64_t cut)
{
    struct log_offsets *offsets = &log->summary.offsets;
    int64_t end_offset = partition_end_at_cut(log->partition, cut);
    enum pst_status status;

    if (is_copy_current(round, log, end_offset)) {
        log->plan = PLAN_UNCHANGED;
        return true;
    }
    status = partition_capture(log->partition, log->copied_from, cut, &log->capture);
    round->lacks_memory |= status == PST_NOMEM;
    if (status != PST_OK) {
        log->plan = status == PST_AGAIN ? PLAN_UNFINISHED : PLAN_UNUSABLE;
        return status != PST_AGAIN;
    }
    offsets->high_watermark = log->capture.offsets.high_watermark;
    return log->capture.offsets.start == offsets->start;
}

static bool is_image_current(const struct backup_round *round)
{
    const struct metadata_image *image = metadata_acquire(round->settings->metadata);
    bool is_current = metadata_image_offset(image) == metadata_image_offset(round->image);

    metadata_release(image);
    return is_current;
}

struct log_census {
    const struct bucket_manifest *manifest;
    size_t count;
};

static void count_round_log(struct partition *partition, void *arg)
{
    struct log_census *census = arg;

    census->count += bucket_manifest_has_topic(census->manifest, &partition->topic_id);
}

/* A new partition is in the metadata before its log is open. */
static bool has_all_logs(const struct backup_round *round)
{
    struct log_census census = {&round->manifest, 0};

    partition_table_each(round->settings->partition_table, count_round_log, &census);
    return census.count == round->count;
}

static enum pst_status attempt_cut(struct backup_round *round, bool is_exact)
{
    struct backup_writer *writer = round->writer;
    struct bucket_manifest *manifest = &round->manifest;
    enum pst_status status = PST_OK;
    uint64_t cut = LOG_NO_CUT;

    round->image = metadata_acquire(round->settings->metadata);
    if (!backup_describe_broker(round->settings, round->image, manifest) ||
        !packer_plan(&round->packer, &writer->publisher.last, manifest, &writer->lost_packs))
        return PST_NOMEM;
    partition_table_each(round->settings->partition_table, collect_round_log, round);
    backup_await_disks(round,
                       PLAN_UNUSABLE); /* all of them; a disk that hangs is known as stalled afterwards */
    if (manifest->header.has_backup)
        (void)backup_logs_pass(writer->logs, round->is_final);
    for (size_t i = 0; i < round->count; i++) { /* all catalogs that are not ready begin their work */
        enum pst_status prepared = prepare_round_log(round, &round->logs[i]);

        status = status == PST_OK ? prepared : status;
    }
    if (is_exact)
        cut = log_begin_cut();
    manifest->is_one_moment = is_exact && is_image_current(round) && has_all_logs(round);
    for (size_t i = 0; i < round->count && status == PST_OK && manifest->is_one_moment == is_exact; i++)
        if (round->logs[i].plan == PLAN_CAPTURED && !capture_round_log(round, &round->logs[i], cut))
            manifest->is_one_moment = false;
    return round->lacks_memory ? PST_NOMEM : status;
}

/* Nothing is held back for a cut. One that was disturbed is repeated, which takes no request and no sync. */
enum pst_status backup_cut(struct backup_round *round)
{
    bool is_exact =
        round->settings->options->tier_backup && metadata_is_standalone(round->settings->metadata);

    for (unsigned i = 0; is_exact && i < CUT_ATTEMPTS_MAX; i++) {
        enum pst_status status = attempt_cut(round, true);

        if (status != PST_OK || round->manifest.is_one_moment)
            return status;
        backup_release_cut(round);
    }
    return attempt_cut(round, false);
}
