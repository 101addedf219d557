/* Keeps the summaries of a log's segments true, and is the only source of the facts on which records are
 * deleted.
 *
 * Kafka's indexes have no checksums. An index counts as checked if this process built it from verified
 * batches, or if it matches the segment's summary (files/summary_file.h). A segment that Kafka or an earlier
 * release has left has no summary, and gets one from its batches before its indexes delete anything.
 *
 * Threads: all functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_SUMMARY_H
#define PENSTOCK_BROKER_CORE_LOG_SUMMARY_H

#include "broker/core/log/log.h"

/* Gives the segments their saved summaries, and leaves to recovery the transaction indexes and leader epochs
 * that disagree. Call it after the manifest has supplied the segments' ends. Fails with PST_NOMEM,
 * PST_NOSPACE or PST_IO. */
MUST_CHECK enum pst_status log_apply_summaries(struct log *log, bool is_clean);
/* Saves the summaries that the file lacks. If there is no room, the next log_refresh_manifest tries again.
 * Returns PST_OK or PST_IO. The caller holds files_lock, or is the only user of the log. */
MUST_CHECK enum pst_status log_save_summaries(struct log *log);

/* Loads the indexes of a sealed segment, whose file must be open. If they are missing or disagree with the
 * summary, they are rebuilt from the batches. Fails with PST_NOMEM or PST_IO. The caller holds files_lock. */
MUST_CHECK enum pst_status log_load_indexes(struct log *log, struct segment *segment);
/* Like log_load_indexes, but does not trust index files without a summary, unless damage hides batches. */
MUST_CHECK enum pst_status log_rebuild_indexes(struct log *log, struct segment *segment);

/* Returns the segment's largest timestamp in ms, or NO_TIMESTAMP if it has none or that is unknown. Without a
 * summary the value is only what the time index claims, so nothing may be deleted because of it. */
int64_t log_claimed_timestamp(struct log *log, struct segment *segment);
/* Makes log_claimed_timestamp a checked fact. Without a summary this reads the whole segment, and adds its
 * size to *read_bytes. Returns false if that is not possible now. The caller holds no lock. */
bool log_check_timestamp(struct log *log, struct segment *segment, int64_t *read_bytes);

/* Gives a sealed segment a summary if it has none, and adds the bytes that this reads to *read_bytes.
 * Rebuilds a transaction index whose file has changed. Damage in the segment is no error, because its readers
 * report it. Fails with PST_AGAIN if the log is stopping or the segment was replaced, and with PST_NOSPACE,
 * PST_NOMEM or PST_OFFLINE. The caller holds no lock. */
MUST_CHECK enum pst_status log_check_segment(struct log *log, struct segment *segment, int64_t *read_bytes);
/* Checks the timestamps of the segments with the offsets [offset, end_offset), and the indexes that say which
 * of their transactions were aborted. Fails like log_check_segment, and with PST_AGAIN if a timestamp was too
 * low or a segment has to be sealed first. */
MUST_CHECK enum pst_status log_check_range(struct log *log, int64_t offset, int64_t end_offset);

#endif
