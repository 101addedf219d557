/* What stays of a log that is truncated, found out before anything is changed. */
#ifndef PENSTOCK_BROKER_LOG_TRUNCATION_PLAN_H
#define PENSTOCK_BROKER_LOG_TRUNCATION_PLAN_H

#include "broker/log/log_internal.h"

struct cut {
    struct log *log;
    int64_t end;                      /* of the log, afterwards */
    unsigned index;                   /* of the segment that holds it */
    struct segment *from;             /* that one as it was.  Referenced, as `kept`: their files stay open */
    struct segment *kept;             /* what stays of it, under its names */
    struct producer_state *producers; /* as they were there */
    char *log_copy;  /* path of a file of its own with the bytes of `kept`; NULL: it has the old one */
    char *txns_copy; /* path of its transaction index, without entries no file; NULL: that stays as it is */
};

/* Everything from `offset` on goes, which lies inside the log; a batch that contains it goes as a whole.
 * Blocks.  seal_lock and files_lock; nothing is appended.  After a failure, too, cut_discard. */
MUST_CHECK enum pst_status cut_plan(struct log *log, int64_t offset, struct cut *ret);
/* Everything goes, and the log begins at `offset`. */
MUST_CHECK enum pst_status cut_plan_restart(struct log *log, int64_t offset, struct cut *ret);
/* Consumers may hold bytes beyond the end: what stays gets a file of its own.  Synced. */
MUST_CHECK enum pst_status cut_copy_log(struct cut *cut);
/* Frees what nobody has taken, and removes its files. */
void cut_discard(struct cut *cut);

#endif
