#include "broker/log/landing.h"

#include "broker/log/log_internal.h"
#include "common/bug.h"

#include <string.h>

static enum pst_status write_parts(const struct log *log, struct iovec *parts, unsigned count)
{
    const struct segment *segment = log_active(log);

    return file_write_parts(log->env.files, segment->fd, parts, (int)count, segment->size_bytes);
}

/* With zeros up to a round position, which the next appends overwrite. */
static enum pst_status write_padded(const struct log *log, const struct iovec *parts, unsigned count,
                                    int64_t zeros_bytes)
{
    static uint8_t zeros[ROOM_BYTES]; /* never written, and not const: so all of it is one page of memory */
    struct iovec padded[LANDING_PARTS_MAX + 1];

    BUG_ON(count > LANDING_PARTS_MAX);
    memcpy(padded, parts, count * sizeof *parts);
    padded[count] = (struct iovec){zeros, (size_t)zeros_bytes};
    return write_parts(log, padded, count + 1);
}

static enum pst_status write_tail(struct log *log, struct iovec *parts, unsigned count, int64_t size_bytes)
{
    struct segment *segment = log_active(log);
    int64_t end = segment->size_bytes + size_bytes;
    int64_t padded_to = (end + ROOM_BYTES - 1) / ROOM_BYTES * ROOM_BYTES;
    enum pst_status status;

    if (end <= segment->padded_to || !window_wants_room(log))
        return write_parts(log, parts, count);
    status = write_padded(log, parts, count, padded_to - end);
    if (status == PST_NOSPACE) /* there may be room for the batches */
        return write_parts(log, parts, count);
    if (status == PST_OK)
        segment->padded_to = padded_to;
    return status;
}

enum pst_status land_parts(struct log *log, struct iovec *parts, unsigned count, int64_t size_bytes)
{
    uint8_t *at = window_place(log, log_active(log)->size_bytes, size_bytes);

    atomic_store_explicit(&log->mapped, at != NULL, memory_order_relaxed);
    if (at == NULL)
        return write_tail(log, parts, count, size_bytes);
    for (unsigned i = 0; i < count; i++) {
        memcpy(at, parts[i].iov_base, parts[i].iov_len);
        at += parts[i].iov_len;
    }
    return PST_OK;
}
