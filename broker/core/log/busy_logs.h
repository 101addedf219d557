/* The logs that have changed lately, or have work left. Periodic work visits them each time, and the idle
 * ones only in turns (manager/log_visits.h).
 *
 * Threads: any. The list's lock is taken last, and no lock is taken under it. */
#ifndef PENSTOCK_BROKER_CORE_LOG_BUSY_LOGS_H
#define PENSTOCK_BROKER_CORE_LOG_BUSY_LOGS_H

#include "common/list.h"

#include <pthread.h>
#include <stdbool.h>

struct log;

struct busy_logs {
    pthread_mutex_t lock;
    struct list logs; /* by log.busy_link; a log leaves the list before it is freed */
    size_t count;
};

/* Adds the log to log_env.busy_logs, if there is such a list. Call it after the change. */
void log_mark_busy(struct log *log);
bool log_is_busy(const struct log *log);
/* Whether the log has no window, no recent records, no open transaction, no damage, and nothing to flush or
 * save. Never blocks; a log that is being appended to is not at rest. */
bool log_is_at_rest(struct log *log);
/* Takes the log out of the list if it is at rest, and frees the memory that only a busy log needs. */
void log_mark_idle(struct log *log);
/* Takes the log out of the list in any case. */
void log_leave_busy_logs(struct log *log);

#endif
