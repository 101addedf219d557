/* Compacts the logs that ask for it, the dirtiest first, on threads of its own (log.cleaner.*).
 *
 * A log that cannot be compacted (a corrupt batch, keys that do not fit) is reported once and left alone
 * until the next start; appending and reading go on.  Threads: new, tick and free are one thread's,
 * set is any one's. */
#ifndef PENSTOCK_BROKER_LOG_MANAGER_CLEANER_H
#define PENSTOCK_BROKER_LOG_MANAGER_CLEANER_H

#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

struct cleaner;
struct log_manager;

#define CLEANER_THREADS_MAX 64u

/* Memory and speed are those of all threads together. */
struct cleaner_settings {
    unsigned threads;
    uint64_t key_map_bytes;
    double key_map_load; /* 0 to 1 */
    uint64_t io_buffer_bytes;
    double io_bytes_per_second; /* read and written */
    int64_t backoff_ms;         /* between two looks at all logs */
};

MUST_CHECK enum pst_status cleaner_new(struct log_manager *manager, const struct cleaner_settings *settings,
                                       struct cleaner **ret);
/* Counts from the next round of each thread on; the speed at once. */
void cleaner_set(struct cleaner *cleaner, const struct cleaner_settings *settings);
/* Gives up what is under way and waits for its threads.  NULL is fine. */
void cleaner_free(struct cleaner *cleaner);
/* Starts the threads when backoff_ms have passed; never blocks. */
void cleaner_tick(struct cleaner *cleaner);
/* What compacting amounts to since the start. */
struct cleaner_counts {
    uint64_t read_bytes;
    uint64_t written_bytes;
    unsigned waiting;  /* logs that asked for it when it was looked last */
    unsigned failed;   /* logs that are left alone until the next start */
    int64_t oldest_ms; /* for how long the one that waits longest has asked; 0: none does */
};
/* False: nothing is compacted.  Any thread. */
bool cleaner_count(struct log_manager *manager, struct cleaner_counts *ret);
/* Waits until they have nothing to do (tests). */
void cleaner_settle(struct cleaner *cleaner);

#endif
