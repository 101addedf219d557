/* Keeps a log writable after another process has removed its active segment or its whole folder. */
#ifndef PENSTOCK_BROKER_CORE_LOG_REMOVED_ACTIVE_H
#define PENSTOCK_BROKER_CORE_LOG_REMOVED_ACTIVE_H

#include "broker/core/log/log.h"

/* Appends to a removed file succeed, but their records vanish with the process. So if the log has no other
 * replica, this creates the folder again and begins a new segment. The removed segments then count as damage.
 *
 * It looks at the file only if the log has grown since the last call. Call it every few seconds, from one
 * thread at a time, without a lock. Blocks. */
void log_replace_removed_active(struct log *log);

#endif
