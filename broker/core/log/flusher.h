/* What the journal and a log's own files need of flusher.c, beyond log.h. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FLUSHER_H
#define PENSTOCK_BROKER_CORE_LOG_FLUSHER_H

#include "broker/core/log/ticket.h"
#include "common/status.h"

/* The journal calls one of these two for each log that it has queued, and holds no lock. The log may be gone
 * when they return. The first reveals the records and completes the waiters up to the point, unless the
 * ticket has changed since. The second has a syncer sync the log's own files. */
void flusher_end_round(struct log *log, const struct sync_point *point);
void flusher_sync_alone(struct log *log);

/* Raises the recovery point to a point from before a successful sync of the whole file system. Fails like
 * log_flush. The caller holds no lock. Blocks. */
MUST_CHECK enum pst_status flusher_note_synced(struct log *log, const struct sync_point *point);

/* If the log has a ticket, flushes it and removes that, so that its active segment may be cut or replaced.
 * Fails like log_flush. The log's state must refuse appends, and the caller holds sync_lock. Blocks. */
MUST_CHECK enum pst_status log_flush_and_revoke(struct log *log);

/* Call it if the batch of a log's opening has synced the files, but could not rename them all. The log saves
 * its leader epochs itself, or goes back to its former recovery point. Blocks. */
void log_flush_without_batch(struct log *log);

#endif
