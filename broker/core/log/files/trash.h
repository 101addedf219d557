/* Removes files and directories after file.delete.delay.ms, on a worker and in bounded steps.
 *
 * The caller renames them first ("….deleted", "….<32 hex>-delete"), so that a restart finds and removes
 * what a crash left. Published files are only unlinked, never truncated.
 *
 * Threads: any thread may add, and several workers may call trash_step at once. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_TRASH_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_TRASH_H

#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/status.h"

#include <stdint.h>

#define DELETED_FILE_SUFFIX ".deleted"
#define DELETED_DIR_SUFFIX  "-delete"

struct log_dir;
struct trash;

/* Both arguments must outlive the trash. Returns NULL if out of memory. */
struct trash *trash_new(const struct clock *clock, const struct file_ops *files);
/* Pending files stay on disk for the next start to remove. */
void trash_free(struct trash *trash);

/* Schedules the file or directory at `path`, which is copied, for removal in delay_ms. An error other than
 * ENOENT then takes `dir` offline, unless `dir` is NULL. After PST_NOMEM the path stays until the next
 * start. */
MUST_CHECK enum pst_status trash_add(struct trash *trash, struct log_dir *dir, const char *path,
                                     int64_t delay_ms);

/* Removes at most unlink_max files that are due, and returns their number. Runs on a worker; blocks. */
unsigned trash_step(struct trash *trash, unsigned unlink_max);

/* Removes a file, or a directory with its files, without a delay. What an error leaves stays. Blocks. */
void trash_remove_now(const struct file_ops *files, const char *path);

#endif
