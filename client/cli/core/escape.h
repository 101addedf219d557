/* Escapes in what is typed: \n \r \t \0 \\ and \xNN stand for one byte, a backslash before anything else for
 * itself. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_ESCAPE_H
#define PENSTOCK_CLIENT_CLI_CORE_ESCAPE_H

#include "common/str.h"

/* Decodes the escape at `at`, which is a backslash, into *ret. Returns the number of characters consumed. */
size_t escape_read(const char *at, char *ret);
/* Returns a malloc'ed copy with every escape decoded, which may contain NULs. Returns a null string if
 * memory runs out. */
struct str escape_expand(const char *text);

#endif
