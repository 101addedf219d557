#include "broker/core/log/summary.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/segment_gap.h"
#include "broker/core/log/files/segment_reader.h"
#include "broker/core/log/files/summary_file.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "broker/core/log/txn_rebuild.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define SCAN_BUFFER_BYTES    (256u << 10)
/* The file is written anew once it has this many more outdated entries than current ones. */
#define OUTDATED_ENTRIES_MAX 64u

/* ---- opening ---- */

/* A sealed segment is identified by its size and its last batch. The indexes of the active segment are
 * compared with the summary at once, so its size is enough. */
static bool describes_segment(const struct log *log, const struct summary_entry *entry,
                              struct segment *segment, bool is_clean)
{
    if (segment->base_offset != entry->base_offset || segment->size_bytes != entry->summary.size_bytes)
        return false;
    if (segment == log_active(log))
        return is_clean && entry->is_active;
    if (entry->is_active)
        return false;
    if (!segment->end.is_read && !segment->incomplete) /* the manifest does not list it */
        segment->end = segment_read_end(log->path, segment, NULL);
    return segment->end.offset == entry->end_offset && segment->end.crc == entry->last_crc;
}

/* The files that disagree with a segment's summary. */
struct disagreement {
    bool txns;
    bool epochs;
};

static struct disagreement take_summary(const struct log *log, struct segment *segment,
                                        const struct summary_entry *entry)
{
    uint32_t epochs_crc;
    bool has_epochs = epoch_cache_crc(log->epochs, entry->base_offset, entry->end_offset, &epochs_crc);
    bool txns_match = entry->txns_crc == txn_index_crc(segment->txns) && !segment->txns_damaged;

    segment->summary = entry->summary;
    segment->summary.saved_end = entry->is_active ? 0 : entry->end_offset;
    segment->max_timestamp_ms = entry->summary.max_timestamp_ms;
    segment->timestamp_source = TIMESTAMP_CHECKED;
    txn_index_set_checked(segment->txns, entry->has_txns_crc && txns_match);
    return (struct disagreement){.txns = entry->has_txns_crc && !txns_match,
                                 .epochs =
                                     entry->has_epochs_crc && has_epochs && epochs_crc != entry->epochs_crc};
}

/* Later entries replace earlier ones. */
static void take_summaries(struct log *log, struct str rest, bool is_clean, struct disagreement *found)
{
    struct summary_entry entry;
    enum summary_read result;

    while ((result = summary_entry_next(&rest, &entry)) != SUMMARY_END) {
        unsigned index = log_segment_index(log, entry.base_offset);

        log->manifest.has_bad_summary |= result == SUMMARY_DAMAGED;
        if (result != SUMMARY_READ || !describes_segment(log, &entry, log->segments[index], is_clean))
            continue;
        found[index] = take_summary(log, log->segments[index], &entry);
        if (entry.has_epochs_crc && !found[index].epochs)
            log->manifest.checked_epochs_end = max_i64(log->manifest.checked_epochs_end, entry.end_offset);
        if (entry.is_active)
            log->manifest.stopped_end = entry.end_offset;
    }
}

/* Recovery rebuilds the transaction index before any consumer can ask for it. It reads only the headers, so
 * the other two indexes are removed, and their first use rebuilds all three from verified batches. */
static enum pst_status discard_indexes(struct segment *segment)
{
    enum pst_status status;

    segment_remove_indexes(segment);
    segment->txns_damaged = true;
    status = txn_index_clear(segment->txns);
    txn_index_set_checked(segment->txns, false);
    segment_close_files(segment);
    return status;
}

/* A segment without aborted transactions has no such index. So as in Kafka, only a missing offset index shows
 * that one may have been lost. */
static bool may_have_lost_txns(const struct segment *segment)
{
    return segment->lacked_index && txn_index_count(segment->txns) == 0 &&
           !txn_index_is_checked(segment->txns);
}

enum pst_status log_apply_summaries(struct log *log, bool is_clean)
{
    enum pst_status status;
    size_t length = 0;
    char *text = NULL;
    struct disagreement *found;

    if (log->segment_count == 0 || (log->segment_count == 1 && log_active(log)->size_bytes == 0))
        return PST_OK;
    status = text_file_load(log->path, SUMMARY_FILE, SUMMARY_FILE_BYTES_MAX, &text, &length, NULL);
    found = status == PST_NOMEM ? NULL : calloc(log->segment_count, sizeof *found);
    if (found != NULL && status == PST_OK)
        take_summaries(log, str_of_bytes(text, length), is_clean, found);
    free(text);
    if (found == NULL)
        return PST_NOMEM;
    if (log->manifest.has_bad_summary || (status != PST_OK && status != PST_NOT_FOUND))
        LOG_WARN("log.summaries.corrupt", "path=%s effect=\"the broker reads the segments instead\"",
                 log->path);
    status = PST_OK;
    for (unsigned i = 0; i < log->segment_count && status == PST_OK; i++) {
        struct segment *segment = log->segments[i];

        if (!segment->incomplete && (found[i].txns || may_have_lost_txns(segment)))
            status = discard_indexes(segment);
        log->manifest.has_wrong_epochs |= found[i].epochs;
    }
    if (log->manifest.has_wrong_epochs)
        LOG_WARN("log.epochs.corrupt",
                 "path=%s reason=\"the epochs differ from the summaries of the segments\"", log->path);
    /* In a compacted log, the epochs that recovery finds in the batches may begin at other offsets. */
    log->manifest.has_bad_summary |=
        length > 0 && (log->manifest.has_wrong_epochs || epoch_cache_count(log->epochs) == 0);
    free(found);
    return status;
}

/* ---- saving ---- */

/* A sealed segment's entry needs the last batch, which the manifest reads. The caller holds state_lock. */
static bool can_be_saved(const struct log *log, const struct segment *segment)
{
    return segment_has_summary(segment) && (segment->end.offset > 0 || segment == log_active(log));
}

/* Encodes all summaries, or only those that the file lacks. Returns the number of all. */
static size_t encode_summaries(struct log *log, bool all, struct buf *to)
{
    size_t count = 0;

    buf_reset(to);
    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = 0; i < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        struct summary_entry entry;

        if (!can_be_saved(log, segment))
            continue;
        count++;
        if (!all && segment->summary.saved_end == segment->end.offset)
            continue;
        entry = summary_entry_of(segment);
        entry.is_active = segment->end.offset == 0;
        entry.end_offset = entry.is_active ? log->end_offset : entry.end_offset;
        entry.has_epochs_crc =
            epoch_cache_crc(log->epochs, entry.base_offset, entry.end_offset, &entry.epochs_crc);
        summary_entry_encode(&entry, to);
        segment->summary.saved_end = segment->end.offset;
    }
    pthread_mutex_unlock(&log->state_lock);
    return count;
}

enum pst_status log_save_summaries(struct log *log)
{
    enum pst_status status = PST_OK;
    struct buf entries;
    size_t count;

    buf_init(&entries, SUMMARY_FILE_BYTES_MAX);
    count = encode_summaries(log, false, &entries);
    if (entries.length > 0 || entries.status != PST_OK || log->manifest.has_bad_summary) {
        size_t kept_count = summary_file_count(log->path);

        if (log->manifest.has_bad_summary || kept_count > 2 * count + OUTDATED_ENTRIES_MAX) {
            kept_count = 0;
            encode_summaries(log, true, &entries);
        }
        status = summary_file_write(log->env.files, log->path, kept_count, &entries);
        log->manifest.has_bad_summary = status != PST_OK;
    }
    buf_free(&entries);
    if (status != PST_OK)
        atomic_store(&log->manifest.is_stale, true);
    return status == PST_IO ? PST_IO : PST_OK;
}

/* ---- deriving the facts from the batches ---- */

struct batch_scan {
    struct segment *twin; /* a second object for the segment's files, which receives the indexes */
    bool may_stop;        /* nobody waits for the result of a log that is being closed */
    bool reached_end;     /* the headers lead to the end of the segment */
    bool is_intact;       /* and every batch has its CRC and plausible offsets */
    bool has_txns;
    int64_t newest_ms; /* of the batches whose CRC matches */
};

static enum pst_status begin_batch_scan(const struct log *log, const struct segment *segment, bool may_stop,
                                        struct batch_scan *ret)
{
    struct listed_segment listed = {.base_offset = segment->base_offset, .size_bytes = segment->size_bytes};

    *ret = (struct batch_scan){.may_stop = may_stop, .newest_ms = NO_TIMESTAMP};
    return segment_new_listed(log->env.files, log->path, &listed, 0, &ret->twin);
}

/* The header of a damaged batch may still lead to the batches after it. */
static enum pst_status next_scanned_batch(struct batch_scan *scan, struct segment_reader *reader,
                                          struct record_batch_info *ret)
{
    const uint8_t *bytes;
    enum pst_status status = segment_reader_next(reader, ret, &bytes);

    if (status == PST_OK)
        scan->newest_ms = max_i64(scan->newest_ms, ret->max_timestamp_ms);
    if (status != PST_CORRUPT)
        return status;
    scan->is_intact = false;
    status = segment_read_header(reader->segment, reader->position, reader->end, true, ret);
    if (status == PST_OK)
        segment_reader_start(reader, reader->segment, reader->position + ret->size_bytes, reader->end);
    return status;
}

/* Builds the twin's offset and time indexes in memory. Fails with PST_AGAIN or PST_NOMEM. */
static enum pst_status scan_batches(struct log *log, const struct segment *segment, struct batch_scan *scan)
{
    int64_t interval_bytes = log_config_of(log).index_interval_bytes;
    int64_t next_offset = segment->base_offset;
    struct record_batch_info batch;
    struct segment_reader reader;
    enum pst_status status;

    scan->is_intact = true;
    segment_clear_indexes(scan->twin);
    segment_reader_init(&reader, (size_t)clamp_i64(scan->twin->size_bytes, 1, SCAN_BUFFER_BYTES));
    segment_reader_start(&reader, segment, 0, scan->twin->size_bytes);
    while ((status = next_scanned_batch(scan, &reader, &batch)) == PST_OK) {
        if (scan->may_stop && !log_may(log, LOG_SCAN)) {
            status = PST_AGAIN;
            break;
        }
        /* The CRC does not cover the base offset. */
        if (batch.base_offset < next_offset || batch.last_offset < batch.base_offset ||
            batch.last_offset - segment->base_offset > INT32_MAX) {
            scan->is_intact = false;
            scan->twin->max_timestamp_ms = max_i64(scan->twin->max_timestamp_ms, batch.max_timestamp_ms);
            continue;
        }
        segment_note_append(scan->twin, batch.last_offset, reader.position - batch.size_bytes,
                            batch.size_bytes, batch.max_timestamp_ms, interval_bytes);
        scan->has_txns |= (batch.attributes & RECORD_BATCH_TRANSACTIONAL) != 0;
        next_offset = batch.last_offset + 1;
    }
    segment_reader_free(&reader);
    scan->reached_end = status == PST_EOF;
    scan->is_intact &= scan->reached_end;
    scan->twin->indexes_checked = scan->is_intact;
    return status == PST_AGAIN || status == PST_NOMEM ? status : PST_OK;
}

/* The caller holds state_lock. */
static void take_timestamp(struct segment *segment, const struct segment *from)
{
    if (!from->indexes_checked && segment->timestamp_source == TIMESTAMP_CHECKED)
        return;
    segment->max_timestamp_ms = from->max_timestamp_ms;
    segment->max_timestamp_offset = from->max_timestamp_offset;
    segment->timestamp_source = from->indexes_checked ? TIMESTAMP_CHECKED : TIMESTAMP_CLAIMED;
}

/* Moves the twin's indexes and summary into the segment. The caller holds files_lock. */
static void take_indexes(struct log *log, struct segment *segment, struct segment *twin)
{
    pthread_mutex_lock(&log->state_lock);
    take_timestamp(segment, twin);
    segment_move_indexes(segment, twin);
    segment_cache_indexes(segment, &log->indexes);
    pthread_mutex_unlock(&log->state_lock);
    if (!segment_has_summary(twin))
        return;
    segment->summary = twin->summary;
    if (segment->summary.saved_end < 0)
        atomic_store(&log->manifest.is_stale, true);
}

/* The caller holds files_lock. */
static enum pst_status replace_txns(struct log *log, struct segment *segment, struct segment *twin)
{
    enum pst_status status;

    txn_index_keep_file(segment->txns); /* for the fetches that are reading it */
    status = log_rebuild_txn_index(log, twin);
    if (status != PST_OK)
        return status;
    /* Compaction moves the last stable offsets of the entries, without any damage. */
    if (txn_index_crc(twin->txns) != txn_index_crc(segment->txns) &&
        log->cleaned_offset <= segment->base_offset)
        LOG_WARN("log.txnindex.rebuilt", "file=%s aborted=%u", segment->path, txn_index_count(twin->txns));
    pthread_mutex_lock(&log->state_lock);
    segment_move_txns(segment, twin);
    log->plain_from = log->plain_until = 0;
    pthread_mutex_unlock(&log->state_lock);
    return PST_OK;
}

/* An accepted loss may have taken markers, so the batches can know less than the index. For that reason an
 * index that is checked stays as it is. The caller holds files_lock. */
static enum pst_status settle_txns(struct log *log, struct segment *segment, const struct batch_scan *scan)
{
    bool is_empty = !scan->has_txns && txn_index_count(segment->txns) == 0;
    enum pst_status status;

    if (txn_index_is_checked(segment->txns))
        return PST_OK;
    if (is_empty || segment_has_kept_file(log->path, segment)) {
        txn_index_set_checked(segment->txns, true);
        return PST_OK;
    }
    status = replace_txns(log, segment, scan->twin);
    if (status != PST_INVALID)
        return status;
    atomic_store(&segment->hides_batches, true); /* the damage is in an earlier segment */
    return PST_OK;
}

static enum pst_status save_scanned(struct log *log, struct segment *segment, const struct batch_scan *scan)
{
    enum pst_status status = scan->is_intact ? settle_txns(log, segment, scan) : PST_OK;

    ASSERT(log_may_finish(log, LOG_SAVE));
    /* If the headers end early, the batches before the damage can be found, and reads report the rest. */
    if (status == PST_OK && scan->reached_end) {
        status = segment_write_indexes(scan->twin);
        scan->twin->indexes_saved = status == PST_OK;
    }
    return status;
}

/* Uses the indexes of a scan, and saves them if the log's state allows it. The caller holds files_lock. */
static enum pst_status install_scanned(struct log *log, struct segment *segment,
                                       const struct batch_scan *scan)
{
    enum pst_status status = log_may(log, LOG_SAVE) ? save_scanned(log, segment, scan) : PST_OK;

    if (status == PST_IO)
        return status;
    if (status != PST_OK) /* The disk is full or the directory was removed. The indexes stay in memory. */
        LOG_WARN("log.index.unsaved", "file=%s reason=\"%s\"", segment->path, pst_status_text(status));
    take_indexes(log, segment, scan->twin);
    return PST_OK;
}

enum pst_status log_load_indexes(struct log *log, struct segment *segment)
{
    struct batch_scan scan;
    enum pst_status status = begin_batch_scan(log, segment, false, &scan);

    if (status != PST_OK)
        return status;
    scan.twin->summary = segment->summary;
    status = segment_load_indexes(scan.twin);
    if (status == PST_OK) {
        take_indexes(log, segment, scan.twin);
    } else if (status == PST_CORRUPT) {
        if (segment_has_summary(segment) && segment_has_index(segment) && !segment->incomplete)
            LOG_WARN("log.index.rebuilt", "file=%s reason=\"an index differs from the segment's summary\"",
                     segment->path);
        status = scan_batches(log, segment, &scan);
        if (status == PST_OK)
            status = install_scanned(log, segment, &scan);
    }
    segment_unref(scan.twin);
    return status;
}

enum pst_status log_rebuild_indexes(struct log *log, struct segment *segment)
{
    struct batch_scan scan;
    enum pst_status status = begin_batch_scan(log, segment, false, &scan);

    if (status == PST_OK)
        status = scan_batches(log, segment, &scan);
    if (status == PST_OK)
        status = scan.is_intact ? install_scanned(log, segment, &scan) : log_load_indexes(log, segment);
    segment_unref(scan.twin);
    return status;
}

/* ---- checking before a deletion ---- */

static enum timestamp_source source_of_timestamp(struct log *log, const struct segment *segment,
                                                 int64_t *ret_ms)
{
    enum timestamp_source source;

    pthread_mutex_lock(&log->state_lock);
    source = segment->timestamp_source;
    *ret_ms = segment->max_timestamp_ms;
    pthread_mutex_unlock(&log->state_lock);
    return source;
}

int64_t log_claimed_timestamp(struct log *log, struct segment *segment)
{
    int64_t timestamp_ms;

    if (source_of_timestamp(log, segment, &timestamp_ms) != TIMESTAMP_UNREAD)
        return timestamp_ms;
    timestamp_ms = segment_stored_timestamp(segment);
    pthread_mutex_lock(&log->state_lock);
    if (segment->timestamp_source == TIMESTAMP_UNREAD && timestamp_ms != NO_TIMESTAMP) {
        segment->max_timestamp_ms = timestamp_ms;
        segment->timestamp_source = TIMESTAMP_CLAIMED;
    }
    pthread_mutex_unlock(&log->state_lock);
    return timestamp_ms;
}

/* Records the timestamp that a scan has found. Where damage hides batches, or appends may have added some,
 * the higher of the two values counts. Returns whether the time index was wrong. */
static bool note_scanned_timestamp(struct log *log, struct segment *segment, const struct batch_scan *scan)
{
    int64_t claimed_ms = log_claimed_timestamp(log, segment);
    int64_t found_ms = scan->newest_ms;
    bool is_exact;

    if (!scan->is_intact && claimed_ms == NO_TIMESTAMP) /* the time of the file has to serve */
        found_ms = NO_TIMESTAMP;
    pthread_mutex_lock(&log->append_lock);
    pthread_mutex_lock(&log->state_lock);
    is_exact = scan->is_intact && segment->size_bytes == scan->twin->size_bytes;
    if (segment->timestamp_source != TIMESTAMP_CHECKED &&
        (is_exact || found_ms > segment->max_timestamp_ms)) {
        segment->max_timestamp_ms = found_ms;
        segment->max_timestamp_offset = scan->twin->max_timestamp_offset;
    }
    segment->timestamp_source = TIMESTAMP_CHECKED;
    pthread_mutex_unlock(&log->state_lock);
    pthread_mutex_unlock(&log->append_lock);
    if (!is_exact || claimed_ms == NO_TIMESTAMP || claimed_ms == found_ms)
        return false;
    LOG_WARN("log.index.rebuilt", "file=%s reason=\"the time index differs from the batches\"",
             segment->path);
    return true;
}

/* Whether the segment's files have stopped changing. */
static bool has_finished_seal(struct log *log, const struct segment *segment)
{
    bool is_sealed;

    pthread_mutex_lock(&log->state_lock);
    is_sealed = segment->sealed && segment->base_offset < log->unsealed_from &&
                log->segments[log_segment_index(log, segment->base_offset)] == segment;
    pthread_mutex_unlock(&log->state_lock);
    return is_sealed;
}

/* The scan ran without files_lock, so that the log's readers did not wait for it. */
static enum pst_status install_if_current(struct log *log, struct segment *segment,
                                          const struct batch_scan *scan)
{
    enum pst_status status = PST_AGAIN;

    pthread_mutex_lock(&log->files_lock);
    if (has_finished_seal(log, segment) && log_may(log, LOG_REWRITE))
        status = install_scanned(log, segment, scan);
    if (status == PST_OK && !txn_index_is_checked(segment->txns) && !segment->hides_batches)
        status = PST_NOSPACE;
    pthread_mutex_unlock(&log->files_lock);
    if (status != PST_IO)
        return status;
    log_fail(log, "rebuilding indexes", status);
    return PST_OFFLINE;
}

/* Without `keeps_indexes`, the new indexes are saved only if the old ones were wrong. */
static enum pst_status derive_summary(struct log *log, struct segment *segment, bool keeps_indexes,
                                      int64_t *read_bytes)
{
    struct batch_scan scan;
    enum pst_status status = begin_batch_scan(log, segment, true, &scan);

    log_make_room(log);
    if (status == PST_OK)
        status = scan_batches(log, segment, &scan);
    if (status == PST_OK) {
        *read_bytes += scan.twin->size_bytes;
        keeps_indexes |= note_scanned_timestamp(log, segment, &scan);
        if (!scan.is_intact)
            atomic_store(&segment->hides_batches, true);
        else if (keeps_indexes)
            status = install_if_current(log, segment, &scan);
    }
    segment_unref(scan.twin);
    return status;
}

bool log_check_timestamp(struct log *log, struct segment *segment, int64_t *read_bytes)
{
    int64_t timestamp_ms;

    if (source_of_timestamp(log, segment, &timestamp_ms) != TIMESTAMP_CHECKED &&
        derive_summary(log, segment, false, read_bytes) == PST_OFFLINE)
        return false;
    return source_of_timestamp(log, segment, &timestamp_ms) == TIMESTAMP_CHECKED;
}

enum pst_status log_check_segment(struct log *log, struct segment *segment, int64_t *read_bytes)
{
    bool is_checked;

    pthread_mutex_lock(&log->files_lock);
    if (!segment->replaced && txn_index_has_changed(segment->txns))
        txn_index_set_checked(segment->txns, false);
    /* On a full disk, checked indexes stay in memory without a summary. */
    is_checked =
        (segment_has_summary(segment) || segment->indexes_checked) && txn_index_is_checked(segment->txns);
    pthread_mutex_unlock(&log->files_lock);
    if (is_checked || segment->size_bytes == 0 || segment->hides_batches)
        return PST_OK;
    return derive_summary(log, segment, true, read_bytes);
}

/* Returns the next segment from *offset on that matters for the records below end_offset, with a reference,
 * or NULL. An abort's marker may lie in any later segment. */
static struct segment *hold_next_to_check(struct log *log, int64_t *offset, int64_t end_offset)
{
    struct segment *found = NULL;

    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = log_segment_index(log, *offset); i < log->segment_count && found == NULL; i++) {
        struct segment *segment = log->segments[i];

        if (segment->base_offset < end_offset ||
            (txn_index_count(segment->txns) > 0 && !txn_index_is_checked(segment->txns))) {
            found = segment;
            segment_ref(found);
            *offset = i + 1 < log->segment_count ? log->segments[i + 1]->base_offset : -1;
        }
    }
    pthread_mutex_unlock(&log->state_lock);
    return found;
}

static enum pst_status check_in_range(struct log *log, struct segment *segment)
{
    int64_t claimed_ms, read_bytes = 0;
    enum pst_status status;
    bool is_checked;

    if (has_finished_seal(log, segment)) {
        claimed_ms = log_claimed_timestamp(log, segment);
        status = log_check_segment(log, segment, &read_bytes);
        return status == PST_OK && claimed_ms != NO_TIMESTAMP &&
                       log_claimed_timestamp(log, segment) > claimed_ms
                   ? PST_AGAIN
                   : status;
    }
    pthread_mutex_lock(&log->state_lock);
    is_checked = segment->indexes_checked && txn_index_is_checked(segment->txns);
    pthread_mutex_unlock(&log->state_lock);
    if (is_checked)
        return PST_OK;
    /* Only a sealed segment can get other indexes. */
    return log_roll_below(log, segment->base_offset + 1) == PST_OFFLINE ? PST_OFFLINE : PST_AGAIN;
}

enum pst_status log_check_range(struct log *log, int64_t offset, int64_t end_offset)
{
    enum pst_status status = PST_OK;
    struct segment *segment;

    while (status == PST_OK && offset >= 0 &&
           (segment = hold_next_to_check(log, &offset, end_offset)) != NULL) {
        status = check_in_range(log, segment);
        segment_unref(segment);
    }
    return status;
}
