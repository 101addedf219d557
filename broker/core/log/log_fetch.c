/* Finds what a consumer must not see: the aborted transactions under read_committed, and expired records. */
#include "broker/core/log/log_fetch.h"

#include "broker/core/log/damage.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_tier.h"
#include "common/minmax.h"
#include "common/os/delay_point.h"
#include "common/os/logger.h"

#include <stdlib.h>

/* Returns the first segment with aborted transactions, from the one that holds `at` on, with a reference;
 * NULL if there is none. *ret_next is the base offset of the segment after it, or INT64_MAX. The range
 * without aborts is cached, so a consumer that reads the whole log walks the segment list once, not once
 * per segment. */
static struct segment *next_with_aborted(struct log *log, int64_t at, int64_t *ret_next)
{
    struct segment *found = NULL;
    int64_t from = at;
    int64_t until;
    unsigned i;

    *ret_next = INT64_MAX;
    pthread_mutex_lock(&log->state_lock);
    if (at >= log->plain_from && at < log->plain_until) {
        from = log->plain_from;
        at = log->plain_until;
    }
    i = log_segment_index(log, at);
    while (i < log->segment_count && segment_aborted_count(log->segments[i]) == 0 &&
           !log->segments[i]->lacks_aborts)
        i++;
    if (i < log->segment_count) {
        found = log->segments[i];
        found->file_used = open_files_clock();
        segment_ref(found);
        if (i + 1 < log->segment_count)
            *ret_next = log->segments[i + 1]->base_offset;
    }
    until = found != NULL ? found->base_offset : log_active(log)->base_offset;
    if (until > from) {
        log->plain_from = from;
        log->plain_until = until;
    }
    pthread_mutex_unlock(&log->state_lock);
    return found;
}

/* A missing or damaged index fails the read, because aborted records would pass for committed ones. */
static enum pst_status find_in(struct log *log, const struct segment *segment, int64_t offset,
                               int64_t end_offset, struct txn_index_found *found)
{
    enum pst_status status = PST_NOT_FOUND;

    if (segment->lacks_aborts && end_offset > segment->aborts_known_end)
        status = PST_CORRUPT;
    else if (txn_index_count(segment->txns) >= segment->aborted_expected)
        status = txn_index_find(segment->txns, offset, end_offset, found);
    if (status == PST_NOT_FOUND || status == PST_CORRUPT) {
        LOG_ERROR("log.damaged", "file=%s reason=\"its index of aborted transactions is %s\"" LOG_DAMAGE_HELP,
                  segment->path, status == PST_CORRUPT ? "damaged" : "missing");
        return PST_CORRUPT;
    }
    if (status == PST_IO || status == PST_DENIED) {
        log_fail(log, "reading a transaction index", status);
        return PST_OFFLINE;
    }
    return status;
}

enum pst_status log_find_aborted(struct log *log, int64_t offset, int64_t end_offset,
                                 struct txn_index_found *found)
{
    enum pst_status status = PST_OK;

    for (int64_t at = offset; status == PST_OK && !found->complete;) {
        struct segment *segment = next_with_aborted(log, at, &at);

        if (segment != NULL)
            status = find_in(log, segment, offset, end_offset, found);
        found->complete |= at == INT64_MAX;
        segment_unref(segment);
    }
    return status;
}

static enum pst_status list_aborted_txns(struct log *log, int64_t offset, int64_t end_offset, bool wait,
                                         struct log_aborted_txn **ret, unsigned *ret_count)
{
    struct txn_index_found found = {.must_not_wait = !wait};
    struct log_aborted_txn *txns = NULL;
    enum pst_status status = log_find_aborted(log, offset, end_offset, &found);

    *ret = NULL;
    *ret_count = 0;
    if (status == PST_OK && found.count > 0) {
        txns = malloc(found.count * sizeof *txns);
        if (txns == NULL)
            status = PST_NOMEM;
        for (unsigned i = 0; txns != NULL && i < found.count; i++)
            txns[i] = (struct log_aborted_txn){.producer_id = found.txns[i].producer_id,
                                               .first_offset = found.txns[i].first_offset};
    }
    free(found.txns);
    if (status == PST_OK) {
        *ret = txns;
        *ret_count = found.count;
    }
    return status;
}

enum pst_status log_aborted_txns(struct log *log, int64_t offset, int64_t end_offset,
                                 struct log_aborted_txn **ret, unsigned *ret_count)
{
    return list_aborted_txns(log, offset, end_offset, true, ret, ret_count);
}

/* Returns an offset above all records of the slice: that of the first index entry after it, or the end of
 * its segment. */
static int64_t end_of_slice(struct log *log, const struct log_slice *slice)
{
    const struct segment *segment = slice->segment;
    int64_t end_position = slice->position_bytes + slice->length_bytes;
    uint32_t low = 0;
    uint32_t high;
    int64_t end;

    pthread_mutex_lock(&log->state_lock);
    high = segment->offset_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (load_be32(segment->offsets[middle].position.bytes) < end_position)
            low = middle + 1;
        else
            high = middle;
    }
    end = low < segment->offset_count
              ? segment->base_offset + load_be32(segment->offsets[low].relative_offset.bytes)
              : log_end_of_segment(log, log_segment_index(log, segment->base_offset));
    pthread_mutex_unlock(&log->state_lock);
    return end;
}

void log_fetch_drop(struct log_fetch *fetch)
{
    segment_unref(fetch->slice.segment);
    free(fetch->aborted);
    fetch->slice = (struct log_slice){.fd = -1};
    fetch->aborted = NULL;
    fetch->aborted_count = 0;
}

static enum pst_status fetch_with_aborted(struct log *log, struct log_fetch *fetch)
{
    uint32_t refused = UINT32_MAX; /* a slice of this length had too many aborted transactions */

    fetch->aborted = NULL;
    fetch->aborted_count = 0;
    for (;;) {
        enum pst_status status = log_fetch_slice(log, fetch);
        uint32_t length = fetch->slice.length_bytes;
        int64_t end = fetch->end_offset;

        if (status != PST_OK || !fetch->names_aborted || length == 0)
            return status;
        delay_point(DELAY_ABORTS);
        if (length < fetch->readable_bytes)
            end = min_i64(end_of_slice(log, &fetch->slice), end);
        status = list_aborted_txns(log, fetch->offset, end, false, &fetch->aborted, &fetch->aborted_count);
        if (status == PST_AGAIN)
            fetch->slice.segment->cold_aborts_end = end;       /* for log_read_warm */
        if (fetch->offset < atomic_load(&log->start_offset)) { /* retention may have deleted the aborts */
            log_fetch_drop(fetch);
            continue;
        }
        if (status == PST_OK && (fetch->aborted_count <= LOG_FETCH_ABORTED_MAX || length >= refused))
            return PST_OK;
        log_fetch_drop(fetch);
        if (status == PST_NOMEM)
            return PST_AGAIN; /* the retry on a worker closes idle files first */
        if ((status != PST_OK && status != PST_FULL) || length >= refused)
            return status;
        refused = length;
        fetch->length_max = length / 2;
    }
}

/* Lowers end_offset to the next transaction whose outcome is unknown, so that the records before it stay
 * readable. */
static int64_t end_of_known_aborts(struct log *log, int64_t offset, int64_t end_offset)
{
    pthread_mutex_lock(&log->state_lock);
    for (unsigned i = log_segment_index(log, offset); i < log->segment_count; i++)
        if (log->segments[i]->lacks_aborts && log->segments[i]->aborts_known_end > offset)
            end_offset = min_i64(end_offset, log->segments[i]->aborts_known_end);
    pthread_mutex_unlock(&log->state_lock);
    return end_offset;
}

enum pst_status log_fetch(struct log *log, struct log_fetch *fetch)
{
    int64_t end_offset = fetch->end_offset;
    enum pst_status status;

    if (log->lacked_aborts && fetch->names_aborted)
        fetch->end_offset = end_of_known_aborts(log, fetch->offset, end_offset);
    status = fetch_with_aborted(log, fetch);
    fetch->end_offset = end_offset;
    return status;
}

unsigned log_truncation_count(const struct log *log)
{
    return log->truncations;
}

/* ---- penstock.ttl.ms ---- */

/* A search takes a worker, so its result is used for at least the first of these times. The second bounds the
 * effect of a truncation, of a jump of the clock, and of records that arrive already expired. */
#define VALID_MS_MIN 100
#define VALID_MS_MAX 1000

static bool is_expiry_stale(const struct log *log)
{
    return clock_monotonic_us(log->env.clock) >= atomic_load(&log->unexpired_until_us);
}

bool log_expiry_needs_search(const struct log *log)
{
    return atomic_load(&log->ttl_ms) > 0 && is_expiry_stale(log);
}

int64_t log_oldest_unexpired_ms(const struct log *log)
{
    int64_t ttl_ms = atomic_load(&log->ttl_ms);

    return ttl_ms <= 0 ? 0 : clock_wall_ms(log->env.clock) - ttl_ms;
}

static int64_t first_unexpired_offset(const struct log *log, int64_t offset, int64_t end_offset)
{
    int64_t unexpired = atomic_load(&log->unexpired_from);

    if (offset < atomic_load(&log->start_offset) || offset >= unexpired || offset >= end_offset)
        return offset;
    return min_i64(unexpired, end_offset);
}

enum pst_status log_skip_expired(struct log *log, struct log_fetch *fetch)
{
    if (atomic_load_explicit(&log->ttl_ms, memory_order_relaxed) <= 0 || fetch->offset >= fetch->end_offset)
        return PST_OK;
    if (is_expiry_stale(log)) {
        fetch->slice = (struct log_slice){.fd = -1};
        fetch->readable_bytes = 0;
        fetch->aborted = NULL;
        fetch->aborted_count = 0;
        return PST_AGAIN;
    }
    fetch->offset = first_unexpired_offset(log, fetch->offset, fetch->end_offset);
    return PST_OK;
}

static void find_unexpired(struct log *log, int64_t ttl_ms)
{
    int64_t oldest_ms = clock_wall_ms(log->env.clock) - ttl_ms;
    int64_t end = log_offsets(log).high_watermark;
    int64_t valid_ms = ttl_ms;
    int64_t offset = 0;
    int64_t timestamp_ms;
    int32_t epoch;
    enum pst_status status = oldest_ms <= 0
                                 ? PST_OUT_OF_RANGE
                                 : log_find_time(log, oldest_ms, end, &offset, &timestamp_ms, &epoch);

    if (status == PST_OK)
        valid_ms = timestamp_ms - oldest_ms;
    /* After an error nothing is skipped, and the read reports the error itself. */
    atomic_store(&log->unexpired_from, status == PST_OK ? offset : status == PST_NOT_FOUND ? end : 0);
    valid_ms = clamp_i64(valid_ms, VALID_MS_MIN, VALID_MS_MAX);
    if (atomic_load(&log->ttl_ms) == ttl_ms)
        atomic_store(&log->unexpired_until_us, clock_monotonic_us(log->env.clock) + valid_ms * 1000);
}

int64_t log_warm_expiry(struct log *log, int64_t offset, int64_t end_offset)
{
    int64_t ttl_ms = atomic_load(&log->ttl_ms);

    if (ttl_ms <= 0)
        return offset;
    if (is_expiry_stale(log))
        find_unexpired(log, ttl_ms);
    return first_unexpired_offset(log, offset, end_offset);
}
