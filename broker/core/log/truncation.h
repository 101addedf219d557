/* Truncations that first set the removed records aside (files/set_aside.h).
 *
 * The records are durable in their folder before the log changes. Whole segments are hard links, so only
 * the removed part of one segment needs free space. PST_NOSPACE means that the log is unchanged.
 *
 * Threads and the other errors are those of log_truncate. */
#ifndef PENSTOCK_BROKER_CORE_LOG_TRUNCATION_H
#define PENSTOCK_BROKER_CORE_LOG_TRUNCATION_H

#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/log.h"

/* Like log_truncate, which passes SET_ASIDE_NOTHING. If any of the records is below the high watermark of
 * a replica, the kind is SET_ASIDE_COMMITTED whatever the caller says. */
MUST_CHECK enum pst_status log_truncate_saving(struct log *log, int64_t offset, enum set_aside_kind kind);
/* Like log_restart, which passes SET_ASIDE_NOTHING. */
MUST_CHECK enum pst_status log_restart_saving(struct log *log, int64_t offset, enum set_aside_kind kind);
/* Sets aside the segments that begin below end_offset, and leaves them in the log too. Call it before they
 * are deleted in another way. The active segment is left out if it has records from end_offset on. */
MUST_CHECK enum pst_status log_save_segments(struct log *log, int64_t end_offset, enum set_aside_kind kind);

/* The state of a log after records that are only in the object store. */
struct log_prefix {
    int64_t start_offset;
    int64_t end_offset;
    struct str snapshot; /* `producers`, encoded */
    struct producer_state *producers;
    struct epoch_cache *epochs;
};

/* Durably writes the snapshot and the remote checkpoint, which mean nothing to an empty log
 * at start_offset. */
MUST_CHECK enum pst_status log_prefix_write(const struct log_prefix *prefix, const struct file_ops *files,
                                            const char *dir_path);
/* Does the work of log_restart_from_tail. The caller frees what the prefix points to afterwards. */
MUST_CHECK enum pst_status log_restart_after(struct log *log, struct log_prefix *prefix);

#endif
