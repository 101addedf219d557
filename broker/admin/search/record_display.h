/* How a request wants its records shown: the parameters key_format, value_format and fields.
 *
 * Thread: the request's. */
#ifndef PENSTOCK_BROKER_ADMIN_SEARCH_RECORD_DISPLAY_H
#define PENSTOCK_BROKER_ADMIN_SEARCH_RECORD_DISPLAY_H

#include "broker/admin/search/record_field.h"
#include "broker/http/http_call.h"

#define DISPLAY_FIELDS_MAX 16u

struct record_display {
    struct decoder decoder;
    struct record_field *fields; /* in the call's arena */
    unsigned field_count;
    struct buf scratch; /* for record_field_json */
};

/* Returns false after ending the call with an error. A display needs record_display_free once it has shown a
 * record, and that may happen after the call has ended. */
bool record_display_read(struct http_call *call, struct str topic, struct record_display *ret);
void record_display_free(struct record_display *display);

#endif
