/* Records which segments of a log are damaged, and hands the reports to the repair (repair/repair.h).
 *
 * Threads: all functions run on any thread, and never block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_DAMAGE_H
#define PENSTOCK_BROKER_CORE_LOG_DAMAGE_H

#include "broker/core/log/log.h"

/* The last field of each log.damaged event. */
#define LOG_DAMAGE_HELP                                                                                      \
    " help=\"if the damage stays, stop the broker and run penstock recover on its data directories, "        \
    "with --from if you have a bucket or a file backup\""

struct log_damage_report {
    int64_t offset;
    /* true: a read failed between `offset` and the segment's end; false: only that batch is suspect */
    bool is_certain;
};

/* Requests a check for damage. A segment holds one report, and a certain one replaces an uncertain one.
 * Returns false on a standalone broker, where no check follows. */
bool log_report_damage(struct log *log, int64_t offset, bool is_certain);
/* Whether records from the log start on are known to be missing or damaged. That is so from the moment that
 * log_open, a read or the scrub finds them, until they are repaired or deleted. */
bool log_has_damage(struct log *log);
/* Returns the first offset of the next damaged segment, if that is above `after`; otherwise -1. Offsets below
 * the log start do not count. */
int64_t log_next_damaged(struct log *log, int64_t after);
/* Whether a read from `offset` that has returned PST_CORRUPT may succeed after a repair. */
bool log_awaits_repair(struct log *log, int64_t offset);
/* Whether any log may have a report. */
bool log_damage_is_reported(void);
/* Returns false if the log has no more reports. */
bool log_take_damage_report(struct log *log, struct log_damage_report *ret);
/* Whether a repair has completed since the last call. The cleaner calls this. */
bool log_take_repaired(struct log *log);

#endif
