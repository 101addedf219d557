/* Prints a list as an aligned table if cli_screen_width(stdout) is above 0.  Scripts rely on the lines
 * that a pipe or a file gets, so the caller prints those itself.  One table is open at a time.  Main thread.
 *
 * If a table is wider than the terminal, a long cell of the first column gets a line of its own, and one of
 * the last column continues on further lines.  If that is not enough, each row becomes a block with one line
 * for each cell.  Cells are escaped as in print.h.  The functions exit with status 1 if memory runs out. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_TABLE_H
#define PENSTOCK_CLIENT_CLI_CORE_TABLE_H

#include "client/cli/core/cli.h"
#include "common/str.h"

/* Opens a table and returns true, except with -J or -q, or without such a screen.  `headings` is borrowed,
 * and has up to ten names between commas.  A name after '>' is aligned to the right.  After '~', long cells
 * may be cut down to their ends, so another command must show them whole. */
bool table_begin(const struct cli *cli, const char *headings);
bool table_is_open(void);
/* Prints and closes the table, if one is open.  A table without rows prints nothing.  cli_end calls this too.
 */
void table_end(void);

/* These add the next cell, and begin a new row when one is full.  A null or empty text and a negative number
 * are shown as a dash. */
void table_text(const char *text);
void table_str(struct str text);
void table_number(int64_t number);
void table_size(int64_t bytes);
void table_age(int64_t ms); /* in whole seconds, unless it is shorter than one */
void table_time(int64_t unix_ms);
/* Appends text to the last cell. */
void table_append(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Returns a stream that does the same.  The caller escapes what it prints there. */
FILE *table_last_cell(void);

#endif
