#include "broker/log/window.h"

#include "broker/log/log_dir.h"
#include "broker/log/log_internal.h"
#include "common/logger.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

/* Below this prefaulting costs more than it saves: pages populated ahead are dirty, and a tail slower than
 * the kernel's 30 s expiry writes them twice. */
#define HOT_BYTES_PER_S     (INT64_C(10) * 1000 * 1000)
/* Many small appends gain as well: a copy is a tenth of a write call. */
#define HOT_APPENDS_PER_S   10000
/* Given up below a quarter of either, so that a log at the border does not flap. */
#define COLD_DIVISOR        4
#define RATE_PERIOD_US      (250 * 1000)

#define POPULATE_STEP_BYTES (INT64_C(2) << 20) /* one step stalls nobody for longer than about 2 ms */
/* Page faults of one step.  With more, in smaller folios, writing is cheaper. */
#define STEP_FAULTS_MAX     16
#define AHEAD_BYTES         (INT64_C(16) << 20) /* some 10 ms of what one loop can receive */
#define ALLOCATE_STEP_BYTES AHEAD_BYTES
/* A tail that is not mapped is allocated ahead by this share of its segment, so that logs which go quiet keep
 * little of the disk; and not before that is worth a job. */
#define AHEAD_DIVISOR       8
#define ALLOCATED_FROM      (AHEAD_DIVISOR * POPULATE_STEP_BYTES)
/* All mapped windows of the process together; 16 hot logs.  The rest is written. */
#define WINDOWS_BYTES_MAX   (INT64_C(256) << 20)
/* After the file system refused: a full disk may have room again. */
#define REFUSED_PAUSE_US    (INT64_C(10) * 1000 * 1000)

static _Atomic int64_t windows_bytes;

struct window {
    struct worker_job job;
    struct log *log;
    struct segment *segment; /* referenced */
    bool maps;               /* else it is only allocated */
    uint8_t *at;             /* of file position 0; NULL: not mapped yet */
    int64_t length;          /* of the mapping; worker, constant once `to` is set */
    int64_t unmapped_to;     /* worker */
    int64_t allocated_to;    /* worker */
    /* Worker.  Written pages are in small folios on every system, and so are those that the kernel reads
     * ahead with them: faults below say nothing. */
    int64_t judged_from;
    /* Writer: the job (release); reader: the append side (acquire).  `to` publishes `at` and the pages below
     * it. */
    _Atomic int64_t from;
    _Atomic int64_t to;
    _Atomic bool busy;   /* set by the append side, cleared by the job */
    _Atomic bool failed; /* by the job: give it up */
};

bool window_wants_room(const struct log *log)
{
    return log->busy && log->config.flush_messages == INT64_MAX &&
           (log->dir == NULL || log_dir_has_large_folios(log->dir));
}

uint8_t *window_place(const struct log *log, int64_t position, int64_t size_bytes)
{
    const struct window *window = log->window;
    int64_t to;

    if (window == NULL || !window->maps || window->segment != log_active(log))
        return NULL;
    to = atomic_load_explicit(&window->to, memory_order_acquire);
    if (to == 0 || position < atomic_load_explicit(&window->from, memory_order_acquire) || position > to ||
        size_bytes > to - position)
        return NULL;
    return window->at + position;
}

static int64_t round_down(int64_t value, int64_t step)
{
    return value - value % step;
}

static int64_t ahead_bytes(const struct window *window)
{
    int64_t share = window->segment->size_bytes / AHEAD_DIVISOR;

    return window->maps || share > AHEAD_BYTES ? AHEAD_BYTES : share;
}

/* ---- on a worker ---- */

static bool allocate_ahead(struct window *window)
{
    int64_t tail = window->segment->size_bytes;
    int64_t from = window->to > tail ? window->to : tail;
    int64_t to = round_down(tail + ahead_bytes(window), ROOM_BYTES);

    if (to > window->length)
        to = window->length;
    if (to > from && window->log->env.files->fallocate(window->segment->fd, 0, from, to - from) != 0)
        return false;
    atomic_store_explicit(&window->to, to, memory_order_release);
    return true;
}

static bool map_window(struct window *window)
{
    struct log *log = window->log;
    int64_t tail = window->segment->size_bytes;

    window->at = log->env.files->map(window->segment->fd, 0, (size_t)window->length);
    if (window->at == NULL)
        return false;
    window->unmapped_to = 0;
    window->allocated_to = round_down(tail, POPULATE_STEP_BYTES);
    return true;
}

static bool allocate_to(struct window *window, int64_t target)
{
    const struct file_ops *files = window->log->env.files;

    while (window->allocated_to < target) {
        int64_t step = window->length - window->allocated_to;

        if (step > ALLOCATE_STEP_BYTES)
            step = ALLOCATE_STEP_BYTES;
        if (files->fallocate(window->segment->fd, 0, window->allocated_to, step) != 0)
            return false;
        window->allocated_to += step;
    }
    return true;
}

static bool populate_ahead(struct window *window)
{
    int64_t tail = window->segment->size_bytes;
    int64_t to = window->to;
    int64_t target;

    if (to < tail) { /* not started, or the tail was written past it */
        to = round_down(tail, POPULATE_STEP_BYTES);
        atomic_store_explicit(&window->from, to, memory_order_release);
    }
    target = round_down(tail, POPULATE_STEP_BYTES) + AHEAD_BYTES;
    if (target > window->length)
        target = window->length;
    while (to < target) {
        int64_t step = target - to < POPULATE_STEP_BYTES ? target - to : POPULATE_STEP_BYTES;
        int faults = -1;

        if (allocate_to(window, to + step))
            faults = window->log->env.files->populate(window->at + to, (size_t)step);
        if (window->segment->size_bytes > to)
            window->judged_from = to + 2 * POPULATE_STEP_BYTES;
        if (faults < 0 || (faults > STEP_FAULTS_MAX && to >= window->judged_from))
            return false;
        to += step;
        if (to > window->judged_from || to == target)
            atomic_store_explicit(&window->to, to, memory_order_release);
    }
    return true;
}

/* A mapping that outlives the writeback of its pages costs a fault per 4 KB: nothing is kept before the tail.
 * What is let go starts its way to the disk at once, so that it does not pile up for one long stall. */
static void unmap_published(struct window *window)
{
    const struct file_ops *files = window->log->env.files;
    int64_t end = round_down(window->segment->size_bytes, POPULATE_STEP_BYTES);

    if (end <= window->unmapped_to)
        return;
    files->unmap(window->at + window->unmapped_to, (size_t)(end - window->unmapped_to));
    files->sync_range(window->segment->fd, window->unmapped_to, end - window->unmapped_to);
    window->unmapped_to = end;
}

static void extend(struct worker_job *job)
{
    struct window *window = CONTAINER_OF(job, struct window, job);
    struct log *log = window->log;

    if (!window->maps)
        atomic_store(&window->failed, !allocate_ahead(window));
    else if ((window->at == NULL && !map_window(window)) || !populate_ahead(window))
        atomic_store(&window->failed, true);
    else
        unmap_published(window);
    atomic_store_explicit(&window->busy, false, memory_order_release);
    log_job_ended(log);
}

void window_close(struct window *window)
{
    if (window == NULL)
        return;
    if (window->at != NULL && window->unmapped_to < window->length)
        window->log->env.files->unmap(window->at + window->unmapped_to,
                                      (size_t)(window->length - window->unmapped_to));
    if (window->maps)
        atomic_fetch_sub(&windows_bytes, AHEAD_BYTES);
    segment_unref(window->segment);
    free(window);
}

static void close_job(struct worker_job *job)
{
    struct window *window = CONTAINER_OF(job, struct window, job);
    struct log *log = window->log;

    window_close(window);
    log_job_ended(log);
}

/* ---- under the append lock ---- */

static void submit_window(struct window *window, void (*run)(struct worker_job *job))
{
    struct log *log = window->log;

    window->job = (struct worker_job){.run = run, .lane = log->lane};
    log_job_started(log);
    workers_submit(log->env.workers, &window->job);
}

struct window *window_take(struct log *log)
{
    struct window *window = log->window;

    log->window = NULL;
    atomic_store_explicit(&log->mapped, false, memory_order_relaxed);
    return window;
}

static bool wants_mapping(const struct log *log)
{
    return log->hot && log->env.map_landing && log->config.flush_messages == INT64_MAX &&
           (log->dir == NULL || log_dir_can_map(log->dir));
}

static bool wants_allocation(const struct log *log)
{
    return !wants_mapping(log) && window_wants_room(log) && log_active(log)->size_bytes >= ALLOCATED_FROM;
}

static bool is_useless(const struct window *window)
{
    const struct log *log = window->log;

    return window->failed || !(window->maps ? wants_mapping(log) : wants_allocation(log)) ||
           window->segment != log_active(log); /* truncated */
}

static bool claim_mapping(void)
{
    if (atomic_fetch_add(&windows_bytes, AHEAD_BYTES) + AHEAD_BYTES <= WINDOWS_BYTES_MAX)
        return true;
    atomic_fetch_sub(&windows_bytes, AHEAD_BYTES);
    return false;
}

static void open_window(struct log *log, bool maps)
{
    struct window *window;

    if (maps && !claim_mapping())
        return;
    window = calloc(1, sizeof *window);
    if (window == NULL) {
        atomic_fetch_sub(&windows_bytes, maps ? AHEAD_BYTES : 0);
        return;
    }
    window->maps = maps;
    window->log = log;
    window->segment = log_active(log);
    segment_ref(window->segment);
    window->length = round_down(log->config.segment_bytes + POPULATE_STEP_BYTES - 1, POPULATE_STEP_BYTES);
    atomic_store(&window->busy, true);
    log->window = window;
    submit_window(window, extend);
}

static void measure_rate(struct log *log, int64_t now_us)
{
    int64_t elapsed_us = now_us - log->rate_since_us;
    int64_t divisor = log->busy ? COLD_DIVISOR : 1;

    log->busy = log->rate_bytes >= HOT_BYTES_PER_S / divisor * elapsed_us / 1000000 ||
                log->rate_appends >= HOT_APPENDS_PER_S / divisor * elapsed_us / 1000000;
    log->hot =
        log->busy && log->rate_bytes <= log->rate_appends * log->env.mapped_batch_max * (log->hot ? 2 : 1);
    log->rate_since_us = now_us;
    log->rate_bytes = 0;
    log->rate_appends = 0;
}

/* Gives it up, off-loop; not while its job is under way. */
static void drop_window(struct log *log, int64_t now_us)
{
    if (atomic_load_explicit(&log->window->busy, memory_order_acquire))
        return;
    if (log->window->failed)
        log->window_refused_until_us = now_us + REFUSED_PAUSE_US;
    submit_window(window_take(log), close_job);
}

void window_note(struct log *log, int64_t size_bytes, unsigned batches)
{
    struct window *window = log->window;
    int64_t now_us = clock_monotonic_us(log->env.clock);

    log->rate_bytes += size_bytes;
    log->rate_appends += batches;
    if (now_us - log->rate_since_us >= RATE_PERIOD_US)
        measure_rate(log, now_us);
    else if (log->rate_bytes >= HOT_BYTES_PER_S * RATE_PERIOD_US / 1000000)
        log->busy = true; /* whatever the rest of the period brings */
    if (window == NULL) {
        if (now_us >= log->window_refused_until_us && (wants_mapping(log) || wants_allocation(log)))
            open_window(log, wants_mapping(log));
    } else if (is_useless(window)) {
        drop_window(log, now_us);
    } else if (window->to < window->length &&
               window->to - window->segment->size_bytes < ahead_bytes(window) / 2 &&
               !atomic_load_explicit(&window->busy, memory_order_acquire)) {
        atomic_store(&window->busy, true);
        submit_window(window, extend);
    }
}

void window_tick(struct log *log)
{
    int64_t now_us = clock_monotonic_us(log->env.clock);

    if (log->window == NULL)
        return;
    if (now_us - log->rate_since_us >= RATE_PERIOD_US)
        measure_rate(log, now_us);
    if (is_useless(log->window))
        drop_window(log, now_us);
}
