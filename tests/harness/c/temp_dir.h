/* Temporary directories and files for tests, under $TMPDIR or /tmp. Any failure exits with a message. */
#ifndef PENSTOCK_TESTS_SUPPORT_TEMP_DIR_H
#define PENSTOCK_TESTS_SUPPORT_TEMP_DIR_H

#include "common/str.h"

#include <stdbool.h>
#include <stddef.h>

/* Creates a directory. Release it with temp_dir_remove. */
char *temp_dir_make(void);
/* Removes the directory recursively, and frees `path`. */
void temp_dir_remove(char *path);

/* Returns "dir/name" in a thread-local buffer that is reused after 16 calls. */
const char *path_in(const char *dir, const char *name);
void file_put(const char *path, const void *bytes, size_t length);
/* Returns the file's content, malloc'ed and NUL-terminated. */
char *file_get(const char *path, size_t *ret_length);
bool path_exists(const char *path);
/* Counts the entries other than "." and "..". */
unsigned dir_entry_count(const char *path);

#endif
