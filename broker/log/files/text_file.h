/* The small text files of a log directory, read and written whole.  All of it blocks. */
#ifndef PENSTOCK_BROKER_LOG_FILES_TEXT_FILE_H
#define PENSTOCK_BROKER_LOG_FILES_TEXT_FILE_H

#include "common/buf.h"
#include "common/os/file_ops.h"
#include "common/status.h"

/* PST_OK: it is there; PST_NOT_FOUND; PST_NOMEM: not known. */
MUST_CHECK enum pst_status text_file_find(const char *dir_path, const char *name);

/* On success *ret_content is the caller's to free.  PST_NOT_FOUND: no such file; PST_CORRUPT: longer than
 * length_max, and *ret_reason (unless NULL) says so. */
MUST_CHECK enum pst_status text_file_load(const char *dir_path, const char *name, size_t length_max,
                                          char **ret_content, size_t *ret_length, const char **ret_reason);

/* Durable; a crash leaves the old file or the new one.  A buffer that failed is not written, but its status
 * returned.  Frees `text` in any case. */
MUST_CHECK enum pst_status text_file_save(const struct file_ops *files, const char *dir_path,
                                          const char *name, struct buf *text);

#endif
