/* Passwords that somebody gives: never on the command line, where others see them. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_PASSWORD_H
#define PENSTOCK_CLIENT_CLI_CORE_PASSWORD_H

#include "client/cli/core/cli.h"

/* A new password for `user`: the first line of `path`; else what PENSTOCK_PASSWORD has; else a terminal is
 * asked twice and shows nothing; else the first line of standard input.  For password_free.  NULL:
 * complained. */
char *password_ask_new(const struct cli *cli, const char *user, const char *path);
#define PASSWORD_GENERATED_LENGTH 32u
/* Random letters and digits. */
void password_generate(char password[PASSWORD_GENERATED_LENGTH + 1]);

void password_free(char *password); /* leaves nothing in memory; NULL is fine */

#endif
