/* Works out what a truncation keeps, before anything is changed. */
#ifndef PENSTOCK_BROKER_CORE_LOG_TRUNCATION_PLAN_H
#define PENSTOCK_BROKER_CORE_LOG_TRUNCATION_PLAN_H

#include "broker/core/log/log_internal.h"
#include "broker/core/log/log_manifest.h"

struct truncation_plan {
    struct log *log;
    int64_t end;    /* the new log end offset */
    unsigned index; /* index of the segment that holds `end` */
    /* that segment as it was; referenced like `kept`, so both files stay open */
    struct segment *from;
    struct segment *kept;             /* the part that is kept, under the same file names */
    struct producer_state *producers; /* the producer state at `end` */
    struct log_prefix *prefix;        /* what a restarted log has before `end`; borrowed, or NULL */
    char *log_copy;  /* path of a new file with the bytes of `kept`; NULL: `kept` uses the old file */
    char *txns_copy; /* path of the new transaction index (no file if empty); NULL: the index is unchanged */
};

/* Plans to remove everything from `offset` on, including the whole batch that contains it. The offset is
 * inside the log. Blocks. The caller holds seal_lock and files_lock, prevents appends, and calls
 * truncation_plan_discard even after a failure. */
MUST_CHECK enum pst_status truncation_plan_init(struct log *log, int64_t offset, struct truncation_plan *ret);
/* Plans to remove everything and to begin the log at `offset`. */
MUST_CHECK enum pst_status truncation_plan_init_restart(struct log *log, int64_t offset,
                                                        struct truncation_plan *ret);
/* Copies the kept bytes to a new file and syncs it. Needed when consumers may hold bytes beyond the new
 * end. */
MUST_CHECK enum pst_status truncation_plan_copy_log(struct truncation_plan *plan);
/* Frees what the log has not taken over, and removes the temporary files. */
void truncation_plan_discard(struct truncation_plan *plan);

/* Writes the bytes [begin, end) of an open segment to the start of the file `to`, and syncs that. Blocks. */
MUST_CHECK enum pst_status truncation_copy_bytes(const struct file_ops *files, const struct segment *from,
                                                 int64_t begin, int64_t end, int to);

#endif
