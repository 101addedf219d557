#include "broker/services/admin/search/slice_read.h"

#include "common/os/page_cache.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#define LARGE_PAGE_BYTES (INT64_C(2) << 20)

#ifndef RWF_DONTCACHE
#define RWF_DONTCACHE 0x80 /* Linux 6.14 */
#endif

/* Reads one step. If that is not cached, it reads everything: RWF_DONTCACHE drops a large page after each
 * call, so each step would read it from the disk again. */
static ssize_t read_past_cache(int fd, uint8_t *to, size_t length, int64_t position)
{
    const struct iovec all = {.iov_base = to, .iov_len = length};
    const struct iovec step = {.iov_base = to,
                               .iov_len = length < SLICE_STEP_BYTES ? length : SLICE_STEP_BYTES};
    ssize_t done = preadv2(fd, &step, 1, position, RWF_DONTCACHE | RWF_NOWAIT);

    if (done < 0 && errno == EAGAIN)
        return preadv2(fd, &all, 1, position, RWF_DONTCACHE);
    return done >= 0 || (errno != EOPNOTSUPP && errno != EINVAL) ? done
                                                                 : pread(fd, to, step.iov_len, position);
}

static enum pst_status copy_slice(const struct log_slice *slice, struct buf *bytes)
{
    uint8_t *to = buf_reserve(bytes, slice->length_bytes);
    size_t done = 0;

    if (to == NULL)
        return bytes->status;
    while (done < slice->length_bytes) {
        ssize_t got = read_past_cache(slice->fd, to + done, slice->length_bytes - done,
                                      slice->position_bytes + (int64_t)done);

        if (got == 0 || (got < 0 && errno != EINTR))
            return PST_IO;
        done += got < 0 ? 0 : (size_t)got;
    }
    bytes->length = done;
    return PST_OK;
}

/* The kernel then finds nothing to read ahead by itself. */
static void prefetch_in_steps(int fd, int64_t position)
{
    for (int64_t done = 0; done < SLICE_BYTES; done += SLICE_STEP_BYTES)
        (void)posix_fadvise(fd, position + done, SLICE_STEP_BYTES, POSIX_FADV_WILLNEED);
}

/* Drops pages that were not cached before the scan. The kernel drops only whole pages, which may be large, so
 * the range includes the end of the previous read. */
static void leave_cache(struct scan_trail *trail, const struct log_slice *slice, bool goes_on)
{
    int64_t from = slice->position_bytes;

    if (!goes_on)
        trail->drop_from = from;
    if (trail->drop_from < from - LARGE_PAGE_BYTES)
        trail->drop_from = from - LARGE_PAGE_BYTES;
    (void)posix_fadvise(slice->fd, trail->drop_from, from + slice->length_bytes - trail->drop_from,
                        POSIX_FADV_DONTNEED);
}

enum pst_status slice_read(const struct log_slice *slice, bool was_cold, struct scan_trail *trail,
                           struct buf *to)
{
    int64_t end = slice->position_bytes + slice->length_bytes;
    bool goes_on = trail->next_position > 0 && trail->next_position == slice->position_bytes &&
                   trail->segment_base_offset == slice->segment_base_offset;
    bool was_cached = slice->hot || (goes_on ? trail->next_cached : !was_cold);
    enum pst_status status;

    trail->segment_base_offset = slice->segment_base_offset;
    trail->next_position = end;
    trail->was_cached = was_cached;
    trail->next_cached = page_cache_holds(slice->fd, end, SLICE_BYTES);
    if (goes_on && !slice->hot && !trail->next_cached) { /* most scans end within their first slice */
        segment_note_read(slice->segment, end, SLICE_BYTES);
        prefetch_in_steps(slice->fd, end);
    }
    status = copy_slice(slice, to);
    if (was_cached)
        trail->drop_from = end;
    else
        leave_cache(trail, slice, goes_on);
    return status;
}
