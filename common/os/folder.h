/* Names, lists and removes the files of a folder, without allocating their paths. Thread: any that
 * may block. */
#ifndef PENSTOCK_COMMON_OS_FOLDER_H
#define PENSTOCK_COMMON_OS_FOLDER_H

#include "common/os/file_ops.h"

#include <limits.h>

/* A path that is cut to fit this buffer is still too long for every system call, so it names no
 * other file. */
#define PATH_BYTES (PATH_MAX + 1)

/* Both return `to`. */
const char *path_printf(char to[static PATH_BYTES], const char *format, ...)
    __attribute__((format(printf, 2, 3)));
const char *path_join(char to[static PATH_BYTES], const char *folder, const char *name);

/* Calls fn with the name of each entry but "." and "..". Returns the first status other than PST_OK, or the
 * error of opening the folder. */
enum pst_status folder_each(const char *folder, enum pst_status (*fn)(void *arg, const char *name),
                            void *arg);

/* Returns whether `is_wanted` accepts the name of an entry, or may do so because the folder cannot be listed.
 * A missing folder has no entries. */
bool folder_may_have(const char *folder, bool (*is_wanted)(const char *name));
/* Neither is durable before file_sync_dir. For file_unlink, a missing file is not an error. */
enum pst_status file_unlink(const struct file_ops *files, const char *path);
MUST_CHECK enum pst_status file_rename(const struct file_ops *files, const char *from, const char *to);

/* Returns the modification time in milliseconds since 1970, or INT64_MAX if it is unknown. */
int64_t file_modified_ms(const char *path);

#endif
