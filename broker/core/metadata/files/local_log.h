/* Writes and watches the files of the metadata log: one active segment, snapshots, quorum-state,
 * leader-epoch-checkpoint, the second copy and the reserve. ../README.md describes their formats and their
 * state after a crash.
 *
 * Thread: control. Only the local provider writes through this module. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_LOG_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_LOG_H

#include "broker/core/metadata/files/local_scan.h"

struct clock;
struct local_log;
struct workers;

/* The pointers are borrowed until local_log_close. */
struct local_log_settings {
    const struct clock *clock;
    const struct file_ops *files;
    struct workers *syncers; /* may be NULL */
    const char *dir;         /* the data directory */
    const char *cluster_id;
    int32_t node_id;
    int16_t kraft_version;
};

/* Continues the log at scan->end_offset, and creates its folder if that is missing. Truncates a torn tail
 * durably. Unless the scan has found the log intact, the old files are set aside, and the caller must put a
 * snapshot next. */
MUST_CHECK enum pst_status local_log_open(const struct local_log_settings *settings,
                                          const struct local_scan *scan, struct local_log **ret);
void local_log_close(struct local_log *log); /* accepts NULL */

int64_t local_log_end(const struct local_log *log);     /* offset of the next record */
int32_t local_log_epoch(const struct local_log *log);   /* 0: none */
int64_t local_log_grown(const struct local_log *log);   /* bytes appended since the last snapshot */
bool local_log_is_offline(const struct local_log *log); /* any thread */

/* Durably records the new epoch in quorum-state and leader-epoch-checkpoint. */
MUST_CHECK enum pst_status local_log_begin_epoch(struct local_log *log, int32_t epoch);

/* Appends one or more contiguous batches to the log and then to the second copy, and syncs both at once. A
 * copy that cannot take them is removed. After PST_NOSPACE nothing was appended, and a later attempt may
 * succeed. After PST_IO or PST_OFFLINE the log stays offline. */
MUST_CHECK enum pst_status local_log_append(struct local_log *log, struct str batches, int64_t end_offset);

/* Stores `content` as the snapshot up to the log end offset, begins a new segment there, deletes the older
 * segments and replaces the second copy. That also restores a folder that is not intact. */
MUST_CHECK enum pst_status local_log_put_snapshot(struct local_log *log, struct str content);
/* Replaces only the second copy by such a snapshot. */
MUST_CHECK enum pst_status local_log_put_copy(struct local_log *log, struct str content);
/* Does the same with the help of the reserve. The broker can run without the copy, so half of the reserve
 * stays. */
MUST_CHECK enum pst_status local_log_put_copy_at_start(struct local_log *log, struct str content);

/* Both return false if a file is missing, or another program has changed it. They read no content. */
bool local_log_is_intact(const struct local_log *log);
bool local_log_has_copy(const struct local_log *log);
/* Fills the reserve, and allocates the blocks of the next appends. The log must be intact. */
void local_log_keep_space(struct local_log *log);

#endif
