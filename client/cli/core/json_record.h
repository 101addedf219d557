/* A record as `penstock consume -J` prints it, read back. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_JSON_RECORD_H
#define PENSTOCK_CLIENT_CLI_CORE_JSON_RECORD_H

#include "client/include/penstock/penstock.h"

#include <stdbool.h>

struct json_record {
    struct pst_record record; /* topic NULL, partition and timestamp as in PST_RECORD_INIT: not given */
    struct pst_header *headers;
    size_t header_capacity;
    char problem[200]; /* why the last line was rejected; it may quote the line */
};

/* Reads a line, which is changed: the record points into it.  Room for headers is kept from call to call.
 * False: `problem` says why not. */
bool json_record_read(struct json_record *it, char *line, size_t length);
/* Whether the line has only white space. */
bool json_record_is_blank(const char *line, size_t length);
void json_record_free(struct json_record *it);

#endif
