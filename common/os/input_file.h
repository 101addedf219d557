/* Reads a file that a user has named for a command.  It may be a pipe, /dev/stdin or /dev/null, so it can be
 * read only once.  A file that the broker reloads needs file_read_all instead.  Any thread. */
#ifndef PENSTOCK_COMMON_OS_INPUT_FILE_H
#define PENSTOCK_COMMON_OS_INPUT_FILE_H

#include "common/status.h"
#include "common/str.h"

/* The type of input_file_read and file_read_all, for code that serves both a command and the broker. */
typedef enum pst_status file_read_fn(const char *path, size_t length_max, char **ret, size_t *ret_length);

/* Blocks until the file ends.  *ret is the only copy of the content, ends with an extra NUL, and is the
 * caller's to free.  Returns PST_FULL for more than `length_max` bytes, PST_INVALID for a directory, or
 * errno's status. */
MUST_CHECK enum pst_status input_file_read(const char *path, size_t length_max, char **ret,
                                           size_t *ret_length);

/* Explains an error of either function.  The text is static. */
static inline const char *file_read_failure(enum pst_status status)
{
    return status == PST_INVALID ? "expected a regular file" : pst_status_text(status);
}

/* Whether an error of these functions says nothing about the file's content, so that a later attempt may
 * succeed. */
static inline bool input_is_unavailable(enum pst_status status)
{
    return status != PST_OK && status != PST_INVALID && status != PST_FULL && status != PST_NOMEM;
}

/* Takes the byte order mark off a text with settings or a secret.  Returns NULL, or a static message with the
 * remedy if the text is UTF-16 or has a NUL. */
const char *input_text_check(struct str *text);

/* Reads such a text with `read_file`, and applies input_text_check; what that refuses gives PST_INVALID.
 * After any failure, *ret is NULL and *ret_fault is a static message. */
MUST_CHECK enum pst_status input_text_read(const char *path, file_read_fn *read_file, size_t length_max,
                                           char **ret, size_t *ret_length, const char **ret_fault);

#endif
