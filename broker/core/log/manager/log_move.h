/* Moves a log to another log directory while it is in use.
 *
 * The log is copied to "topic-N.<32 hex>-future", while appends and retention continue, until little
 * remains. Appends then pause for a few milliseconds: the rest is copied and synced, and the copy is
 * renamed and opened in place of the log. Reads never stop. A failure or shutdown before that point leaves
 * the log where it was. */
#ifndef PENSTOCK_BROKER_CORE_LOG_MANAGER_LOG_MOVE_H
#define PENSTOCK_BROKER_CORE_LOG_MANAGER_LOG_MOVE_H

#include "broker/core/log/manager/log_manager.h"

#define FUTURE_DIR_SUFFIX "-future"

struct log_move;

/* `dir` is the index of an online directory other than the log's. Runs on the control thread. Fails with
 * PST_NOMEM, PST_IO or PST_NOSPACE. */
MUST_CHECK enum pst_status log_move_new(struct log_manager *manager, struct log *log, unsigned dir,
                                        struct log_move **ret);
/* Copies the log until little remains. Call it once, on a worker. copied(arg, bytes) is called as the copy
 * grows, and may block to throttle it. Returns PST_AGAIN if the move was stopped or the log is being
 * deleted or closed. */
MUST_CHECK enum pst_status log_move_copy(struct log_move *move, void (*copied)(void *arg, uint64_t bytes),
                                         void *arg);
/* Makes log_move_copy return soon. Any thread. */
void log_move_stop(struct log_move *move);
/* Ends the move because the log is about to be deleted. Only log_move_free may follow. Runs on the control
 * thread. */
void log_move_forget(struct log_move *move);
/* Pauses the log, copies the rest and opens the copy. *ret replaces the log, which only serves reads until
 * log_move_remove_source. A failure is logged, and the log continues where it was; *ret_text is NULL or a
 * malloc'ed message that names the file. Runs on the control thread; blocks. */
MUST_CHECK enum pst_status log_move_finish(struct log_move *move, const struct uuid *topic_id,
                                           int32_t leader_epoch, struct log **ret, char **ret_text);
/* Closes the old log and deletes its files. Call it on the control thread after a successful
 * log_move_finish, once the old log has no users. */
void log_move_remove_source(struct log_move *move);
/* Call this on the control thread after log_move_copy has returned. An unfinished copy is removed or, with
 * go_on_later, left for the next start to restart the move (log_manager_each_interrupted_move). */
void log_move_free(struct log_move *move, bool go_on_later);

unsigned log_move_dir(const struct log_move *move);
int64_t log_move_copied_bytes(const struct log_move *move);  /* any thread */
int64_t log_move_copied_offset(const struct log_move *move); /* the copy reaches this offset; any thread */

#endif
