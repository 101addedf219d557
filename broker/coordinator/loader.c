#include "broker/coordinator/loader.h"

#include "broker/log/damage.h"
#include "protocol/record_batch.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define LOAD_BYTES (4u << 20) /* per read; a larger batch is still read whole */

struct shard_loader {
    struct shard *shard;
    struct log *log;
    int64_t offset; /* the next offset to replay */
    int64_t end;
    struct buf bytes;
};

static enum pst_status replay_shard_batch(struct shard_loader *loading, const uint8_t *at,
                                          const struct record_batch_info *info)
{
    struct record_walker *walker;
    struct record record;
    enum pst_status status = record_walker_open(at, info->size_bytes, BATCH_INFLATED_BYTES_MAX, &walker);

    if (status != PST_OK)
        return status;
    do {
        status = record_walker_next(walker, &record);
        if (status == PST_OK && record.offset >= loading->offset)
            status = shard_replay(loading->shard, info, &record);
    } while (status == PST_OK);
    record_walker_close(walker);
    return status == PST_EOF ? PST_OK : status;
}

/* The buffer holds whole batches, as log_read returns them. */
static enum pst_status replay_bytes(struct shard_loader *loading)
{
    struct str left = buf_view(&loading->bytes);

    while (left.length > 0) {
        struct record_batch_info info;
        enum pst_status status = record_batch_read_header(left.at, left.length, &info);

        if (status != PST_OK || info.size_bytes > left.length) {
            log_report_damage(loading->log, loading->offset, true);
            return PST_CORRUPT;
        }
        if (!record_batch_crc_matches(left.at, info.size_bytes) &&
            log_report_damage(loading->log, loading->offset, true))
            return PST_CORRUPT; /* the load is retried, and succeeds after the repair */
        status = replay_shard_batch(loading, (const uint8_t *)left.at, &info);
        if (status != PST_OK)
            return status;
        loading->offset = info.last_offset + 1;
        left = str_of_bytes(left.at + info.size_bytes, left.length - info.size_bytes);
    }
    return PST_OK;
}

static enum pst_status load_slice(struct shard_loader *loading, const struct log_slice *slice)
{
    buf_reset(&loading->bytes);
    if (buf_reserve(&loading->bytes, slice->length_bytes) == NULL)
        return loading->bytes.status;
    while (loading->bytes.length < slice->length_bytes) {
        ssize_t got = pread(slice->fd, loading->bytes.at + loading->bytes.length,
                            slice->length_bytes - loading->bytes.length,
                            slice->position_bytes + (off_t)loading->bytes.length);

        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            return got < 0 ? pst_status_of_errno(errno) : PST_IO;
        loading->bytes.length += (size_t)got;
    }
    return PST_OK;
}

static enum pst_status load_next(struct shard_loader *loading)
{
    struct log_slice slice;
    enum pst_status status = log_read(loading->log, loading->offset, loading->end, LOAD_BYTES, true, &slice);

    if (status == PST_AGAIN) {
        log_read_warm(loading->log, loading->offset, loading->end);
        return PST_OK;
    }
    if (status != PST_OK)
        return status;
    if (slice.length_bytes == 0) { /* compaction has removed the rest */
        loading->offset = loading->end;
        return PST_OK;
    }
    status = load_slice(loading, &slice);
    segment_unref(slice.segment);
    return status == PST_OK ? replay_bytes(loading) : status;
}

enum pst_status shard_load(struct shard *shard, struct log *log, const _Atomic bool *stop)
{
    struct log_offsets offsets = log_offsets(log);
    struct shard_loader loading = {.shard = shard, .log = log, .offset = offsets.start, .end = offsets.end};
    enum pst_status status = PST_OK;

    buf_init(&loading.bytes, INT32_MAX);
    while (loading.offset < loading.end && status == PST_OK)
        status = atomic_load_explicit(stop, memory_order_relaxed) ? PST_CLOSED : load_next(&loading);
    buf_free(&loading.bytes);
    shard->end_offset = loading.end;
    if (status == PST_OK)
        shard_loaded(shard);
    return status;
}
