/* Escapes in what is typed: \n \r \t \0 \\ and \xNN stand for one byte, a backslash before anything else for
 * itself. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_ESCAPE_H
#define PENSTOCK_CLIENT_CLI_CORE_ESCAPE_H

#include "common/str.h"

/* `at` is a backslash.  The byte it stands for; returns how many characters that took. */
size_t escape_read(const char *at, char *ret);
/* A malloc'ed copy with every escape replaced; it may hold NULs.  Null: out of memory. */
struct str escape_expand(const char *text);

#endif
