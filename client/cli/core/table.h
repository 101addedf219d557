/* Prints a list in the form that the user has asked for: an aligned table, its names alone (-q), or a JSON
 * object for each row (-J).  One table is open at a time.  Main thread.
 *
 *     table_begin(cli, "*USER:user,>LOGINS:logins");
 *     table_text("alice");
 *     table_number(3);
 *     table_end_row();
 *     table_end();
 *
 * A pipe or a file gets each row whole, on one line.  A terminal gets the same table, narrowed to its width
 * if that is possible.  Cells are escaped as in print.h.  The functions exit with status 1 if memory runs
 * out. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_TABLE_H
#define PENSTOCK_CLIENT_CLI_CORE_TABLE_H

#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"

/* Returns whether the user wants only the names of a list, whose figures need not be fetched then. */
static inline bool cli_lists_names(const struct cli *cli)
{
    return cli->quiet && !cli->json;
}

/* `columns` is borrowed, and has up to ten headings between commas.  "HEADING:field" also makes the cell a
 * field of the row's JSON.  These marks may precede a heading:
 *   *  The cells name the rows, so -q prints only them.  A table without such a column ignores -q.
 *   >  The column is aligned to the right.
 *   ~  A narrow terminal may show only the ends of long cells.
 *   +  On a narrow terminal, the row may go on in the next line after a long cell.  The first column always
 *      allows that, and a long cell of the last one is wrapped. */
void table_begin(const struct cli *cli, const char *columns);
/* Prints the rows so far, for a list that arrives slowly.  A very long table does that by itself.  Later rows
 * may widen the columns. */
void table_flush(void);
/* Prints and closes the table, if one is open.  Without rows it prints nothing.  cli_end calls this too. */
void table_end(void);

/* These add the row's next cell.  A null or empty text and a negative number are shown as a dash.  JSON gets
 * the exact value, or null for a null text or a negative number. */
void table_text(const char *text);
void table_str(struct str text);
void table_number(int64_t number);
void table_size(int64_t bytes);
void table_age(int64_t ms); /* in whole seconds, unless it is shorter than one */
void table_time(int64_t unix_ms);
/* Appends text to the last cell, but not to its field. */
void table_append(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Returns a stream that does the same.  The caller escapes what it prints there. */
FILE *table_last_cell(void);
/* Returns the row's object, for further fields.  Only -J prints it. */
struct buf *table_json(void);
/* The row must have a cell for each column. */
void table_end_row(void);

#endif
