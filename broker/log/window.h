/* The prepared tail of a busy log.  That of a hot one is mapped: batches are copied there instead of written.
 *
 * A mapped write is cheaper than write(2) only on pages somebody has prefaulted, and a store into a page that
 * faults may kill the process when the disk is full.  So a worker allocates and populates ahead of the tail,
 * and only what it has reported is ever stored to; whatever lies outside is written.  Both leave the same
 * bytes.
 *
 * That of a log whose batches are written is allocated only: the file system then has no need to reserve room
 * for each block of each write.
 *
 * Threads: every function but window_close is called under the log's append_lock; the job runs on a worker in
 * the log's lane.  A log that is not busy has no window. */
#ifndef PENSTOCK_BROKER_LOG_WINDOW_H
#define PENSTOCK_BROKER_LOG_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

/* The kernel keeps what one write makes longer in pages of that size, and each costs it about the same:
 * writes of 16 KB are half as dear into pages of 128 KB that are there already. */
#define ROOM_BYTES (INT64_C(128) << 10)

struct log;
struct window;

/* Whether zeros after the end make the next writes cheaper.  Not for what is slow, which would keep them for
 * long, nor for what is synced with each append, zeros and all. */
bool window_wants_room(const struct log *log);
/* Populated memory for exactly this place of the active segment; NULL: use a write. */
uint8_t *window_place(const struct log *log, int64_t position, int64_t size_bytes);
/* So many batches were published: measures the rate; opens, extends or gives up the window,
 * off-loop. */
void window_note(struct log *log, int64_t size_bytes, unsigned batches);
/* Without an append: gives up the window of a log that has gone quiet. */
void window_tick(struct log *log);
/* Takes the window from the log: nothing lands there any more.  NULL when there is none.  The caller closes
 * it on a worker of the log's lane, or where no job of the log is under way. */
struct window *window_take(struct log *log);
/* Unmaps and frees; NULL is fine.  Blocks.  What was allocated beyond the end stays for segment_trim. */
void window_close(struct window *window);

#endif
