#include "broker/core/log/busy_logs.h"

#include "broker/core/log/log_internal.h"

#include <stdlib.h>

static void set_log_busy(struct log *log, bool is_busy)
{
    struct busy_logs *busy = log->env.busy_logs;

    if (log->is_busy == is_busy || busy == NULL)
        return;
    pthread_mutex_lock(&busy->lock);
    if (is_busy && !log->is_busy) {
        list_push_back(&busy->logs, &log->busy_link);
        busy->count++;
    } else if (!is_busy && log->is_busy) {
        list_remove(&log->busy_link);
        busy->count--;
    }
    log->is_busy = is_busy;
    pthread_mutex_unlock(&busy->lock);
}

void log_mark_busy(struct log *log)
{
    set_log_busy(log, true);
}

bool log_is_busy(const struct log *log)
{
    return log->is_busy;
}

void log_leave_busy_logs(struct log *log)
{
    set_log_busy(log, false);
}

/* The caller holds append_lock. */
static bool has_no_work(const struct log *log)
{
    int64_t end = log->end_offset;

    return log->window == NULL && log->recent_from == end && log->first_unstable < 0 &&
           log->writeback.counted_bytes == 0 && (log->high_watermark < 0 || log->high_watermark == end) &&
           (log->unflushed_since_ms == 0 || log_flush_interval_ms(log) == INT64_MAX) &&
           !log->manifest.is_stale && !log->had_damage && !log_is_in(log, LOG_SHORT);
}

bool log_is_at_rest(struct log *log)
{
    bool is_at_rest;

    if (pthread_mutex_trylock(&log->append_lock) != 0)
        return false;
    is_at_rest = has_no_work(log);
    pthread_mutex_unlock(&log->append_lock);
    return is_at_rest;
}

/* Some changes take no lock. The log leaves the list first, so that either the check sees such a change, or
 * the changing thread sees that the log has left. */
void log_mark_idle(struct log *log)
{
    if (pthread_mutex_trylock(&log->append_lock) != 0)
        return;
    set_log_busy(log, false);
    if (has_no_work(log)) {
        pthread_mutex_lock(&log->state_lock);
        free(log->tail);
        log->tail = NULL;
        pthread_mutex_unlock(&log->state_lock);
    } else {
        set_log_busy(log, true);
    }
    pthread_mutex_unlock(&log->append_lock);
}
