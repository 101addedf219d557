/* Parses a record in the format that `penstock consume -J` prints. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_JSON_RECORD_H
#define PENSTOCK_CLIENT_CLI_CORE_JSON_RECORD_H

#include "client/include/penstock/penstock.h"

#include <stdbool.h>

struct json_record {
    struct pst_record record; /* an omitted topic, partition or timestamp is as in PST_RECORD_INIT */
    struct pst_header *headers;
    size_t header_capacity;
    char problem[200]; /* why the last line was rejected; it may quote the line */
};

/* Parses a line in place, so the record points into the line. The header array is reused between calls.
 * Returns false and sets `problem` if the line is invalid. */
bool json_record_read(struct json_record *it, char *line, size_t length);
/* Returns whether the line has only white space. */
bool json_record_is_blank(const char *line, size_t length);
void json_record_free(struct json_record *it);

#endif
