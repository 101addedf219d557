#include "broker/share/batch_scan.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <unistd.h>

/* One read gets many small batches. After a large batch it gets only the next header. */
#define SMALL_BATCH_BYTES 2048u
#define READ_AHEAD_BYTES  32768u

/* ---- aborted transactions ---- */

static int compare_aborted_txns(const void *a, const void *b)
{
    const struct log_aborted_txn *left = a;
    const struct log_aborted_txn *right = b;

    if (left->producer_id != right->producer_id)
        return left->producer_id < right->producer_id ? -1 : 1;
    return (left->first_offset > right->first_offset) - (left->first_offset < right->first_offset);
}

/* The batch is aborted if its producer's latest aborted transaction before it has had no marker yet. */
static bool is_batch_aborted(struct batch_scan *scan)
{
    const struct log_fetch *fetch = &scan->read.fetch;
    struct log_aborted_txn here = {scan->batch.producer_id, scan->batch.last_offset};
    unsigned low = 0;
    unsigned high = fetch->aborted_count;

    while (low < high) {
        unsigned middle = low + (high - low) / 2;

        if (compare_aborted_txns(&fetch->aborted[middle], &here) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == 0 || fetch->aborted[low - 1].producer_id != here.producer_id)
        return false;
    scan->has_ended[low - 1] |= (scan->batch.attributes & RECORD_BATCH_CONTROL) != 0;
    return !scan->has_ended[low - 1];
}

/* ---- reading ---- */

static int64_t end_of_scan(const struct batch_scan *scan)
{
    return scan->read.fetch.slice.position_bytes + scan->read.fetch.slice.length_bytes;
}

/* Returns the bytes at the current position in *ret. If they must be read, it reads up to `wanted` bytes. */
static enum pst_status read_scan_bytes(struct batch_scan *scan, size_t needed, size_t wanted,
                                       const uint8_t **ret)
{
    const struct log_slice *slice = &scan->read.fetch.slice;
    struct buf *bytes = scan->bytes;
    size_t left = (size_t)(end_of_scan(scan) - scan->position);
    bool may_block = scan->may_block || slice->hot;

    if (needed > left)
        return PST_CORRUPT;
    if (scan->position + (int64_t)needed > scan->buffered_at + (int64_t)bytes->length) {
        wanted = wanted < left ? wanted : left;
        scan->buffered_at = scan->position;
        buf_reset(bytes);
        if (buf_reserve(bytes, wanted) == NULL)
            return PST_NOMEM;
        while (bytes->length < needed) {
            struct iovec part = {bytes->at + bytes->length, wanted - bytes->length};
            off_t at = scan->position + (off_t)bytes->length;
            ssize_t got = may_block ? pread(slice->fd, part.iov_base, part.iov_len, at)
                                    : preadv2(slice->fd, &part, 1, at, RWF_NOWAIT);

            if (got > 0)
                bytes->length += (size_t)got;
            else if (got == 0)
                return may_block ? PST_CORRUPT : PST_AGAIN;
            else if (errno == EOPNOTSUPP && !may_block)
                may_block = true;
            else if (errno != EINTR)
                return errno == EAGAIN ? PST_AGAIN : PST_IO;
        }
    }
    *ret = bytes->at + (scan->position - scan->buffered_at);
    return PST_OK;
}

enum pst_status batch_scan_open(struct batch_scan *scan, int64_t offset, uint32_t length_max)
{
    struct log_fetch *fetch = &scan->read.fetch;
    enum pst_status status;

    scan->read = (struct partition_read){
        .view = scan->view, .fetch = {.offset = offset, .length_max = length_max, .first_whole = true}};
    scan->batch = (struct record_batch_info){0};
    scan->has_ended = NULL;
    buf_reset(scan->bytes);
    status = partition_read(scan->partition, &scan->read);
    scan->position = scan->buffered_at = fetch->slice.position_bytes;
    if (status != PST_OK || fetch->aborted_count == 0)
        return status;
    qsort(fetch->aborted, fetch->aborted_count, sizeof *fetch->aborted, compare_aborted_txns);
    scan->has_ended = calloc(fetch->aborted_count, sizeof *scan->has_ended);
    return scan->has_ended == NULL ? PST_NOMEM : PST_OK;
}

enum pst_status batch_scan_next(struct batch_scan *scan)
{
    struct record_batch_info *batch = &scan->batch;
    size_t wanted = batch->size_bytes > 0 && batch->size_bytes < SMALL_BATCH_BYTES
                        ? READ_AHEAD_BYTES
                        : RECORD_BATCH_HEADER_BYTES;
    const uint8_t *header;
    enum pst_status status;
    bool is_aborted;

    scan->position += batch->size_bytes;
    batch->size_bytes = 0;
    if (scan->position >= end_of_scan(scan))
        return PST_EOF;
    status = read_scan_bytes(scan, RECORD_BATCH_HEADER_BYTES, wanted, &header);
    if (status != PST_OK)
        return status;
    if (record_batch_read_header(header, RECORD_BATCH_HEADER_BYTES, batch) != PST_OK ||
        batch->size_bytes > end_of_scan(scan) - scan->position || batch->last_offset < batch->base_offset ||
        batch->last_offset < scan->read.fetch.offset)
        return PST_CORRUPT;
    if (batch->last_offset >= scan->read.fetch.end_offset) /* the slice may include a concurrent append */
        return PST_EOF;
    is_aborted = (batch->attributes & RECORD_BATCH_TRANSACTIONAL) != 0 && is_batch_aborted(scan);
    scan->is_hidden =
        is_aborted || (batch->attributes & RECORD_BATCH_CONTROL) != 0 || batch->record_count == 0;
    return PST_OK;
}

enum pst_status batch_scan_records(struct batch_scan *scan, struct record_walker **ret)
{
    uint32_t size = scan->batch.size_bytes;
    const uint8_t *bytes;
    enum pst_status status =
        read_scan_bytes(scan, size, size < READ_AHEAD_BYTES ? READ_AHEAD_BYTES : size, &bytes);

    if (status != PST_OK)
        return status;
    if (!record_batch_crc_matches(bytes, size))
        return PST_CORRUPT;
    status = record_walker_open(bytes, size, BATCH_INFLATED_BYTES_MAX, ret);
    return status == PST_OK || status == PST_NOMEM ? status : PST_CORRUPT;
}

void batch_scan_close(struct batch_scan *scan)
{
    segment_unref(scan->read.fetch.slice.segment);
    free(scan->read.fetch.aborted);
    free(scan->has_ended);
    scan->read.fetch = (struct log_fetch){.slice.fd = -1};
    scan->has_ended = NULL;
}
