/* The states of a log, and the operations that they allow. README.md in this folder explains the table.
 *
 * A log that is in none of these states is open, and allows everything. A log that is in several, such as a
 * short log during a truncation, allows what all of them allow. Threads: any; nothing here blocks. */
#ifndef PENSTOCK_BROKER_CORE_LOG_LOG_STATE_H
#define PENSTOCK_BROKER_CORE_LOG_LOG_STATE_H

#include "common/os/assertions.h"
#include "common/status.h"

struct log;

enum log_state {
    LOG_SHORT,       /* it ends below an offset on record (lost_end.h) */
    LOG_SEALING_GAP, /* the segment before a gap is not sealed yet; entered under append_lock */
    LOG_TRUNCATING,  /* entered under append_lock */
    LOG_STOPPING,    /* it is about to be closed, moved or deleted */
    LOG_PAUSING,     /* a move waits for its jobs; entered under append_lock */
    LOG_PAUSED,      /* a move copies its files, or has replaced it; entered under files_lock */
    LOG_OFFLINE,     /* it or its directory has had an I/O error; final */
    LOG_DELETED,     /* final */
    LOG_STATE_COUNT,
};

enum log_operation {
    LOG_APPEND = 1 << 0,    /* give out new offsets */
    LOG_REPLICATE = 1 << 1, /* write batches that have their offsets */
    LOG_ROLL = 1 << 2,      /* roll or trim the active segment */
    LOG_TRUNCATE = 1 << 3,
    LOG_REWRITE = 1 << 4, /* delete or replace closed segments */
    LOG_SAVE = 1 << 5,    /* seal a segment, or write the manifest and the other small files */
    LOG_SCAN = 1 << 6,    /* go on with long work, such as a compaction or the scrub */
};

/* Returns PST_OK if the operation may begin, PST_OFFLINE if it never may again, and otherwise PST_AGAIN. */
MUST_CHECK enum pst_status log_permit(const struct log *log, enum log_operation operation);
bool log_may(const struct log *log, enum log_operation operation);
/* Like log_may, but ignores the states that another thread can enter while the operation runs. Code that
 * changes a file asserts this. */
bool log_may_finish(const struct log *log, enum log_operation operation);

bool log_is_in(const struct log *log, enum log_state state);
/* Returns false if the log had entered the state before. */
bool log_enter(struct log *log, enum log_state state);
void log_leave(struct log *log, enum log_state state);

#endif
