/* penstock.ttl.ms: finds the offset from which consumers read. */
#include "broker/log/log_fetch.h"

#include "broker/log/log_internal.h"

/* A search takes a worker, so its result is used for at least the first of these times. The second bounds the
 * effect of a truncation, of a jump of the clock, and of records that arrive already expired. */
#define VALID_MS_MIN 100
#define VALID_MS_MAX 1000

static bool is_expiry_stale(const struct log *log)
{
    return clock_monotonic_us(log->env.clock) >= atomic_load(&log->unexpired_until_us);
}

static int64_t first_unexpired_offset(const struct log *log, int64_t offset, int64_t end_offset)
{
    int64_t unexpired = atomic_load(&log->unexpired_from);

    if (offset < atomic_load(&log->start_offset) || offset >= unexpired || offset >= end_offset)
        return offset;
    return unexpired < end_offset ? unexpired : end_offset;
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
    valid_ms = valid_ms < VALID_MS_MIN ? VALID_MS_MIN : valid_ms > VALID_MS_MAX ? VALID_MS_MAX : valid_ms;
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
