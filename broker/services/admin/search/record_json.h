/* Writes records as JSON: printable UTF-8 as text and other data as base64, with long values truncated. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_JSON_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_JSON_H

#include "broker/services/admin/search/record_display.h"
#include "broker/services/admin/search/record_scan.h"

struct record_view {
    int32_t partition;
    const struct record_batch_info *batch;
    const struct record *record;
    enum batch_state state;
    size_t bytes_max;               /* the limit for each key, value and header */
    bool hidden;                    /* penstock.http.records=false: write sizes instead of contents */
    struct record_display *display; /* its decoder is ready for the record; NULL: decode nothing */
};

/* Writes the fields of the record's JSON object, without the braces. */
void record_json_put(const struct record_view *view, struct buf *to);
/* Opens the record's object in `to` and writes its fields. The work counts as a part of `claim`. Fails like
 * record_display_check, and has then written nothing. */
MUST_CHECK enum pst_status record_json_open(const struct record_view *view, struct memory_claim *claim,
                                            struct buf *to);

#endif
