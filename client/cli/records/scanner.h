/* Reads records in the format that `penstock produce -f` names.  It does no I/O.  Thread: only the owner.
 *
 * A field ends at the literal text that follows it, unless an earlier %K, %S or %R has given its length. */
#ifndef PENSTOCK_CLIENT_CLI_RECORDS_SCANNER_H
#define PENSTOCK_CLIENT_CLI_RECORDS_SCANNER_H

#include "client/cli/records/format.h"
#include "client/include/penstock/penstock.h"

#define SCANNER_CODES "tpoTksKSRh"

struct scanner {
    struct format format;
    bool by_line;             /* each record is one line, which the caller passes without its line end */
    struct pst_record record; /* a field that the format lacks is as in PST_RECORD_INIT */
    char problem[160];        /* why the last call failed */

    /* private */
    bool is_text; /* a record has several lines, which may end with CR LF */
    struct scanned_field {
        size_t start, length;
    } fields[sizeof SCANNER_CODES];
    size_t piece, at, searched; /* where the scan of an incomplete record continues */
    int64_t lengths[2];         /* of the key and the value; -1: null */
    char topic[256];
    struct pst_header *headers;
    size_t header_capacity;
};

enum scanner_result { SCANNER_DONE, SCANNER_INCOMPLETE, SCANNER_INVALID };

/* Returns false if records cannot be read in this format.  Call scanner_free in either case. */
bool scanner_open(struct scanner *it, const char *source);
void scanner_free(struct scanner *it);
bool scanner_has(const struct scanner *it, char code);
/* Reads the record at the start of `bytes` and decodes it in place, so the record points into them.  After
 * SCANNER_INCOMPLETE, which a line never gets, pass the same bytes and more; they may have moved.  Only
 * scanner_free may follow SCANNER_INVALID. */
enum scanner_result scanner_read(struct scanner *it, char *bytes, size_t length, size_t *ret_used);

#endif
