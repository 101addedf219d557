/* Reads a log: finds slices by offset, and offsets by time. */
#include "broker/core/log/damage.h"
#include "broker/core/log/files/active_index.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/old_format.h"
#include "broker/core/log/log_fetch.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/summary.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/record_batch.h"
#include "protocol/record_stream.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

/* A slice this close to the log end is assumed to be in the page cache. */
#define HOT_TAIL_BYTES      (16u * 1024 * 1024)

#define SMALLEST_PAGE_BYTES 4096
#define TINY_BATCH_BYTES    1024 /* one read of a page costs less than a read for each such header */
#define CHECK_STEP_BYTES    (256 << 10)
#define WARM_AHEAD_BYTES    (1 << 20)
#define DENSE_SPACING_BYTES 8192 /* between index entries; twice the default of index.interval.bytes */
#define NO_ROOM_PAUSE_US    1000

/* A position from which to scan for an offset. A truncation may follow at any time, so a read relies on these
 * bounds, and not on the log's current ones. */
struct scan_start {
    const struct log *log;
    unsigned truncations;    /* the log's count; after a truncation, the file may hold other bytes */
    struct segment *segment; /* referenced */
    int64_t position;
    uint32_t batch_bytes; /* size of the batch there if it is known to hold the offset; 0: a scan is needed */
    int64_t size_bytes;   /* published size of the segment */
    int64_t next_offset;  /* base offset of the next segment; INT64_MAX for the active one */
    int64_t log_end;      /* no batch within size_bytes reaches this offset */
    bool is_recent;       /* the offset was appended in the last seconds, so its pages are cached */
    struct indexed_batch guess; /* a later batch that may hold the offset */
};

static bool is_recent_offset(const struct log *log, int64_t offset)
{
    return offset >= atomic_load_explicit(&log->recent_from, memory_order_relaxed);
}

/* Returns INT64_MAX for the active segment. The caller holds state_lock. */
static int64_t base_offset_after(const struct log *log, unsigned index)
{
    return index + 1 == log->segment_count ? INT64_MAX : log->segments[index + 1]->base_offset;
}

static bool find_in_tail(const struct log *log, int64_t offset, struct scan_start *origin)
{
    for (unsigned age = 1; log->tail != NULL && age <= LOG_TAIL_BATCHES; age++) {
        const struct tail_batch *batch = &log->tail[(log->tail_next - age) % LOG_TAIL_BATCHES];

        if (batch->size_bytes > 0 && batch->base_offset <= offset && offset <= batch->last_offset &&
            batch->segment_base_offset == origin->segment->base_offset) {
            origin->position = batch->position;
            origin->batch_bytes = batch->size_bytes;
            return true;
        }
    }
    return false;
}

/* A reader that stays below the high watermark may be a consumer, whose bytes must never change. The
 * caller holds state_lock. */
static void note_consumed(struct log *log, int64_t end_offset)
{
    int64_t high_watermark = atomic_load_explicit(&log->high_watermark, memory_order_relaxed);

    if (end_offset > log->consumed && (high_watermark < 0 || end_offset <= high_watermark))
        log->consumed = end_offset;
}

/* A read that may not block cannot tell a bad sector or a shortened file from a page that is not cached. The
 * worker that tried to load the page leaves its result for one read. The caller holds state_lock. */
static bool take_failure(struct segment *segment, int64_t offset)
{
    if (segment->damage.failed_offset != offset)
        return false;
    segment->damage.failed_offset = -1;
    return true;
}

static void leave_failure(struct log *log, struct segment *segment, int64_t offset)
{
    pthread_mutex_lock(&log->state_lock);
    segment->damage.failed_offset = offset;
    pthread_mutex_unlock(&log->state_lock);
}

/* Finds where to scan for a reader that may read up to end_offset. Returns PST_AGAIN if the segment is
 * closed or its indexes are not loaded (see log_read_warm), and PST_OUT_OF_RANGE if it has been deleted. */
static enum pst_status find_scan_start(struct log *log, int64_t offset, int64_t end_offset, bool is_warming,
                                       struct scan_start *ret)
{
    enum pst_status status = PST_OK;
    unsigned index;
    bool last;

    pthread_mutex_lock(&log->state_lock);
    index = log_segment_index(log, offset);
    last = index + 1 == log->segment_count;
    ret->log = log;
    ret->truncations = log->truncations;
    ret->segment = log->segments[index];
    ret->next_offset = base_offset_after(log, index);
    ret->size_bytes = ret->segment->size_bytes;
    ret->log_end = log->end_offset;
    ret->segment->cached.was_used = true;
    ret->segment->cached.is_awaited = is_warming;
    ret->segment->file_used = open_files_clock();
    ret->batch_bytes = 0;
    ret->guess.position = 0;
    ret->is_recent = is_recent_offset(log, offset);
    if (ret->segment->base_offset > offset)
        status = PST_OUT_OF_RANGE; /* the log start was raised after the caller's check */
    else if ((ret->segment->missing && ret->segment->fd < 0) || take_failure(ret->segment, offset))
        status = PST_CORRUPT;
    else if (ret->segment->fd < 0)
        status = PST_AGAIN;
    else if (last && find_in_tail(log, offset, ret))
        status = PST_OK;
    else if (!ret->segment->indexes_loaded && !ret->segment->has_sample)
        status = PST_AGAIN;
    else
        ret->position = segment_find_with_next(ret->segment, offset, &ret->guess);
    if (status == PST_OK) {
        segment_ref(ret->segment);
        note_consumed(log, end_offset);
    }
    pthread_mutex_unlock(&log->state_lock);
    return status;
}

const char *log_unreadable_reason(const struct segment *segment, int64_t position)
{
    if (!old_format_is_at(segment->path, position))
        return "no intact batch";
    return "an intact message of format 0 or 1 (before Kafka 0.11), which Penstock cannot read: keep the "
           "file, and copy the topic with Kafka and MirrorMaker";
}

/* Only the CRC tells an old message from damage, and checking it may block on the disk. */
static const char *unreadable_reason(const struct segment *segment, int64_t position, uint8_t magic,
                                     bool wait)
{
    if (magic >= RECORD_BATCH_MAGIC)
        return "no whole batch";
    if (wait)
        return log_unreadable_reason(segment, position);
    return "damage, or an intact message of format 0 or 1 (before Kafka 0.11), which Penstock cannot "
           "read: check the file with Kafka's kafka-dump-log.sh before you delete it";
}

/* The header at *position has just been read, so the rest of its page is cached. Moves toward `offset` along
 * the headers there. Any failure is left to the scan. */
static void scan_rest_of_page(const struct scan_start *origin, int64_t offset, int64_t *position,
                              struct record_batch_info *batch)
{
    uint8_t page[SMALLEST_PAGE_BYTES];
    int64_t from = *position + batch->size_bytes;
    int64_t to = min_i64((*position / SMALLEST_PAGE_BYTES + 1) * SMALLEST_PAGE_BYTES, origin->size_bytes);
    struct record_batch_info next;

    if (to - from < RECORD_BATCH_HEADER_BYTES ||
        segment_read_once(origin->segment, page, (size_t)(to - from), from, false) != to - from)
        return;
    for (int64_t at = from; batch->last_offset < offset && to - at >= RECORD_BATCH_HEADER_BYTES;
         at += next.size_bytes) {
        if (record_batch_read_header(page + (at - from), RECORD_BATCH_HEADER_BYTES, &next) != PST_OK ||
            next.base_offset <= batch->last_offset || next.size_bytes > origin->size_bytes - at)
            return;
        *position = at;
        *batch = next;
    }
}

/* Scans from an index position to the batch that holds `offset`, or to the next batch if the log has a gap
 * there. Returns PST_AGAIN if a truncation may be the cause of a failure. */
static enum pst_status scan_to(const struct scan_start *origin, int64_t offset, bool wait,
                               int64_t *ret_position, uint32_t *ret_batch_bytes)
{
    int64_t position = origin->position;
    int64_t checked_to = wait || origin->is_recent ? INT64_MAX : 0; /* a read that waits checks by itself */
    struct record_batch_info batch = {.last_offset = -1, .magic = RECORD_BATCH_MAGIC};

    while (batch.last_offset < offset) {
        int64_t lowest = batch.last_offset < 0 ? origin->segment->base_offset : batch.last_offset + 1;
        enum pst_status status;

        position += batch.size_bytes;
        /* A fast disk can complete even a read that does not wait, and the scan would not notice that. */
        if (position + RECORD_BATCH_HEADER_BYTES > checked_to) {
            segment_note_read(origin->segment, position, RECORD_BATCH_HEADER_BYTES);
            checked_to =
                ((position + RECORD_BATCH_HEADER_BYTES - 1) / SMALLEST_PAGE_BYTES + 1) * SMALLEST_PAGE_BYTES;
        }
        status = segment_read_header(origin->segment, position, origin->size_bytes, wait, &batch);
        if (status == PST_OK && batch.base_offset < lowest) /* otherwise the reader would skip the batch */
            status = PST_CORRUPT;
        if (status == PST_CORRUPT && origin->log->truncations != origin->truncations)
            return PST_AGAIN;
        if (status == PST_CORRUPT || status == PST_IO) { /* the rest of the log stays readable */
            LOG_ERROR("log.damaged",
                      "file=%s position_bytes=%" PRId64 " reading_offset=%" PRId64
                      " reason=\"%s\"" LOG_DAMAGE_HELP,
                      origin->segment->path, position, offset,
                      status == PST_IO ? pst_status_text(status)
                                       : unreadable_reason(origin->segment, position, batch.magic, wait));
            return PST_CORRUPT;
        }
        if (status != PST_OK)
            return status;
        if (batch.last_offset < offset && batch.size_bytes <= TINY_BATCH_BYTES)
            scan_rest_of_page(origin, offset, &position, &batch);
    }
    *ret_position = position;
    *ret_batch_bytes = batch.size_bytes;
    return PST_OK;
}

/* A slice usually ends at an index entry, and the consumer's next fetch begins there. It then reads one
 * header instead of all since the previous entry. The CRC does not cover the base offset, so the entry has to
 * confirm it. Any failure is left to the scan. */
static bool is_in_guessed_batch(const struct scan_start *origin, int64_t offset, uint32_t *ret_batch_bytes)
{
    struct record_batch_info batch;

    if (origin->guess.position == 0)
        return false;
    if (!origin->is_recent) /* as in scan_to */
        segment_note_read(origin->segment, origin->guess.position, RECORD_BATCH_HEADER_BYTES);
    if (segment_read_header(origin->segment, origin->guess.position, origin->size_bytes, false, &batch) !=
            PST_OK ||
        batch.base_offset > offset || batch.last_offset != origin->guess.last_offset)
        return false;
    *ret_batch_bytes = batch.size_bytes;
    return true;
}

/* Returns the position in the segment at which a reader limited to end_offset has to stop. */
static int64_t last_position_before(struct log *log, const struct scan_start *origin, int64_t end_offset,
                                    bool wait, enum pst_status *status)
{
    struct scan_start end = *origin;
    uint32_t batch_bytes;
    int64_t position;
    bool is_in_tail;

    *status = PST_OK;
    if (end_offset >= origin->next_offset || end_offset >= origin->log_end)
        return origin->size_bytes;
    pthread_mutex_lock(&log->state_lock);
    /* The first batch that waits for a sync or for a follower is usually one of the last. */
    is_in_tail = origin->segment == log_active(log) && origin->truncations == log->truncations &&
                 find_in_tail(log, end_offset, &end);
    if (!is_in_tail)
        end.position = max_i64(origin->position, segment_find(origin->segment, end_offset - 1));
    pthread_mutex_unlock(&log->state_lock);
    if (is_in_tail)
        return end.position;
    end.is_recent = is_recent_offset(log, end_offset);
    *status = scan_to(&end, end_offset, wait, &position, &batch_bytes);
    if (*status == PST_EOF) { /* the whole segment is below end_offset */
        *status = PST_OK;
        return origin->size_bytes;
    }
    return position;
}

/* Returns the last batch boundary in [position, limit] that the cached headers lead to. */
static int64_t walk_to_boundary(const struct scan_start *origin, int64_t position, int64_t limit)
{
    struct record_batch_info batch;

    if (position < limit) /* as in scan_to */
        segment_note_read(origin->segment, position, limit - position + RECORD_BATCH_HEADER_BYTES);
    while (position < limit &&
           segment_read_header(origin->segment, position, origin->size_bytes, false, &batch) == PST_OK &&
           position + batch.size_bytes <= limit)
        position += batch.size_bytes;
    return position;
}

/* Returns how many bytes of [from, bound) go into the slice. */
static uint32_t slice_length(struct log *log, const struct scan_start *origin, int64_t from,
                             uint32_t first_bytes, int64_t bound, const struct log_fetch *fetch)
{
    int64_t limit = from + (int64_t)fetch->length_max;
    int64_t boundary;
    bool is_sparse;

    if (bound - from <= (int64_t)fetch->length_max)
        return (uint32_t)(bound - from);
    pthread_mutex_lock(&log->state_lock);
    boundary = segment_find_boundary(origin->segment, from, limit);
    is_sparse = origin->segment->has_sample ||
                origin->size_bytes / (origin->segment->offset_count + 1) > DENSE_SPACING_BYTES;
    pthread_mutex_unlock(&log->state_lock);
    if (boundary < 0 && is_sparse && first_bytes <= fetch->length_max)
        boundary = walk_to_boundary(origin, from + first_bytes, limit);
    if (boundary > from && boundary <= bound)
        return (uint32_t)(boundary - from);
    return first_bytes <= fetch->length_max || fetch->first_whole ? first_bytes : 0;
}

void log_fetch_check_up_to(struct log_fetch *fetch, int64_t position)
{
    int64_t checked_bytes = fetch->slice.length_bytes - fetch->unchecked_bytes;
    int64_t from = fetch->slice.position_bytes + checked_bytes;
    int64_t length = min_i64(max_i64(position - from, CHECK_STEP_BYTES), fetch->unchecked_bytes);
    int64_t intact_bytes;

    if (position <= from || length == 0)
        return;
    intact_bytes = segment_note_read(fetch->slice.segment, from, length);
    if (fetch->intact_bytes == checked_bytes)
        fetch->intact_bytes += (uint32_t)intact_bytes;
    fetch->unchecked_bytes -= (uint32_t)length;
}

/* A consumer at the end of the log costs no system call here. */
static void find_intact_bytes(const struct log *log, int64_t offset, struct log_fetch *fetch)
{
    if (is_recent_offset(log, offset) && (fetch->slice.hot || log->env.verifies_every_read))
        fetch->intact_bytes = fetch->slice.length_bytes;
    else if (!log->env.verifies_every_read)
        fetch->unchecked_bytes = fetch->slice.length_bytes;
    if (!fetch->checks_in_steps)
        log_fetch_check_up_to(fetch, INT64_MAX);
}

static enum pst_status read_log_slice(struct log *log, int64_t offset, struct log_fetch *fetch)
{
    struct scan_start origin;
    int64_t position;
    uint32_t batch_bytes;
    int64_t bound;
    enum pst_status status = find_scan_start(log, offset, fetch->end_offset, false, &origin);

    if (status == PST_CORRUPT)
        log_report_damage(log, offset, true);
    if (status != PST_OK)
        return status;
    position = origin.position;
    batch_bytes = origin.batch_bytes;
    if (is_in_guessed_batch(&origin, offset, &batch_bytes))
        position = origin.guess.position;
    else if (batch_bytes == 0)
        status = scan_to(&origin, offset, false, &position, &batch_bytes);
    if (status == PST_EOF) { /* compaction left nothing from `offset` on in this segment */
        segment_unref(origin.segment);
        return origin.next_offset >= fetch->end_offset ? PST_OK
                                                       : read_log_slice(log, origin.next_offset, fetch);
    }
    if (status != PST_OK)
        goto done;
    bound = last_position_before(log, &origin, fetch->end_offset, false, &status);
    if (status != PST_OK || bound <= position) /* the batch is not entirely below end_offset yet */
        goto done;
    fetch->readable_bytes = fetch->end_offset > origin.next_offset ? INT64_MAX : bound - position;
    fetch->slice.length_bytes = slice_length(log, &origin, position, batch_bytes, bound, fetch);
    if (fetch->slice.length_bytes == 0)
        goto done;
    fetch->slice.segment = origin.segment;
    fetch->slice.fd = origin.segment->fd;
    fetch->slice.position_bytes = position;
    fetch->slice.hot = origin.next_offset == INT64_MAX && origin.size_bytes - position <= HOT_TAIL_BYTES;
    find_intact_bytes(log, offset, fetch);
    fetch->slice.segment_base_offset = origin.segment->base_offset;
    fetch->slice.cold_bytes = log_dir_cold_bytes(log->dir);
    return PST_OK;

done:
    if (status == PST_CORRUPT)
        log_report_damage(log, offset, true);
    segment_unref(origin.segment);
    return status;
}

enum pst_status log_fetch_slice(struct log *log, struct log_fetch *fetch)
{
    struct log_offsets offsets = log_offsets(log);
    enum pst_status status = PST_OUT_OF_RANGE;

    fetch->slice = (struct log_slice){.fd = -1};
    fetch->intact_bytes = fetch->unchecked_bytes = 0;
    fetch->is_remote = false;
    fetch->readable_bytes = 0;
    if (log_is_offline(log))
        return PST_OFFLINE;
    if (fetch->offset < offsets.start || fetch->offset > offsets.end)
        return PST_OUT_OF_RANGE;
    if (fetch->offset >= fetch->end_offset)
        return PST_OK;
    if (fetch->offset >= offsets.local_start)
        status = read_log_slice(log, fetch->offset, fetch);
    if (status == PST_OUT_OF_RANGE) /* local retention may have run meanwhile */
        fetch->is_remote = fetch->offset >= log_offsets(log).start;
    return fetch->is_remote ? PST_AGAIN : status;
}

enum pst_status log_read(struct log *log, int64_t offset, int64_t end_offset, uint32_t length_max,
                         bool first_whole, struct log_slice *ret)
{
    struct log_fetch fetch = {
        .offset = offset, .end_offset = end_offset, .length_max = length_max, .first_whole = first_whole};
    enum pst_status status = log_fetch_slice(log, &fetch);

    *ret = fetch.slice;
    return fetch.is_remote ? PST_OUT_OF_RANGE : status; /* no warming would help */
}

/* ---- loading segments and indexes ---- */

/* Opens the segment for `offset`, loads its indexes unless a sample is there and will do, and returns it with
 * a reference. Blocks. Returns PST_CORRUPT if its file is missing, PST_NOMEM if memory or descriptors are
 * short for now, or PST_OFFLINE. In any case it sets *ret_next, unless that is NULL, as base_offset_after
 * does. */
static enum pst_status warm_segment(struct log *log, int64_t offset, bool accepts_sample,
                                    struct segment **ret, int64_t *ret_next)
{
    enum pst_status status;
    struct segment *segment;
    unsigned index;
    bool loaded;

    log_make_room(log);
    pthread_mutex_lock(
        &log->files_lock); /* Keeps compaction from putting other files under the segment's names. */
    pthread_mutex_lock(&log->state_lock);
    index = log_segment_index(log, offset);
    segment = log->segments[index];
    if (ret_next != NULL)
        *ret_next = base_offset_after(log, index);
    segment->file_used = open_files_clock();
    segment_ref(segment);
    segment->cached.was_used = true;
    loaded = segment->indexes_loaded || (accepts_sample && segment->has_sample);
    pthread_mutex_unlock(&log->state_lock);
    status = segment_ready(segment);
    if (status == PST_NOT_FOUND) {
        log_check_file(log, segment); /* only this segment's records are lost */
        status = PST_CORRUPT;
    }
    txn_index_keep_file(segment->txns); /* a reader of the segment may need it next */
    if (status == PST_OK && !loaded)
        status = log_load_indexes(log, segment);
    pthread_mutex_unlock(&log->files_lock);
    if (status == PST_OK) {
        *ret = segment;
        return PST_OK;
    }
    if (status == PST_NOMEM)
        LOG_WARN("log.segment.unread", "file=%s reason=\"%s\"", segment->path, pst_status_text(status));
    segment_unref(segment);
    if (status == PST_CORRUPT || status == PST_NOMEM)
        return status;
    log_fail(log, "opening a segment", status); /* includes a loss of permission to read the files */
    return PST_OFFLINE;
}

void log_expire_indexes(struct log *log)
{
    bool has_append_lock;

    if (pthread_mutex_trylock(&log->files_lock) != 0) /* the next call is soon enough */
        return;
    has_append_lock = pthread_mutex_trylock(&log->append_lock) == 0;
    pthread_mutex_lock(&log->state_lock);
    index_cache_expire(&log->indexes);
    if (has_append_lock && log_may(log, LOG_ROLL)) /* its share may have shrunk since its last append */
        active_index_bound(log_active(log));
    pthread_mutex_unlock(&log->state_lock);
    if (has_append_lock)
        pthread_mutex_unlock(&log->append_lock);
    pthread_mutex_unlock(&log->files_lock);
}

static void pause_if_no_room(enum pst_status status)
{
    if (status == PST_NOMEM) /* a throttle: the reader retries as soon as the warming returns */
        usleep(NO_ROOM_PAUSE_US);
}

/* Repeats the search for aborted transactions that log_fetch has given up. Its retry reports any error. */
static void warm_aborted_txns(struct log *log, struct segment *segment, int64_t offset)
{
    int64_t end_offset = segment->cold_aborts_end;
    struct log_aborted_txn *txns;
    unsigned count;

    if (offset >= end_offset)
        return;
    pause_if_no_room(log_aborted_txns(log, offset, end_offset, &txns, &count));
    free(txns);
    atomic_compare_exchange_strong(&segment->cold_aborts_end, &end_offset, 0);
}

void log_read_warm(struct log *log, int64_t offset, int64_t end_offset)
{
    const int64_t first_offset = offset;
    enum pst_status status;

    do { /* like log_read, continue in the next segment if compaction left nothing here */
        struct segment *segment;
        struct scan_start origin;
        int64_t position;
        uint32_t batch_bytes;

        status = warm_segment(log, offset, true, &segment, NULL);
        pause_if_no_room(status);
        if (status != PST_OK)
            return;
        segment_unref(segment);
        if (find_scan_start(log, offset, 0, true, &origin) != PST_OK)
            return;
        status = scan_to(&origin, offset, true, &position, &batch_bytes); /* loads the pages */
        if (status == PST_OK) {
            last_position_before(log, &origin, end_offset, true, &status);
            segment_note_read(origin.segment, position, WARM_AHEAD_BYTES);
            readahead(origin.segment->fd, position, WARM_AHEAD_BYTES);
            warm_aborted_txns(log, origin.segment, first_offset);
        }
        if (status == PST_CORRUPT)
            leave_failure(log, origin.segment, offset);
        segment_unref(origin.segment);
        offset = origin.next_offset;
    } while (status == PST_EOF && offset != INT64_MAX);
}

/* ---- searching by time ---- */

#define USUAL_BATCH_BYTES (2u << 20) /* the memory budget never refuses such a batch */

static enum pst_status read_segment_batch(const struct segment *segment, int64_t position,
                                          uint32_t size_bytes, uint8_t **ret)
{
    uint8_t *bytes = malloc(size_bytes);
    enum pst_status status;

    if (bytes == NULL)
        return PST_NOMEM;
    segment_note_read(segment, position, size_bytes);
    status = file_read_exactly(segment->fd, bytes, size_bytes, position);
    if (status == PST_OK)
        *ret = bytes;
    else
        free(bytes);
    return status;
}

/* Searches a batch that contains the log start, and ignores the records below it. */
static enum pst_status find_time_behind(const uint8_t *bytes, uint32_t size_bytes, int64_t timestamp_ms,
                                        int64_t start_offset, int64_t *ret_offset, int64_t *ret_timestamp_ms)
{
    struct record_stream records;
    struct record record;
    enum pst_status status;

    record_stream_open_keys(&records, bytes, size_bytes);
    while ((status = record_stream_next(&records, &record)) == PST_OK) {
        if (record.offset < start_offset || record.timestamp_ms < timestamp_ms)
            continue;
        *ret_offset = record.offset;
        *ret_timestamp_ms = record.timestamp_ms;
        break;
    }
    record_stream_close(&records);
    if (status == PST_BUSY)
        return PST_NOMEM;
    return status == PST_EOF ? PST_NOT_FOUND : status;
}

/* Searches from `position` for the first record that reaches the timestamp. Returns PST_EOF if this
 * segment has none. */
static enum pst_status find_time_in(const struct segment *segment, int64_t position, int64_t size_bytes,
                                    int64_t timestamp_ms, int64_t start_offset, int64_t *ret_offset,
                                    int64_t *ret_timestamp_ms, int32_t *ret_epoch)
{
    struct record_batch_info batch;
    enum pst_status status;

    for (;; position += batch.size_bytes) {
        struct memory_claim claim = {.granted_bytes = USUAL_BATCH_BYTES};
        size_t claimed_bytes = 0;
        uint8_t *bytes = NULL;

        status = segment_read_header(segment, position, size_bytes, true, &batch);
        if (status != PST_OK)
            return status;
        if (batch.max_timestamp_ms < timestamp_ms || batch.last_offset < start_offset)
            continue;
        status = memory_claim_set(&claim, &claimed_bytes, min_size(batch.size_bytes, memory_claim_limit()));
        if (status != PST_OK)
            return PST_NOMEM;
        status = read_segment_batch(segment, position, batch.size_bytes, &bytes);
        if (status == PST_OK && batch.base_offset < start_offset)
            status = find_time_behind(bytes, batch.size_bytes, timestamp_ms, start_offset, ret_offset,
                                      ret_timestamp_ms);
        else if (status == PST_OK)
            status = record_batch_find_time(bytes, batch.size_bytes, BATCH_INFLATED_BYTES_MAX, timestamp_ms,
                                            ret_offset, ret_timestamp_ms);
        free(bytes);
        memory_claim_drop(&claim, &claimed_bytes);
        *ret_epoch = batch.leader_epoch;
        if (status != PST_NOT_FOUND)
            return status;
    }
}

/* Whether the time index of the unreadable segment that holds `offset` shows that a search can pass it. */
static bool is_before_time(struct log *log, int64_t offset, int64_t timestamp_ms)
{
    struct segment *segment;
    int64_t newest_ms;
    bool sealed;

    pthread_mutex_lock(&log->state_lock);
    segment = log->segments[log_segment_index(log, offset)];
    segment_ref(segment);
    sealed = segment->sealed;
    pthread_mutex_unlock(&log->state_lock);
    newest_ms = sealed ? log_claimed_timestamp(log, segment) : NO_TIMESTAMP;
    segment_unref(segment);
    return newest_ms != NO_TIMESTAMP && newest_ms < timestamp_ms;
}

/* Whether max_timestamp_ms can stand for the segment's indexes. The caller holds state_lock. */
static bool has_known_time(const struct segment *segment)
{
    return segment->timestamp_source != TIMESTAMP_UNREAD && !segment->incomplete;
}

#define PASSED_AT_ONCE 256u /* segments per hold of state_lock */

/* Returns the first offset from `offset` on whose segment may reach the timestamp, or -1. Loads no index. Of
 * a segment without a summary, the first search reads the end of the time index. */
static int64_t pass_older_segments(struct log *log, int64_t offset, int64_t timestamp_ms)
{
    bool is_older = true;

    while (is_older) {
        struct segment *segment;
        unsigned index, until;
        bool is_active;

        pthread_mutex_lock(&log->state_lock);
        index = log_segment_index(log, offset);
        until = index + PASSED_AT_ONCE;
        while (index < until && index + 1 < log->segment_count && has_known_time(log->segments[index]) &&
               log->segments[index]->max_timestamp_ms < timestamp_ms)
            index++;
        segment = log->segments[index];
        is_active = index + 1 == log->segment_count;
        is_older = has_known_time(segment) && segment->max_timestamp_ms < timestamp_ms;
        offset = max_i64(offset, segment->base_offset);
        if (segment->timestamp_source != TIMESTAMP_UNREAD || segment->incomplete)
            segment = NULL;
        else
            segment_ref(segment);
        pthread_mutex_unlock(&log->state_lock);
        if (is_older && is_active)
            return -1;
        if (segment != NULL) /* the next turn compares it */
            is_older = log_claimed_timestamp(log, segment) != NO_TIMESTAMP;
        segment_unref(segment);
    }
    return offset;
}

/* Searches one segment. Returns PST_EOF if the search has to go on at *ret_next. */
static enum pst_status find_time_from(struct log *log, int64_t segment_offset, int64_t timestamp_ms,
                                      int64_t start_offset, int64_t *ret_offset, int64_t *ret_timestamp_ms,
                                      int32_t *ret_epoch, int64_t *ret_next)
{
    struct segment *segment;
    struct scan_start origin;
    int64_t scan_offset;
    int64_t max_ms;
    unsigned truncations = log->truncations;
    enum pst_status status = warm_segment(log, segment_offset, false, &segment, ret_next);
    enum pst_status if_none = *ret_next == INT64_MAX ? PST_NOT_FOUND : PST_EOF;

    if (status == PST_CORRUPT && is_before_time(log, segment_offset, timestamp_ms))
        return if_none;
    if (status != PST_OK)
        return status;
    pthread_mutex_lock(&log->state_lock);
    max_ms = segment->incomplete ? INT64_MAX : segment->max_timestamp_ms;
    scan_offset = segment_find_time(segment, timestamp_ms);
    origin.position = segment_find(segment, scan_offset);
    origin.size_bytes = segment->size_bytes;
    pthread_mutex_unlock(&log->state_lock);
    status = PST_EOF;
    if (max_ms >= timestamp_ms)
        status = find_time_in(segment, origin.position, origin.size_bytes, timestamp_ms, start_offset,
                              ret_offset, ret_timestamp_ms, ret_epoch);
    segment_unref(segment);
    if (log->truncations != truncations) /* the file may have held other bytes */
        return find_time_from(log, segment_offset, timestamp_ms, start_offset, ret_offset, ret_timestamp_ms,
                              ret_epoch, ret_next);
    if (status == PST_CORRUPT || status == PST_IO) {
        log_report_damage(log, scan_offset, true);
        status = is_before_time(log, segment_offset, timestamp_ms) ? PST_EOF : PST_CORRUPT;
    }
    return status == PST_EOF ? if_none : status;
}

enum pst_status log_find_time(struct log *log, int64_t timestamp_ms, int64_t end_offset, int64_t *ret_offset,
                              int64_t *ret_timestamp_ms, int32_t *ret_epoch)
{
    int64_t start = log->start_offset;
    int64_t at = start;
    enum pst_status status;

    if (log_is_offline(log))
        return PST_OFFLINE;
    do {
        at = pass_older_segments(log, at, timestamp_ms);
        status = at < 0 ? PST_NOT_FOUND
                        : find_time_from(log, at, timestamp_ms, start, ret_offset, ret_timestamp_ms,
                                         ret_epoch, &at);
    } while (status == PST_EOF);
    if (status == PST_OK && *ret_offset >= end_offset)
        status = PST_NOT_FOUND;
    return status;
}

/* Raises *max_ms to the largest timestamp of the batch's records from `start_offset` on. */
static enum pst_status max_time_in_batch(const struct segment *segment, int64_t position, uint32_t size_bytes,
                                         int64_t start_offset, int64_t *max_ms)
{
    struct record_stream records;
    struct record record;
    uint8_t *bytes;
    enum pst_status status = read_segment_batch(segment, position, size_bytes, &bytes);

    if (status != PST_OK)
        return status;
    record_stream_open_keys(&records, bytes, size_bytes);
    while ((status = record_stream_next(&records, &record)) == PST_OK) {
        if (record.offset >= start_offset && record.timestamp_ms > *max_ms)
            *max_ms = record.timestamp_ms;
    }
    record_stream_close(&records);
    free(bytes);
    if (status == PST_BUSY)
        return PST_NOMEM;
    return status == PST_EOF ? PST_OK : status;
}

/* Finds the segment's largest timestamp from `start_offset` on. Reads only if that is inside the segment. */
static enum pst_status max_time_in_segment(struct log *log, const struct segment *segment,
                                           int64_t start_offset, int64_t *ret_ms)
{
    struct record_batch_info batch;
    struct scan_start scan;
    enum pst_status status;

    pthread_mutex_lock(&log->state_lock);
    *ret_ms = segment->max_timestamp_ms;
    scan.position = segment_find(segment, start_offset);
    scan.size_bytes = segment->size_bytes;
    pthread_mutex_unlock(&log->state_lock);
    if (start_offset <= segment->base_offset)
        return PST_OK;
    *ret_ms = NO_TIMESTAMP;
    while ((status = segment_read_header(segment, scan.position, scan.size_bytes, true, &batch)) == PST_OK) {
        if (batch.base_offset < start_offset && batch.last_offset >= start_offset)
            status = max_time_in_batch(segment, scan.position, batch.size_bytes, start_offset, ret_ms);
        else if (batch.base_offset >= start_offset && batch.max_timestamp_ms > *ret_ms)
            *ret_ms = batch.max_timestamp_ms;
        if (status != PST_OK)
            return status;
        scan.position += batch.size_bytes;
    }
    return status == PST_EOF ? PST_OK : status;
}

/* Like max_time_in_segment for the segment that holds `offset`, whose indexes it loads only if it must.
 * *ret_end is the end of that segment. */
static enum pst_status max_time_at(struct log *log, int64_t offset, int64_t start_offset, int64_t *ret_ms,
                                   int64_t *ret_end)
{
    struct segment *segment = log_hold_segment(log, offset, ret_end);
    enum pst_status status;
    bool is_known;

    *ret_ms = log_claimed_timestamp(log, segment);
    pthread_mutex_lock(&log->state_lock);
    is_known = has_known_time(segment) && start_offset <= segment->base_offset;
    pthread_mutex_unlock(&log->state_lock);
    segment_unref(segment);
    if (is_known)
        return PST_OK;
    *ret_ms = NO_TIMESTAMP;
    status = warm_segment(log, offset, false, &segment, NULL);
    if (status != PST_OK)
        return status;
    status = max_time_in_segment(log, segment, start_offset, ret_ms);
    segment_unref(segment);
    return status;
}

/* Takes the largest timestamp of the records from `from_offset` on, and finds a record of the log with it. */
static enum pst_status find_max_time_from(struct log *log, int64_t from_offset, int64_t *ret_offset,
                                          int64_t *ret_timestamp_ms, int32_t *ret_epoch)
{
    int64_t best_ms = NO_TIMESTAMP;
    int64_t offset = log->start_offset;
    int64_t end_offset = log->end_offset;
    int64_t at, next = offset;
    enum pst_status status;

    do {
        int64_t max_ms;

        at = next;
        status = max_time_at(log, at, from_offset, &max_ms, &next);
        if (max_ms > best_ms) {
            best_ms = max_ms;
            offset = at;
        }
        if (status != PST_OK && status != PST_CORRUPT)
            return status;
    } while (at < next && next < end_offset); /* a truncation may have lowered the end */
    if (best_ms == NO_TIMESTAMP)
        return PST_NOT_FOUND;
    status = find_time_from(log, offset, best_ms, log->start_offset, ret_offset, ret_timestamp_ms, ret_epoch,
                            &next);
    return status == PST_EOF ? PST_NOT_FOUND : status;
}

enum pst_status log_find_max_time(struct log *log, int64_t *ret_offset, int64_t *ret_timestamp_ms,
                                  int32_t *ret_epoch)
{
    enum pst_status status = find_max_time_from(log, 0, ret_offset, ret_timestamp_ms, ret_epoch);

    if (status == PST_NOT_FOUND) /* the first segment's largest timestamp may be below the log start */
        status = find_max_time_from(log, log->start_offset, ret_offset, ret_timestamp_ms, ret_epoch);
    return status;
}
