/* Keeps the passwords on a command line out of the process list. Any thread, except where noted. */
#ifndef PENSTOCK_COMMON_OS_SECRET_ARGUMENTS_H
#define PENSTOCK_COMMON_OS_SECRET_ARGUMENTS_H

#include "common/str.h"

#include <stdbool.h>

/* Returns whether a setting with this name holds a password, a token or a private key. */
bool is_secret_key(struct str key);
/* Returns whether the argument has a value for such a setting, or a URL with a password, even if
 * it is overwritten. */
bool argument_has_secret(const char *argument);
/* Overwrites the secrets in main's own arguments with asterisks, and points their entries of `argv` at
 * copies, which last until the process ends. Call it first in main. Returns false if memory runs out. */
bool hide_secret_arguments(int argc, char **argv);

#endif
