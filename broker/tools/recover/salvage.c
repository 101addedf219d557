#include "broker/tools/recover/salvage.h"

#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/lost_end.h"
#include "broker/tools/recover/lost_markers.h"
#include "common/array.h"
#include "common/minmax.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define SALVAGE_READ_BYTES (1u << 20)

static const _Atomic bool never_stops;

struct salvaging {
    const struct salvage *wanted;
    struct log *log;
    struct log *backup;  /* may be NULL */
    int64_t kept_offset; /* of the last segment whose damaged file was kept */

    /* the result of read_intact */
    uint8_t *bytes;
    size_t capacity;
    size_t length;
    struct record_batch_info first;
    int64_t end_offset;
};

static void report_salvage(const struct salvaging *run, enum salvage_kind kind, struct log_gap gap,
                           bool is_done)
{
    run->wanted->report(run->wanted->arg,
                        &(struct salvage_finding){.kind = kind, .gap = gap, .is_done = is_done});
}

/* ---- reading ---- */

static void keep_intact_batches(struct salvaging *run, size_t size_bytes, int64_t end_offset)
{
    struct record_batch_info batch;

    while (record_batch_read_header(run->bytes + run->length, size_bytes - run->length, &batch) == PST_OK &&
           batch.size_bytes <= size_bytes - run->length && batch.last_offset >= run->end_offset &&
           batch.last_offset < end_offset &&
           record_batch_crc_matches(run->bytes + run->length, batch.size_bytes)) {
        if (run->length == 0)
            run->first = batch;
        run->length += batch.size_bytes;
        run->end_offset = batch.last_offset + 1;
    }
}

/* Reads intact batches, from the one with `offset` on. Returns PST_NOT_FOUND if the log has none there. Any
 * other error must end the run, because it does not prove that the records are lost. */
static enum pst_status read_intact(struct salvaging *run, struct log *log, int64_t offset, int64_t end_offset,
                                   uint32_t length_max)
{
    struct log_slice slice = {0};
    enum pst_status status;

    run->length = 0;
    run->end_offset = offset;
    if (offset < log->start_offset || offset >= min_i64(end_offset, log->end_offset))
        return PST_NOT_FOUND;
    status = segment_ready(log->segments[log_segment_index(log, offset)]);
    if (status != PST_OK)
        return status;
    while ((status = log_read(log, offset, log->end_offset, length_max, true, &slice)) == PST_AGAIN)
        log_read_warm(log, offset, log->end_offset);
    if (status == PST_OK && slice.length_bytes > 0) {
        ssize_t got = ARRAY_RESERVE(run->bytes, run->capacity, slice.length_bytes)
                          ? pread(slice.fd, run->bytes, slice.length_bytes, slice.position_bytes)
                          : -1;

        if (got < 0 && errno != EIO)
            status = PST_NOMEM;
        else if (got > 0)
            keep_intact_batches(run, (size_t)got, end_offset);
    }
    segment_unref(slice.segment);
    if (slice.segment != NULL && slice.segment->sealed && log == run->backup)
        segment_close_files(slice.segment); /* it may have thousands */
    return status == PST_CORRUPT || (status == PST_OK && run->length == 0) ? PST_NOT_FOUND : status;
}

/* Whether the logs have different batches at `offset`. A log that has lost records may have used their
 * offsets again, even in the same leader epoch. Compaction changes a batch's record count or sets its delete
 * horizon, but keeps its producer and its leader epoch. */
static bool differ_at(struct salvaging *run, int64_t offset)
{
    const struct record_batch_info *theirs = &run->first;
    struct record_batch_info ours;

    if (read_intact(run, run->log, offset, INT64_MAX, 1) != PST_OK || run->first.base_offset > offset)
        return false;
    ours = run->first;
    if (read_intact(run, run->backup, offset, INT64_MAX, 1) != PST_OK || theirs->base_offset > offset)
        return false;
    if (log_is_repair_marker(&ours) || log_is_repair_marker(theirs))
        return false;
    if (ours.last_offset_delta != theirs->last_offset_delta || ours.leader_epoch != theirs->leader_epoch ||
        ours.producer_id != theirs->producer_id)
        return true;
    return ours.crc != theirs->crc && ours.record_count == theirs->record_count &&
           ((ours.attributes ^ theirs->attributes) & RECORD_BATCH_DELETE_HORIZON) == 0;
}

/* Finds the offset up to which the backup can fill a part of a gap. Records of a transaction would pass for
 * committed ones if its abort marker were left out. */
static enum pst_status find_decided_end(struct log *backup, int64_t *offset)
{
    enum pst_status status = PST_OK;
    int64_t before = INT64_MAX;

    *offset = min_i64(*offset, log_offsets(backup).last_stable);
    while (status == PST_OK && *offset<before && * offset> backup->start_offset) {
        struct txn_index_found found = {0};

        before = *offset;
        status = log_find_aborted(backup, before - 1, before, &found);
        for (unsigned i = 0; i < found.count; i++)
            if (found.txns[i].last_offset >= before)
                *offset = min_i64(*offset, found.txns[i].first_offset);
        free(found.txns);
    }
    if (status != PST_CORRUPT)
        return status;
    *offset = backup->start_offset; /* the backup has lost an index of aborted transactions */
    return PST_OK;
}

/* ---- one damaged range ---- */

struct fill_plan {
    struct log_gap copied; /* from the backup */
    bool is_whole;         /* the other offsets of the gap had no records */
    bool replaces_markers; /* in those other offsets */
    bool is_index_lost;    /* as in struct marker_loss */
    bool rebuilds_index;   /* of aborted transactions */
};

/* Adds batches from gap->first on, and lowers gap->end to the offset that they reach. */
static enum pst_status copy_from_backup(struct salvaging *run, struct log_repair *repair, struct log_gap *gap)
{
    enum pst_status status = PST_OK;
    int64_t offset = gap->first;
    /* The batch after the gap may have to show that compaction has removed the last offsets. */
    int64_t limit = gap->end == log_repair_missing(repair).end ? INT64_MAX : gap->end;

    if (offset > log_repair_missing(repair).first)
        log_repair_skip(repair, offset);
    while (status == PST_OK && offset < gap->end) {
        status = read_intact(run, run->backup, offset, limit, SALVAGE_READ_BYTES);
        if (status == PST_OK)
            status = log_repair_add(repair, run->bytes, run->length);
        offset = log_repair_missing(repair).first;
    }
    gap->end = offset;
    return status == PST_NOT_FOUND || status == PST_CORRUPT ? PST_OK : status;
}

/* Returns PST_NOT_FOUND unless the damage is one batch, and the backup has one with its CRC and size. */
static enum pst_status find_twin(struct salvaging *run, const struct segment *segment,
                                 const struct log_bad_range *range, struct log_gap *ret)
{
    struct record_batch_info damaged;
    enum pst_status status;

    if (segment_read_header(segment, range->from, range->to, true, &damaged) != PST_OK ||
        damaged.size_bytes != range->to - range->from)
        return PST_NOT_FOUND;
    status = read_intact(run, run->backup, damaged.base_offset, range->gap.end, 1);
    if (status != PST_OK)
        return status;
    *ret = (struct log_gap){.first = run->first.base_offset, .end = run->end_offset};
    return run->first.crc == damaged.crc && run->length == damaged.size_bytes ? PST_OK : PST_NOT_FOUND;
}

/* Decides what the backup can supply, without writing. */
static enum pst_status plan_fill(struct salvaging *run, struct log_repair *survey,
                                 const struct segment *segment, const struct log_bad_range *range,
                                 struct fill_plan *ret)
{
    struct log_gap gap = log_repair_missing(survey);
    struct log_gap copied = gap;
    bool is_guessed = segment->size_bytes == UNKNOWN_SEGMENT_BYTES; /* new records may follow it too early */
    bool is_compacted = gap.first < run->log->cleaned_offset;
    enum pst_status status;

    *ret = (struct fill_plan){.copied = {.first = gap.first, .end = gap.first},
                              .is_whole = gap.first == gap.end};
    if (run->backup == NULL || ret->is_whole || run->backup->start_offset >= gap.end)
        return PST_OK;
    /* At the start of the log, only the next batch can vouch for the backup. */
    if (differ_at(run, gap.first > run->log->start_offset || is_guessed ? gap.first - 1 : gap.end)) {
        report_salvage(run, SALVAGE_DIVERGED, gap, false);
        return PST_OK;
    }
    copied.first = max_i64(gap.first, run->backup->start_offset);
    status = copy_from_backup(run, survey, &copied);
    if (status != PST_OK || copied.first == copied.end)
        return status;
    if (copied.first == gap.first && copied.end == gap.end) {
        ret->is_whole =
            log_repair_fits(survey, is_compacted || (run->log->config.compact && segment->end.offset > 0));
        is_compacted |= run->log->config.compact;
    }
    if (!ret->is_whole && is_compacted) {
        status = find_twin(run, segment, range, &copied);
        ret->is_whole = status == PST_OK;
        if (status == PST_NOT_FOUND) {
            report_salvage(run, SALVAGE_OUTDATED, gap, false);
            return PST_OK;
        }
    } else if (copied.end < gap.end) {
        status = find_decided_end(run->backup, &copied.end);
    }
    if (copied.first < copied.end)
        ret->copied = copied;
    return status;
}

static enum pst_status keep_damaged_file(struct salvaging *run, const struct segment *segment)
{
    const struct file_ops *files = run->log->env.files;
    enum pst_status status;
    char *path;

    if (run->kept_offset == segment->base_offset)
        return PST_OK;
    path = segment_kept_path(run->log->path, segment->base_offset);
    if (path == NULL)
        return PST_NOMEM;
    if (files->link(segment->path, path) == 0)
        status = file_sync_dir(files, run->log->path);
    else
        status = errno == ENOENT ? PST_OK : pst_status_of_errno(errno);
    free(path);
    run->kept_offset = segment->base_offset;
    return status;
}

/* Rolls the segment if it is the active one, and waits for its seal. */
static enum pst_status open_sealed(struct log *log, int64_t base_offset, struct log_repair **ret)
{
    for (;;) {
        enum pst_status status = log_repair_open(log, base_offset, &never_stops, ret);

        if (status == PST_OK)
            status = log_repair_prepare(log, *ret);
        if (status != PST_AGAIN)
            return status;
        log_repair_free(*ret);
        *ret = NULL;
        workers_drain(log->env.workers);
        workers_drain(log->env.syncers);
        if (log->unsealed_from <= base_offset)
            return log_is_offline(log) ? PST_OFFLINE : PST_NOSPACE;
    }
}

/* Gives up the missing offsets below end_offset, apart from the markers that they need. */
static enum pst_status give_up_offsets(struct salvaging *run, struct log_repair *repair,
                                       const struct log_bad_range *range, const struct fill_plan *plan,
                                       int64_t end_offset)
{
    struct marker_loss loss = {.log = run->log,
                               .range = *range,
                               .is_index_lost = plan->is_index_lost,
                               .backup = run->backup,
                               .copied = plan->copied,
                               .lost = {.first = log_repair_missing(repair).first, .end = end_offset}};
    struct lost_markers markers = {0};
    enum pst_status status = PST_OK;

    if (plan->replaces_markers && loss.lost.first < end_offset)
        status = lost_markers_find(&loss, &markers);
    for (size_t i = 0; i < markers.count && status == PST_OK; i++) {
        const struct lost_marker *lost = &markers.at[i];
        struct salvage_finding finding = {.kind = SALVAGE_ABORTED,
                                          .gap = {.first = lost->first_offset, .end = loss.lost.first},
                                          .producer_id = lost->marker.producer_id};

        if (lost->is_outcome_unknown) /* before the repair is durable, because a second run would not know */
            run->wanted->report(run->wanted->arg, &finding);
        status = log_repair_add_marker(repair, lost->offset, &lost->marker);
    }
    free(markers.at);
    log_repair_skip(repair, end_offset);
    return status;
}

/* `surveyed` is the segment from before the repairs of earlier ranges, which may have moved this one. */
static enum pst_status rewrite_range(struct salvaging *run, const struct segment *surveyed,
                                     struct log_bad_range range, const struct fill_plan *plan)
{
    struct log *log = run->log;
    int64_t moved_bytes =
        log->segments[log_segment_index(log, surveyed->base_offset)]->size_bytes - surveyed->size_bytes;
    struct log_gap copied = plan->copied;
    struct log_repair *repair = NULL;
    enum pst_status status = open_sealed(log, surveyed->base_offset, &repair);

    range.from += moved_bytes;
    range.to += moved_bytes;
    if (status == PST_OK) {
        log_repair_select(repair, &range);
        if (plan->rebuilds_index)
            log_repair_rebuild_txns(repair);
        if (copied.first > log_repair_missing(repair).first)
            status = give_up_offsets(run, repair, &range, plan, copied.first);
    }
    if (status == PST_OK)
        status = copy_from_backup(run, repair, &copied);
    if (status == PST_OK && copied.end != plan->copied.end) /* the backup has changed */
        status = PST_IO;
    if (status == PST_OK)
        status = give_up_offsets(run, repair, &range, plan, range.gap.end);
    if (status == PST_OK)
        status = log_repair_finish(repair);
    if (status == PST_OK &&
        (range.from < range.to || range.gap.first == range.gap.end)) /* a gap has no bytes to keep */
        status = keep_damaged_file(run, surveyed);
    if (status == PST_OK)
        status = log_repair_commit(log, repair);
    log_repair_free(repair);
    return status;
}

static void report_fill(const struct salvaging *run, struct log_gap gap, const struct fill_plan *plan,
                        bool is_done)
{
    struct log_gap copied = plan->is_whole ? gap : plan->copied;

    if (gap.first == gap.end)
        report_salvage(run, SALVAGE_HARMLESS, gap, is_done);
    if (gap.first < copied.first)
        report_salvage(run, SALVAGE_LOST, (struct log_gap){.first = gap.first, .end = copied.first}, is_done);
    if (copied.first < copied.end)
        report_salvage(run, SALVAGE_IN_BACKUP, copied, is_done);
    if (copied.end < gap.end)
        report_salvage(run, SALVAGE_LOST, (struct log_gap){.first = copied.end, .end = gap.end}, is_done);
}

static enum pst_status salvage_segment(struct salvaging *run, const struct segment *segment)
{
    struct log_bad_range *ranges = NULL;
    struct log_repair *survey = NULL;
    int64_t left_offset = -1; /* where damage stays */
    /* An interrupted run may have given up offsets already. */
    bool has_loss = run->wanted->accepts_loss && segment_has_kept_file(run->log->path, segment);
    bool is_index_lost;
    size_t count = 0;
    enum pst_status status = log_repair_open(run->log, segment->base_offset, &never_stops, &survey);

    if (status == PST_OK)
        status = log_repair_survey(survey, &ranges, &count);
    is_index_lost = count > 0 && segment_lacks_aborts(run->log, segment);
    for (size_t i = 0; i < count && status == PST_OK; i++) {
        struct fill_plan plan;
        struct log_gap gap;
        bool rewrites;

        log_repair_select(survey, &ranges[i]);
        gap = log_repair_missing(survey);
        status = plan_fill(run, survey, segment, &ranges[i], &plan);
        rewrites = run->wanted->execute && (plan.is_whole || run->wanted->accepts_loss);
        has_loss |= rewrites && !plan.is_whole;
        plan.replaces_markers = !plan.is_whole;
        plan.is_index_lost = is_index_lost;
        plan.rebuilds_index = is_index_lost && has_loss && i + 1 == count; /* that needs intact batches */
        if (status == PST_OK && rewrites)
            status = rewrite_range(run, segment, ranges[i], &plan);
        if (status == PST_OK)
            report_fill(run, gap, &plan, rewrites);
        if (!rewrites && gap.first < gap.end)
            left_offset = gap.first;
    }
    if (left_offset >= 0) /* so that health shows it from the start */
        log_report_damage(run->log, left_offset, true);
    free(ranges);
    log_repair_free(survey);
    return status;
}

/* ---- the gaps that a start has left after a lost end (lost_end.h) ---- */

/* Finds the first gap from `offset` on in the segment. Damage ends the search. */
static bool find_marked_gap(struct segment *segment, int64_t offset, struct log_bad_range *ret)
{
    int64_t next_offset = segment->base_offset;
    struct record_batch_info batch;

    for (int64_t at = 0; segment_read_header(segment, at, segment->size_bytes, true, &batch) == PST_OK;
         at += batch.size_bytes) {
        *ret = (struct log_bad_range){
            .from = at, .to = at, .gap = {.first = next_offset, .end = batch.base_offset}};
        if (next_offset >= offset && log_is_gap_marker(&batch))
            return true;
        next_offset = batch.last_offset + 1;
    }
    return false;
}

static enum pst_status add_epochs_of(struct epoch_cache *to, const struct epoch_cache *from,
                                     struct log_gap offsets, int32_t epoch_max)
{
    enum pst_status status = PST_OK;
    bool is_changed;

    for (unsigned i = 0; i < epoch_cache_count(from) && status == PST_OK; i++) {
        struct epoch_entry entry = epoch_cache_entry(from, i);
        bool ends_earlier =
            i + 1 < epoch_cache_count(from) && epoch_cache_entry(from, i + 1).start_offset <= offsets.first;

        if (!ends_earlier && entry.start_offset < offsets.end && entry.epoch > epoch_cache_latest(to) &&
            entry.epoch <= epoch_max)
            status =
                epoch_cache_assign(to, entry.epoch, max_i64(entry.start_offset, offsets.first), &is_changed);
    }
    return status;
}

/* The log has forgotten the leader epochs of the lost records, and a repair accepts no others than
 * the log's. */
static enum pst_status adopt_backup_epochs(struct salvaging *run, struct log_gap gap)
{
    struct epoch_cache *epochs = epoch_cache_new(), *own = run->log->epochs;
    enum pst_status status = epochs == NULL ? PST_NOMEM : PST_OK;

    if (status == PST_OK)
        status = add_epochs_of(epochs, own, (struct log_gap){.first = 0, .end = gap.first}, INT32_MAX);
    if (status == PST_OK)
        status = add_epochs_of(epochs, run->backup->epochs, gap, epoch_cache_at(own, gap.end));
    if (status == PST_OK)
        status = add_epochs_of(epochs, own, (struct log_gap){.first = gap.end, .end = INT64_MAX}, INT32_MAX);
    if (status != PST_OK) {
        epoch_cache_free(epochs);
        return status;
    }
    epoch_cache_free(own);
    run->log->epochs = epochs;
    run->log->epochs_unsaved = true;
    return run->wanted->execute ? log_save_epochs(run->log) : PST_OK;
}

/* Finds the offsets of the gap that the backup can supply, without writing. */
static enum pst_status plan_gap_fill(struct salvaging *run, int64_t base_offset,
                                     const struct log_bad_range *range, struct log_gap *copied)
{
    struct log_repair *survey = NULL;
    struct log_bad_range *damage = NULL;
    size_t count;
    enum pst_status status = adopt_backup_epochs(run, range->gap);

    if (status == PST_OK)
        status = log_repair_open(run->log, base_offset, &never_stops, &survey);
    if (status == PST_OK)
        status = log_repair_survey(survey, &damage, &count);
    if (status == PST_OK) {
        log_repair_select(survey, range);
        status = copy_from_backup(run, survey, copied);
    }
    if (status == PST_OK && copied->first < copied->end)
        status = find_decided_end(run->backup, &copied->end);
    free(damage);
    log_repair_free(survey);
    return status;
}

static enum pst_status fill_marked_gap(struct salvaging *run, struct segment *segment,
                                       const struct log_bad_range *range)
{
    int64_t first = max_i64(range->gap.first, max_i64(run->log->start_offset, run->backup->start_offset));
    struct fill_plan plan = {
        .copied = {.first = first, .end = min_i64(range->gap.end, run->backup->end_offset)}};
    enum pst_status status;

    /* A backup from after the gap has nothing in it either. */
    status = read_intact(run, run->backup, first, plan.copied.end, 1);
    if (status != PST_OK)
        return status == PST_NOT_FOUND ? PST_OK : status;
    if (first < run->log->cleaned_offset || differ_at(run, range->gap.first - 1)) {
        report_salvage(run, first < run->log->cleaned_offset ? SALVAGE_OUTDATED : SALVAGE_DIVERGED,
                       plan.copied, false);
        return PST_OK;
    }
    status = plan_gap_fill(run, segment->base_offset, range, &plan.copied);
    if (status != PST_OK || plan.copied.first >= plan.copied.end)
        return status;
    if (run->wanted->execute)
        status = rewrite_range(run, segment, *range, &plan);
    if (status == PST_OK)
        report_salvage(run, SALVAGE_IN_BACKUP, plan.copied, run->wanted->execute);
    return status;
}

/* A backup cannot fill a gap that has been deleted, or that a compaction has passed. */
static void report_marked_gap(const struct salvaging *run, struct log_gap gap)
{
    gap.first = max_i64(gap.first, run->log->start_offset);
    if (gap.first < gap.end && gap.first >= run->log->cleaned_offset)
        report_salvage(run, SALVAGE_GAP, gap, false);
}

static enum pst_status salvage_marked_gaps(struct salvaging *run, unsigned index)
{
    enum pst_status status = PST_OK;
    struct log_bad_range range;

    for (int64_t offset = 0; status == PST_OK && find_marked_gap(run->log->segments[index], offset, &range);
         offset = range.gap.end + 1) {
        struct segment *segment = run->log->segments[index];

        segment_ref(segment);
        if (run->backup != NULL)
            status = fill_marked_gap(run, segment, &range);
        else
            report_marked_gap(run, range.gap);
        segment_unref(segment);
    }
    return status;
}

/* ---- the end of the log ---- */

/* Returns the offset after the last record. An earlier release has left a lost active segment as damage,
 * whose end is only a guess. */
static int64_t end_of_records(const struct log *log)
{
    const struct segment *before = log->segment_count > 1 ? log->segments[log->segment_count - 2] : NULL;

    return before != NULL && before->size_bytes == UNKNOWN_SEGMENT_BYTES && log_active(log)->size_bytes == 0
               ? max_i64(before->base_offset, log->start_offset)
               : log->end_offset;
}

/* Reads the backup from gap->first on, and sets gap->end to the offset that its intact batches reach. */
static enum pst_status follow_backup(struct salvaging *run, bool appends, int64_t limit, struct log_gap *gap)
{
    enum pst_status status;

    gap->end = gap->first;
    while ((status = read_intact(run, run->backup, gap->end, limit, SALVAGE_READ_BYTES)) == PST_OK) {
        struct log_replicated append = {
            .bytes = run->bytes, .size_bytes = run->length, .leader_epoch = INT32_MAX};

        if (appends)
            log_append_replicated(run->log, &append);
        if (append.outcome != APPEND_OK)
            return append.outcome == APPEND_NO_SPACE ? PST_NOSPACE : PST_IO;
        gap->end = run->end_offset;
    }
    return status == PST_NOT_FOUND ? PST_OK : status;
}

/* Appends what only the backup has. *end_offset falls to the offset from which the records are
 * the backup's. */
static enum pst_status restore_end(struct salvaging *run, int64_t *end_offset)
{
    struct log_gap gap = {.first = end_of_records(run->log)};
    int64_t limit = run->backup->end_offset;
    enum pst_status status;

    if (differ_at(run, min_i64(gap.first, run->backup->end_offset) - 1)) {
        report_salvage(run, SALVAGE_DIVERGED,
                       (struct log_gap){.first = run->first.base_offset, .end = run->backup->end_offset},
                       false);
        return PST_OK;
    }
    /* The markers of the backup's open transactions may be among the records that stay lost. */
    status = log_end_verdict(run->log).has_lost_file && limit < log_reached_offset(run->log)
                 ? find_decided_end(run->backup, &limit)
                 : PST_OK;
    if (status == PST_OK)
        status = follow_backup(run, false, limit, &gap);
    if (status != PST_OK || gap.end <= run->log->end_offset)
        return status;
    *end_offset = gap.first;
    if (run->wanted->execute) {
        status = log_truncate(run->log, gap.first);
        if (status == PST_OK)
            status = follow_backup(run, true, limit, &gap);
        if (status == PST_OK)
            status = log_flush(run->log);
        workers_drain(run->log->env.workers);
        workers_drain(run->log->env.syncers);
    }
    if (status == PST_OK)
        report_salvage(run, SALVAGE_IN_BACKUP, gap, run->wanted->execute);
    return status;
}

enum pst_status log_salvage(struct log *log, const struct salvage *salvage)
{
    struct salvaging run = {.wanted = salvage, .log = log, .backup = salvage->backup, .kept_offset = -1};
    int64_t end_offset = log->end_offset;
    /* A replica gets its end from the leader. */
    enum pst_status status =
        run.backup == NULL || log->env.replicated ? PST_OK : restore_end(&run, &end_offset);

    for (unsigned i = log_segment_index(log, log->start_offset);
         status == PST_OK && i < log->segment_count && log->segments[i]->base_offset < end_offset; i++) {
        status = salvage_segment(&run, log->segments[i]);
        if (status == PST_OK && (run.backup != NULL || !salvage->execute) && !log->env.replicated)
            status = salvage_marked_gaps(&run, i);
        if (log->segments[i]->sealed)
            segment_close_files(log->segments[i]);
    }
    free(run.bytes);
    return status;
}
