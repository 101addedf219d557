/* Reads the journal that a crash has left in a data directory, and writes its ranges back into the segments.
 *
 * A range says that the segment with a ticket has certain bytes, and that stays true as long as the ticket
 * exists. So every intact round counts, however old it is and whatever precedes it. The numbers of the rounds
 * only show whether one that is still needed is missing.
 *
 * Threads: any thread that may block. No log of the directory may be open. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_JOURNAL_REPLAY_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_JOURNAL_REPLAY_H

#include "broker/core/log/files/sync_batch.h"
#include "common/os/file_ops.h"

#include <stdbool.h>
#include <stdint.h>

struct log_dir;

struct journal_findings {
    unsigned segment_count; /* that have a ticket, and ranges in the journal */
    int64_t size_bytes;     /* of those ranges */
    bool is_damaged;        /* a round is missing that a partition with a ticket may need */
};

/* Writes and syncs the ranges, and then removes the journal. It never creates or shortens a segment. Damage
 * is logged and added to the directory's losses. `sync` may be NULL. Without a journal, it does nothing.
 *
 * After a failure the journal stays, no log may be opened, and *ret_text is NULL or a malloc'ed message. The
 * status is that of the failed call, or PST_UNSUPPORTED for the journal of a later release. */
MUST_CHECK enum pst_status journal_replay(struct log_dir *dir, sync_all_fn *sync, int64_t now_ms,
                                          struct journal_findings *ret, char **ret_text);

/* The same for a tool that holds the directory's lock itself, and may have to repair its meta.properties. */
MUST_CHECK enum pst_status journal_replay_path(const char *dir_path, int64_t now_ms,
                                               struct journal_findings *ret, char **ret_text);

/* Changes nothing, and calls `differs` for each segment that the replay would change, until it fails.
 * `folder` is the name of the segment's folder, and `position` that of the first range that differs. Fails
 * like journal_replay. */
typedef enum pst_status journal_difference_fn(void *arg, const char *folder, int64_t base_offset,
                                              int64_t position);
MUST_CHECK enum pst_status journal_compare(const char *dir_path, journal_difference_fn *differs, void *arg,
                                           struct journal_findings *ret, char **ret_text);

#endif
