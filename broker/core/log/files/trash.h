/* Removes files and directories after file.delete.delay.ms, on a worker and in bounded steps.
 *
 * The caller renames them first ("….deleted", "….<32 hex>-delete"), so that a restart finds and removes
 * what a crash left. Published files are only unlinked, never truncated.
 *
 * A file that cannot be removed only keeps its space. The trash removes what it can, reports the rest, and
 * tries again every TRASH_RETRY_MS. It never takes a log directory offline: a failed disk shows in its
 * writes.
 *
 * Threads: any thread may add, and several workers may call trash_step at once. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_TRASH_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_TRASH_H

#include "broker/core/log/files/listing.h"
#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>

#define DELETED_DIR_SUFFIX "-delete"
#define TRASH_RETRY_MS     10000
#define TRASH_LATE_MS      10000
#define TRASH_UNSAVED_FILE ".topic.unsaved" /* in a deleted folder that the backup still needs */

struct log_dir;
struct segment;
struct trash;

/* Both arguments must outlive the trash. Returns NULL if out of memory. */
struct trash *trash_new(const struct clock *clock, const struct file_ops *files);
/* Pending files stay on disk for the next start to remove. */
void trash_free(struct trash *trash);

/* Lists the file or directory at `path`, which is copied, for removal in delay_ms, or as soon as `dir` is
 * full. Under a disk limit there is no delay, because a minute's worth of deleted files could fill the disk.
 * If `dir` is NULL, the removal is tried only once. After PST_NOMEM the path stays until the next start. */
MUST_CHECK enum pst_status trash_add(struct trash *trash, struct log_dir *dir, const char *path,
                                     int64_t delay_ms);

/* Call this for a deleted segment before dropping a reference to it. If others still read its file, the trash
 * keeps a reference until they have finished, so that trash_kept_bytes can count it. Does nothing unless
 * `dir` has a disk limit. Both pointers may be NULL. Never blocks. */
void trash_watch_readers(struct trash *trash, struct log_dir *dir, struct segment *segment);
/* Returns the size of the deleted records in `dir` that cannot be removed yet, because a reader has kept them
 * open for open_ms, or the backup still needs them. Never blocks. */
int64_t trash_kept_bytes(struct trash *trash, const struct log_dir *dir, int64_t open_ms);

/* Reports a file that the caller could neither rename nor remove, with that errno, until the file is gone.
 * The trash does not remove it, because a file that is in use may get its name. */
void trash_report_stuck(struct trash *trash, struct log_dir *dir, const char *path, int error);

/* A folder that has TRASH_UNSAVED_FILE when it is added stays until trash_release. `fn` runs under the
 * trash's lock, and must not block. */
void trash_each_unsaved(struct trash *trash, void (*fn)(void *arg, const char *path, struct log_dir *dir),
                        void *arg);
void trash_release(struct trash *trash, const char *path); /* also removes that file; blocks */
/* A broker without a backup calls this, so that no folder stays for one. */
void trash_ignore_unsaved(struct trash *trash);

/* Removes at most unlink_max files that are due in this directory, or in any for NULL, and returns their
 * number. Runs on a worker; blocks. */
unsigned trash_step(struct trash *trash, const struct log_dir *dir, unsigned unlink_max);

/* Removes what is listed inside this folder without its delay, and returns the number of files. Blocks. */
unsigned trash_empty_folder(struct trash *trash, const char *folder_path);

/* Whether a path in this directory has been due for over TRASH_LATE_MS, and waits only for the disk. Never
 * blocks. */
bool trash_is_late(struct trash *trash, const struct log_dir *dir);

struct trash_failures {
    unsigned count;        /* of paths whose last removal has failed */
    char first_text[1024]; /* a file that has stayed, the error and the remedy */
};
void trash_count_failures(struct trash *trash, struct trash_failures *ret); /* never blocks */

/* Removes a file, or a directory with all that it contains, without a delay. What an error leaves stays.
 * Blocks. */
void trash_remove_now(const struct file_ops *files, const char *path);

#endif
