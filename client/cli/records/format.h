/* Parses the format strings of -f, with which consume prints records and produce reads them.  Any thread. */
#ifndef PENSTOCK_CLIENT_CLI_RECORDS_FORMAT_H
#define PENSTOCK_CLIENT_CLI_RECORDS_FORMAT_H

#include "common/str.h"

enum format_style { FORMAT_PLAIN, FORMAT_HEX, FORMAT_BASE64, FORMAT_ISO, FORMAT_STRFTIME };

struct format_piece {
    char code; /* one of "tpoTksKSRh", or 0 for literal text */
    enum format_style style;
    struct str text; /* the literal bytes, or the NUL-terminated pattern of FORMAT_STRFTIME */
};

struct format {
    struct format_piece *pieces; /* literal pieces are never empty or adjacent */
    size_t count;
    struct str
        unknown; /* in the source: the first unknown code, modifier or escape, which became text; or null */
    char *bytes;
};

/* Returns false if memory runs out.  Call format_free in either case. */
bool format_parse(struct format *format, const char *source);
void format_free(struct format *format);

#endif
