#include "broker/core/log/write.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "common/bug.h"
#include "common/os/mapped_copy.h"
#include "common/os/sharded.h"
#include "protocol/record_batch.h"

#include <string.h>
#include <sys/stat.h>

#define FULL_DISK_BYTES  (2 * HUGE_PAGE_BYTES)
#define PADDED_BYTES_MIN (2 * WRITE_PADDING_STEP_BYTES)

static struct sharded_counter bytes_by_method[WRITE_METHOD_COUNT];

/* The signal does not name its cause.  One cause is not an error of the device: XFS needs new blocks for a
 * file that `cp --reflink` has cloned, and the disk may be full. */
static enum pst_status status_of_fault(const struct log *log, int64_t size_bytes)
{
    const struct segment *segment = log_active(log);
    int64_t total_bytes, free_bytes;
    struct stat info;
    bool whole = fstat(segment->fd, &info) == 0 && info.st_size >= segment->size_bytes + size_bytes;

    if (whole && log->dir != NULL && log_dir_space(log->dir, &total_bytes, &free_bytes) == PST_OK &&
        free_bytes < FULL_DISK_BYTES)
        return PST_NOSPACE;
    return PST_IO;
}

struct mapped_batch {
    uint8_t *at;
    const struct write_part *part;
};

/* The CRC covers neither the offset nor the epoch, so recovery could accept a whole batch that a kill has
 * left with the producer's values. The header is therefore patched before the magic byte and the records
 * arrive. */
static void store_and_patch(void *context)
{
    const size_t length_at = offsetof(struct record_batch_header, length);
    const size_t head_bytes = offsetof(struct record_batch_header, magic);
    const struct mapped_batch *batch = context;
    const struct write_part *part = batch->part;

    memcpy(batch->at + length_at, part->bytes + length_at, sizeof(be32_t));
    record_batch_set_offsets(batch->at, part->base_offset, part->leader_epoch);
    atomic_signal_fence(memory_order_seq_cst);
    mapped_store(batch->at + head_bytes, part->bytes + head_bytes, part->size_bytes - head_bytes);
}

static enum pst_status copy_parts(const struct log *log, uint8_t *at, const struct write_part *parts,
                                  unsigned count, int64_t size_bytes)
{
    for (unsigned i = 0; i < count; i++) {
        struct mapped_batch batch = {at, &parts[i]};

        if (parts[i].needs_patch ? !mapped_access(at, parts[i].size_bytes, store_and_patch, &batch)
                                 : !mapped_copy(at, parts[i].bytes, parts[i].size_bytes))
            return status_of_fault(log, size_bytes);
        at += parts[i].size_bytes;
    }
    return mapped_file_reaches(at) ? PST_OK : PST_IO;
}

/* The page cache cuts a write into aligned folios, which get smaller towards an odd end, and each folio has
 * a cost. So a large write continues to a round position, over blocks that read as zeros anyway. If each
 * append is synced, the disk would have to write those zeros. */
static size_t padding_bytes(const struct log *log, int64_t size_bytes)
{
    int64_t end = log_active(log)->size_bytes + size_bytes;
    int64_t padding = -end & (WRITE_PADDING_STEP_BYTES - 1);

    if (log_flush_messages(&log->config) == 1)
        return 0;
    return size_bytes >= PADDED_BYTES_MIN && window_has_blocks_to(log, end + padding) ? (size_t)padding : 0;
}

static enum pst_status write_parts(struct log *log, const struct write_part *parts, unsigned count,
                                   int64_t size_bytes)
{
    static uint8_t zeros[WRITE_PADDING_STEP_BYTES]; /* not const, so that it takes no room in the program */
    const struct segment *segment = log_active(log);
    struct iovec padded[WRITE_PARTS_MAX + 1];
    size_t padding = padding_bytes(log, size_bytes);

    BUG_ON(count > WRITE_PARTS_MAX);
    for (unsigned i = 0; i < count; i++) {
        if (parts[i].needs_patch)
            record_batch_set_offsets(parts[i].bytes, parts[i].base_offset, parts[i].leader_epoch);
        padded[i] = (struct iovec){parts[i].bytes, parts[i].size_bytes};
    }
    if (padding > 0)
        padded[count++] = (struct iovec){zeros, padding};
    window_await_trim(log);
    /* After a pause the last page may have been evicted, and then the write loads it. */
    if (segment->size_bytes > 0 && log->recent_from >= log->end_offset)
        segment_note_read(segment, segment->size_bytes - 1, 1);
    return file_write_parts(log->env.files, segment->fd, padded, (int)count, segment->size_bytes);
}

enum pst_status write_to_active(struct log *log, const struct write_part *parts, unsigned count,
                                int64_t size_bytes)
{
    uint8_t *at = window_address(log, log_active(log)->size_bytes, size_bytes);
    enum write_method method = at != NULL ? WRITE_MMAP : WRITE_PWRITEV;
    enum pst_status status;

    ASSERT(log_may_finish(log, LOG_REPLICATE));
    log->closed_end = -1; /* even a failed write may leave bytes, which the stop has to remove */
    status = at != NULL ? copy_parts(log, at, parts, count, size_bytes)
                        : write_parts(log, parts, count, size_bytes);
    atomic_store_explicit(&log->mapped, at != NULL, memory_order_relaxed);
    if (status == PST_OK)
        sharded_add(&bytes_by_method[method], (uint64_t)size_bytes);
    return status;
}

uint64_t write_total_bytes(enum write_method method)
{
    return sharded_total(&bytes_by_method[method]);
}
