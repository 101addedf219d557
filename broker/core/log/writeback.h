/* Writes a fast log's records to the disk in small steps, and counts them in the directory's backlog until
 * then. A seal would otherwise hand the disk a whole segment at once, and every sync on that disk would wait
 * behind it. Writeback makes nothing durable, and syncs the log after a write error.
 *
 * Threads: the caller holds append_lock. writeback_queue.h runs the writes. */
#ifndef PENSTOCK_BROKER_CORE_LOG_WRITEBACK_H
#define PENSTOCK_BROKER_CORE_LOG_WRITEBACK_H

#include <stdint.h>

struct log;
struct segment;

/* The whole huge pages at the end of the active segment that are in the backlog, but are not queued yet. */
struct writeback {
    int64_t counted_bytes;
    unsigned ticks; /* since there are such bytes */
};

void writeback_note_appended(struct log *log, int64_t size_bytes);
void writeback_tick(struct log *log); /* once a second */
/* Queues the writeback of the counted bytes. It runs before the seal of a later roll. */
void writeback_start(struct log *log);
/* Adds the seal of this segment to the backlog, and queues the writeback of the segment's rest. Returns the
 * bytes that the seal's end must subtract. `next_bytes` is that of log_roll_at. */
int64_t writeback_count_seal(struct log *log, const struct segment *segment, int64_t next_bytes);
/* Takes the counted bytes out of the backlog, because the log is freed. */
void writeback_forget(struct log *log);

#endif
