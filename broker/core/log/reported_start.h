/* The log start that a follower reports to its leader. DeleteRecords waits for these reports, so a follower
 * reports only a start that its crash cannot undo. */
#ifndef PENSTOCK_BROKER_CORE_LOG_REPORTED_START_H
#define PENSTOCK_BROKER_CORE_LOG_REPORTED_START_H

#include <stdbool.h>
#include <stdint.h>

struct log;

/* Returns the stored start. If the log's start is higher, a syncer stores that, and *ret_is_storing tells the
 * caller to ask again soon. Any thread; never blocks. */
int64_t log_report_start(struct log *log, bool *ret_is_storing);

#endif
