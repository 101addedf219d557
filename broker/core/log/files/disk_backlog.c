#include "broker/core/log/files/disk_backlog.h"

#include "common/minmax.h"

/* By default, Linux begins its own writeback at a tenth of the memory, and stops writers at a fifth. */
#define BACKLOG_MEMORY_DIVISOR 32
#define BACKLOG_BYTES_MIN      (INT64_C(128) << 20)
#define BACKLOG_BYTES_MAX      (INT64_C(2) << 30)
/* A sync waits about four times for the disk's queue, and a controller's election needs several syncs. */
#define DISK_STEP_US_MAX       100000
/* A faster step has found its pages written already, and says nothing about the disk. */
#define DISK_BYTES_PER_US_MAX  16384
/* A connection gets this time for each byte if the backlog is twice its limit. */
#define PAUSE_US_PER_BYTE      2.0
/* The deletion of many empty partitions frees almost nothing, and must not stop the producers. */
#define REMOVAL_BYTES_MIN      (INT64_C(32) << 10)

void disk_backlog_init(struct disk_backlog *backlog, uint64_t memory_bytes)
{
    *backlog =
        (struct disk_backlog){.limit_bytes = clamp_i64((int64_t)(memory_bytes / BACKLOG_MEMORY_DIVISOR),
                                                       BACKLOG_BYTES_MIN, BACKLOG_BYTES_MAX),
                              .step_bytes = DISK_STEP_BYTES_MIN};
}

void disk_backlog_note_appended(struct disk_backlog *backlog, int64_t size_bytes)
{
    backlog->unwritten_bytes += size_bytes;
    if (backlog->has_late_removals)
        backlog->unfreed_bytes += size_bytes;
}

void disk_backlog_add(struct disk_backlog *backlog, int64_t size_bytes)
{
    backlog->unwritten_bytes += size_bytes;
}

void disk_backlog_note_step(struct disk_backlog *backlog, int64_t size_bytes, int64_t duration_us)
{
    int64_t step_bytes = backlog->step_bytes;

    if (duration_us > DISK_STEP_US_MAX)
        step_bytes /= 2;
    else if (duration_us < DISK_STEP_US_MAX / 2 && size_bytes >= step_bytes &&
             size_bytes / DISK_BYTES_PER_US_MAX < duration_us)
        step_bytes += DISK_STEP_BYTES_MIN;
    step_bytes -= step_bytes % DISK_STEP_BYTES_MIN;
    backlog->step_bytes = clamp_i64(step_bytes, DISK_STEP_BYTES_MIN, DISK_STEP_BYTES_MAX);
}

bool disk_backlog_is_high(const struct disk_backlog *backlog)
{
    return backlog->unwritten_bytes > backlog->limit_bytes / 4 * 3;
}

void disk_backlog_set_late_removals(struct disk_backlog *backlog, bool are_late)
{
    backlog->has_late_removals = are_late;
    if (!are_late)
        backlog->unfreed_bytes = 0;
}

/* Writers get only a part of the freed space, so that the removals catch up. */
void disk_backlog_note_removed(struct disk_backlog *backlog, int64_t file_bytes)
{
    if (backlog->has_late_removals)
        backlog->unfreed_bytes -= max_i64(file_bytes, REMOVAL_BYTES_MIN) / 8 * 7;
}

/* The pause grows with the square of the excess. The backlog thus settles where the writers are as fast as
 * the disk, for one connection as for hundreds, and the disk's speed need not be known. */
int32_t disk_backlog_pause_us(const struct disk_backlog *backlog, enum disk_writer writer, int64_t size_bytes)
{
    int64_t free_bytes = backlog->limit_bytes + (writer == DISK_FOLLOWER ? backlog->limit_bytes / 2 : 0);
    int64_t excess_bytes = max_i64(backlog->unwritten_bytes, backlog->unfreed_bytes) - free_bytes;
    double excess, pause_us;

    if (excess_bytes <= 0)
        return 0;
    excess = (double)excess_bytes / (double)backlog->limit_bytes;
    pause_us = excess * excess * PAUSE_US_PER_BYTE * (double)size_bytes;
    return pause_us < DISK_PAUSE_US_MAX ? (int32_t)pause_us : DISK_PAUSE_US_MAX;
}
