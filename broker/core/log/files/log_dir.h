/* One entry of log.dirs. It is locked against a second broker, identified by its meta.properties, and
 * either online or failed. A failed directory stays failed until the broker restarts (invariant 6).
 *
 * Threads: the control thread opens and closes it; any thread may query its state and space. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_LOG_DIR_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_LOG_DIR_H

#include "broker/core/log/files/disk_backlog.h"
#include "broker/core/log/files/loss_list.h"
#include "broker/core/log/files/meta_properties.h"
#include "common/meter/histogram.h"
#include "common/os/reserve.h"
#include "common/status.h"
#include "common/uuid.h"

#include <stdbool.h>
#include <stdint.h>

struct journal;
struct log_dir;
struct set_aside_totals;
struct workers;

/* Creates the directory and its parents if they are missing, locks ".lock" and reads meta.properties.
 * Errors:
 * - PST_BUSY: another process or handle holds the lock
 * - PST_CORRUPT, PST_UNSUPPORTED: meta.properties cannot be used
 * - PST_DENIED, PST_NOSPACE, PST_IO
 * *ret_text is NULL or a malloc'ed message for the operator. */
MUST_CHECK enum pst_status log_dir_open(const struct file_ops *files, const char *path, struct log_dir **ret,
                                        char **ret_text);
/* Creates an offline placeholder for a directory that could not be opened. Returns NULL if out of memory. */
struct log_dir *log_dir_new_failed(const char *path);
/* Releases the lock and frees `dir`, which may be NULL. */
void log_dir_close(struct log_dir *dir);

/* Returns the content of meta.properties, or NULL if there is no such file yet. */
const struct meta_properties *log_dir_meta(const struct log_dir *dir);
/* Checks that the directory belongs to this broker, and writes meta.properties if it is missing or
 * incomplete (version 0, or no directory id). Returns PST_INVALID, with a malloc'ed *ret_text, if the
 * directory belongs to another cluster or node. */
MUST_CHECK enum pst_status log_dir_adopt(struct log_dir *dir, const char *cluster_id, int32_t node_id,
                                         char **ret_text);

const char *log_dir_path(const struct log_dir *dir);
const struct file_ops *log_dir_files(const struct log_dir *dir); /* for all writes to the directory */
/* Returns a descriptor of a file in the directory, open since log_dir_open; -1 for a placeholder. */
int log_dir_descriptor(const struct log_dir *dir);
struct uuid log_dir_id(const struct log_dir *dir); /* zero before log_dir_adopt */

/* Sets the function that is called once if the directory fails. Set it before the directory is shared. It
 * runs on the thread that hit the error, which may hold any locks, so it may only post a message or set a
 * flag. `text` is valid during the call. */
void log_dir_on_failed(struct log_dir *dir, void (*failed)(struct log_dir *dir, const char *text, void *arg),
                       void *arg);
/* Takes the directory offline. Only the first call has an effect. Any thread. */
void log_dir_fail(struct log_dir *dir, const char *text);
bool log_dir_is_offline(const struct log_dir *dir);
/* Returns why the directory failed; NULL if it is online or a placeholder. Valid as long as `dir`. */
const char *log_dir_reason(const struct log_dir *dir);

/* Returns false on a copy-on-write or unknown file system, where a store to a populated page may still
 * fail. Appends there never use a mapping. Decided by log_dir_open. */
bool log_dir_can_map(const struct log_dir *dir);
bool log_dir_is_in_memory(
    const struct log_dir *dir); /* on tmpfs, where a sync costs nothing; false for NULL */

/* Whether both are online, and on one file system. Any thread; never blocks. */
bool log_dir_shares_disk(const struct log_dir *dir, const struct log_dir *other);

/* The directory's journal (../journal.h), which sets and clears itself while no log is open. It is NULL if
 * the directory has none, or `dir` is NULL. */
void log_dir_set_journal(struct log_dir *dir, struct journal *journal);
struct journal *log_dir_journal(const struct log_dir *dir);

/* The reserve has a margin of free space, and a part that files hold; ../LIMITS.md says which work may use
 * which. Returns the held part, or NULL if `dir` is NULL or offline. */
const struct reserve *log_dir_reserve(const struct log_dir *dir);
/* Checks the margin: reserve_bytes, but at most percent_max of the file system. Below that,
 * client appends are refused (log_dir_is_full) until the reserve and another tenth of it are free. Each
 * change is logged. Runs on one worker at a time; blocks. */
void log_dir_watch_space(struct log_dir *dir, int64_t reserve_bytes, unsigned percent_max);
/* Lets log_dir_has_room see the space that deletions have freed since that check. Any worker; blocks. */
void log_dir_refresh_room(struct log_dir *dir);
bool log_dir_is_full(const struct log_dir *dir);
#define LOG_DIR_INODES_MIN 8                           /* what a new partition needs */
bool log_dir_needs_cleanup(const struct log_dir *dir); /* it is full, or lacks inodes; false for NULL */
/* Whether the directory has been full within the last five minutes. False for NULL. Any thread. */
bool log_dir_was_just_full(const struct log_dir *dir);
/* Whether an emptied active segment must give up its space. The first partitions of a deletion can end the
 * full state, so this lasts from that state until a tenth of the disk has been free for five minutes. False
 * for NULL. Any thread. */
bool log_dir_reclaims_space(const struct log_dir *dir);
/* Whether the directory reclaims space, or would be full after appends of this size. `dir` may be NULL. */
bool log_dir_lacks_room(const struct log_dir *dir, int64_t size_bytes);
/* Returns the free space beyond the reserve at the last check, which may be negative. Any thread. */
int64_t log_dir_room_bytes(const struct log_dir *dir);

/* Measures how many bytes a compaction may write now. It leaves producers the margin and a tenth of the
 * space beyond. Once they are refused anyway, it may take most of the margin and half of the held files,
 * because its result frees space. Returns INT64_MAX if the space is unknown. Blocks. */
int64_t log_dir_spare_bytes(const struct log_dir *dir);

#define LOG_DIR_FULL_TEXT "the log directory is full: only its reserved space is left"

/* How far an append may go into the margin. Only the disk itself refuses a single node's progress: its
 * commits, markers, job states and dead letters. */
enum log_claim {
    LOG_CLAIM_CLIENT,   /* not at all */
    LOG_CLAIM_FOLLOWER, /* a quarter, so that replicas on equal disks can finish copying their leaders */
    LOG_CLAIM_CLUSTER_PROGRESS, /* all but the room of a controller, which exits if a write fails */
};
/* Returns whether there is room for such an append. Between two calls of log_dir_watch_space, the bytes of
 * log_dir_note_appended count as used. For both functions `dir` may be NULL. Any thread; neither blocks. */
bool log_dir_has_room(const struct log_dir *dir, enum log_claim claim);
void log_dir_note_appended(struct log_dir *dir, int64_t size_bytes);
/* Records an append that ends the disk probe's idle state. `dir` may be NULL. Any thread. */
void log_dir_note_busy(struct log_dir *dir);
bool log_dir_take_appends(struct log_dir *dir); /* whether there were any since the last call */
/* Records that a write failed for lack of space, which a quota or a lack of inodes can cause while bytes
 * are still free. `dir` may be NULL. Any thread. */
void log_dir_note_no_space(struct log_dir *dir);
bool log_dir_take_no_space(struct log_dir *dir); /* whether that happened since the last call */
/* Progress has stopped from a refused commit, marker, job state or dead letter until a check finds more free
 * space. `dir` may be NULL for the first function. Any thread; neither blocks. */
void log_dir_note_stopped_progress(struct log_dir *dir);
bool log_dir_stops_progress(const struct log_dir *dir);

/* A cordoned directory (cordoned.log.dirs) should get no new partitions, but serves its existing ones. Any
 * thread. */
void log_dir_set_cordoned(struct log_dir *dir, bool cordoned);
bool log_dir_is_cordoned(const struct log_dir *dir);

/* A directory is stalled while its disk does not respond; server/disks/disk_watch.h decides that. Nothing has
 * failed, so work for the directory waits. `dir` may be NULL when reading. Any thread. */
void log_dir_set_stalled(struct log_dir *dir, bool stalled);
bool log_dir_is_stalled(const struct log_dir *dir);
const _Atomic bool *log_dir_stalled_flag(const struct log_dir *dir); /* for worker_job.held_while */
/* Appends go on in a stalled directory as long as the watch says that the page cache takes them. */
void log_dir_set_caching(struct log_dir *dir, bool caching);
bool log_dir_appends_hang(const struct log_dir *dir);

struct disk_backlog *log_dir_backlog(struct log_dir *dir); /* valid as long as `dir` */
/* Returns the directory's threads for writeback, which the first call starts, or NULL if they cannot start.
 * They end with `dir`. Only one thread at a time may call this. */
struct workers *log_dir_writeback_pool(struct log_dir *dir);
void log_dir_drain_writeback(struct log_dir *dir); /* waits until that pool is idle */
/* Calls disk_backlog_pause_us. Returns 0 for NULL, and for a stalled directory, which no pause would help. */
int32_t log_dir_pause_us(const struct log_dir *dir, enum disk_writer writer, int64_t size_bytes);

/* The state of the disk limit, which manager/limit_watch.h keeps up to date. Any thread may read it. */
struct log_dir_limit {
    _Atomic int64_t bytes;          /* 0: there is no limit, and the other fields mean nothing */
    _Atomic int64_t used_bytes;     /* all that counts toward the limit */
    _Atomic int64_t other_bytes;    /* the part of used_bytes that is not this directory's records */
    _Atomic int64_t neighbor_bytes; /* the part of used_bytes that is in other directories of the same disk */
    _Atomic int64_t spared_bytes;   /* the part that the last pass could not have deleted */
    _Atomic int64_t segment_bytes;  /* the logs that the limit may shorten roll at this size */
    _Atomic int64_t history_from_ms; /* wall clock; those logs reach back to this time; 0: they are empty */
    _Atomic int64_t floors_due_us;   /* monotonic; until then, the floors may be from before is_reached */
    _Atomic bool is_reached;         /* the records were above the limit in the last seconds */
    _Atomic bool awaits_store;       /* the segments that go next wait for the object store */
    /* On a disk with little room, appends submit this job to this pool. Both are set before `bytes`. */
    struct worker_job *check;
    struct workers *check_pool;
};
struct log_dir_limit *log_dir_limit(struct log_dir *dir); /* valid as long as `dir` */
bool log_dir_has_limit(const struct log_dir *dir);        /* false for NULL */
/* Returns the largest size of the file system that log_dir_watch_space has seen, or 0. On ZFS, the present
 * size shrinks when other datasets grow. Any thread. */
int64_t log_dir_disk_bytes(const struct log_dir *dir);

/* Why records were deleted: retention.ms, retention.bytes, a request to delete records or a topic, or the
 * disk limit. */
enum log_deletion {
    LOG_DELETED_BY_TIME,
    LOG_DELETED_BY_SIZE,
    LOG_DELETED_ON_REQUEST,
    LOG_DELETED_BY_DISK_LIMIT,
    LOG_DELETION_COUNT
};
/* `dir` may be NULL. Any thread. */
void log_dir_note_deleted(struct log_dir *dir, enum log_deletion reason, int64_t size_bytes);
/* since the broker started */
uint64_t log_dir_deleted_bytes(const struct log_dir *dir, enum log_deletion reason);

/* Returns the counter of bytes that had to be read from disk for consumers. Valid as long as `dir`. */
_Atomic uint64_t *log_dir_cold_bytes(struct log_dir *dir); /* returns NULL for NULL */

/* Returns the sizes of the records that are set aside here (set_aside.h). Valid as long as `dir`. */
struct set_aside_totals *log_dir_set_aside(struct log_dir *dir);

/* Reports that a partition has lost the offsets [first_offset, end_offset); -1 stands for an unknown bound.
 * The loss is logged, and stays in the status until the operator dismisses it. `partition` is "topic-N", or a
 * path that ends in it, and now_ms is the wall-clock time.
 *
 * Call this before the step that removes the evidence, such as making a gap durable. After a crash in
 * between, the next start reports the same loss, which is listed once. A loss that is reported again after
 * its dismissal is listed again, so do not report what every start would find.
 *
 * The loss is durable if the result is PST_OK. Otherwise it is listed in memory. PST_OFFLINE means that the
 * directory has failed. After PST_NOSPACE or PST_NOMEM, the log manager keeps trying to write it; a full disk
 * causes that only on a copy-on-write file system, or before the list's file exists.
 *
 * `dir` may be NULL. Any thread that may wait for two syncs, with any locks held, also during recovery. */
enum pst_status log_dir_note_loss(struct log_dir *dir, const char *partition, enum loss_cause cause,
                                  int64_t first_offset, int64_t end_offset, int64_t now_ms);
/* Writes the list of losses if its file is missing or out of date. The results are the same. Blocks. */
enum pst_status log_dir_save_losses(struct log_dir *dir);
/* Calls loss_list_dismiss. Returns PST_OFFLINE if a failed or stalled directory has one of the losses.
 * Blocks. */
MUST_CHECK enum pst_status log_dir_dismiss_losses(struct log_dir *dir, const int64_t *ids, size_t id_count,
                                                  unsigned *ret_count);
struct loss_list *log_dir_losses(const struct log_dir *dir); /* NULL for a placeholder */
unsigned log_dir_loss_count(const struct log_dir *dir);      /* never blocks */

/* Records how long a sync of records took. Any thread. */
void log_dir_note_sync(struct log_dir *dir, int64_t duration_us);
/* Copies the histogram of all syncs since the directory was opened. Any thread. */
void log_dir_syncs(struct log_dir *dir, struct histogram *ret);
/* Logs a summary of the syncs since the last call, if there were any. Any thread. */
void log_dir_report_syncs(struct log_dir *dir);

/* Gets the size and free space of the file system, without the blocks reserved for root. Fails with
 * PST_IO. */
MUST_CHECK enum pst_status log_dir_space(const struct log_dir *dir, int64_t *ret_total_bytes,
                                         int64_t *ret_free_bytes);

/* Returns the malloc'ed path "…/topic-N<ending>" for a copy or a retired directory of the partition at
 * "…/topic-N", or NULL. The topic is shortened if the name would be too long. */
char *log_dir_extended_path(const char *path, const char *ending);
/* The same for "…/topic-N.<32 hex><ending>", with random digits and an ending of at most 30 bytes. */
char *log_dir_unique_path(const char *path, const char *ending);

#endif
