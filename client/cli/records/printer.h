/* Prints a record for `penstock consume`: unchanged, by a format string, or as JSON.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_RECORDS_PRINTER_H
#define PENSTOCK_CLIENT_CLI_RECORDS_PRINTER_H

#include "client/cli/core/cli.h"
#include "client/cli/records/format.h"
#include "common/buf.h"

struct deserializers;

/* The format and the delimiters may contain the escapes of escape.h. */
struct printer {
    const char *format;                  /* directives as in kcat; NULL: key, delimiter, value */
    const char *key_delimiter;           /* NULL: no key */
    const char *delimiter;               /* after each record; NULL: a newline */
    bool show_null;                      /* print NULL for a null key or value */
    bool json;                           /* one object per line, with kcat's field names */
    struct deserializers *deserializers; /* open; NULL: print the bytes */
    bool escapes; /* a terminal gets the output, so it must not get the control characters of a record */
    /* prints each record in place of the formats above; may be NULL */
    void (*write)(const struct printer *printer, const struct pst_message *message, struct buf *out);

    /* private */
    struct format parsed;
    struct str after_key, after_value;
};

/* Call once the command line is read.  Warns of flags and format codes that have no effect.  Returns false
 * after printing an error. */
bool printer_open(struct printer *printer, const struct cli *cli);
/* Also accepts a printer that was not opened. */
void printer_close(struct printer *printer);
/* Returns whether the output has the decoded key (`code` is 'k') or the decoded value ('s'). */
bool printer_decodes(const struct printer *printer, char code);
/* Appends the record to `out`, whose status reports a lack of memory. */
void printer_write(const struct printer *printer, const struct pst_message *message, struct buf *out);

#endif
