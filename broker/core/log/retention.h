/* The parts of retention that few callers need; log.h has the others. */
#ifndef PENSTOCK_BROKER_CORE_LOG_RETENTION_H
#define PENSTOCK_BROKER_CORE_LOG_RETENTION_H

#include <stdbool.h>
#include <stdint.h>

/* After reading this much of segments without a summary, a pass deletes them before it reads on. */
#define CHECKED_BYTES_PER_PASS (INT64_C(1) << 30)

struct log;
struct segment;

/* Like log_retain, but reads only about 1 GB of segments without a summary. Sets *has_more if it has stopped
 * there, and never clears it. */
unsigned log_retain_step(struct log *log, bool *has_more);

/* Like one such step, and also deletes the segments up to limit_end that log_limit_bound allows. */
void log_retain_for_limit(struct log *log, int64_t limit_end);

/* Returns the bytes of the segments that lie below the log start. Of a segment that also has later records,
 * it counts only as much as the index in memory shows. Any thread; never waits for the disk. */
int64_t log_deleted_bytes(struct log *log);

/* Whether the newest timestamp is in the future although the file was last written more than age_ms ago.
 * Blocks. */
bool segment_claims_future(const struct segment *segment, int64_t newest_ms, int64_t now_ms, int64_t age_ms);

/* Tells a leader's log the lowest start offset among its followers. A replica that was copied lately has new
 * files, but what all others have deleted did not arrive within the retention. A truncation forgets the
 * offset. Any thread. */
void log_note_followers_start(struct log *log, int64_t offset);
/* Whether the segment's last record arrived before this wall clock time. Unless the followers have deleted
 * it, the file's modification time tells, which compaction, repairs and moves between disks preserve. Returns
 * false if it cannot be read. The caller holds no lock. Blocks. */
bool log_has_arrived_before(struct log *log, const struct segment *segment, int64_t end_offset,
                            int64_t time_ms);

#endif
