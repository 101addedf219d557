/* The mapped window of a log: the part of its active segment just beyond the end, which a worker has
 * allocated, mapped and populated. An append that fits is copied into it; any other is written with
 * pwritev. Both leave the same bytes. append_rate.h chooses the size, and window_budget.h limits it.
 *
 * Appends store only into blocks that the worker has allocated, so a full disk causes no fault in the
 * mapping.
 *
 * Threads: the caller holds the log's append_lock, except where a function says otherwise. The jobs run on
 * a worker under the log's ordering key. */
#ifndef PENSTOCK_BROKER_CORE_LOG_WINDOW_H
#define PENSTOCK_BROKER_CORE_LOG_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

struct log;
struct window;

/* Returns the mapped memory for this range of the active segment, or NULL if the caller has to write.
 * Access it only through common/os/mapped_copy.h. The page after the range is mapped too, for
 * mapped_file_reaches. */
uint8_t *window_address(const struct log *log, int64_t position, int64_t size_bytes);
/* Returns whether the active segment is allocated up to this position, by a window that is not mapped. */
bool window_has_blocks_to(const struct log *log, int64_t position);
/* Returns once no worker is trimming the active segment. A write must call this first, under append_lock.
 * A thread that may block also calls it before it takes that lock. */
void window_await_trim(struct log *log);
/* Counts published batches, and has a worker open, extend or close the window. */
void window_note(struct log *log, int64_t size_bytes, unsigned batches);
/* Call this about once a second. After mapped appends, a worker updates the file's modification time. A log
 * that has gone quiet loses its window, and a worker trims its file to the last batch. */
void window_tick(struct log *log);
/* Detaches and returns the log's window, or NULL. The caller closes it in a job under the log's ordering
 * key, or while the log has no jobs. */
struct window *window_take(struct log *log);
/* Unmaps and frees the window, which may be NULL. Blocks; needs no lock. The blocks beyond the end stay
 * until segment_trim. */
void window_close(struct window *window);

#endif
