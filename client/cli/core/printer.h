/* How `penstock consume` writes a record: as it is, by a format, or as JSON. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_PRINTER_H
#define PENSTOCK_CLIENT_CLI_CORE_PRINTER_H

#include "client/include/penstock/penstock.h"

#include <stdio.h>

/* Texts may hold \n, \r, \t, \0, \\ and \xNN. */
struct printer {
    FILE *out;
    const char *format;        /* directives as in kcat; NULL: key, delimiter, value */
    const char *key_delimiter; /* NULL: no key */
    const char *delimiter;     /* after each record */
    bool show_null;            /* NULL for a null key or value */
    bool json;                 /* an object a line, with kcat's names */
};

void printer_write(const struct printer *printer, const struct pst_message *message);

#endif
