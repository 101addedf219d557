/* Opens a log's files. They are trusted after a clean shutdown; otherwise everything above the recovery
 * point is verified. recover_files, near the end, lists the steps. */
#include "broker/core/log/damage.h"
#include "broker/core/log/files/active_index.h"
#include "broker/core/log/files/bad_batch.h"
#include "broker/core/log/files/cleaned_offset.h"
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/lost_writes.h"
#include "broker/core/log/files/old_format.h"
#include "broker/core/log/files/segment_gap.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/log_start.h"
#include "broker/core/log/lost_end.h"
#include "broker/core/log/producer_history.h"
#include "broker/core/log/summary.h"
#include "broker/core/log/swap.h"
#include "broker/core/log/truncation_save.h"
#include "broker/core/log/verify.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define SECTOR_BYTES 512

/* The state of a scan through segments. */
struct scan {
    struct log *log;
    const struct log_opening *opening;
    struct recovery_bounds bounds;
    struct segment_listing listing;
    struct segment *segment;
    int64_t position;
    int64_t next_offset;
    int64_t offset_limit; /* base offset of the next segment; a batch that reaches it was never published */
    int32_t epoch;
    int32_t stored_epoch; /* the latest epoch in leader-epoch-checkpoint */
    int64_t replay_from;  /* the producer state covers everything below */
    int64_t snapshot_offset;
    int64_t published_end; /* a checkpoint shows that the batches below this offset were once complete */
    int64_t named_offset;  /* the highest offset that the folder's files show the log to have reached */
    int64_t truncated_bytes;
    bool trusted;     /* the files are as a clean shutdown leaves them */
    bool epochs_lost; /* the epoch cache is empty or contradicts the batches */
    uint8_t *batch;
    size_t batch_capacity;
    bool old_magic;
    bool checks_markers; /* also in a trusted segment */
};

/* A power cut can leave three signs of batches that were never synced: the batches after a torn page, the
 * name of the last segment, and the start of the last leader epoch. A durable log has shown those batches to
 * nobody, so it has lost nothing with them. The other offsets on record never pass a sync, and still count.
 * A damaged journal leaves the same signs of synced batches, and so does the copy of a running broker. */
static bool ignores_unsynced_signs(const struct scan *scan)
{
    const struct log_opening *opening = scan->opening;

    return log_flush_messages(&scan->log->config) == 1 && !opening->clean && !opening->has_exact_end &&
           !opening->has_all_writes && !opening->is_copy && !opening->has_damaged_journal;
}

static enum pst_status replay_producer(struct scan *scan, const struct record_batch_info *info)
{
    struct log *log = scan->log;
    struct aborted_txn aborted;
    bool is_aborted = false;
    enum pst_status status = PST_OK;

    if (info->last_offset < scan->replay_from)
        return PST_OK;
    status = producer_state_replay(log->producers, info, scan->batch, &aborted, &is_aborted);
    if (status == PST_OK && is_aborted) {
        status = log_note_aborted(log, scan->segment, &aborted);
        if (status == PST_INVALID) /* the index already has this entry */
            status = PST_OK;
    }
    return status;
}

/* Adds the epoch of a verified batch to the epoch cache. */
static enum pst_status note_scanned_epoch(struct scan *scan, const struct record_batch_info *info)
{
    struct epoch_cache *epochs = scan->log->epochs;

    if (info->leader_epoch < 0 || info->leader_epoch == epoch_cache_latest(epochs))
        return PST_OK;
    if (info->leader_epoch < epoch_cache_latest(epochs)) {
        /* No CRC covers the batch's epoch, so a summary that confirms the cache outweighs it. */
        scan->epochs_lost |= epoch_cache_entry(epochs, epoch_cache_count(epochs) - 1).start_offset >=
                             scan->log->manifest.checked_epochs_end;
        return PST_OK;
    }
    return epoch_cache_assign(epochs, info->leader_epoch, info->base_offset, &scan->log->epochs_unsaved);
}

/* The last batch has no successor that could contradict its base offset. Returns whether a changed bit has
 * raised that. A follower's copy of a compacted log has gaps, so only a checkpoint can show the change. */
static bool has_changed_last_offset(const struct scan *scan, const struct record_batch_info *info)
{
    uint64_t changed = (uint64_t)info->base_offset ^ (uint64_t)scan->next_offset;

    return (changed & (changed - 1)) == 0 && info->record_count > 0 &&
           info->base_offset > scan->next_offset && scan->offset_limit == INT64_MAX &&
           scan->published_end - scan->next_offset == (int64_t)info->last_offset_delta + 1 &&
           segment_ends_in_zeros(scan->segment, scan->position + info->size_bytes);
}

/* No reader has the file yet, so its bytes may change (invariant 1). */
static enum pst_status restore_last_offset(struct scan *scan, struct record_batch_info *info)
{
    const struct file_ops *files = scan->log->env.files;
    enum pst_status status;
    be64_t offset;

    LOG_WARN("log.recovery.offset", "file=%s found=%" PRId64 " offset=%" PRId64, scan->segment->path,
             info->base_offset, scan->next_offset);
    info->base_offset = scan->next_offset;
    info->last_offset = info->base_offset + info->last_offset_delta;
    store_be64(&offset, (uint64_t)info->base_offset);
    status = file_write_all(files, scan->segment->fd, &offset, sizeof offset, scan->position);
    return status == PST_OK && files->fdatasync(scan->segment->fd) != 0 ? PST_IO : status;
}

/* Reads one batch and checks everything that a torn or stale tail could get wrong. Returns PST_EOF at the
 * end of the file, and PST_CORRUPT where the valid part ends. */
static enum pst_status scan_batch(struct scan *scan, bool verify)
{
    struct segment *segment = scan->segment;
    struct record_batch_info info;
    enum pst_status status = segment_read_header(segment, scan->position, segment->size_bytes, true, &info);

    if (status == PST_CORRUPT && old_format_is_at(segment->path, scan->position))
        scan->old_magic = true;
    if (status == PST_OK && verify && has_changed_last_offset(scan, &info))
        status = restore_last_offset(scan, &info);
    if (status != PST_OK)
        return status;
    if (info.base_offset < scan->next_offset || info.last_offset < info.base_offset ||
        info.last_offset >= scan->offset_limit || info.last_offset - segment->base_offset > INT32_MAX ||
        (info.leader_epoch >= 0 && info.leader_epoch < scan->epoch))
        return PST_CORRUPT;
    if (verify && scan->log->end.is_only_copy &&
        bad_batch_has_jumped(segment, scan->position, &info, scan->next_offset,
                             (int32_t)max_i64(scan->epoch, scan->opening->leader_epoch)))
        return PST_CORRUPT;
    if (verify || (info.attributes & RECORD_BATCH_CONTROL) != 0) {
        if (!ARRAY_RESERVE(scan->batch, scan->batch_capacity, info.size_bytes))
            return PST_NOMEM;
        status = file_read_exactly(segment->fd, scan->batch, info.size_bytes, scan->position);
        if (status != PST_OK)
            return status;
        if (verify && !record_batch_crc_matches(scan->batch, info.size_bytes)) {
            if (!segment_can_keep_batch(segment, scan->position, &info, scan->opening->recovery_point))
                return PST_CORRUPT;
            segment->damage.was_damaged = true; /* log_verify_suspects reports it */
        }
        if (scan->checks_markers && !record_batch_crc_matches(scan->batch, info.size_bytes))
            return PST_CORRUPT;
    }
    status = replay_producer(scan, &info);
    if (status == PST_OK && verify)
        status = note_scanned_epoch(scan, &info);
    if (status != PST_OK)
        return status;
    if (verify)
        segment_note_append(segment, info.last_offset, scan->position, info.size_bytes, info.max_timestamp_ms,
                            scan->log->config.index_interval_bytes);
    scan->position += info.size_bytes;
    if (verify && scan->opening->verified_bytes != NULL)
        atomic_fetch_add_explicit(scan->opening->verified_bytes, info.size_bytes, memory_order_relaxed);
    scan->next_offset = info.last_offset + 1;
    if (info.leader_epoch >= 0)
        scan->epoch = info.leader_epoch;
    return status;
}

/* Truncates the segment to its valid part, before any append or read. The truncation is synced, or a power
 * loss could bring back old bytes after new ones. For a tail of zeros that waits until the seal or the
 * stop: the next recovery would remove them again, and syncing a busy log's recent writes is slow. */
static enum pst_status truncate_segment_tail(struct log *log, struct segment *segment, int64_t position)
{
    bool durably = !segment_ends_in_zeros(segment, position);

    if (durably)
        LOG_WARN("log.recovery.cut", "file=%s from_bytes=%" PRId64 " to_bytes=%" PRId64, segment->path,
                 (int64_t)segment->size_bytes, position);
    if (log->env.files->ftruncate(segment->fd, position) != 0 ||
        (durably && log->env.files->fsync(segment->fd) != 0))
        return PST_IO;
    atomic_store(&segment->size_bytes, position);
    return PST_OK;
}

/* Follows the headers of the last segment as far as they go. */
static int64_t end_of_saved_tail(const struct truncation_save *save)
{
    const struct segment *last = log_active(save->log);
    int64_t position = save->first_index + 1 == save->end_index ? save->position : 0;
    int64_t end_offset = last->base_offset;
    struct record_batch_info batch;

    while (segment_read_header(last, position, last->size_bytes, true, &batch) == PST_OK &&
           batch.last_offset < INT64_MAX) {
        position += batch.size_bytes;
        end_offset = batch.last_offset + 1;
    }
    return end_offset;
}

/* If a read has failed while recovery examined or saved the tail from segment `index` on, intact batches may
 * have passed for bad bytes. A cut would then lose them, unless another replica has them. */
static bool may_have_missed_batches(const struct log *log, unsigned index)
{
    for (unsigned i = index; i < log->segment_count && log->end.is_only_copy; i++)
        if (log->segments[i]->has_failed_read)
            return true;
    return false;
}

/* If a batch begins at the very end of a sector that was not written, it has only a few zeros. Returns
 * whether zeros stand in place of the base offset of the batch at which the scan has stopped. */
static bool lacks_base_offset(const struct scan *scan)
{
    static const be64_t zeros;
    size_t length = min_size(sizeof zeros, (size_t)(SECTOR_BYTES - scan->position % SECTOR_BYTES));
    be64_t expected, found;

    store_be64(&expected, (uint64_t)scan->next_offset);
    return memcmp(&expected, &zeros, length) != 0 &&
           segment_read(scan->segment, &found, length, scan->position) == PST_OK &&
           memcmp(&found, &zeros, length) == 0;
}

/* Whether the batches at which the scan has stopped may have been acknowledged. */
static bool may_be_acknowledged(const struct scan *scan)
{
    const struct log_opening *opening = scan->opening;

    return !ignores_unsynced_signs(scan) ||
           scan->next_offset < max_i64(opening->recovery_point, opening->high_watermark_checkpoint);
}

/* Sets aside the batches after the bad bytes at which the scan of segment `index` has stopped, and the later
 * segments, if there is no other copy. A failure is only logged. */
static void save_tail(struct scan *scan, unsigned index)
{
    struct log *log = scan->log;
    int64_t position = scan->position;
    const struct segment *segment = log->segments[index];
    struct truncation_save save = {
        .log = log, .kind = SET_ASIDE_UNCERTAIN, .first_index = index, .end_index = log->segment_count};
    struct record_batch_info first;
    enum pst_status status;

    if (!log->end.is_only_copy || segment_ends_in_zeros(segment, position))
        return;
    save.position = segment_find_later_batch(segment, position + 1, scan->next_offset, &first);
    if (save.position >= 0) {
        save.from_offset = first.base_offset;
        if (!segment_may_be_unfinished(segment, position, save.position) && !lacks_base_offset(scan))
            save.kind = SET_ASIDE_COMMITTED;
    } else if (index + 1 < log->segment_count) {
        save.position = segment->size_bytes;
        save.from_offset = log->segments[index + 1]->base_offset;
    } else {
        return;
    }
    save.end_offset = end_of_saved_tail(&save);
    if (may_have_missed_batches(log, index)) /* the log fails to open, and keeps its tail */
        return;
    if (save.kind == SET_ASIDE_COMMITTED || !ignores_unsynced_signs(scan))
        scan->named_offset = max_i64(scan->named_offset, save.end_offset);
    if (may_be_acknowledged(scan))
        save.kind = SET_ASIDE_COMMITTED;
    status = truncation_save_write(&save);
    if (status != PST_OK)
        LOG_WARN("log.recovery.unsaved", "file=%s reason=\"%s\"", segment->path, pst_status_text(status));
    truncation_save_finish(&save);
}

/* Deletes all but the first `keep` segments, because records are missing before the others. */
static enum pst_status drop_after(struct log *log, unsigned keep)
{
    static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex", ".snapshot"};
    char path[PATH_BYTES];
    enum pst_status status = PST_OK;

    while (log->segment_count > keep) {
        struct segment *segment = log->segments[--log->segment_count];

        LOG_WARN("log.recovery.dropped", "file=%s", segment->path);
        for (size_t i = 0; i < sizeof suffixes / sizeof suffixes[0]; i++)
            if (log->env.files->unlink(segment_path_to(path, log->path, segment->base_offset, suffixes[i])) !=
                    0 &&
                errno != ENOENT)
                status = PST_IO; /* a later roll could collide with this file */
        segment_unref(segment);
    }
    if (status == PST_OK && file_sync_dir(log->env.files, log->path) != PST_OK)
        status = PST_IO;
    return status;
}

static bool has_open_txn(const struct scan *scan)
{
    struct log_open_txn *open = NULL;
    size_t count = 0;
    enum pst_status status = producer_state_open_txns(scan->log->producers, 0, &open, &count);

    free(open);
    return status != PST_OK || count > 0;
}

/* Whether no unfinished write explains the bad bytes. A copy of a running broker that is put back in its
 * place looks like a crash of the process, and has zeros where the copy has overtaken the appends. */
static bool is_damage(const struct scan *scan, const struct bad_batch *bad)
{
    if (scan->opening->has_all_writes && !bad->begins_with_zeros)
        return true;
    return scan->next_offset < scan->opening->recovery_point &&
           !segment_may_be_unfinished(scan->segment, scan->position, bad->end_position);
}

/* Moves the scan to the next intact batch if the bad bytes before it are damage. Returns PST_CORRUPT if the
 * log has to end here instead. A log with other replicas does that, and fetches the rest again. */
static enum pst_status pass_damage(struct scan *scan)
{
    struct segment *segment = scan->segment;
    struct bad_batch bad;
    enum pst_status status;

    if (!scan->log->end.is_only_copy || scan->old_magic ||
        (!scan->opening->has_all_writes && scan->next_offset >= scan->opening->recovery_point))
        return PST_CORRUPT;
    status = bad_batch_measure(segment, scan->position, scan->next_offset,
                               scan->next_offset < scan->published_end, &bad);
    if (status != PST_OK)
        return status;
    /* Without its marker, an aborted transaction could pass for a committed one. */
    if (!is_damage(scan, &bad) || bad.end_offset >= scan->offset_limit ||
        (!bad.is_one_data_batch && has_open_txn(scan)))
        return PST_CORRUPT;
    if (bad.is_one_data_batch)
        status = replay_producer(scan, &bad.header);
    segment->damage.was_damaged = true; /* log_verify_suspects reports it */
    /* A read of the later records must not begin its search before the damage. */
    segment_note_append(segment, bad.end_offset, bad.end_position, 0, NO_TIMESTAMP, -1);
    scan->position = bad.end_position;
    scan->next_offset = bad.end_offset;
    return status;
}

/* Verifies one segment batch by batch and rebuilds its indexes. Sets *ret_torn if invalid bytes follow the
 * valid part. */
static enum pst_status verify_segment(struct scan *scan, bool *ret_torn)
{
    struct segment *segment = scan->segment;
    bool has_passed_damage = false;
    bool trusts_cache = scan->opening->clean || scan->opening->is_being_restored;
    enum pst_status status;

    segment_clear_indexes(segment);
    status = txn_index_clear(segment->txns);
    if (status != PST_OK)
        return status;
    segment->lacks_aborts = false;
    scan->position = 0;
    do {
        if (!trusts_cache &&
            scan->next_offset >= scan->bounds.recovery_point) { /* a sync may have failed here */
            trusts_cache = true;
            status = lost_writes_repeat(scan->log->env.files, segment->path, scan->position);
            if (status != PST_OK)
                return status;
        }
        status = scan_batch(scan, true);
        if (status == PST_CORRUPT && (status = pass_damage(scan)) == PST_OK)
            has_passed_damage = true;
    } while (status == PST_OK);
    *ret_torn = status == PST_CORRUPT;
    /* A repair finds the end of a batch with a broken header only in the index's file. */
    if (has_passed_damage && segment_write_indexes(segment) == PST_IO)
        return PST_IO;
    return status == PST_EOF || status == PST_CORRUPT ? PST_OK : status;
}

/* Replays the batch headers of a trusted segment into the producer state, from replay_from on. */
static enum pst_status replay_segment(struct scan *scan, struct segment *segment)
{
    enum pst_status status = PST_OK;

    scan->segment = segment;
    scan->next_offset = segment->base_offset;
    scan->offset_limit = INT64_MAX;
    scan->epoch = NO_EPOCH;
    if (!segment->indexes_loaded)
        status = segment_load_indexes(segment);
    if (status != PST_OK && status != PST_CORRUPT) /* without an index, scan from the start */
        return status;
    scan->position = segment->indexes_loaded ? segment_find(segment, scan->replay_from) : 0;
    do
        status = scan_batch(scan, false);
    while (status == PST_OK);
    return status == PST_EOF ? PST_OK : status;
}

/* Restores the producer state at the start of segment `end` from a snapshot and the headers after it.
 * Damage in synced data is reported but not truncated, because that would lose everything after it. */
static enum pst_status load_producers(struct scan *scan, unsigned end)
{
    struct log *log = scan->log;
    enum pst_status status = PST_OK;

    producer_state_clear(log->producers); /* an earlier pass may have replayed further */
    if (scan->listing.has_snapshots)
        status =
            producer_snapshot_load(log->producers, log->env.files, log->path, log->segments[0]->base_offset,
                                   end < log->segment_count ? log->segments[end]->base_offset : INT64_MAX,
                                   clock_wall_ms(log->env.clock), &scan->snapshot_offset);
    if (status == PST_OK)
        status = producer_history_complete(log, log->producers, scan->snapshot_offset);

    scan->replay_from = scan->snapshot_offset > 0 ? scan->snapshot_offset : log->segments[0]->base_offset;
    for (unsigned i = log_segment_index(log, scan->replay_from); i < end && status == PST_OK; i++) {
        status = replay_segment(scan, log->segments[i]);
        if (status == PST_CORRUPT && !scan->old_magic) {
            LOG_ERROR("log.damaged", "file=%s position_bytes=%" PRId64 LOG_DAMAGE_HELP, scan->segment->path,
                      scan->position);
            status = PST_OK;
        }
        if (status == PST_OK && txn_index_flush(log->segments[i]->txns) != PST_OK)
            status = PST_IO;
        segment_close_files(log->segments[i]);
    }
    return status;
}

/* The replay has stopped at damage, which may hide how the open transactions and all later ones have ended.
 * The index gets a torn entry, so that every start finds it damaged until the segment is repaired. */
static enum pst_status leave_txn_index_damaged(struct scan *scan, const char *path)
{
    const struct file_ops *files = scan->log->env.files;
    struct segment *segment = scan->segment;
    enum pst_status status;
    int64_t first_open;
    int fd;

    producer_state_settle(scan->log->producers, INT64_MAX);
    first_open = producer_state_first_unstable(scan->log->producers);
    segment->aborts_known_end = first_open >= 0 ? first_open : scan->next_offset;
    segment->lacks_aborts = true;
    segment->damage.was_damaged = true; /* log_verify_suspects reports it */
    txn_index_set_checked(segment->txns, false);
    scan->log->lacked_aborts = true;
    fd = files->open(path, O_WRONLY | O_CREAT, 0644);
    if (fd < 0)
        return pst_status_of_errno(errno);
    status = file_write_all(files, fd, "", 1,
                            (off_t)(txn_index_count(segment->txns) * sizeof(struct txn_index_entry)));
    if (status == PST_OK && files->fdatasync(fd) != 0)
        status = PST_IO;
    files->close(fd);
    return status;
}

/* Rebuilds the transaction index from the markers, in a temporary file. If the process is killed first,
 * the next start finds the damaged file again. */
static enum pst_status restore_txn_index(struct scan *scan, unsigned index, const char *path,
                                         const char *temporary)
{
    const struct file_ops *files = scan->log->env.files;
    struct segment *segment = scan->log->segments[index];
    const struct segment *previous = index > 0 ? scan->log->segments[index - 1] : NULL;
    enum pst_status status = txn_index_renamed(segment->txns, temporary);
    bool has_file;

    if (status == PST_OK && files->unlink(temporary) != 0 && errno != ENOENT)
        status = pst_status_of_errno(errno);
    /* After the previous segment's rebuild the producers are known. Without snapshots, loading them again
     * would read all earlier segments. */
    if (status == PST_OK && (previous == NULL || !previous->txns_damaged || previous->lacks_aborts))
        status = load_producers(scan, index);
    scan->replay_from = segment->base_offset;
    scan->checks_markers = true;
    if (status == PST_OK)
        status = replay_segment(scan, segment);
    scan->checks_markers = false;
    if (status == PST_CORRUPT && !scan->old_magic)
        status = leave_txn_index_damaged(scan, temporary);
    has_file = txn_index_count(segment->txns) > 0 || segment->lacks_aborts;
    if (status == PST_OK && txn_index_flush(segment->txns) != PST_OK)
        status = PST_IO;
    if (status == PST_OK && (has_file ? files->rename(temporary, path) : files->unlink(path)) != 0 &&
        errno != ENOENT)
        status = pst_status_of_errno(errno);
    return status == PST_OK ? txn_index_renamed(segment->txns, path) : status;
}

/* Rebuilds the damaged transaction indexes before segment `end`; verification rebuilds the later ones.
 * Without its index entry, an aborted transaction would pass for a committed one. */
static enum pst_status restore_txn_indexes(struct scan *scan, unsigned end)
{
    struct log *log = scan->log;
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < end && status == PST_OK; i++) {
        const struct segment *segment = log->segments[i];
        char path[PATH_BYTES], temporary[PATH_BYTES];

        if (!segment->txns_damaged)
            continue;
        segment_path_to(path, log->path, segment->base_offset, ".txnindex");
        status = restore_txn_index(scan, i, path, path_printf(temporary, "%s.tmp", path));
        segment_close_files(log->segments[i]); /* there may be thousands of segments */
        /* The backup also opens deleted logs, which have skipped the seals that write the indexes. */
        if (status == PST_OK && !scan->opening->is_being_restored && !segment->lacks_aborts)
            LOG_WARN("log.txnindex.rebuilt", "file=%s aborted=%u", segment->path,
                     txn_index_count(segment->txns));
    }
    return status;
}

/* After a clean shutdown, finds the end offset from the headers after the last index entry. Returns
 * PST_CORRUPT if the segment has to be verified after all. */
static enum pst_status trust_last(struct scan *scan)
{
    struct segment *last = log_active(scan->log);
    int64_t stopped_end = scan->log->manifest.stopped_end;
    enum pst_status status = load_producers(scan, scan->log->segment_count);

    if (status == PST_OK && !last->indexes_loaded)
        status = segment_load_indexes(last);
    if (status != PST_OK)
        return status;
    scan->replay_from = INT64_MAX; /* load_producers has replayed everything */
    status = replay_segment(scan, last);
    /* The segment may have lost whole batches that the snapshot includes, and no CRC covers a base offset. */
    if (status == PST_OK &&
        (scan->snapshot_offset > scan->next_offset || (stopped_end > 0 && stopped_end != scan->next_offset)))
        return PST_CORRUPT;
    return status;
}

/* Adds the listed segments to the log. Their files are opened on first use. */
static enum pst_status take_segments(struct log *log, const struct segment_listing *listing)
{
    int64_t now_ms = clock_wall_ms(log->env.clock);
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < listing->count && status == PST_OK; i++) {
        struct segment *segment;

        status = segment_new_listed(log->env.files, log->path, &listing->segments[i], now_ms, &segment);
        if (status != PST_OK)
            break;
        segment->sealed = i + 1 < listing->count;
        status = log_add_segment(log, segment);
        if (status != PST_OK)
            segment_unref(segment);
    }
    return status;
}

/* Whether the seal of segment i was completed. Indexes do not prove that, because a clean shutdown writes
 * them too and appends continue afterwards. Segments that another broker compacted may lack their
 * snapshots. */
static bool is_sealed(const struct log *log, unsigned i)
{
    return i + 1 < log->segment_count && segment_has_index(log->segments[i]) &&
           (log->first_dirty > log->segments[i]->base_offset ||
            producer_snapshot_exists(log->path, log->segments[i + 1]->base_offset));
}

/* Whether segment i + 1 continues where segment i ends. Compaction leaves gaps on purpose, but only after
 * a sealed segment: a follower does not append after such a gap until the seal is complete. */
static bool next_follows(const struct scan *scan, unsigned i, bool was_sealed, bool torn)
{
    const struct log *log = scan->log;

    return i + 1 == log->segment_count || log->segments[i + 1]->base_offset == scan->next_offset ||
           (was_sealed && !torn);
}

/* Completes a seal that the crash interrupted. The producer state is that at `end`. */
static enum pst_status finish_seal(struct log *log, struct segment *segment, int64_t end)
{
    enum pst_status status = segment_ready(segment);

    if (status == PST_OK && log->env.files->fdatasync(segment->fd) != 0)
        status = PST_IO;
    if (status == PST_OK)
        status = segment_write_indexes(segment);
    segment->indexes_saved = status == PST_OK;
    if (status == PST_OK)
        status = log_write_snapshot(log, end);
    segment_close_files(segment); /* there may be thousands of segments */
    if (status != PST_NOSPACE)
        return status;
    LOG_WARN("log.seal.failed", "path=%s reason=\"%s\"", log->path, pst_status_text(status));
    return PST_OK; /* the missing files are rebuilt from the log */
}

/* Verifies the segments from `first` on. Anything may follow the published end of a segment, such as
 * preallocated zeros or a partly written batch, and is truncated. The log ends where records are missing. */
static enum pst_status verify_tail(struct scan *scan, unsigned first)
{
    struct log *log = scan->log;
    enum pst_status status = PST_OK;

    scan->next_offset = log->segments[first]->base_offset;
    scan->epoch = NO_EPOCH;
    epoch_cache_truncate_from_end(log->epochs, scan->next_offset);
    for (unsigned i = first; i < log->segment_count && status == PST_OK; i++) {
        struct segment *segment = log->segments[i];
        bool was_sealed = is_sealed(log, i);
        bool torn = false;

        scan->segment = segment;
        scan->next_offset = max_i64(scan->next_offset, segment->base_offset);
        scan->offset_limit = i + 1 < log->segment_count ? log->segments[i + 1]->base_offset : INT64_MAX;
        status = verify_segment(scan, &torn);
        if (status == PST_OK && scan->old_magic)
            return PST_CORRUPT;
        /* The index was rebuilt and may lie below the recovery point, where no flush would sync it. */
        if (status == PST_OK && txn_index_flush(segment->txns) != PST_OK)
            status = PST_IO;
        if (torn)
            scan->truncated_bytes += segment->size_bytes - scan->position;
        if (status == PST_OK && torn && scan->next_offset < scan->offset_limit)
            save_tail(scan, i);
        if (status == PST_OK && torn)
            status = may_have_missed_batches(log, i) ? PST_IO
                                                     : truncate_segment_tail(log, segment, scan->position);
        if (status == PST_OK && !next_follows(scan, i, was_sealed, torn)) {
            status = drop_after(log, i + 1);
            segment->sealed = false;
        }
        if (status == PST_OK && segment->sealed)
            status = finish_seal(log, segment, log->segments[i + 1]->base_offset);
    }
    /* Even if the file had no tail, a killed process may have truncated it without a sync. */
    atomic_store(&log_active(log)->trim_unsynced, true);
    return status;
}

/* If segment `index` begins exactly at the recovery point, the checkpoint may be older than the roll. */
static bool may_follow_unsealed(const struct scan *scan, unsigned index)
{
    int64_t base_offset = scan->log->segments[index]->base_offset;

    return index > 0 && base_offset == scan->bounds.recovery_point && base_offset > scan->bounds.sealed_end;
}

/* Returns the segment that holds the recovery point, or the previous one if a missing snapshot shows that its
 * seal did not finish. */
static unsigned first_to_verify(const struct scan *scan)
{
    int64_t recovery_point = scan->bounds.recovery_point;
    unsigned first = log_segment_index(scan->log, recovery_point);

    if (may_follow_unsealed(scan, first) && !producer_snapshot_exists(scan->log->path, recovery_point))
        first--;
    return first;
}

/* The snapshot at the start of segment `index` may come from a clean stop just before the roll. The previous
 * segment then has synced batches and complete indexes, but may not be trimmed. It is not verified, because
 * damage in it would end the log. */
static enum pst_status trim_previous_segment(struct log *log, unsigned index)
{
    struct segment *segment = log->segments[index - 1];
    int64_t last_offset = log->segments[index]->base_offset - 1;
    struct record_batch_info last, next;
    int64_t position = segment->incomplete ? -1 : segment_find_batch(segment, last_offset, &last);
    enum pst_status status = PST_OK;

    if (position >= 0 && last.last_offset == last_offset && segment_has_intact_batch(segment, position)) {
        position += last.size_bytes;
        /* No CRC covers a base offset, so a changed bit can make an earlier batch look like the last. */
        status = segment_read_header(segment, position, segment->size_bytes, true, &next);
        if (status == PST_CORRUPT || (status == PST_OK && next.base_offset > last_offset))
            atomic_store(&segment->size_bytes, position);
        atomic_store(&segment->trim_unsynced, true); /* a killed process may have trimmed the file */
        status = segment_trim(segment);
    }
    segment_close_files(segment);
    return status;
}

static bool begins_with_old_format(struct scan *scan, int64_t offset)
{
    scan->segment = scan->log->segments[log_segment_index(scan->log, offset)];
    scan->old_magic = scan->segment->sealed && old_format_is_at(scan->segment->path, 0);
    return scan->old_magic;
}

/* Leaves the log's end in next_offset, and restores the producers there. */
static enum pst_status recover_segments(struct scan *scan)
{
    const struct log_opening *opening = scan->opening;
    struct log *log = scan->log;
    unsigned first = opening->clean ? log->segment_count - 1 : first_to_verify(scan);
    enum pst_status status = PST_OK;

    /* Recovery reads only the last segments. Old messages are the oldest of a log, or the oldest that Kafka's
     * cleaner has not rewritten, so two more reads find them. */
    if (begins_with_old_format(scan, scan->bounds.start_offset) ||
        (opening->cleaner_checkpoint > scan->bounds.start_offset &&
         begins_with_old_format(scan, opening->cleaner_checkpoint)))
        return PST_CORRUPT;
    if (!opening->clean && may_follow_unsealed(scan, first))
        status = trim_previous_segment(log, first);
    if (status == PST_OK)
        status = restore_txn_indexes(scan, opening->clean ? log->segment_count : first);
    if (status != PST_OK)
        return status;
    if (opening->clean) {
        status = log_active(log)->lacks_aborts ? PST_CORRUPT : trust_last(scan);
        scan->trusted = status == PST_OK;
        if (status != PST_CORRUPT || scan->old_magic)
            return status;
        LOG_WARN("log.recovery.distrust", "file=%s", log_active(log)->path);
    }
    status = load_producers(scan, first);
    return status == PST_OK ? verify_tail(scan, first) : status;
}

/* ---- leader epochs ---- */

/* Returns an upper bound for the epochs before segment `index`: the epoch of its first batch, or of the
 * log's last batch if there is no such segment. Returns INT32_MAX if it is unknown. */
static int32_t epoch_before(const struct scan *scan, unsigned index)
{
    const struct log *log = scan->log;
    struct record_batch_info info;

    if (index == log->segment_count)
        return scan->epoch == NO_EPOCH ? INT32_MAX : scan->epoch;
    if (segment_read_header(log->segments[index], 0, log->segments[index]->size_bytes, true, &info) != PST_OK)
        return INT32_MAX;
    return info.leader_epoch;
}

/* Rebuilds the epoch cache from the batch headers. Epochs never fall along a log, so a segment is read
 * only up to the epoch with which the next one begins. */
static enum pst_status rebuild_epochs(const struct scan *scan)
{
    struct log *log = scan->log;
    enum pst_status status = PST_OK;

    epoch_cache_truncate_from_end(log->epochs, log->remote.start >= 0 ? log->segments[0]->base_offset : 0);
    for (unsigned i = 0; i < log->segment_count && status == PST_OK; i++) {
        const struct segment *segment = log->segments[i];
        int32_t last = epoch_before(scan, i + 1);
        struct record_batch_info info = {.size_bytes = 0};

        for (int64_t at = 0; status == PST_OK && epoch_cache_latest(log->epochs) < last;
             at += info.size_bytes) {
            status = segment_read_header(segment, at, segment->size_bytes, true, &info);
            if (status == PST_OK && info.leader_epoch > epoch_cache_latest(log->epochs))
                status = epoch_cache_assign(log->epochs, info.leader_epoch, info.base_offset,
                                            &log->epochs_unsaved);
        }
        if (status == PST_EOF || status == PST_CORRUPT) /* after damage, continue with the next segment */
            status = PST_OK;
        if (segment->sealed)
            segment_close_files(log->segments[i]);
    }
    return status;
}

/* Whether the epochs begin after `start`. The epoch file may reflect a raised log start that the older log
 * start checkpoint does not. */
static bool epochs_begin_late(const struct log *log, int64_t start)
{
    struct record_batch_info first;

    return epoch_cache_count(log->epochs) > 0 && epoch_cache_entry(log->epochs, 0).start_offset > start &&
           segment_read_header(log->segments[0], 0, log->segments[0]->size_bytes, true, &first) == PST_OK &&
           first.leader_epoch >= 0;
}

/* Reconciles the epoch cache with the batches. Epochs beyond the log end belong to lost records and are
 * dropped. */
static enum pst_status settle_epochs(struct scan *scan, int64_t start)
{
    struct log *log = scan->log;
    enum pst_status status = PST_OK;

    if (scan->epochs_lost || log->manifest.has_wrong_epochs || scan->epoch > scan->stored_epoch ||
        (!scan->trusted && epochs_begin_late(log, start)))
        status = rebuild_epochs(scan);
    log->epochs_unsaved |= epoch_cache_truncate_from_end(log->epochs, log->end_offset);
    scan->trusted &= !log->epochs_unsaved;
    scan->trusted &=
        !epoch_cache_truncate_from_start(log->epochs, log->remote.start >= 0 ? log->remote.start : start);
    /* After a kill, the next start would take the dropped epoch for a sign of a loss. */
    if (status == PST_OK && ignores_unsynced_signs(scan) &&
        epoch_cache_latest(log->epochs) < scan->stored_epoch && log_save_epochs(log) == PST_IO)
        status = PST_IO;
    return status;
}

/* ---- the steps of an opening ---- */

/* Loads the leader epochs and lists the segments, after it has finished any interrupted compaction. */
static enum pst_status list_files(struct scan *scan)
{
    struct log *log = scan->log;
    const char *reason = NULL;
    enum pst_status status = epoch_cache_load(log->epochs, log->path, &reason);

    if (status == PST_CORRUPT)
        LOG_WARN("log.epochs.corrupt", "path=%s reason=\"%s\"", log->path, reason);
    scan->epochs_lost = epoch_cache_count(log->epochs) == 0;
    scan->stored_epoch = epoch_cache_latest(log->epochs);
    if (status == PST_OK || status == PST_CORRUPT)
        status = listing_read(log->path, &scan->listing);
    if (status == PST_OK && scan->listing.left_over) {
        free(scan->listing.segments);
        status = swap_recover(log);
        if (status == PST_OK)
            status = listing_read(log->path, &scan->listing);
    }
    if (status != PST_OK)
        return status;
    status = take_segments(log, &scan->listing);
    free(scan->listing.segments);
    return status;
}

/* A crash, or a file that cannot be removed, may leave segments below the log start, with holes between them.
 * They must not decide where the log ends, or what its producers have done. Retention deletes them. */
static void ignore_leftover_segments(struct log *log, int64_t start_offset)
{
    unsigned count = log_segment_index(log, start_offset);

    if (count == 0)
        return;
    for (unsigned i = 0; i < count; i++)
        segment_unref(log->segments[i]);
    log->segment_count -= count;
    memmove(log->segments, log->segments + count, log->segment_count * sizeof(struct segment *));
    log->has_leftover_segments = true;
}

/* Returns the offset that the manifest, the files' names and the leader epochs show the log to
 * have reached. */
static int64_t highest_named_offset(const struct scan *scan)
{
    const struct log *log = scan->log;
    unsigned count = epoch_cache_count(log->epochs);
    int64_t epoch_start = count == 0 || log->manifest.has_wrong_epochs
                              ? 0
                              : epoch_cache_entry(log->epochs, count - 1).start_offset;
    int64_t named = scan->bounds.lost_offset;

    /* After a clean stop, the checkpoints say whether a lost segment or an epoch had any record. */
    if (!scan->opening->clean && named < INT64_MAX)
        named++;
    if (log->segment_count > 0 && ignores_unsynced_signs(scan))
        epoch_start = 0;
    else if (log->segment_count > 0)
        named = max_i64(named, log_active(log)->base_offset);
    else if (count > 0 && !scan->opening->clean && epoch_start < INT64_MAX)
        epoch_start++; /* a log that restarts clears its epochs before it removes its segments */
    return max_i64(max_i64(named, epoch_start),
                   max_i64(scan->listing.last_snapshot_offset, scan->bounds.start_offset));
}

/* Compares the segments with the manifest and the summaries, which gives the bounds their final values. */
static enum pst_status compare_files(struct scan *scan)
{
    struct log *log = scan->log;
    struct recovery_bounds *bounds = &scan->bounds;
    enum pst_status status =
        scan->listing.has_remote_checkpoint ? log_load_remote_start(log, &scan->epochs_lost) : PST_OK;

    /* A tiered log trusts only its own files, because the checkpoint does not say which start has risen. */
    if (log->remote.start >= 0 && log->segment_count > 0)
        bounds->start_offset = log->remote.start;
    if (status == PST_OK)
        status = log_apply_manifest(log, scan->opening, bounds);
    if (status == PST_OK)
        status = log_apply_summaries(log, scan->opening->clean);
    if (status != PST_OK)
        return status;
    /* A replica without segments has lost its producers too, so it begins anew at the log start. */
    if (log->remote.start >= 0 && log->segment_count == 0 && log->env.replicated)
        bounds->start_offset = log->remote.start;
    ignore_leftover_segments(log, bounds->start_offset);
    log_find_emptied(log, scan->opening->clean, bounds);
    scan->named_offset = highest_named_offset(scan);
    return PST_OK;
}

static enum pst_status begin_empty_log(struct log *log, int64_t offset)
{
    struct segment *segment;
    enum pst_status status =
        segment_open(log->env.files, log->path, offset, true, clock_wall_ms(log->env.clock), &segment);

    if (status == PST_OK && (status = log_add_segment(log, segment)) != PST_OK)
        segment_unref(segment);
    log->dir_dirty = true;
    return status;
}

/* Compaction never reaches into the active segment, so a higher offset is outdated or damaged. If the file
 * kept it, each start would count more segments as compacted. */
static int64_t saved_cleaned_offset(const struct scan *scan)
{
    struct log *log = scan->log;
    int64_t saved = scan->listing.has_cleaned_offset ? cleaned_offset_load(log->path) : -1;
    int64_t highest = log_active(log)->base_offset;

    if (saved > highest && log->dir != NULL)
        (void)!cleaned_offset_save(log->env.files, log->path, highest);
    return min_i64(saved, highest);
}

/* Fits the offsets, the leader epochs and the snapshots to the end that the scan has found. */
static enum pst_status adopt_scanned_end(struct scan *scan)
{
    struct log *log = scan->log;
    int64_t end = max_i64(scan->next_offset, log_active(log)->base_offset);
    int64_t start = log_open_start(log, scan->bounds.start_offset, end);
    enum pst_status status;

    atomic_store(&log->end_offset, end);
    atomic_store(&log->recent_from, end);
    if (log->first_dirty > end) /* otherwise new records would count as compacted */
        atomic_store(&log->first_dirty, -1);
    atomic_store(&log->cleaned_offset, max_i64(log->first_dirty, saved_cleaned_offset(scan)));
    atomic_store(&log->has_cleaned_file, scan->listing.has_cleaned_offset);
    log_settle_txns(log);
    log->last_high_watermark = clamp_i64(scan->opening->high_watermark_checkpoint, start, end);
    if (log->env.replicated)
        atomic_store(&log->high_watermark, log->last_high_watermark);
    /* The next flush syncs what was verified but may not be durable, and the name of a new segment. */
    log->dir_dirty |= !scan->opening->clean;
    atomic_store(&log->recovery_point,
                 scan->opening->clean ? end : min_i64(scan->bounds.recovery_point, end));
    if (log->recovery_point < end)
        atomic_store(&log->unflushed_since_ms, clock_monotonic_us(log->env.clock) / 1000);
    status = settle_epochs(scan, start);
    if (scan->trusted && (end == 0 || scan->snapshot_offset == end))
        log->closed_end = end;
    /* The next clean start would trust the snapshots of truncated records. */
    if (status == PST_OK && !scan->trusted && scan->listing.has_snapshots)
        status = producer_snapshot_remove(log->env.files, log->path, end + 1, INT64_MAX);
    return status;
}

static enum pst_status recover_files(struct scan *scan)
{
    struct log *log = scan->log;
    enum pst_status status = list_files(scan);

    if (status == PST_OK)
        status = compare_files(scan);
    atomic_store(&log->first_dirty, scan->opening->cleaner_checkpoint);
    if (status == PST_OK)
        status = log->segment_count > 0 ? recover_segments(scan)
                                        : begin_empty_log(log, max_i64(scan->bounds.start_offset, 0));
    if (status == PST_OK)
        status = adopt_scanned_end(scan);
    if (status == PST_OK)
        status = log_find_gaps(log, scan->opening, scan->bounds.sealed_end);
    return status == PST_OK && log->dir != NULL ? log_upgrade_gap_markers(log) : status;
}

/* The cleaner's checkpoint is no evidence. It is below the last segment anyway, unless it is stale. */
static struct end_evidence gather_evidence(const struct scan *scan)
{
    const struct log_opening *opening = scan->opening;

    return (struct end_evidence){
        .end_offset = scan->log->end_offset,
        .named_offset = scan->named_offset,
        .recovery_point = opening->recovery_point < 0 ? -1 : scan->bounds.recovery_point,
        .high_watermark = opening->high_watermark_checkpoint,
        .planned_offset = scan->listing.has_unknown_end ? log_read_planned_offset(scan->log) : -1,
        .last_file_bytes = log_active(scan->log)->size_bytes,
        .truncated_bytes = scan->truncated_bytes,
        .folder = opening->folder,
        .supplier =
            scan->log->end.is_only_copy && !opening->is_being_restored ? SUPPLIER_NONE : SUPPLIER_LEADER,
        .was_stopped_cleanly = opening->clean || opening->has_exact_end,
        .lacks_last_segment = scan->bounds.lost_offset >= 0,
        .is_marked_unknown = scan->listing.has_unknown_end};
}

/* Counts the log's bytes, and frees the indexes that only recovery has needed. */
static void prepare_segments(struct log *log)
{
    struct segment *active = log_active(log);
    struct record_batch_info first;

    atomic_store(&log->size_bytes, active->size_bytes);
    for (unsigned i = 0; i + 1 < log->segment_count; i++) {
        log->size_bytes += log->segments[i]->size_bytes;
        if (log->segments[i]->indexes_saved)
            segment_unload_indexes(log->segments[i]);
    }
    if (active->first_timestamp_ms == NO_TIMESTAMP &&
        segment_read_header(active, 0, active->size_bytes, true, &first) == PST_OK)
        active->first_timestamp_ms = first.max_timestamp_ms; /* segment.ms counts from here */
    active_index_bound(active);
    atomic_store(&log->active_closed, active->fd < 0); /* an empty segment was never opened */
    if (ASSERTIONS_ENABLED)
        log_assert_segments(log);
}

static enum pst_status finish_opening(const struct scan *scan)
{
    const struct end_evidence found = gather_evidence(scan);
    struct log *log = scan->log;
    enum pst_status status = PST_OK;

    log->end.checked_offset = log->end_offset;
    log_check_end(log, &found);
    prepare_segments(log);
    log_verify_suspects(log);
    /* The manifest must not name segments that the log now goes on without, or a start above new records.
     * Until a gap is on the disk, however, that start may be the only evidence of the lost offsets. */
    if ((log->manifest.exists || log->remote.start >= 0) &&
        (found.lacks_last_segment ||
         (log->start_offset < scan->bounds.start_offset && log_end_verdict(log).action != END_LEAVE_GAP))) {
        pthread_mutex_lock(&log->files_lock);
        status = log_save_manifest(log);
        pthread_mutex_unlock(&log->files_lock);
    }
    if (status == PST_OK && log->had_damage && !log->env.replicated)
        log_refresh_manifest(log); /* the next start may lack the evidence */
    if (scan->opening->clean)      /* thousands of partitions may stay idle */
        log_close_files(log);
    return status;
}

enum pst_status log_recover(struct log *log, const struct log_opening *opening, char **ret_text)
{
    struct scan scan = {.log = log,
                        .opening = opening,
                        .bounds = {.start_offset = opening->log_start_checkpoint,
                                   .recovery_point = max_i64(opening->recovery_point, 0),
                                   .sealed_end = -1,
                                   .lost_offset = -1},
                        .epoch = NO_EPOCH,
                        .snapshot_offset = -1,
                        .published_end =
                            max_i64(max_i64(opening->recovery_point, 0), opening->high_watermark_checkpoint)};
    enum pst_status status;

    log->end.is_only_copy = !log->env.replicated || opening->is_only_replica;
    log->end.leader_epoch = opening->leader_epoch;
    log->end.topic_id = opening->topic_id;
    status = recover_files(&scan);
    free(scan.batch);
    if (scan.old_magic &&
        asprintf(ret_text,
                 "%s holds messages of format 0 or 1 (before Kafka 0.11), which Penstock does not read. The "
                 "file is intact and unchanged: start Apache Kafka on this directory, and copy the topic "
                 "with MirrorMaker or remove the old records with kafka-delete-records",
                 scan.segment->path) < 0)
        *ret_text = NULL;
    return status == PST_OK ? finish_opening(&scan) : status;
}
