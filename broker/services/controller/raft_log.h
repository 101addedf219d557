/* Reads the metadata log that a controller keeps in a folder, or a broker's copy of it. Changes no record.
 *
 * Any thread. All functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_RAFT_LOG_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_RAFT_LOG_H

#include "broker/core/metadata/image/snapshot_file.h"

#include <limits.h>

/* An intact batch. Everything is borrowed for the call. */
struct raft_batch {
    const char *path;
    int64_t position; /* in the file */
    struct str bytes;
    struct record_batch_info info;
    bool is_from_snapshot;
};

/* Any status other than PST_OK ends the reading with that status. */
typedef enum pst_status (*raft_batch_reader)(void *arg, const struct raft_batch *batch);

struct raft_batch_place {
    char path[PATH_MAX]; /* "": there is no such batch */
    int64_t position;    /* in that file */
};

struct raft_log_summary {
    struct snapshot_id end;         /* of what was read; {0, 0} if that is nothing */
    bool is_damaged;                /* more than the last append is unreadable */
    struct raft_batch_place voters; /* the last batch with a voters record */
};

/* Passes the newest intact snapshot to `reader`, and then the batches that continue it, up to any damage.
 * `reader` may be NULL. Damage is no error. Fails with the status of a system call or of the reader. */
MUST_CHECK enum pst_status raft_log_read(const char *folder, raft_batch_reader reader, void *arg,
                                         struct raft_log_summary *ret);

/* A controller exits when a sync fails, and trusts the page cache at its next start. Call this before that
 * start. Fails as lost_writes_repeat does. */
MUST_CHECK enum pst_status raft_log_repeat_lost_writes(const struct file_ops *files, const char *folder);

/* Passes one batch to `reader`. Also fails if no intact batch is at that place. */
MUST_CHECK enum pst_status raft_log_read_batch(const struct raft_batch_place *place, raft_batch_reader reader,
                                               void *arg);
/* The record must be from a control batch. */
bool raft_log_is_voters_record(const struct record *record);

/* Orders the ends of logs as an election does. */
static inline bool raft_log_is_behind(struct snapshot_id a, struct snapshot_id b)
{
    return a.epoch < b.epoch || (a.epoch == b.epoch && a.offset < b.offset);
}

/* Takes "OFFSET EPOCH" and a following space from the start of `text`. */
bool raft_log_parse_end(struct str *text, struct snapshot_id *ret);

/* A position in a log that is being written. Begins zeroed. */
struct raft_log_cursor {
    char segment[PATH_MAX]; /* the path of the active segment, or "" */
    int64_t size_bytes;     /* of that file */
    int64_t position;       /* after its last intact batch */
    struct snapshot_id end; /* after that batch, which is synced */
    /* Grows whenever the voters may have changed: by a record, a truncation, or a snapshot and its new
     * segment. */
    unsigned voters_changes;
};

/* Moves the cursor over what has been appended. After an error the cursor stays behind. */
void raft_log_follow(const struct file_ops *files, const char *folder, struct raft_log_cursor *cursor);

#endif
