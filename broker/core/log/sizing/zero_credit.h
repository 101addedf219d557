/* Limits how many zeros the windows of a log send to the device.
 *
 * A page that is populated writable is dirty.  If writeback comes before the records do, the page is written
 * twice.  That is rare while the kernel writes a file every 30 s, but it happens to every page while
 * writeback runs continuously, as it does on a machine with many dirty pages.  So a log earns credit by
 * appending, pays for the pages that writeback may have caught, and may owe one window at most.
 *
 * The journal's checkpoints sync a busy log so often that it could never pay for huge pages, and small pages
 * double its CPU time. So the zeros of a sync are free if the log has appended twice as much since the last
 * one.
 *
 * Threads: the jobs of the log's windows, except where a function says otherwise. */
#ifndef PENSTOCK_BROKER_CORE_LOG_SIZING_ZERO_CREDIT_H
#define PENSTOCK_BROKER_CORE_LOG_SIZING_ZERO_CREDIT_H

#include <stdbool.h>
#include <stdint.h>

/* Initially all zero. Positions are those of the window's segment file. */
struct zero_credit {
    int64_t bytes;          /* negative: a debt */
    int64_t tail;           /* the end of the log at the last grant */
    int64_t paid_to;        /* pages below were paid for */
    int64_t recovery_point; /* an offset; this and the next: as at the last sync that was noted */
    int64_t synced_tail;
    _Atomic bool spent;
};

/* Call this when a new window begins at `tail`, the end of the log. */
void zero_credit_begin(struct zero_credit *credit, int64_t tail);
/* Call this before each grant for huge pages. A new recovery point shows that the log has been synced. */
void zero_credit_note_syncs(struct zero_credit *credit, int64_t recovery_point, int64_t tail,
                            int64_t dirty_to);
/* Returns how many bytes beyond `tail` may be dirty, at most `wanted_bytes`.  `dirty_to` is the end of the
 * pages that the window has populated writable so far.  Blocks. */
int64_t zero_credit_grant(struct zero_credit *credit, int fd, int64_t tail, int64_t dirty_to,
                          int64_t wanted_bytes);
/* Whether the log has run into debt and not saved enough since: it cannot afford huge pages, which are dirty
 * as a whole.  Any thread. */
bool zero_credit_is_spent(const struct zero_credit *credit);

#endif
