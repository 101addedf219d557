/* Writes the records that a truncation will remove into a folder of files/set_aside.h.
 *
 * Threads: the caller holds seal_lock, sync_lock and files_lock, and prevents appends. All functions
 * block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_TRUNCATION_SAVE_H
#define PENSTOCK_BROKER_CORE_LOG_TRUNCATION_SAVE_H

#include "broker/core/log/files/set_aside.h"
#include "broker/core/log/log_internal.h"

struct truncation_save {
    struct log *log;
    enum set_aside_kind kind;
    unsigned first_index; /* the segments [first_index, end_index) are saved */
    unsigned end_index;
    int64_t position;    /* in the first of them; the bytes before it are not saved */
    int64_t from_offset; /* the records are [from_offset, end_offset) */
    int64_t end_offset;
    char *path; /* out: the folder; NULL if there was nothing to save */
};

/* Makes the folder durable. After a failure there is none. A segment that is saved from position 0 may
 * share its file with the folder, so the log must not shorten that file. */
MUST_CHECK enum pst_status truncation_save_write(struct truncation_save *save);
/* One of these follows. The first reports the folder. The second removes it, because the log keeps the
 * records after all. */
void truncation_save_finish(struct truncation_save *save);
void truncation_save_undo(struct truncation_save *save);

#endif
