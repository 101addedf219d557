/* Writes the results of a search as a file, with whole keys and values. Thread: the search's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_EXPORT_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_EXPORT_H

#include "broker/services/admin/search/record_json.h"

#define EXPORT_RECORDS_MAX 1000000

enum export_format { EXPORT_NONE, EXPORT_JSONL, EXPORT_CSV };

/* An empty name means EXPORT_NONE. */
bool export_format_parse(struct str name, enum export_format *ret);

/* Starts the streamed response. */
void record_export_begin(enum export_format format, struct http_call *call, struct str topic,
                         const struct record_display *display);
/* Appends the line of a record. The view must have a display. */
void record_export_put(enum export_format format, const struct record_view *view, struct buf *to);
/* Appends a last line that says what the file lacks. */
void record_export_incomplete(enum export_format format, struct str text, struct buf *to);

#endif
