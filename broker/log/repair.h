/* Finds a damaged batch in a segment and replaces it with another replica's copy.
 *
 * A repair never truncates the log and never writes into a published file (law 1).  It builds a new file from
 * the good bytes before the damage, the other replica's batches and the good bytes behind the damage, syncs
 * it and renames it over the segment.  A crash leaves either file, and the log ends where it did.
 *
 * Threads: log_suspect, log_take_suspicion and log_take_repaired run on any thread and never block.  The
 * other functions block and run on one worker at a time.  Those without a `log` argument do the long work and
 * may run while the log is closed or deleted. */
#ifndef PENSTOCK_BROKER_LOG_REPAIR_H
#define PENSTOCK_BROKER_LOG_REPAIR_H

#include "broker/log/log.h"

struct log_suspicion {
    int64_t offset;
    bool is_certain; /* a read failed between `offset` and the segment's end; else only that batch is in doubt
                      */
};

/* Asks for a check.  A log remembers one suspicion, and a certain one wins.  False: the broker runs alone, so
 * no check follows. */
bool log_suspect(struct log *log, int64_t offset, bool is_certain);
/* Whether a read has met damage that no check has taken over and that is not deleted yet.  Any thread. */
bool log_has_unchecked_damage(struct log *log);
/* Counts the suspicions of all logs: while it stays the same, no log has a new one. */
unsigned log_suspicion_count(void);
bool log_take_suspicion(struct log *log, struct log_suspicion *ret);
/* Whether a repair has completed since the last call.  For the cleaner. */
bool log_take_repaired(struct log *log);

struct log_damage {
    int64_t segment_offset; /* base offset */
    int64_t position;       /* in bytes */
};

/* The offsets [first, end) that another replica has to supply. */
struct log_gap {
    int64_t first;
    int64_t end;
};

struct log_repair;

/* Takes hold of the segment with `offset`.  Long work ends with PST_CLOSED once *stop is set.  PST_NOT_FOUND:
 * the offset has left the log; PST_AGAIN: the log is moving; PST_NOMEM; PST_IO; PST_OFFLINE. */
MUST_CHECK enum pst_status log_repair_open(struct log *log, int64_t offset, const _Atomic bool *stop,
                                           struct log_repair **ret);
/* Removes the new file unless it was committed.  NULL is fine. */
void log_repair_free(struct log_repair *repair);

/* Verifies the suspected batches.  PST_OK: they are whole; PST_CORRUPT: *ret says where they are not. */
MUST_CHECK enum pst_status log_repair_check(struct log_repair *repair, bool is_certain,
                                            struct log_damage *ret);
/* Moves the recovery point past the segment, so that a recovery does not truncate at the damage.  PST_AGAIN:
 * the segment was still active or not sealed yet; open it again shortly. */
MUST_CHECK enum pst_status log_repair_prepare(struct log *log, struct log_repair *repair);
/* Reads the segment to find the extent of the damage.  The gap is empty if only an index is damaged or the
 * batches lie below the log start. */
MUST_CHECK enum pst_status log_repair_survey(struct log_repair *repair, struct log_gap *ret);
/* The offsets that are still missing. */
struct log_gap log_repair_missing(const struct log_repair *repair);
/* Takes the batches that another replica has sent for the first missing offset, as far as their CRCs fit and
 * their leader epochs are those of this log.  PST_CORRUPT: none was usable; PST_NOSPACE; PST_IO. */
MUST_CHECK enum pst_status log_repair_add(struct log_repair *repair, const uint8_t *bytes, size_t size_bytes);
/* Completes the new file once nothing is missing.  PST_INVALID: the batches cannot stand in for the damaged
 * ones, because the other replica lacks some or has compacted less. */
MUST_CHECK enum pst_status log_repair_finish(struct log_repair *repair);
/* Puts the new file in place.  PST_AGAIN: the segment was replaced meanwhile, or the log is moving;
 * PST_INVALID: the segment's transaction index is damaged, too; PST_IO. */
MUST_CHECK enum pst_status log_repair_commit(struct log *log, struct log_repair *repair);
/* To be called after PST_IO from any of the above: takes the directory offline (law 6). */
void log_repair_fail(struct log *log);

#endif
