/* The window of a log: the part of its active segment just beyond the end, which a worker has allocated,
 * mapped and populated.  An append that fits is copied into it; any other is written with pwritev.  Both
 * leave the same bytes.  append_rate.h chooses the size, and window_budget.h limits it.
 *
 * Only blocks that the worker has allocated are stored to, so a full disk causes no fault in the mapping.
 *
 * Threads: the caller holds the log's append_lock, except where a function says otherwise.  The jobs run on a
 * worker in the log's lane. */
#ifndef PENSTOCK_BROKER_LOG_WINDOW_H
#define PENSTOCK_BROKER_LOG_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

struct log;
struct window;

/* The mapped memory for this range of the active segment, to be accessed through common/os/mapped_copy.h
 * only. The page after the range is mapped too, for mapped_file_reaches.  NULL: use a write. */
uint8_t *window_place(const struct log *log, int64_t position, int64_t size_bytes);
/* Returns once no worker is cutting the active segment to its end.  A write must call it first, under the
 * append_lock; a thread that may block also calls it before it takes that lock. */
void window_await_trim(struct log *log);
/* Counts published batches, and has a worker open, extend or close the window. */
void window_note(struct log *log, int64_t size_bytes, unsigned batches);
/* To be called about once a second.  A log that has gone quiet loses its window, and a worker cuts its file
 * to the last batch. */
void window_tick(struct log *log);
/* Takes the window from the log; NULL when there is none.  The caller closes it on a worker of the log's
 * lane, or where no job of the log is under way. */
struct window *window_take(struct log *log);
/* Unmaps and frees; NULL is fine.  Blocks; needs no lock.  Blocks beyond the end stay for segment_trim. */
void window_close(struct window *window);

#endif
