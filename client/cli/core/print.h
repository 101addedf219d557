/* Prints text that other people have chosen, such as the names of groups, users and clients, so that it
 * cannot control a terminal or add lines to a list.  Any thread.
 *
 * Control characters, characters that change the direction of text and bytes that are not UTF-8 are printed
 * as \xNN. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_PRINT_H
#define PENSTOCK_CLIENT_CLI_CORE_PRINT_H

#include "common/str.h"

#include <stdarg.h>
#include <stdio.h>

#define CLI_SHELL_WORD_BYTES 512

/* Like fprintf.  A newline at the end of the format is the only control character that is not escaped. */
void cli_printf(FILE *out, const char *format, ...) __attribute__((format(printf, 2, 3)));
void cli_vprintf(FILE *out, const char *format, va_list arguments) __attribute__((format(printf, 2, 0)));
/* Also puts a backslash before each character in `special`. */
void cli_print_escaped(FILE *out, struct str text, const char *special);
/* Returns whether the string prints without \xNN. */
bool cli_is_printable(struct str text);
/* Prints the word so that a shell reads it as one argument. */
void cli_print_shell_word(const char *word, FILE *out);
/* Returns the same text in `room`, or `placeholder` if the text does not fit. */
const char *cli_shell_word(const char *word, const char *placeholder, char room[CLI_SHELL_WORD_BYTES]);
/* Returns the columns of the terminal that shows `out`, or 0 for a pipe or a file.  A terminal that was made
 * for a script, as by ssh -tt in a cron job, has no size, and gives 0 too. */
int cli_terminal_width(FILE *out);
/* Returns the ending of a noun after this number. */
const char *cli_plural(uint64_t count);

#endif
