/* Works out what a truncation keeps, before anything is changed. */
#ifndef PENSTOCK_BROKER_LOG_TRUNCATION_PLAN_H
#define PENSTOCK_BROKER_LOG_TRUNCATION_PLAN_H

#include "broker/log/log_internal.h"

struct cut {
    struct log *log;
    int64_t end;    /* the new log end offset */
    unsigned index; /* index of the segment that holds `end` */
    /* that segment as it was; referenced like `kept`, so both files stay open */
    struct segment *from;
    struct segment *kept;             /* the part that is kept, under the same file names */
    struct producer_state *producers; /* the producer state at `end` */
    char *log_copy;  /* path of a new file with the bytes of `kept`; NULL: `kept` uses the old file */
    char *txns_copy; /* path of the new transaction index (no file if empty); NULL: the index is unchanged */
};

/* Plans to remove everything from `offset` on, including the whole batch that contains it. The offset is
 * inside the log. Blocks. The caller holds seal_lock and files_lock, prevents appends, and calls
 * cut_discard even after a failure. */
MUST_CHECK enum pst_status cut_plan(struct log *log, int64_t offset, struct cut *ret);
/* Plans to remove everything and to begin the log at `offset`. */
MUST_CHECK enum pst_status cut_plan_restart(struct log *log, int64_t offset, struct cut *ret);
/* Copies the kept bytes to a new file and syncs it. Needed when consumers may hold bytes beyond the new
 * end. */
MUST_CHECK enum pst_status cut_copy_log(struct cut *cut);
/* Frees what the log has not taken over, and removes the temporary files. */
void cut_discard(struct cut *cut);

#endif
