/* The log cleaner: compacts the logs that need it, dirtiest first, on its own threads (log.cleaner.*).
 *
 * A log that cannot be compacted, because a batch is corrupt or its keys do not fit, is reported once and
 * skipped until it is repaired or the broker restarts. After any other failure, such as a lack of room, the
 * log waits for one backoff_ms, and twice as long after each further failure, up to CLEANER_BACKOFFS_MAX
 * times that. In both cases the other logs are compacted, and appends and reads continue.
 *
 * Threads: one thread calls cleaner_new, cleaner_tick and cleaner_free; any thread may call cleaner_set. */
#ifndef PENSTOCK_BROKER_CORE_LOG_MANAGER_CLEANER_H
#define PENSTOCK_BROKER_CORE_LOG_MANAGER_CLEANER_H

#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

struct cleaner;
struct log_manager;
struct manager_log;

#define CLEANER_THREADS_MAX  64u
#define CLEANER_BACKOFFS_MAX 16

/* The memory and rate limits are totals over all threads. */
struct cleaner_settings {
    unsigned threads;
    uint64_t key_map_bytes; /* the cleaner takes at most half of memory_claim_limit */
    double key_map_load;    /* 0 to 1 */
    uint64_t io_buffer_bytes;
    double io_bytes_per_second; /* read and written */
    int64_t backoff_ms;         /* interval between two checks of all logs */
};

MUST_CHECK enum pst_status cleaner_new(struct log_manager *manager, const struct cleaner_settings *settings,
                                       struct cleaner **ret);
/* The rate applies at once, the other settings from each thread's next round. */
void cleaner_set(struct cleaner *cleaner, const struct cleaner_settings *settings);
/* Abandons the running rounds and waits for the threads. Accepts NULL. */
void cleaner_free(struct cleaner *cleaner);
/* Starts the threads when backoff_ms have passed, or a round is requested; never blocks. */
void cleaner_tick(struct cleaner *cleaner);
/* Returns the bytes that a log has got since its last round. Returns 0 if it can have no round now, or if
 * those bytes are too few to pay for rewriting the rest. For this function and the next, the caller holds the
 * entry. Any thread; neither waits for the disk. */
int64_t cleaner_dirty_bytes(struct log_manager *manager, struct manager_log *entry);
/* Has a log with such bytes compacted as on a full disk: soon, with its active segment, and whatever its
 * dirty ratio is. */
void cleaner_request_round(struct log_manager *manager, struct manager_log *entry);
/* Statistics since the broker started. */
struct cleaner_counts {
    uint64_t read_bytes;
    uint64_t written_bytes;
    unsigned waiting;         /* logs that needed compaction at the last check */
    unsigned failed;          /* logs whose last round has failed, or that cannot have one */
    int64_t oldest_ms;        /* the longest time that a log has been waiting; 0 if none is */
    char first_failure[1024]; /* if `failed` is not 0: one such log, the reason and the remedy */
};
/* Returns false if the cleaner is disabled. Any thread. */
bool cleaner_count(struct log_manager *manager, struct cleaner_counts *ret);
/* Waits until the cleaner threads are idle. Only tests call this. */
void cleaner_settle(struct cleaner *cleaner);

#endif
