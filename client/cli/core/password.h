/* Reads passwords. They are never taken from the command line, where other users can see them. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_PASSWORD_H
#define PENSTOCK_CLIENT_CLI_CORE_PASSWORD_H

#include "client/cli/core/cli.h"

/* Reads a new password for `user` from the first available source: the first line of `path`,
 * PENSTOCK_PASSWORD, two prompts without echo at a terminal, or the first line of standard input. The
 * caller frees the result with password_free. Returns NULL after printing an error. */
char *password_read_new(const struct cli *cli, const char *user, const char *path);
#define PASSWORD_GENERATED_LENGTH 32u
/* Generates random letters and digits. */
void password_generate(char password[PASSWORD_GENERATED_LENGTH + 1]);

void password_free(char *password); /* wipes the memory; accepts NULL */

#endif
