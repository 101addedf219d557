/* Reads and writes the small text files of a log directory as a whole. All functions block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_TEXT_FILE_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_TEXT_FILE_H

#include "common/buf.h"
#include "common/os/file_ops.h"
#include "common/status.h"

/* Returns PST_OK if the file exists, and PST_NOT_FOUND if not. */
MUST_CHECK enum pst_status text_file_find(const char *dir_path, const char *name);

/* On success the caller frees *ret_content. Returns PST_NOT_FOUND if there is no file, and PST_CORRUPT if
 * it is longer than length_max; *ret_reason is then set, unless ret_reason is NULL. */
MUST_CHECK enum pst_status text_file_load(const char *dir_path, const char *name, size_t length_max,
                                          char **ret_content, size_t *ret_length, const char **ret_reason);

/* Replaces the file durably; a crash leaves the old file or the new one. If the buffer has failed, returns
 * its status and writes nothing. Always frees `text`. */
MUST_CHECK enum pst_status text_file_save(const struct file_ops *files, const char *dir_path,
                                          const char *name, struct buf *text);
/* Like text_file_save, but only does file_prepare_replacement. */
MUST_CHECK enum pst_status text_file_prepare(const struct file_ops *files, const char *dir_path,
                                             const char *name, struct buf *text);
/* Like text_file_save, for a file that a start writes into a data directory. It may use that directory's
 * reserve. */
MUST_CHECK enum pst_status text_file_save_at_start(const struct file_ops *files, const char *data_dir,
                                                   const char *name, struct buf *text);
/* Like text_file_save, but reuses the old file's blocks on a full disk. A crash may then tear the text, so it
 * needs a CRC, or a reader that can do without it. */
MUST_CHECK enum pst_status text_file_force(const struct file_ops *files, const char *dir_path,
                                           const char *name, struct str text);
/* Removes the file durably. A missing file is not an error. */
MUST_CHECK enum pst_status text_file_remove(const struct file_ops *files, const char *dir_path,
                                            const char *name);

/* Like buf_free, but returns the pages of a large text to the system. Otherwise malloc would keep megabytes
 * for each thread that has once saved a large checkpoint. */
void text_file_free(struct buf *text);

#endif
