#include "broker/core/log/verify.h"

#include "broker/core/log/damage.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/summary.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/page_cache.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

/* O_DIRECT needs this alignment. On some CPUs, a copy from the page cache is also much faster with it. */
#define BLOCK_BYTES        4096
#define SLICE_BUFFER_BYTES (64 << 10) /* stays in the CPU's cache between the copy and the CRC */
#define SCRUB_BUFFER_BYTES (1 << 20)

/* ---- batches ---- */

/* Walks through batches of any size with a buffer of a fixed size. */
struct verifier {
    int fd;
    uint8_t *buffer;
    int64_t capacity;      /* a multiple of BLOCK_BYTES */
    int64_t buffered_from; /* the file positions that the buffer holds */
    int64_t buffered_to;
    int64_t until;       /* the last batch to verify begins below this position */
    int64_t size_bytes;  /* of the segment */
    int64_t end_offset;  /* of the segment */
    int64_t position;    /* of the next batch */
    int64_t next_offset; /* the next batch must not begin below */
    int read_error;      /* errno, or 0 */
};

static bool fill_verifier(struct verifier *verifier, int64_t position)
{
    int64_t from = position - position % BLOCK_BYTES;
    int64_t length = verifier->capacity;
    ssize_t got;

    if (position < verifier->until && verifier->until - from < length)
        length = (verifier->until - from + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
    do
        got = pread(verifier->fd, verifier->buffer, (size_t)length, from);
    while (got < 0 && errno == EINTR);
    verifier->read_error = got < 0 ? errno : 0;
    verifier->buffered_from = from;
    verifier->buffered_to = got < 0 ? from : from + got;
    return verifier->buffered_to > position;
}

/* Returns the next piece of the bytes [*position, end), and advances *position. The piece is empty if the
 * bytes cannot be read. */
static struct str next_piece(struct verifier *verifier, int64_t *position, int64_t end)
{
    int64_t from = *position;
    bool is_buffered = from >= verifier->buffered_from && from < verifier->buffered_to;

    if (!is_buffered && !fill_verifier(verifier, from))
        return str_null();
    *position = min_i64(end, verifier->buffered_to);
    return str_of_bytes(verifier->buffer + (from - verifier->buffered_from), (size_t)(*position - from));
}

static bool read_header_at(struct verifier *verifier, int64_t position, struct record_batch_header *raw,
                           struct record_batch_info *ret)
{
    int64_t left = verifier->size_bytes - position;
    int64_t end = position + RECORD_BATCH_HEADER_BYTES;

    if (left < RECORD_BATCH_HEADER_BYTES)
        return false;
    for (uint8_t *to = (uint8_t *)raw; position < end;) {
        struct str piece = next_piece(verifier, &position, end);

        if (piece.length == 0)
            return false;
        to = mempcpy(to, piece.at, piece.length);
    }
    return record_batch_read_header(raw, RECORD_BATCH_HEADER_BYTES, ret) == PST_OK && ret->size_bytes <= left;
}

static bool has_its_crc(struct verifier *verifier, const struct record_batch_header *raw, int64_t end)
{
    int64_t position = verifier->position + RECORD_BATCH_HEADER_BYTES;
    uint32_t crc = crc32c(0, (const uint8_t *)raw + RECORD_BATCH_ATTRIBUTES_AT,
                          RECORD_BATCH_HEADER_BYTES - RECORD_BATCH_ATTRIBUTES_AT);

    while (position < end) {
        struct str piece = next_piece(verifier, &position, end);

        if (piece.length == 0)
            return false;
        crc = crc32c(crc, piece.at, piece.length);
    }
    return crc == load_be32(raw->crc.bytes);
}

/* The CRC does not cover the base offset, so the neighbours vouch for it. */
static bool verify_batch(struct verifier *verifier)
{
    struct record_batch_info batch, after;
    struct record_batch_header raw;
    int64_t end;

    if (!read_header_at(verifier, verifier->position, &raw, &batch))
        return false;
    end = verifier->position + batch.size_bytes;
    if (batch.base_offset < verifier->next_offset || batch.last_offset < batch.base_offset ||
        batch.last_offset >= verifier->end_offset || !has_its_crc(verifier, &raw, end))
        return false;
    if (batch.base_offset > verifier->next_offset && read_header_at(verifier, end, &raw, &after) &&
        after.base_offset <= batch.last_offset)
        return false;
    verifier->position = end;
    verifier->next_offset = batch.last_offset + 1;
    return true;
}

/* Returns false if it stops at damage. */
static bool verify_batches(struct verifier *verifier)
{
    while (verifier->position < verifier->until)
        if (!verify_batch(verifier))
            return false;
    return true;
}

/* Returns false if the segment is no longer in the log. */
static bool report_verified_damage(struct log *log, struct segment *segment, const struct verifier *verifier,
                                   int64_t offset)
{
    if (offset >= verifier->end_offset) /* foreign bytes follow the last batch */
        offset = verifier->end_offset - 1;
    if (!log_mark_damage(log, segment, offset, offset))
        return false;
    LOG_ERROR("log.damaged",
              "file=%s position_bytes=%" PRId64 " reading_offset=%" PRId64 " reason=\"%s\"" LOG_DAMAGE_HELP,
              segment->path, verifier->position, offset,
              verifier->read_error != 0 ? pst_status_text(PST_IO)
                                        : log_unreadable_reason(segment, verifier->position));
    return true;
}

/* ---- slices ---- */

void log_skip_ticks(struct log *log, unsigned count)
{
    log->tick_of_day = (unsigned)min_i64((int64_t)log->tick_of_day + count, LOG_TICKS_PER_DAY - 1);
}

void log_age_tail(struct log *log)
{
    int64_t *oldest = &log->recent_ends[log->tick_of_day % LOG_RECENT_TICKS];

    if (*oldest > log->recent_from || log->recent_from > log->end_offset) /* the latter after a truncation */
        atomic_store_explicit(&log->recent_from, *oldest, memory_order_relaxed);
    *oldest = log->end_offset;
    log->tick_of_day = (log->tick_of_day + 1) % LOG_TICKS_PER_DAY;
    if (log->tick_of_day > 0)
        return;
    /* Another program may have loaded the active segment from the disk, and the scrub does not read it. */
    pthread_mutex_lock(&log->state_lock);
    intact_ranges_forget(&log_active(log)->intact, 0);
    pthread_mutex_unlock(&log->state_lock);
}

/* The kernel's own read-ahead uses large folios, and goes on while the slice is being sent. readahead(2)
 * would allocate single pages, which cost more to read and to send. */
static void prepare_cold_read(const struct log_slice *slice)
{
    if (page_cache_holds(slice->fd, slice->position_bytes, slice->length_bytes))
        return;
    (void)posix_fadvise(slice->fd, 0, 0, POSIX_FADV_SEQUENTIAL); /* doubles the read-ahead */
    if (slice->cold_bytes != NULL)
        *slice->cold_bytes += slice->length_bytes;
}

enum pst_status log_verify_slice(struct log *log, struct log_fetch *fetch)
{
    struct log_slice *slice = &fetch->slice;
    _Alignas(BLOCK_BYTES) uint8_t buffer[SLICE_BUFFER_BYTES];
    struct verifier verifier = {.fd = slice->fd,
                                .buffer = buffer,
                                .capacity = sizeof buffer,
                                .until = slice->position_bytes + slice->length_bytes,
                                .size_bytes = slice->segment->size_bytes,
                                .position = slice->position_bytes,
                                .next_offset = slice->segment_base_offset};
    bool is_intact;

    pthread_mutex_lock(&log->state_lock);
    verifier.end_offset = log_end_of_segment(log, log_segment_index(log, slice->segment_base_offset));
    pthread_mutex_unlock(&log->state_lock);
    prepare_cold_read(slice);
    is_intact = verify_batches(&verifier);
    fetch->verified_end = max_i64(verifier.next_offset, fetch->offset);
    if (is_intact) {
        intact_ranges_add(&slice->segment->intact, slice->position_bytes, verifier.position);
        return PST_OK;
    }
    slice->length_bytes = (uint32_t)(verifier.position - slice->position_bytes);
    if (!report_verified_damage(log, slice->segment, &verifier, fetch->verified_end))
        return PST_AGAIN;
    return slice->length_bytes > 0 ? PST_OK : PST_CORRUPT;
}

/* ---- whole segments ---- */

void log_verify_suspects(struct log *log)
{
    _Alignas(BLOCK_BYTES) uint8_t buffer[SLICE_BUFFER_BYTES];

    for (unsigned i = 0; i < log->segment_count; i++) {
        struct segment *segment = log->segments[i];
        struct verifier verifier = {.buffer = buffer,
                                    .capacity = sizeof buffer,
                                    .until = segment->size_bytes,
                                    .size_bytes = segment->size_bytes,
                                    .end_offset = log_end_of_segment(log, i),
                                    .next_offset = segment->base_offset};

        if (!segment->damage.was_damaged || segment_ready(segment) != PST_OK)
            continue;
        verifier.fd = segment->fd;
        if (!verify_batches(&verifier))
            report_verified_damage(log, segment, &verifier, verifier.next_offset);
    }
}

bool log_has_closed_segment(struct log *log)
{
    bool has_closed;

    pthread_mutex_lock(&log->state_lock);
    has_closed = log->segment_count > 1;
    pthread_mutex_unlock(&log->state_lock);
    return has_closed;
}

/* Returns the sealed segment that holds the offset, with a reference, or NULL. */
static struct segment *hold_sealed(struct log *log, int64_t offset, int64_t *ret_end_offset)
{
    struct segment *segment = NULL;
    unsigned index;

    pthread_mutex_lock(&log->state_lock);
    index = log_segment_index(log, offset);
    if (index + 1 < log->segment_count && log->segments[index]->base_offset < log->unsealed_from) {
        segment = log->segments[index];
        segment_ref(segment);
        *ret_end_offset = log_end_of_segment(log, index);
    }
    pthread_mutex_unlock(&log->state_lock);
    return segment;
}

/* Returns the position of a batch at or before `offset`. The caller holds files_lock. */
static int64_t indexed_position(struct log *log, struct segment *segment, int64_t offset)
{
    int64_t position = 0;

    if (offset <= segment->base_offset || segment_ready(segment) != PST_OK ||
        log_load_indexes(log, segment) != PST_OK)
        return 0;
    pthread_mutex_lock(&log->state_lock);
    if (segment->indexes_loaded)
        position = segment_find(segment, offset);
    pthread_mutex_unlock(&log->state_lock);
    return position;
}

/* Reads from the disk itself, so that the page cache neither changes nor hides damage. */
static int open_uncached(const struct segment *segment)
{
    int fd = open(segment->path, O_RDONLY | O_CLOEXEC | O_DIRECT);

    return fd < 0 && errno == EINVAL ? open(segment->path, O_RDONLY | O_CLOEXEC) : fd;
}

/* Finds the place at which the scrub continues, and opens the file. Returns PST_CORRUPT if the file is
 * missing or too short. The caller holds files_lock. */
static enum pst_status begin_scrub_step(struct log *log, struct log_scrub *scrub, struct verifier *verifier)
{
    int64_t offset = max_i64(scrub->offset, log->start_offset);
    struct segment *segment = hold_sealed(log, offset, &verifier->end_offset);
    bool continues = segment == scrub->segment && offset == scrub->offset;

    segment_unref(scrub->segment);
    scrub->segment = segment;
    if (segment == NULL)
        return PST_EOF;
    if (!log_check_file(log, segment))
        return PST_CORRUPT;
    if (!continues)
        scrub->position = indexed_position(log, segment, offset);
    scrub->offset = offset;
    verifier->position = scrub->position;
    verifier->next_offset = continues ? offset : segment->base_offset;
    verifier->size_bytes = segment->size_bytes;
    verifier->fd = open_uncached(segment);
    if (verifier->fd >= 0)
        return PST_OK;
    if (pst_status_of_errno(errno) == PST_NOMEM)
        return PST_NOMEM;
    log_fail(log, "opening a segment", pst_status_of_errno(errno));
    return PST_OFFLINE;
}

static enum pst_status scrub_open_file(struct log *log, struct log_scrub *scrub, struct verifier *verifier,
                                       int64_t bytes_max)
{
    int64_t left = verifier->size_bytes - verifier->position;
    bool is_intact;

    verifier->until = verifier->position + (left < bytes_max ? left : bytes_max);
    verifier->buffer = aligned_alloc(BLOCK_BYTES, SCRUB_BUFFER_BYTES);
    if (verifier->buffer == NULL)
        return PST_NOMEM;
    is_intact = verify_batches(verifier);
    /* Some file systems accept O_DIRECT, but need a larger alignment. */
    if (!is_intact && verifier->read_error == EINVAL && fcntl(verifier->fd, F_SETFL, 0) == 0)
        is_intact = verify_batches(verifier);
    free(verifier->buffer);
    scrub->read_bytes += verifier->position - scrub->position;
    scrub->position = verifier->position;
    if (verifier->next_offset > scrub->offset)
        scrub->offset = verifier->next_offset;
    if (is_intact)
        return PST_OK;
    if (log->env.replicated) /* a good copy in the page cache would make the repair find nothing */
        posix_fadvise(verifier->fd, 0, 0, POSIX_FADV_DONTNEED);
    return report_verified_damage(log, scrub->segment, verifier, scrub->offset) ? PST_CORRUPT : PST_OK;
}

enum pst_status log_scrub_step(struct log *log, struct log_scrub *scrub, int64_t bytes_max)
{
    struct verifier verifier = {.capacity = SCRUB_BUFFER_BYTES};
    enum pst_status status;

    if (!log_may(log, LOG_SCAN))
        return PST_OFFLINE;
    pthread_mutex_lock(&log->files_lock);
    status = begin_scrub_step(log, scrub, &verifier);
    pthread_mutex_unlock(&log->files_lock);
    if (status == PST_OK) {
        status = scrub_open_file(log, scrub, &verifier, bytes_max);
        close(verifier.fd);
    }
    if (status != PST_OK && status != PST_CORRUPT)
        return status;
    if (status == PST_CORRUPT)
        scrub->damaged_count++;
    else if (verifier.position >= verifier.size_bytes &&
             log_check_segment(log, scrub->segment, &scrub->read_bytes) == PST_OFFLINE)
        return PST_OFFLINE;
    /* The repair checks the rest of a damaged segment. */
    if (status == PST_CORRUPT || verifier.position >= verifier.size_bytes)
        scrub->offset = verifier.end_offset;
    return PST_OK;
}
