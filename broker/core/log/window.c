#include "broker/core/log/window.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/log_internal.h"
#include "broker/core/log/sizing/window_budget.h"
#include "common/minmax.h"
#include "common/os/mapped_copy.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* A mapping spans this many times the size of its window; then a new window takes over.  Mapping every active
 * segment whole would take terabytes of address space. */
#define SPAN_WINDOWS      128
/* A window that holds this many times what the log needs now is closed, and its zeros are truncated. */
#define OVERSIZE_FACTOR   4
#define UNMAP_BYTES_MIN   (INT64_C(64) << 10)
/* A window above this size takes at most a fraction of the free disk space. */
#define SPACE_CHECK_BYTES (INT64_C(1) << 20)
#define SPACE_DIVISOR     8
/* The pause after the file system refused a window. A full disk may have room again by then. */
#define REFUSED_PAUSE_US  (INT64_C(10) * 1000 * 1000)

/* Positions are those of the segment file. */
struct window {
    struct worker_job job;
    struct log *log;
    struct segment *segment; /* referenced */
    enum window_kind kind;
    unsigned truncations; /* the log's truncation count when the window was opened */
    int64_t page_bytes;   /* every position below, except `end`, is a multiple of this */
    int64_t begin;        /* start of the mapping */
    int64_t end;
    int64_t held_bytes;      /* taken from the budget; append_lock */
    struct window_plan plan; /* set by the append path for the next job */

    /* Owned by the job. */
    uint8_t *at; /* address of `begin`; NULL: not mapped */
    int64_t unmapped_to;
    int64_t allocated_to;
    int64_t writable_to;
    int64_t extend_at; /* the next job is due when the log ends here */
    int64_t dated_to;  /* the file's modification time covers the appends below this */
    bool failed;

    _Atomic int64_t ready_to; /* stored by the job, with release: publishes `at` and the pages below */
    _Atomic bool busy; /* Set by the append path. The job clears it, with release, to hand its fields back. */
};

static int64_t round_down(int64_t value, int64_t step)
{
    return value - value % step;
}

static int64_t round_up(int64_t value, int64_t step)
{
    return round_down(value + step - 1, step);
}

static int64_t small_page_bytes(void)
{
    return getpagesize();
}

static uint8_t *mapped_at(const struct window *window, int64_t position)
{
    return window->at + (position - window->begin);
}

uint8_t *window_address(const struct log *log, int64_t position, int64_t size_bytes)
{
    const struct window *window = log->window;

    if (window == NULL || window->kind == WINDOW_ALLOCATED || window->segment != log_active(log) ||
        position + size_bytes + small_page_bytes() >
            atomic_load_explicit(&window->ready_to, memory_order_acquire))
        return NULL;
    return mapped_at(window, position);
}

bool window_has_blocks_to(const struct log *log, int64_t position)
{
    const struct window *window = log->window;

    return window != NULL && window->kind == WINDOW_ALLOCATED && window->segment == log_active(log) &&
           position <= atomic_load_explicit(&window->ready_to, memory_order_acquire);
}

/* ---- on a worker ---- */

/* The start of the page in which the log ends. */
static int64_t tail_page(const struct window *window)
{
    return round_down(window->segment->size_bytes, window->page_bytes);
}

/* The second argument is the truncation count from before the file was found too short. If the count has
 * changed, the log truncated the file itself. */
static void fail_if_truncated_externally(struct log *log, unsigned truncations)
{
    if (log->truncations == truncations)
        log_fail(log, "append (another process has truncated the segment)", PST_IO);
}

/* Allocating again would hide that another process has truncated the file. */
static bool file_is_whole(const struct window *window)
{
    int64_t tail = window->segment->size_bytes;
    struct stat info;

    if (fstat(window->segment->fd, &info) != 0)
        return false;
    if (info.st_size >= tail && info.st_size >= window->allocated_to)
        return true;
    fail_if_truncated_externally(window->log, window->truncations);
    return false;
}

static int64_t affordable_bytes(const struct window *window)
{
    int64_t ahead = window->plan.ahead_bytes;
    int64_t total_bytes, free_bytes;

    if (ahead <= SPACE_CHECK_BYTES || window->log->dir == NULL ||
        log_dir_space(window->log->dir, &total_bytes, &free_bytes) != PST_OK)
        return ahead;
    return min_i64(free_bytes / SPACE_DIVISOR, ahead);
}

/* A small window is allocated twice as far as it is populated: that halves the calls and the extents. */
static bool allocate_to(struct window *window, int64_t target, int64_t ahead_bytes)
{
    int64_t from = max_i64(window->allocated_to, round_down(window->segment->size_bytes, small_page_bytes()));

    ASSERT(log_may_finish(window->log, LOG_SAVE));
    if (target <= from)
        return true;
    if (window->kind == WINDOW_SMALL_PAGES)
        target = clamp_i64(round_down(target + ahead_bytes, window->page_bytes), target, window->end);
    if (window->log->env.files->fallocate(window->segment->fd, 0, from, target - from) != 0)
        return false;
    window->allocated_to = target;
    return true;
}

static bool map_span(struct window *window)
{
    size_t length = (size_t)(window->end - window->begin);
    bool huge = window->kind == WINDOW_HUGE_PAGES;

    segment_note_read(window->segment, window->begin, (int64_t)length); /* a fault may load earlier batches */
    window->at = window->log->env.files->map(window->segment->fd, window->begin, length);
    if (window->at == NULL)
        return false;
    /* MADV_RANDOM keeps a fault in a small window from reading megabytes ahead.  Huge pages need
     * MADV_SEQUENTIAL: without it, recent kernels count each new page as a cache miss, and allocate only
     * small pages after 100 misses in a file.  Read-ahead stops at the end of the file, where the window ends
     * too. */
    (void)madvise(window->at, length, huge ? MADV_SEQUENTIAL : MADV_RANDOM);
    (void)madvise(window->at, length, huge ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
    return true;
}

/* Read-only pages stay clean, and the first store to each takes a minor fault.  Before Linux 5.14 both calls
 * fail with EINVAL, and all pages are like that. */
static bool populate(const struct window *window, int64_t from, int64_t to, bool writable)
{
    uint8_t *at = mapped_at(window, from);
    size_t length = (size_t)(to - from);
    int result;

    if (to <= from)
        return true;
    result =
        writable ? window->log->env.files->populate(at, length) : madvise(at, length, MADV_POPULATE_READ);
    return result >= 0 || (errno == EINVAL && madvise(at, length, MADV_WILLNEED) == 0);
}

/* In steps, so that appends can use the first pages early, and no step holds the process's mmap lock long. */
static bool populate_to(struct window *window, int64_t target, int64_t writable_target)
{
    for (int64_t to = window->ready_to; to < target;) {
        int64_t tail = tail_page(window);
        int64_t from = clamp_i64(to, tail, target);
        int64_t writable_from = clamp_i64(window->writable_to, tail, target);
        int64_t writable_to;

        to = clamp_i64(from + HUGE_PAGE_BYTES, from, target);
        writable_to = clamp_i64(writable_target, writable_from, to);
        if (window->kind == WINDOW_SMALL_PAGES) /* one call brings all pages into the cache */
            (void)madvise(mapped_at(window, from), (size_t)(to - from), MADV_WILLNEED);
        if (!populate(window, writable_from, writable_to, true) ||
            !populate(window, clamp_i64(writable_to, from, to), to, false))
            return false;
        window->writable_to = writable_to;
        atomic_store_explicit(&window->ready_to, to, memory_order_release);
    }
    return true;
}

/* Writeback has to write-protect every page that is still mapped, and such pages count as resident. */
static void unmap_published(struct window *window)
{
    int64_t to = clamp_i64(tail_page(window), window->unmapped_to, window->end);

    if (to - window->unmapped_to >= UNMAP_BYTES_MIN &&
        window->log->env.files->unmap(mapped_at(window, window->unmapped_to),
                                      (size_t)(to - window->unmapped_to)) == 0)
        window->unmapped_to = to;
}

static int64_t dirty_ahead_bytes(struct window *window, int64_t tail)
{
    struct zero_credit *credit = &window->log->zero_credit;
    int64_t wanted = window->plan.dirty_bytes, granted;

    if (window->kind == WINDOW_ALLOCATED)
        return wanted;
    if (window->at == NULL)
        zero_credit_begin(credit, tail);
    if (window->kind == WINDOW_HUGE_PAGES)
        zero_credit_note_syncs(credit, window->log->recovery_point, tail, window->writable_to);
    granted = zero_credit_grant(credit, window->segment->fd, tail, window->writable_to, wanted);
    return window->kind == WINDOW_HUGE_PAGES ? wanted : granted; /* huge pages are all writable */
}

static bool prepare_ahead(struct window *window)
{
    int64_t ahead = affordable_bytes(window);
    int64_t tail = window->segment->size_bytes;
    int64_t target = clamp_i64(round_down(tail + ahead, window->page_bytes), 0, window->end);
    int64_t writable_target = round_down(tail + dirty_ahead_bytes(window, tail), window->page_bytes);

    if (!file_is_whole(window) || !allocate_to(window, target, ahead))
        return false;
    window->extend_at = target - clamp_i64(ahead - window->page_bytes, 0, ahead) / 2;
    if (ahead < window->plan.ahead_bytes && target <= tail) /* the disk is nearly full */
        return false;
    if (window->kind == WINDOW_ALLOCATED) {
        atomic_store_explicit(&window->ready_to, target, memory_order_release);
        return true;
    }
    if ((window->at == NULL && !map_span(window)) || !populate_to(window, target, writable_target))
        return false;
    unmap_published(window);
    return true;
}

/* A store into a writable page changes neither the size nor the modification time of the file, by which
 * backup tools decide what to copy. Nor does it notice that the file system has failed; this call does. */
static void update_file_time(struct window *window)
{
    int64_t size_bytes = window->segment->size_bytes;

    if (window->at == NULL || window->dated_to == size_bytes)
        return;
    window->dated_to = size_bytes;
    if (futimens(window->segment->fd, NULL) != 0 && (errno == EIO || errno == EROFS))
        log_fail(window->log, "append (the file system has failed)", PST_IO);
}

static void file_time_job(struct worker_job *job)
{
    struct window *window = CONTAINER_OF(job, struct window, job);
    struct log *log = window->log;

    update_file_time(window);
    atomic_store_explicit(&window->busy, false, memory_order_release);
    log_job_ended(log);
}

static void extend_job(struct worker_job *job)
{
    struct window *window = CONTAINER_OF(job, struct window, job);
    struct log *log = window->log;

    /* First, because on a frozen file system this call waits without a lock. Populating would wait with the
     * lock of the address space, and stop the whole process. */
    update_file_time(window);
    window->failed = !prepare_ahead(window);
    atomic_store_explicit(&window->busy, false, memory_order_release);
    log_job_ended(log);
}

void window_close(struct window *window)
{
    if (window == NULL)
        return;
    if (window->at != NULL && window->unmapped_to < window->end)
        window->log->env.files->unmap(mapped_at(window, window->unmapped_to),
                                      (size_t)(window->end - window->unmapped_to));
    window_budget_close(window->held_bytes);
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

void window_await_trim(struct log *log)
{
    if (!atomic_load_explicit(&log->trimming, memory_order_acquire))
        return;
    pthread_mutex_lock(&log->trim_lock);
    pthread_mutex_unlock(&log->trim_lock);
}

/* Trims the active segment to its last batch. append_lock is not held across the system call; appends go
 * to a worker meanwhile (log_append_blocks) and wait there. A truncation or a pause trims the file itself. */
static void trim_active(struct log *log)
{
    struct segment *segment;
    enum pst_status status;
    int64_t size_bytes;
    unsigned truncations;

    pthread_mutex_lock(&log->append_lock);
    log->window_closing = false;
    segment = log_active(log);
    if (!log_may(log, LOG_ROLL) || segment->fd < 0) {
        pthread_mutex_unlock(&log->append_lock);
        return;
    }
    segment_ref(segment);
    size_bytes = segment->size_bytes;
    truncations = log->truncations;
    pthread_mutex_lock(&log->trim_lock);
    atomic_store(&log->trimming, true);
    pthread_mutex_unlock(&log->append_lock);
    status = segment_trim_unsynced(segment, size_bytes);
    atomic_store(&log->trimming, false);
    pthread_mutex_unlock(&log->trim_lock);
    segment_unref(segment);
    if (status == PST_EOF)
        fail_if_truncated_externally(log, truncations);
    else if (status == PST_IO)
        log_fail(log, "trimming a segment to its last batch", status);
}

static void close_and_trim_job(struct worker_job *job)
{
    struct window *window = CONTAINER_OF(job, struct window, job);
    struct log *log = window->log;

    window_close(window);
    trim_active(log);
    log_job_ended(log);
}

/* ---- under the append lock ---- */

static void submit_window(struct window *window, void (*run)(struct worker_job *job))
{
    struct log *log = window->log;

    atomic_store(&window->busy, true);
    window->job = (struct worker_job){
        .run = run, .ordering_key = log->ordering_key, .held_while = log_dir_stalled_flag(log->dir)};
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

static int64_t allowed_window_bytes(const struct log *log)
{
    int64_t held_bytes = log->window == NULL ? 0 : log->window->held_bytes;
    int64_t memory_bytes = window_budget_share(held_bytes);

    if (log_is_offline(log))
        return 0;
    if (log->dir == NULL)
        return memory_bytes;
    if (!log_dir_can_map(log->dir) || log_dir_is_full(log->dir))
        return 0;
    return clamp_i64(window_budget_disk_share(held_bytes, log_dir_room_bytes(log->dir)), 0, memory_bytes);
}

/* A copy receives what has accumulated at its source, so mapping would save few system calls. But a first
 * copy writes to all partitions at once, and their windows would use up the whole budget. */
static bool may_map_appends(const struct log *log)
{
    return log->env.map_appends && (log->env.map_always || log->config.writer != LOG_WRITER_SOURCE);
}

/* A sync of the segment write-protects the window's pages. A round of the journal does not, nor does a sync
 * in memory. */
static int64_t records_between_syncs(const struct log *log)
{
    return ticket_spares_syncs(log) || log_dir_is_in_memory(log->dir) ? INT64_MAX
                                                                      : log_flush_messages(&log->config);
}

static struct window_plan plan_window(struct log *log)
{
    const struct window *window = log->window;
    struct window_terms terms = {
        .may_map = may_map_appends(log),
        .map_always = log->env.map_always,
        .mapped_batch_max = log->env.mapped_batch_max,
        .flush_messages = records_between_syncs(log),
        .flush_ms = log->config.flush_ms,
        .has_checkpoints = ticket_spares_syncs(log),
        .allowed_bytes = allowed_window_bytes(log),
        .current = window == NULL ? WINDOW_NONE : window->kind,
    };

    if (zero_credit_is_spent(&log->zero_credit)) /* too little for huge pages */
        terms.allowed_bytes = clamp_i64(terms.allowed_bytes, 0, HUGE_PAGE_BYTES);
    if (terms.has_checkpoints)
        append_rate_note_journal(&log->rate, journal_count(log_dir_journal(log->dir), JOURNAL_WRITTEN_BYTES),
                                 JOURNAL_FILE_BYTES_MAX);
    return append_rate_plan(&log->rate, &terms);
}

/* Includes the page that window_address needs after the last batch. */
static int64_t segment_end(const struct log *log)
{
    return round_up(log->config.segment_bytes, small_page_bytes()) + small_page_bytes();
}

/* Returns NULL if the budget or the memory is used up, or the segment is full. */
static struct window *new_window(struct log *log, const struct window_plan *plan)
{
    struct segment *segment = log_active(log);
    struct window *window;

    if (plan->kind == WINDOW_NONE || segment->size_bytes >= log->config.segment_bytes ||
        !window_budget_open(plan->ahead_bytes))
        return NULL;
    window = calloc(1, sizeof *window);
    if (window == NULL) {
        window_budget_close(plan->ahead_bytes);
        return NULL;
    }
    segment_ref(segment);
    window->log = log;
    window->segment = segment;
    window->kind = plan->kind;
    window->plan = *plan;
    window->held_bytes = plan->ahead_bytes;
    window->truncations = log->truncations;
    window->page_bytes = plan->kind == WINDOW_SMALL_PAGES ? small_page_bytes() : HUGE_PAGE_BYTES;
    window->begin = window->unmapped_to = tail_page(window);
    window->end = clamp_i64(window->begin + round_up(SPAN_WINDOWS * plan->ahead_bytes, window->page_bytes), 0,
                            segment_end(log));
    return window;
}

/* No window opens until the file has been trimmed. */
static void drop_window(struct log *log)
{
    log->window_closing = true;
    submit_window(window_take(log), close_and_trim_job);
}

/* The new window takes over the blocks and pages that the old one has prepared. */
static void replace_window(struct log *log, const struct window_plan *plan)
{
    struct window *next = new_window(log, plan);

    if (next == NULL) {
        drop_window(log);
        return;
    }
    submit_window(log->window, close_job);
    log->window = next;
    submit_window(next, extend_job);
}

static void extend_window(struct window *window, const struct window_plan *plan)
{
    int64_t held_bytes = max_i64(window->ready_to - window->segment->size_bytes, plan->ahead_bytes);

    if (window_budget_resize(window->held_bytes, held_bytes)) {
        window->held_bytes = held_bytes;
        window->plan = *plan;
    }
    submit_window(window, extend_job);
}

static bool is_unwanted(const struct window *window, const struct window_plan *plan)
{
    return window->failed || window->segment != log_active(window->log) /* truncated */ ||
           plan->kind == WINDOW_NONE ||
           (plan->kind == WINDOW_SMALL_PAGES && window->kind != WINDOW_SMALL_PAGES) ||
           window->ready_to - window->segment->size_bytes > OVERSIZE_FACTOR * plan->ahead_bytes;
}

static bool is_running_out(const struct window *window)
{
    return window->segment->size_bytes >= window->extend_at && window->ready_to < segment_end(window->log);
}

/* Call this only while no job of the window is running. */
static void review_window(struct log *log, int64_t now_us)
{
    struct window *window = log->window;
    struct window_plan plan = plan_window(log);

    if (window->failed)
        log->window_refused_until_us = now_us + REFUSED_PAUSE_US;
    if (is_unwanted(window, &plan) || append_rate_is_quiet(&log->rate, now_us))
        drop_window(log);
    else if (is_running_out(window) && (plan.kind != window->kind || window->ready_to >= window->end))
        replace_window(log, &plan);
    else if (is_running_out(window))
        extend_window(window, &plan);
}

static bool is_busy(const struct window *window)
{
    return atomic_load_explicit(&window->busy, memory_order_acquire);
}

void window_note(struct log *log, int64_t size_bytes, unsigned batches)
{
    struct window *window = log->window;
    int64_t now_us = clock_monotonic_us(log->env.clock);
    int64_t records = clamp_i64(log->end_offset - log->rate_end_offset, batches, size_bytes);
    bool new_second;

    if (batches == 0)
        return;
    new_second = append_rate_advance(&log->rate, now_us);
    append_rate_note(&log->rate, now_us, size_bytes, batches, records);
    log->rate_end_offset = log->end_offset;
    if (window == NULL && !log->window_closing && now_us >= log->window_refused_until_us) {
        struct window_plan plan = plan_window(log);

        log->window = new_window(log, &plan);
        if (log->window != NULL)
            submit_window(log->window, extend_job);
    } else if (window != NULL && !is_busy(window) &&
               (new_second || window->failed || window->segment != log_active(log) ||
                window->segment->size_bytes >= window->extend_at)) {
        review_window(log, now_us);
    }
}

void window_tick(struct log *log)
{
    int64_t now_us = clock_monotonic_us(log->env.clock);

    if (log->window == NULL || is_busy(log->window) || log_is_in(log, LOG_TRUNCATING))
        return;
    append_rate_advance(&log->rate, now_us);
    review_window(log, now_us);
    if (log->window != NULL && !is_busy(log->window) && log->window->at != NULL &&
        log->window->dated_to != log->window->segment->size_bytes)
        submit_window(log->window, file_time_job);
}
