/* Compacts one log: only the newest record of each key is kept, and offsets do not change.
 *
 * A round reads the dirty part into a key map, rewrites all segments up to its end as "….cleaned" files,
 * merging small ones, and swaps them in by renaming. Published bytes are not touched, so readers of an old
 * segment can continue. The next start finishes or undoes what a crash leaves (../README.md).
 *
 * A round needs room for one merged segment at a time. If its largest might not fit, it first measures what
 * it would keep, and writes nothing unless that fits.
 *
 * Threads: one worker at a time compacts a log. */
#ifndef PENSTOCK_BROKER_CORE_LOG_COMPACTION_COMPACTION_H
#define PENSTOCK_BROKER_CORE_LOG_COMPACTION_COMPACTION_H

#include "broker/core/log/log.h"

/* The part of a log that needs compaction, in offsets and bytes (Kafka's LogToClean). */
struct log_dirty_range {
    int64_t first_dirty; /* the log is compacted below this offset */
    int64_t end;         /* base offset of the first segment that may not be compacted yet */
    int64_t clean_bytes;
    int64_t dirty_bytes;
    unsigned truncations; /* the log's count before the measurement */
    bool overdue;         /* the dirty ratio does not count, as after max.compaction.lag.ms */
    /* timestamps in the future delay compaction, because min.compaction.lag.ms counts from them */
    bool future;
};

bool log_is_compacted(struct log *log);        /* cleanup.policy has "compact", and all records are local */
bool log_cannot_be_compacted(struct log *log); /* it has "compact", but the log has a remote part */
/* Blocks on the disk when a compaction lag is configured. */
void log_measure_dirty_range(struct log *log, struct log_dirty_range *ret);
/* Returns the dirty share of the measured bytes, or 0 if nothing is dirty. */
double log_dirty_ratio(const struct log_dirty_range *range);
/* Whether the topic is compacted and its settings call for a round now. */
bool log_wants_compaction(struct log *log, const struct log_dirty_range *range);

struct compaction_settings {
    uint64_t key_map_bytes; /* memory for the dirty keys, which counts in the memory budget; the rest is left
                               for another round */
    double key_map_load;    /* share of slots that may be used, 0 to 1 */
    uint32_t io_buffer_bytes;
    /* Called after each read or write, and may sleep to throttle. May be NULL. */
    void (*used_disk)(void *arg, uint64_t bytes);
    /* Returns whether the round may write this many more bytes now, and may free space first. NULL: it always
     * may. */
    bool (*find_room)(void *arg, int64_t bytes);
    void *arg;
};

struct compaction_result {
    uint64_t bytes_read;
    uint64_t bytes_written;
    int64_t segments_before;
    int64_t segments_after;
    int64_t wanted_bytes; /* for PST_NOSPACE: find_room has refused this many; 0: a write has failed */
    char text[512]; /* the error and its location, for PST_CORRUPT and PST_FULL; otherwise maybe empty */
};

/* Runs one round. Results:
 * - PST_OK: everything below the new log_first_dirty() is compacted
 * - PST_AGAIN: abandoned, because segments were deleted or truncated, the settings no longer allow
 *   compaction, or the log is closing
 * - PST_NOSPACE, PST_NOMEM, PST_DENIED: nothing is lost; retry later
 * - PST_CORRUPT, PST_FULL: a retry would fail the same way; see ret->text
 * - PST_OFFLINE: an I/O error has taken the log offline */
MUST_CHECK enum pst_status log_compact(struct log *log, const struct log_dirty_range *range,
                                       const struct compaction_settings *settings,
                                       struct compaction_result *ret);
/* While a replica is outside the ISR, tombstones and markers stay for this long after their delete horizon.
 * The limit keeps a replica that never returns from filling the disk. */
#define COMPACTION_WAITS_FOR_REPLICAS_MS ((int64_t)3 * 86400000)
/* Says whether all replicas are in the ISR. A log of a cluster assumes that they are not until it is told.
 * Any thread. */
void log_set_all_in_sync(struct log *log, bool all_in_sync);

/* Returns where the last finished round ended, or -1 if there was none. All earlier records are compacted. */
int64_t log_first_dirty(const struct log *log);
/* Returns the offset below which compaction may have removed records, or used them to remove others; -1 if it
 * has never run. During a round and after an unfinished one, it is higher than log_first_dirty. */
int64_t log_cleaned_offset(const struct log *log);
/* Makes the current and any later round end soon with PST_AGAIN. Call it before closing or deleting the
 * log. */
void log_stop_compaction(struct log *log);
bool log_compaction_stopped(const struct log *log);

/* While a backup holds a log's history, the log is not compacted, unless its disk is full. Any thread. */
void log_hold_history(struct log *log, bool is_held);
bool log_holds_history(const struct log *log);

#endif
