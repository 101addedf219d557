/* Compaction of one log: of every key only the newest record stays, offsets as they were.
 *
 * A round reads the dirty part into a key map, writes all segments up to its end anew ("….cleaned"), several
 * small ones into one, and swaps them in by renaming.  Published bytes are not touched: readers of an old
 * segment go on reading it.  What a crash leaves is finished or undone at the next start (README.md).
 *
 * Thread: a worker; a log is compacted by one at a time. */
#ifndef PENSTOCK_BROKER_LOG_COMPACTION_COMPACTION_H
#define PENSTOCK_BROKER_LOG_COMPACTION_COMPACTION_H

#include "broker/log/log.h"

/* What there is to do, in offsets and bytes (Kafka's LogToClean). */
struct log_dirt {
    int64_t first_dirty; /* compacted below */
    int64_t end;         /* base offset of the first segment that may not be compacted yet */
    int64_t clean_bytes;
    int64_t dirty_bytes;
    bool overdue; /* max.compaction.lag.ms has passed */
    bool future;  /* records stamped in the future hold it up: min.compaction.lag.ms counts from there */
};

bool log_is_compacted(struct log *log); /* cleanup.policy has "compact" */
/* Blocks on the disk when a compaction lag is configured. */
void log_measure_dirt(struct log *log, struct log_dirt *ret);
/* dirty_bytes of all; 0 when there is nothing. */
double log_dirty_ratio(const struct log_dirt *dirt);
/* Whether the log is a compacted one and the topic's settings ask for a round now. */
bool log_wants_compaction(struct log *log, const struct log_dirt *dirt);

struct compaction_settings {
    uint64_t key_map_bytes; /* for the keys of the dirty part; what does not fit is left for another round */
    double key_map_load;    /* share of slots that may be used, 0 to 1 */
    uint32_t io_buffer_bytes;
    void (*used_disk)(void *arg,
                      uint64_t bytes); /* after each step of input or output: may wait.  NULL: no */
    void *arg;
};

struct compaction_result {
    uint64_t bytes_read;
    uint64_t bytes_written;
    int64_t segments_before;
    int64_t segments_after;
    char text[512]; /* what is wrong where, for PST_CORRUPT and PST_FULL */
};

/* One round.  PST_OK: everything below the new log_cleaned_offset() is compacted.
 * PST_AGAIN: given up because segments were deleted meanwhile, or the log is about to be closed;
 * PST_NOSPACE, PST_NOMEM: nothing has changed, try later;
 * PST_CORRUPT, PST_FULL: it will fail the same way again (result->text);
 * PST_OFFLINE: an input/output error, the log is offline. */
MUST_CHECK enum pst_status log_compact(struct log *log, const struct log_dirt *dirt,
                                       const struct compaction_settings *settings,
                                       struct compaction_result *ret);
/* Where the last round ended; -1: never compacted. */
int64_t log_cleaned_offset(const struct log *log);
/* A round under way, or to come, ends soon with PST_AGAIN: the log will be closed or deleted. */
void log_stop_compaction(struct log *log);
bool log_compaction_stopped(const struct log *log);

#endif
