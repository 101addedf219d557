/* One entry of log.dirs: locked against a second broker, known by its meta.properties, online or failed.
 *
 * Threads: opening and closing by the control thread; state and space from any thread.  A failed directory
 * stays failed until the broker restarts: an input/output error is never retried into success. */
#ifndef PENSTOCK_BROKER_LOG_FILES_LOG_DIR_H
#define PENSTOCK_BROKER_LOG_FILES_LOG_DIR_H

#include "broker/log/files/meta_properties.h"
#include "common/meter/histogram.h"
#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/uuid.h"

#include <stdbool.h>
#include <stdint.h>

struct log_dir;

/* Makes the directory when missing (parents too), takes the lock in ".lock", reads meta.properties.
 * PST_BUSY: another process (or handle) has the lock; PST_DENIED, PST_NOSPACE, PST_IO; PST_CORRUPT,
 * PST_UNSUPPORTED: meta.properties.  *ret_text (malloc'ed, may be NULL) explains any failure for people. */
MUST_CHECK enum pst_status log_dir_open(const struct file_ops *files, const char *path, struct log_dir **ret,
                                        char **ret_text);
/* One that could not be opened: offline from the beginning.  NULL: out of memory. */
struct log_dir *log_dir_new_failed(const char *path);
/* Gives up the lock.  NULL is fine. */
void log_dir_close(struct log_dir *dir);

/* What meta.properties said at opening; NULL: there is none yet. */
const struct meta_properties *log_dir_meta(const struct log_dir *dir);
/* Checks the directory against this broker and writes meta.properties where it is missing or incomplete
 * (version 0, no directory id).  PST_INVALID: it belongs to another cluster or node, *ret_text (malloc'ed)
 * says which. */
MUST_CHECK enum pst_status log_dir_adopt(struct log_dir *dir, const char *cluster_id, int32_t node_id,
                                         char **ret_text);

const char *log_dir_path(const struct log_dir *dir);
/* Of a file in it, open since log_dir_open; -1: it was offline from the beginning. */
int log_dir_descriptor(const struct log_dir *dir);
struct uuid log_dir_id(const struct log_dir *dir); /* zero before log_dir_adopt */

/* Whom to tell of a failure, once; set before the directory is shared.  Runs on the thread that met the
 * error, whatever locks that holds: it may only post or flag.  `text` is borrowed for the call. */
void log_dir_on_failed(struct log_dir *dir, void (*failed)(struct log_dir *dir, const char *text, void *arg),
                       void *arg);
/* Takes the directory offline.  The first call counts, later ones do nothing.  Any thread. */
void log_dir_fail(struct log_dir *dir, const char *text);
bool log_dir_is_offline(const struct log_dir *dir);
/* Why it failed; NULL: it did not, or it was offline from the beginning.  Valid as long as the directory. */
const char *log_dir_reason(const struct log_dir *dir);

/* False: a copy-on-write or unknown-to-be-safe file system, where a prefaulted page may still fault: appends
 * are written, never mapped.  Decided at opening. */
bool log_dir_can_map(const struct log_dir *dir);

/* Looks whether reserve_bytes are free, on a small file system no more than percent_max of it.  Below, the
 * appends of clients are refused (log_dir_is_full) until a tenth more than that is free again.  Each change
 * is logged.  One caller at a time; blocks: worker. */
void log_dir_watch_space(struct log_dir *dir, int64_t reserve_bytes, unsigned percent_max);
bool log_dir_is_full(const struct log_dir *dir);
/* A write has failed for lack of space, which a quota or a lack of inodes causes with bytes still free.  Any
 * thread; NULL is fine. */
void log_dir_note_no_space(struct log_dir *dir);
bool log_dir_take_no_space(struct log_dir *dir); /* whether that happened since the last call */

/* Somebody wants no more partitions in it (cordoned.log.dirs); those there are served as ever.  Any thread.
 */
void log_dir_set_cordoned(struct log_dir *dir, bool cordoned);
bool log_dir_is_cordoned(const struct log_dir *dir);

/* Why records were deleted: retention.ms, retention.bytes; or somebody wanted it, for records or a topic. */
enum log_deletion { LOG_DELETED_BY_TIME, LOG_DELETED_BY_SIZE, LOG_DELETED_ON_REQUEST, LOG_DELETION_COUNT };
/* Any thread; NULL is fine. */
void log_dir_note_deleted(struct log_dir *dir, enum log_deletion reason, int64_t size_bytes);
uint64_t log_dir_deleted_bytes(const struct log_dir *dir, enum log_deletion reason); /* since the start */

/* Where to add the bytes of records that a consumer was sent and that had to come from the disk.  As long as
 * the directory. */
_Atomic uint64_t *log_dir_cold_bytes(struct log_dir *dir); /* NULL stays NULL */

/* How long a sync of records took.  Any thread. */
void log_dir_note_sync(struct log_dir *dir, int64_t duration_us);
/* All of them since the directory was opened.  Any thread. */
void log_dir_syncs(struct log_dir *dir, struct histogram *ret);
/* One line of the log about those since the last call, when there were any.  Any thread. */
void log_dir_tell_syncs(struct log_dir *dir);

/* Of the file system it is on (free: for us, without the reserve of root).  PST_IO. */
MUST_CHECK enum pst_status log_dir_space(const struct log_dir *dir, int64_t *ret_total_bytes,
                                         int64_t *ret_free_bytes);

/* A free name beside a partition's directory "…/topic-N", for one that is not served under that name:
 * "…/topic-N.<32 hex><ending>", where a topic too long for a file name gives way.  malloc'ed. */
char *log_dir_aside(const char *path, const char *ending);

#endif
