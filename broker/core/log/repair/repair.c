#include "broker/core/log/repair/repair.h"

#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/segment_gap.h"
#include "broker/core/log/files/segment_reader.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"
#include "broker/core/log/summary.h"
#include "broker/core/log/txn_rebuild.h"
#include "common/array.h"
#include "common/bug.h"
#include "common/minmax.h"
#include "protocol/txn_marker.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define REPAIR_BUFFER_BYTES (256u << 10)
#define REPAIR_PAGE_BYTES   4096
#define REPAIR_FILE_SUFFIX  ".repair.tmp" /* removed at the next start */
#define BACKUP_FILE_SUFFIX  ".backup.tmp"
/* The time of a lost marker is unknown. This one neither delays retention nor misleads a search by time. */
#define REPAIR_MARKER_MS    0

struct log_repair {
    const struct file_ops *files;
    const _Atomic bool *stop;
    char *dir_path;
    struct log_dir *dir; /* outlives the log; may be NULL */

    /* The state of the log at log_repair_open. */
    struct segment *source;
    int64_t size_bytes;
    int64_t end_offset; /* end offset of the segment */
    int64_t log_start;
    int64_t log_end;
    int64_t cleaned_offset;
    struct epoch_cache *epochs;
    bool is_compacted;
    bool is_sealed;
    bool is_incomplete; /* its file is missing or too short */

    struct segment_reader reader;
    int64_t offset;   /* the suspected offset */
    int64_t position; /* where the check starts, then where it has found damage */

    /* The damaged bytes [gap_from, gap_to) and their offsets. */
    int64_t gap_from;
    int64_t gap_to;
    struct log_gap gap;
    bool has_indexes; /* the segment's index files are valid */

    /* The new file. */
    char *path;
    _Atomic int fd;
    int64_t added_bytes;
    int64_t added_records;
    int64_t added_empty_bytes; /* of batches that compaction has emptied */
    int64_t next_offset;
    bool added_txns;
    bool accepts_loss;
    bool rebuilds_txns;
    bool is_survey;
    bool uses_backup;
};

/* ---- lifecycle ---- */

/* Starts a job of the log and takes files_lock. Fails for a paused log, which holds that lock until its
 * move is over. */
static enum pst_status lock_for_repair(struct log *log)
{
    enum pst_status status;

    log_make_room(log);
    log_job_started(log);
    pthread_mutex_lock(&log->append_lock);
    status = log_permit(log, LOG_REWRITE);
    pthread_mutex_unlock(&log->append_lock);
    if (status == PST_OK)
        pthread_mutex_lock(&log->files_lock);
    else
        log_job_ended(log);
    return status;
}

static void unlock_after_repair(struct log *log)
{
    pthread_mutex_unlock(&log->files_lock);
    log_job_ended(log);
}

/* The caller holds append_lock and state_lock. */
static enum pst_status note_log_state(struct log *log, struct log_repair *repair)
{
    unsigned index = log_segment_index(log, repair->offset);
    enum pst_status status = PST_OK;
    bool changed;

    if (repair->offset < log->segments[0]->base_offset || repair->offset >= log->end_offset)
        return PST_NOT_FOUND;
    repair->source = log->segments[index];
    segment_ref(repair->source);
    repair->size_bytes = repair->source->size_bytes;
    repair->end_offset = log_end_of_segment(log, index);
    repair->log_start = log->start_offset;
    repair->log_end = log->end_offset;
    repair->cleaned_offset = log->cleaned_offset;
    repair->is_compacted = log->config.compact || log->cleaned_offset > repair->source->base_offset;
    repair->is_incomplete = repair->source->incomplete;
    repair->is_sealed = index + 1 < log->segment_count && repair->source->base_offset < log->unsealed_from;
    for (unsigned i = 0; i < epoch_cache_count(log->epochs) && status == PST_OK; i++) {
        struct epoch_entry entry = epoch_cache_entry(log->epochs, i);

        status = epoch_cache_assign(repair->epochs, entry.epoch, entry.start_offset, &changed);
    }
    return status;
}

/* The caller holds files_lock. */
static enum pst_status hold_source(struct log *log, struct log_repair *repair)
{
    enum pst_status status;
    bool loaded;

    pthread_mutex_lock(&log->append_lock);
    pthread_mutex_lock(&log->state_lock);
    status = note_log_state(log, repair);
    loaded = status == PST_OK && repair->source->indexes_loaded;
    pthread_mutex_unlock(&log->state_lock);
    pthread_mutex_unlock(&log->append_lock);
    if (status != PST_OK)
        return status;
    status = segment_ready(repair->source);
    if (status == PST_NOT_FOUND) /* the whole file is missing: the check fails at position 0 */
        return PST_OK;
    if (status == PST_OK && !loaded)
        status = log_load_indexes(log, repair->source);
    pthread_mutex_lock(&log->state_lock);
    if (repair->source->indexes_loaded)
        repair->position = segment_find(repair->source, repair->offset);
    pthread_mutex_unlock(&log->state_lock);
    return status;
}

enum pst_status log_repair_open(struct log *log, int64_t offset, const _Atomic bool *stop,
                                struct log_repair **ret)
{
    struct log_repair *repair = calloc(1, sizeof *repair);
    enum pst_status status = PST_NOMEM;

    if (repair == NULL)
        return PST_NOMEM;
    repair->files = log->env.files;
    repair->dir = log->dir;
    repair->stop = stop;
    repair->offset = offset;
    atomic_init(&repair->fd, FILE_CLOSED);
    segment_reader_init(&repair->reader, REPAIR_BUFFER_BYTES);
    repair->dir_path = str_dup(str_of(log->path));
    repair->epochs = epoch_cache_new();
    if (repair->dir_path != NULL && repair->epochs != NULL)
        status = lock_for_repair(log);
    if (status == PST_OK) {
        status = hold_source(log, repair);
        unlock_after_repair(log);
    }
    if (status != PST_OK) {
        log_repair_free(repair);
        return status;
    }
    *ret = repair;
    return PST_OK;
}

void log_repair_free(struct log_repair *repair)
{
    if (repair == NULL)
        return;
    open_files_close(repair->files, &repair->fd);
    if (repair->path != NULL)
        repair->files->unlink(repair->path);
    free(repair->path);
    free(repair->dir_path);
    segment_reader_free(&repair->reader);
    segment_unref(repair->source);
    epoch_cache_free(repair->epochs);
    free(repair);
}

void log_repair_fail(struct log *log)
{
    log_fail(log, "repairing a segment", PST_IO);
}

/* ---- finding the damage ---- */

/* Batches with the same offset and leader epoch hold the same records on every replica. */
static bool has_our_epoch(const struct log_repair *repair, const struct record_batch_info *batch)
{
    int32_t epoch = epoch_cache_at(repair->epochs, batch->base_offset);

    return epoch == NO_EPOCH || batch->leader_epoch == NO_EPOCH || epoch == batch->leader_epoch ||
           batch->base_offset < repair->log_start || batch->base_offset >= repair->log_end;
}

/* Reads the next batch, which must not begin below next_offset.  The CRC covers neither the base offset nor
 * the leader epoch, so the neighbours and the epoch cache vouch for those. */
static enum pst_status verify_next(struct log_repair *repair, int64_t next_offset,
                                   struct record_batch_info *ret)
{
    struct record_batch_info after;
    const uint8_t *bytes;
    enum pst_status status = *repair->stop ? PST_CLOSED : segment_reader_next(&repair->reader, ret, &bytes);

    if (status != PST_OK)
        return status;
    if (ret->base_offset < next_offset || ret->last_offset < ret->base_offset ||
        ret->last_offset >= repair->end_offset || !has_our_epoch(repair, ret))
        return PST_CORRUPT;
    if (ret->base_offset > next_offset &&
        segment_read_header(repair->source, repair->reader.position, repair->size_bytes, true, &after) ==
            PST_OK &&
        after.base_offset <= ret->last_offset)
        return PST_CORRUPT;
    return PST_OK;
}

/* Verifies from *position through the batch that holds `until`, and advances both arguments past the last
 * good batch. Reaching the end of the segment is PST_OK. */
static enum pst_status verify_run(struct log_repair *repair, int64_t *position, int64_t *next_offset,
                                  int64_t until)
{
    struct record_batch_info batch;
    enum pst_status status;

    segment_reader_start(&repair->reader, repair->source, *position, repair->size_bytes);
    while ((status = verify_next(repair, *next_offset, &batch)) == PST_OK) {
        *position = repair->reader.position;
        *next_offset = batch.last_offset + 1;
        if (batch.last_offset >= until)
            break;
    }
    return status == PST_EOF ? PST_OK : status;
}

enum pst_status log_repair_check(struct log_repair *repair, bool is_certain, struct log_damage *ret)
{
    int64_t next_offset = repair->source->base_offset;
    enum pst_status status =
        verify_run(repair, &repair->position, &next_offset, is_certain ? INT64_MAX : repair->offset);

    *ret = (struct log_damage){.segment_offset = repair->source->base_offset, .position = repair->position};
    /* A file that was removed while it was open is still readable, and has to be copied. */
    return status == PST_OK && repair->is_incomplete ? PST_CORRUPT : status;
}

enum pst_status log_repair_note_intact(struct log *log, struct log_repair *repair)
{
    struct segment_damage *damage = &repair->source->damage;

    pthread_mutex_lock(&log->state_lock);
    if (damage->last_offset >= repair->offset && !repair->source->incomplete) {
        damage->last_offset = -1;
        damage->has_no_copy = false;
        atomic_store(&log->manifest.is_stale, true);
    }
    pthread_mutex_unlock(&log->state_lock);
    return PST_OK;
}

void log_repair_note_no_copy(struct log *log, const struct log_repair *repair, bool has_no_copy)
{
    pthread_mutex_lock(&log->state_lock);
    repair->source->damage.has_no_copy = has_no_copy;
    pthread_mutex_unlock(&log->state_lock);
}

enum pst_status log_repair_prepare(struct log *log, struct log_repair *repair)
{
    enum pst_status status = PST_OK;

    log_mark_damage(log, repair->source, -1, repair->offset);
    if (repair->is_sealed) {
        status = log_flush(log);
        if (status == PST_OK && log->env.checkpoint != NULL)
            log->env.checkpoint(log->env.arg);
        return status;
    }
    log_append_prepare(log);
    pthread_mutex_lock(&log->append_lock);
    if (log_active(log) == repair->source && log_may(log, LOG_ROLL))
        status = log_roll(log);
    pthread_mutex_unlock(&log->append_lock);
    return status == PST_OK ? PST_AGAIN : status;
}

/* Ends the gap at `position` if a good batch begins there. Returns PST_CORRUPT otherwise. */
static enum pst_status try_gap_end(struct log_repair *repair, int64_t position)
{
    struct record_batch_info batch;
    enum pst_status status;

    if (position <= repair->gap_from || position >= repair->size_bytes)
        return PST_CORRUPT;
    segment_reader_start(&repair->reader, repair->source, position, repair->size_bytes);
    status = verify_next(repair, repair->gap.first + 1, &batch);
    if (status == PST_OK) {
        repair->gap_to = position;
        repair->gap.end = batch.base_offset;
    }
    return status;
}

/* The gap ends after the damaged batch if its length is right, else at an index entry, else with the
 * segment. A search for a batch header could find one inside a record's value. */
static enum pst_status find_gap_end(struct log_repair *repair, const struct segment *indexed)
{
    struct record_batch_info batch;
    enum pst_status status = PST_CORRUPT;

    repair->gap_to = repair->size_bytes;
    repair->gap.end = repair->end_offset;
    if (segment_read_header(repair->source, repair->gap_from, repair->size_bytes, true, &batch) == PST_OK)
        status = try_gap_end(repair, repair->gap_from + batch.size_bytes);
    for (uint32_t i = 0; repair->has_indexes && i < indexed->offset_count && status == PST_CORRUPT; i++)
        status = try_gap_end(repair, load_be32(indexed->offsets[i].position.bytes));
    return status == PST_CORRUPT ? PST_OK : status;
}

/* Moves the gap to the next damage. Returns PST_EOF if there is none, and leaves an empty gap at the end. */
static enum pst_status find_next_gap(struct log_repair *repair, const struct segment *indexed)
{
    enum pst_status status = verify_run(repair, &repair->gap_to, &repair->gap.end, INT64_MAX);

    repair->gap_from = repair->gap_to;
    repair->gap.first = repair->gap.end;
    if (status == PST_CORRUPT)
        return find_gap_end(repair, indexed);
    return status == PST_OK ? PST_EOF : status;
}

/* Walks from the start of the segment, the only sure way to find batch boundaries, and steps over earlier
 * damage. */
static enum pst_status find_gap(struct log_repair *repair, const struct segment *indexed)
{
    enum pst_status status;

    repair->gap_to = 0;
    repair->gap.end = repair->source->base_offset;
    do
        status = find_next_gap(repair, indexed);
    while (status == PST_OK && repair->gap_to <= repair->position && repair->gap_to < repair->size_bytes);
    if (status != PST_EOF)
        return status;
    repair->has_indexes = false; /* the batches are intact, so a wrong index misled the check */
    return PST_OK;
}

/* Creates a second segment object for the source's file names. */
static enum pst_status new_twin(const struct log_repair *repair, int64_t size_bytes, bool has_txns,
                                struct segment **ret)
{
    struct listed_segment listed = {
        .base_offset = repair->source->base_offset, .size_bytes = size_bytes, .has_txns = has_txns};

    return segment_new_listed(repair->files, repair->dir_path, &listed, repair->source->created_ms, ret);
}

enum pst_status log_repair_find_gap(struct log_repair *repair, struct log_gap *ret)
{
    struct segment *indexed;
    enum pst_status status = new_twin(repair, repair->size_bytes, false, &indexed);

    if (status != PST_OK)
        return status;
    repair->has_indexes = segment_load_indexes(indexed) == PST_OK;
    status = find_gap(repair, indexed);
    segment_unref(indexed);
    repair->next_offset = repair->gap.first;
    *ret = log_repair_missing(repair);
    return status;
}

static bool index_leads_to_batches(const struct log_repair *repair, const struct segment *indexed)
{
    struct record_batch_info batch;

    for (uint32_t i = 0; i < indexed->offset_count; i++) {
        const struct offset_index_entry *entry = &indexed->offsets[i];

        if (segment_read_header(repair->source, load_be32(entry->position.bytes), repair->size_bytes, true,
                                &batch) != PST_OK ||
            batch.base_offset > indexed->base_offset + load_be32(entry->relative_offset.bytes))
            return false;
    }
    return true;
}

enum pst_status log_repair_survey(struct log_repair *repair, struct log_bad_range **ret, size_t *ret_count)
{
    struct segment *indexed;
    size_t capacity = 0;
    enum pst_status status = new_twin(repair, repair->size_bytes, false, &indexed);

    *ret = NULL;
    *ret_count = 0;
    if (status != PST_OK)
        return status;
    repair->is_survey = true;
    repair->has_indexes = segment_load_indexes(indexed) == PST_OK;
    repair->gap.end = repair->source->base_offset;
    while (status == PST_OK) {
        status = find_next_gap(repair, indexed);
        if (status == PST_EOF && *ret_count == 0 && repair->source->indexes_saved &&
            !index_leads_to_batches(repair, indexed))
            status = PST_OK;
        if (status == PST_OK && !ARRAY_RESERVE(*ret, capacity, *ret_count + 1))
            status = PST_NOMEM;
        if (status == PST_OK)
            (*ret)[(*ret_count)++] =
                (struct log_bad_range){.from = repair->gap_from, .to = repair->gap_to, .gap = repair->gap};
    }
    segment_unref(indexed);
    return status == PST_EOF ? PST_OK : status;
}

void log_repair_select(struct log_repair *repair, const struct log_bad_range *range)
{
    repair->gap_from = range->from;
    repair->gap_to = range->to;
    repair->gap = range->gap;
    repair->has_indexes = range->from < range->to && !repair->is_incomplete;
    repair->next_offset = range->gap.first;
    repair->added_bytes = repair->added_records = repair->added_empty_bytes = 0;
    repair->added_txns = repair->accepts_loss = false;
}

/* ---- the new file ---- */

struct log_gap log_repair_missing(const struct log_repair *repair)
{
    int64_t first = max_i64(repair->next_offset, repair->log_start);

    return (struct log_gap){.first = first < repair->gap.end ? first : repair->gap.end,
                            .end = repair->gap.end};
}

/* A repair leaves the reserve alone. It begins only if the whole file fits, so that its attempts do not fill
 * the disk again and again. */
static bool has_room_for_repair(const struct log_repair *repair, size_t size_bytes)
{
    int64_t needed_bytes = max_i64((int64_t)size_bytes, repair->path == NULL ? repair->size_bytes : 0);

    return repair->dir == NULL ||
           (!log_dir_is_full(repair->dir) && log_dir_room_bytes(repair->dir) >= needed_bytes);
}

static enum pst_status write_repaired(struct log_repair *repair, const uint8_t *bytes, size_t size_bytes,
                                      int64_t position)
{
    if (!has_room_for_repair(repair, size_bytes))
        return PST_NOSPACE;
    log_dir_note_busy(repair->dir);
    log_dir_note_appended(repair->dir, (int64_t)size_bytes);
    if (repair->path == NULL) {
        repair->path = segment_file_path(repair->dir_path, repair->source->base_offset,
                                         repair->uses_backup ? BACKUP_FILE_SUFFIX : REPAIR_FILE_SUFFIX);
        if (repair->path == NULL)
            return PST_NOMEM;
        repair->files->unlink(repair->path);
    }
    if (open_files_get(repair->files, repair->path, O_CREAT, &repair->fd) < 0)
        return pst_status_of_errno(errno);
    return size_bytes == 0 ? PST_OK : file_write_all(repair->files, repair->fd, bytes, size_bytes, position);
}

enum pst_status log_repair_add(struct log_repair *repair, const uint8_t *bytes, size_t size_bytes)
{
    int64_t before = repair->next_offset;
    int64_t position = repair->gap_from + repair->added_bytes;
    struct record_batch_info batch;
    struct record_batch_info after;
    size_t taken = 0;

    while (repair->next_offset < repair->gap.end &&
           record_batch_read_header(bytes + taken, size_bytes - taken, &batch) == PST_OK &&
           batch.size_bytes <= size_bytes - taken &&
           record_batch_crc_matches(bytes + taken, batch.size_bytes) && has_our_epoch(repair, &batch)) {
        size_t end = taken + batch.size_bytes;

        if (batch.base_offset > repair->next_offset &&
            record_batch_read_header(bytes + end, size_bytes - end, &after) == PST_OK &&
            after.base_offset <= batch.last_offset)
            break;                                  /* its base offset is damaged */
        if (batch.base_offset >= repair->gap.end) { /* compaction has removed the rest */
            repair->next_offset = repair->gap.end;
            break;
        }
        if (batch.base_offset < repair->next_offset || batch.last_offset < batch.base_offset ||
            batch.last_offset >= repair->gap.end)
            break;
        repair->next_offset = batch.last_offset + 1;
        repair->added_records += batch.record_count;
        if (batch.record_count == 0)
            repair->added_empty_bytes += batch.size_bytes;
        repair->added_txns |= (batch.attributes & RECORD_BATCH_TRANSACTIONAL) != 0;
        taken = end;
    }
    if (repair->next_offset == before)
        return PST_CORRUPT;
    repair->added_bytes += (int64_t)taken;
    return repair->is_survey ? PST_OK : write_repaired(repair, bytes, taken, position);
}

void log_repair_skip(struct log_repair *repair, int64_t offset)
{
    repair->next_offset = offset;
    repair->accepts_loss = true;
}

enum pst_status log_repair_add_marker(struct log_repair *repair, int64_t offset,
                                      const struct txn_marker *marker)
{
    uint8_t batch[TXN_MARKER_BYTES];

    txn_marker_encode(marker, REPAIR_MARKER_MS, batch);
    record_batch_set_offsets(batch, offset, epoch_cache_at(repair->epochs, offset));
    repair->has_indexes = false; /* even if the marker has the size of the lost batches */
    log_repair_skip(repair, offset);
    return log_repair_add(repair, batch, sizeof batch);
}

bool log_is_repair_marker(const struct record_batch_info *batch)
{
    return (batch->attributes & RECORD_BATCH_CONTROL) != 0 && batch->max_timestamp_ms == REPAIR_MARKER_MS;
}

void log_repair_rebuild_txns(struct log_repair *repair)
{
    repair->rebuilds_txns = true;
}

static bool fills_gap_exactly(const struct log_repair *repair)
{
    return repair->added_bytes == repair->gap_to - repair->gap_from;
}

/* Whether the fetched batches can replace the damaged ones. Replicas hold the same bytes, except that each
 * compacts on its own and may start at another offset. */
static bool may_replace_damage(const struct log_repair *repair)
{
    int64_t first = max_i64(repair->gap.first, repair->log_start);

    if (fills_gap_exactly(repair) || repair->accepts_loss)
        return true;
    /* Records that local compaction has removed must not return: their tombstones may be gone, and so may the
     * index entries of aborted transactions. */
    if (repair->gap.first < repair->cleaned_offset &&
        (repair->added_txns ||
         repair->added_bytes - repair->added_empty_bytes > repair->gap_to - repair->gap_from))
        return false;
    return repair->is_compacted || repair->added_records >= repair->gap.end - first;
}

bool log_repair_fits(const struct log_repair *repair, bool exactly)
{
    return exactly ? fills_gap_exactly(repair) : may_replace_damage(repair);
}

void log_repair_use_backup(struct log_repair *repair)
{
    repair->uses_backup = true;
}

bool log_repair_is_same_state(const struct log_repair *repair)
{
    if (repair->size_bytes == UNKNOWN_SEGMENT_BYTES) /* its end is a guess */
        return false;
    if (repair->gap.first <
        repair->log_start) /* the deleted records were not added, so the size says nothing */
        return !repair->is_compacted && repair->added_records >= repair->gap.end - repair->log_start;
    return fills_gap_exactly(repair);
}

static enum pst_status copy_good_bytes(struct log_repair *repair, int64_t from, int64_t end, int64_t to)
{
    uint8_t *buffer = malloc(REPAIR_BUFFER_BYTES);
    enum pst_status status = buffer == NULL ? PST_NOMEM : PST_OK;

    segment_note_read(repair->source, from, end - from);
    while (status == PST_OK && from < end) {
        size_t length =
            end - from < (int64_t)REPAIR_BUFFER_BYTES ? (size_t)(end - from) : REPAIR_BUFFER_BYTES;
        bool has_failed = false;
        ssize_t got;

        do
            got = pread(repair->source->fd, buffer, length, from);
        while (got < 0 && segment_should_read_again(&has_failed));
        if (got < 0 && errno == EIO) { /* another bad sector */
            size_t rest_of_page = (size_t)(REPAIR_PAGE_BYTES - from % REPAIR_PAGE_BYTES);

            length = length < rest_of_page ? length : rest_of_page;
            got = 0;
        }
        if (got == 0) { /* what cannot be read is the next gap */
            memset(buffer, 0, length);
            got = (ssize_t)length;
        }
        status = got < 0         ? PST_IO
                 : *repair->stop ? PST_CLOSED
                                 : write_repaired(repair, buffer, (size_t)got, to);
        from += got;
        to += got;
    }
    free(buffer);
    return status;
}

enum pst_status log_repair_finish(struct log_repair *repair)
{
    struct log_gap missing = log_repair_missing(repair);
    struct stat info;
    enum pst_status status;

    if (missing.first < missing.end || !may_replace_damage(repair) ||
        repair->size_bytes - (repair->gap_to - repair->gap_from) + repair->added_bytes > INT32_MAX)
        return PST_INVALID;
    status = write_repaired(repair, NULL, 0, 0); /* the new file may be empty */
    if (status == PST_OK)
        status = copy_good_bytes(repair, 0, repair->gap_from, 0);
    if (status == PST_OK)
        status = copy_good_bytes(repair, repair->gap_to, repair->size_bytes,
                                 repair->gap_from + repair->added_bytes);
    if (status != PST_OK)
        return status;
    /* retention uses the file time if the records have no timestamps */
    if (fstat(repair->source->fd, &info) == 0)
        futimens(repair->fd, (struct timespec[2]){info.st_atim, info.st_mtim});
    return repair->files->fdatasync(repair->fd) == 0 ? PST_OK : pst_status_of_errno(errno);
}

/* ---- replacing the segment ---- */

/* The indexes are rebuilt from the segment, also after a crash. */
static enum pst_status remove_stale_indexes(const struct log_repair *repair)
{
    enum pst_status status = segment_unlink_files(repair->dir_path, repair->source, 2);

    return status == PST_OK ? file_sync_dir(repair->files, repair->dir_path) : status;
}

/* The caller holds files_lock. */
static enum pst_status swap_repaired(struct log *log, struct log_repair *repair, struct segment *repaired)
{
    struct segment *source = repair->source;
    enum pst_status status =
        repair->has_indexes && fills_gap_exactly(repair) ? PST_OK : remove_stale_indexes(repair);

    BUG_ON(ticket_is_below(log, source->base_offset + 1));
    if (status == PST_OK)
        status = log_save_manifest_for(log, repaired, 1);
    if (status != PST_OK)
        return status;
    if (repair->files->rename(repair->path, source->path) != 0)
        return pst_status_of_errno(errno);
    free(repair->path);
    repair->path = NULL;
    repaired->sealed = true;
    segment_ref(repaired);
    pthread_mutex_lock(&log->append_lock);
    pthread_mutex_lock(&log->state_lock);
    log->segments[log_segment_index(log, source->base_offset)] = repaired;
    source->replaced = true;
    atomic_fetch_add(&log->size_bytes, repaired->size_bytes - source->size_bytes);
    atomic_fetch_add(&log->truncations, 1); /* restarts a move or compaction in progress */
    pthread_mutex_unlock(&log->state_lock);
    pthread_mutex_unlock(&log->append_lock);
    segment_unref(source); /* the list's reference */
    atomic_store(&log->repaired, true);
    if (file_sync_dir(repair->files, repair->dir_path) != PST_OK)
        return PST_IO;
    return repaired->size_bytes > 0 && log_rebuild_indexes(log, repaired) == PST_IO ? PST_IO : PST_OK;
}

/* Other damage may be left for a later repair. Until then, none of the segment's aborts count as known. */
static enum pst_status rebuild_lacking_aborts(struct log *log, struct segment *repaired)
{
    enum pst_status status = log_rebuild_txn_index(log, repaired);

    if (status != PST_INVALID)
        return status;
    repaired->lacks_aborts = true;
    repaired->aborts_known_end = 0;
    txn_index_set_checked(repaired->txns, false);
    return PST_OK;
}

/* Creates the segment for the new file. If the transaction index was lost with the records, it is rebuilt:
 * aborted records would otherwise pass for committed ones. The caller holds files_lock. */
static enum pst_status new_repaired(struct log *log, struct log_repair *repair, struct segment **ret)
{
    int64_t size_bytes = repair->size_bytes - (repair->gap_to - repair->gap_from) + repair->added_bytes;
    unsigned aborted_count = segment_aborted_count(repair->source);
    bool may_lack_aborts = repair->added_txns && (repair->size_bytes == UNKNOWN_SEGMENT_BYTES ||
                                                  repair->gap_from == repair->gap_to);
    enum pst_status status = new_twin(repair, size_bytes, aborted_count > 0, ret);

    if (status != PST_OK)
        return status;
    (*ret)->fd = atomic_exchange(&repair->fd, FILE_CLOSED);
    if (repair->source->lacks_aborts && !repair->rebuilds_txns)
        return rebuild_lacking_aborts(log, *ret);
    if (txn_index_count((*ret)->txns) != aborted_count || may_lack_aborts || repair->rebuilds_txns)
        return log_rebuild_txn_index(log, *ret);
    /* After an accepted loss, the index may know of transactions whose records are gone. */
    txn_index_set_checked((*ret)->txns,
                          (repair->accepts_loss || txn_index_is_checked(repair->source->txns)) &&
                              txn_index_crc((*ret)->txns) == txn_index_crc(repair->source->txns));
    return PST_OK;
}

enum pst_status log_repair_commit(struct log *log, struct log_repair *repair)
{
    struct segment *repaired = NULL;
    enum pst_status status = lock_for_repair(log);

    if (status != PST_OK)
        return status;
    pthread_mutex_lock(&log->state_lock);
    if (log->segments[log_segment_index(log, repair->source->base_offset)] != repair->source)
        status = PST_AGAIN;
    pthread_mutex_unlock(&log->state_lock);
    if (status == PST_OK)
        status = new_repaired(log, repair, &repaired);
    if (status == PST_OK)
        status = swap_repaired(log, repair, repaired);
    if (status == PST_OK)
        status = log_save_manifest(log);
    segment_unref(repaired);
    unlock_after_repair(log);
    return status;
}
