/* Reads a scan's part of a segment file without disturbing producers and consumers. It leaves the page cache
 * as it was, except for the one slice that it has prefetched when a scan stops. It asks the kernel for little
 * at a time: a kernel that does not preempt its own code would make an event loop wait for a large copy, or
 * for a large readahead.
 *
 * Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_SLICE_READ_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_SLICE_READ_H

#include "broker/core/log/log.h"
#include "common/buf.h"

#define SLICE_BYTES      (1u << 20) /* what a scan asks the log for */
#define SLICE_STEP_BYTES (64u << 10)

/* Where a scan last read, and what was in the page cache there. A scan that continues an earlier one takes
 * over its trail. */
struct scan_trail {
    int64_t segment_base_offset;
    int64_t next_position; /* in that segment's file; 0 before the first read */
    int64_t drop_from;     /* nothing from here to next_position was cached */
    bool was_cached;       /* the last slice needed no disk */
    bool next_cached;      /* the following data was already cached, so other readers need it */
};

/* Fills the empty buffer. `was_cold` means that the log found the start of the slice uncached. Returns PST_IO
 * or the buffer's status, and then leaves the buffer empty. */
MUST_CHECK enum pst_status slice_read(const struct log_slice *slice, bool was_cold, struct scan_trail *trail,
                                      struct buf *to);

#endif
