#include "broker/core/log/sizing/zero_credit.h"

#include "common/minmax.h"

#include <linux/fiemap.h>
#include <linux/fs.h>
#include <stdatomic.h>
#include <sys/ioctl.h>

#define EARNING_DIVISOR 6                  /* zeros stay below this fraction of the bytes appended */
#define RECOVERED_BYTES (INT64_C(8) << 20) /* pays for two windows of huge pages */

/* A preallocated block counts as unwritten until writeback has written it. Always returns false on tmpfs. */
static bool was_written_back(int fd, int64_t position)
{
    union {
        struct fiemap map;
        char room[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
    } query = {.room = {0}};
    unsigned request = FS_IOC_FIEMAP; /* musl's ioctl takes an int, which the constant would overflow */

    query.map.fm_start = (uint64_t)position;
    query.map.fm_length = 1;
    query.map.fm_extent_count = 1;
    return ioctl(fd, request, &query) == 0 && query.map.fm_mapped_extents == 1 &&
           (query.map.fm_extents[0].fe_flags & (FIEMAP_EXTENT_UNWRITTEN | FIEMAP_EXTENT_DELALLOC)) == 0;
}

void zero_credit_begin(struct zero_credit *credit, int64_t tail)
{
    credit->tail = credit->paid_to = tail;
}

void zero_credit_note_syncs(struct zero_credit *credit, int64_t recovery_point, int64_t tail,
                            int64_t dirty_to)
{
    if (recovery_point == credit->recovery_point)
        return;
    if (tail - credit->synced_tail >= 2 * (dirty_to - credit->tail))
        credit->paid_to = max_i64(credit->paid_to, dirty_to);
    credit->recovery_point = recovery_point;
    credit->synced_tail = tail;
}

int64_t zero_credit_grant(struct zero_credit *credit, int fd, int64_t tail, int64_t dirty_to,
                          int64_t wanted_bytes)
{
    int64_t unpaid_from = max_i64(credit->paid_to, credit->tail);

    credit->bytes += (tail - credit->tail) / EARNING_DIVISOR;
    credit->tail = tail;
    if (dirty_to > unpaid_from && was_written_back(fd, dirty_to - 1)) {
        credit->bytes -= dirty_to - unpaid_from;
        credit->paid_to = dirty_to;
    }
    if (credit->bytes >= 0) {
        if (credit->bytes >= RECOVERED_BYTES)
            atomic_store_explicit(&credit->spent, false, memory_order_relaxed);
        return wanted_bytes;
    }
    if (-credit->bytes >= wanted_bytes / 2)
        atomic_store_explicit(&credit->spent, true, memory_order_relaxed);
    return max_i64(wanted_bytes + credit->bytes, 0);
}

bool zero_credit_is_spent(const struct zero_credit *credit)
{
    return atomic_load_explicit(&credit->spent, memory_order_relaxed);
}
