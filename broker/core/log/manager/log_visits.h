/* Chooses the logs that periodic work visits, so that its cost follows the traffic.
 *
 * Each run of a job visits all busy logs (busy_logs.h), and a limited number of the others in turns. The
 * turns find what no change announces, such as a removed file. A broker with few logs visits all each time.
 *
 * Threads: any. A cursor belongs to one job, and begins at 0. A held entry keeps its log from being deleted
 * or moved until log_manager_release. */
#ifndef PENSTOCK_BROKER_CORE_LOG_MANAGER_LOG_VISITS_H
#define PENSTOCK_BROKER_CORE_LOG_MANAGER_LOG_VISITS_H

#include "broker/core/log/manager/log_manager_internal.h"

#define IDLE_LOGS_PER_TURN 1024u
#define IDLE_AFTER_TICKS   15u /* at rest; more than the interval of the console's charts */

/* Holds the busy logs and `turns` times log_manager.idle_per_turn others, or all logs if `cursor` is NULL.
 * Unless `dir` is -1, it holds only those that are in that directory or moving there: a job that may hang on
 * one disk must not hold the logs of the others, because their deletion would wait for it.
 *
 * Returns a malloc'ed array, or NULL if out of memory. */
struct manager_log **log_manager_hold(struct log_manager *manager, int dir, size_t *cursor, unsigned turns,
                                      size_t *ret_count);

/* Replaces the queue's content with these held logs, and releases them. Returns false if out of memory. */
bool log_queue_fill(struct log_queue *queue, struct log_manager *manager, struct manager_log *const *entries,
                    size_t count);
/* Holds the first log of the queue, and drops the names before it whose logs are gone. Returns NULL at the
 * end. */
struct manager_log *log_queue_hold_first(struct log_queue *queue, struct log_manager *manager);
void log_queue_drop_first(struct log_queue *queue);
void log_queue_clear(struct log_queue *queue); /* frees its memory */

#endif
