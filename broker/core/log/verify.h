/* Verifies stored batches: those that a client is about to get, and whole segments for the scrub. Damage and
 * unreadable sectors are logged and reported as log_report_damage does.
 *
 * Threads: all functions but log_age_tail block, and their caller holds no lock. */
#ifndef PENSTOCK_BROKER_CORE_LOG_VERIFY_H
#define PENSTOCK_BROKER_CORE_LOG_VERIFY_H

#include "broker/core/log/log_fetch.h"

/* Call this once a second, from one thread at a time. For LOG_RECENT_TICKS calls after their append,
 * records are assumed to be in the page cache. Once a day, the active segment needs verifying again. */
void log_age_tail(struct log *log);
/* Counts the calls of log_age_tail that an idle log has missed. */
void log_skip_ticks(struct log *log, unsigned count);

/* Reads the slice of a successful log_fetch, and shortens it to the batches before the first damaged one.
 * Returns PST_CORRUPT if that is the first batch, and PST_AGAIN if the segment has been replaced. The caller
 * keeps the slice's reference in any case. */
MUST_CHECK enum pst_status log_verify_slice(struct log *log, struct log_fetch *fetch);

/* Verifies the segments that were damaged when the log was last open, because the operator may have restored
 * them. Call it before the log is shared. */
void log_verify_suspects(struct log *log);

/* How far the scrub has come in one log. The owner zeroes it, and may set `offset` to resume there. */
struct log_scrub {
    int64_t offset;          /* everything below is done */
    struct segment *segment; /* referenced, or NULL; the owner releases it with segment_unref */
    int64_t position;        /* of `offset` in that segment */
    int64_t read_bytes;      /* the step adds to this and the next */
    unsigned damaged_count;  /* segments */
};

/* Whether the log has a segment for the scrub. Never blocks. */
bool log_has_closed_segment(struct log *log);
/* Verifies about `bytes_max` of one sealed segment, but at least a batch. It bypasses the page cache where
 * the file system allows that. Returns PST_EOF if no sealed segment is left, PST_OFFLINE, or PST_NOMEM if
 * memory or descriptors are short. */
MUST_CHECK enum pst_status log_scrub_step(struct log *log, struct log_scrub *scrub, int64_t bytes_max);

#endif
