/* How a request wants its records shown: the parameters key_format, value_format and fields.
 *
 * Thread: the request's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_DISPLAY_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_RECORD_DISPLAY_H

#include "broker/services/http/http_call.h"
#include "common/os/memory_budget.h"
#include "protocol/decode/record_field.h"

#define DISPLAY_FIELDS_MAX 16u

struct record_display {
    struct decoder decoder;
    struct record_field *fields; /* in the call's arena */
    unsigned field_count;
    struct buf scratch; /* for record_field_json */
    struct buf text;    /* for the caller: one record, as the client will get it */
    struct claimed_bufs memory;
};

/* Returns false after ending the call with an error. A display needs record_display_free once it has shown a
 * record, and that may happen after the call has ended. */
bool record_display_read(struct http_call *call, struct str topic, struct record_display *ret);
void record_display_free(struct record_display *display);

/* Between these calls, the display's buffers are a part of the claim that holds the records. A record can
 * grow a hundredfold when it is decoded and escaped. */
void record_display_begin(struct record_display *display, struct memory_claim *claim);
void record_display_end(struct record_display *display);
/* Returns whether all that was written since the last call is complete: PST_OK, PST_BUSY if others hold the
 * memory, PST_FULL if the record is too large for it, or PST_NOMEM. After an error the buffers are empty. */
MUST_CHECK enum pst_status record_display_check(struct record_display *display);

#endif
