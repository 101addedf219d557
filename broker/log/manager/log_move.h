/* Moving a log to another log directory while it is in use.
 *
 * A copy grows in "topic-N.<32 hex>-future", beside appends and retention, until little is missing.  Then
 * appends wait for some milliseconds: the rest is copied, the copy, synced, takes the log's name, and is
 * opened in the log's place.  Reading never stops.  Whatever fails or stops before that leaves the log where
 * it was. */
#ifndef PENSTOCK_BROKER_LOG_MANAGER_LOG_MOVE_H
#define PENSTOCK_BROKER_LOG_MANAGER_LOG_MOVE_H

#include "broker/log/manager/log_manager.h"

#define FUTURE_DIR_SUFFIX "-future"

struct log_move;

/* `dir`: index of a directory that is online and not the log's.  Control thread.  PST_NOMEM,
 * PST_IO, PST_NOSPACE. */
MUST_CHECK enum pst_status log_move_new(struct log_manager *manager, struct log *log, unsigned dir,
                                        struct log_move **ret);
/* To be called once, on a worker; returns when little is missing.  copied(arg, bytes) is called as the copy
 * grows and may block to slow it down.  PST_AGAIN: stopped, or the log goes away. */
MUST_CHECK enum pst_status log_move_copy(struct log_move *move, void (*copied)(void *arg, uint64_t bytes),
                                         void *arg);
/* Lets log_move_copy return soon.  Any thread. */
void log_move_stop(struct log_move *move);
/* The log is about to be deleted: the move ends, only log_move_free may follow.  Control thread. */
void log_move_forget(struct log_move *move);
/* Pauses the log, copies the rest and opens the copy: *ret is the log from now on, and the one before is only
 * read until log_move_leave.  After a failure, which is reported, the log goes on where it was; *ret_text
 * (malloc'ed, may be NULL) names the file.  Blocks.  Control thread. */
MUST_CHECK enum pst_status log_move_finish(struct log_move *move, const struct uuid *topic_id,
                                           int32_t leader_epoch, struct log **ret, char **ret_text);
/* After PST_OK, once nobody uses the log before any more: closes it and gives up its files.  Control thread.
 */
void log_move_leave(struct log_move *move);
/* After log_move_copy has returned.  A copy that did not become the log is removed, or left for the next
 * start, which begins anew (log_manager_each_interrupted_move).  Control thread. */
void log_move_free(struct log_move *move, bool go_on_later);

unsigned log_move_dir(const struct log_move *move);
int64_t log_move_copied_bytes(const struct log_move *move);  /* any thread */
int64_t log_move_copied_offset(const struct log_move *move); /* up to here; any thread */

#endif
