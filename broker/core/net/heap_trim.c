#include "broker/core/net/heap_trim.h"

#include "common/list.h"

#include <malloc.h>

#define CHECK_MS       2000        /* at least 1000 times the duration of a check, which blocks malloc */
#define FREE_BYTES_MAX (16u << 20) /* kept for the next requests */
/* Trims are repeated because a page stays as long as any part of it is in use, and deleted files are
 * remembered for a minute. */
#define AGAIN_MS       (INT64_C(2) * 60 * 1000)
#define AGAIN_MS_MAX   (INT64_C(60) * 60 * 1000)

/* Other C libraries do not report the free heap, so nothing is trimmed there. */
#ifdef __GLIBC__
#if __GLIBC_PREREQ(2, 33)
#define HAVE_MALLINFO2
#endif
#endif

static size_t heap_free_bytes(void)
{
#ifdef HAVE_MALLINFO2
    return mallinfo2().fordblks;
#else
    return 0;
#endif
}

static void give_back(void)
{
#ifdef HAVE_MALLINFO2
    malloc_trim(0);
#endif
}

bool heap_trim_is_due(struct heap_trim *trim, size_t free_bytes, int64_t now_ms)
{
    bool is_high;
    bool was_high = trim->was_high;

    if (free_bytes < trim->free_low)
        trim->free_low = free_bytes;
    is_high = free_bytes - trim->free_low > FREE_BYTES_MAX;
    trim->was_high = is_high && !was_high;
    if (is_high && was_high)
        trim->pause_ms = AGAIN_MS;
    else if (trim->pause_ms > 0 && now_ms >= trim->again_ms && free_bytes > FREE_BYTES_MAX)
        trim->pause_ms = trim->pause_ms < AGAIN_MS_MAX ? trim->pause_ms * 2 : 0;
    else
        return false;
    trim->again_ms = now_ms + trim->pause_ms;
    trim->free_low = free_bytes;
    return true;
}

/* Runs on a worker. */
static void check_heap(struct worker_job *job)
{
    struct heap_trim *trim = CONTAINER_OF(job, struct heap_trim, job);
    int64_t begun_us = clock_monotonic_us(trim->clock);
    int64_t taken_us;

    if (heap_trim_is_due(trim, heap_free_bytes(), begun_us / 1000))
        give_back();
    taken_us = clock_monotonic_us(trim->clock) - begun_us;
    trim->wait_ms = taken_us < CHECK_MS ? CHECK_MS : taken_us; /* one ms for each microsecond taken */
    loop_post(trim->loop, &trim->mail);
}

static void expired(struct loop_timer *timer)
{
    struct heap_trim *trim = CONTAINER_OF(timer, struct heap_trim, timer);

    workers_submit(trim->workers, &trim->job);
}

static void wait_again(struct mail *mail)
{
    struct heap_trim *trim = CONTAINER_OF(mail, struct heap_trim, mail);

    loop_timer_start(trim->loop, &trim->timer, trim->wait_ms);
}

void heap_trim_start(struct heap_trim *trim, struct loop *loop, struct workers *workers,
                     const struct clock *clock)
{
    *trim = (struct heap_trim){.clock = clock,
                               .wait_ms = CHECK_MS,
                               .loop = loop,
                               .workers = workers,
                               .mail.deliver = wait_again,
                               .job.run = check_heap};
    loop_timer_init(&trim->timer, expired);
    loop_post(loop, &trim->mail);
}
