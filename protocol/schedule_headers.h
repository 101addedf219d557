/* The record headers of delayed delivery (broker/relay/README.md). Their values are decimal text. */
#ifndef PENSTOCK_PROTOCOL_SCHEDULE_HEADERS_H
#define PENSTOCK_PROTOCOL_SCHEDULE_HEADERS_H

#include "common/str.h"

#define HEADER_DELIVER_AT       "penstock-deliver-at" /* ms since 1970 */
#define HEADER_DELAY_MS         "penstock-delay-ms"   /* after the record's timestamp */
#define HEADER_CANCEL           "penstock-cancel" /* the offset of a waiting record in the same partition */
#define HEADER_ORIGIN           "penstock-origin" /* "topic/partition/offset"; added by the broker */

#define SCHEDULE_NUMBER_MAX     (INT64_MAX / 2)
/* A batch of one delivered record is at most this much larger than the record's key, value and headers. */
#define SCHEDULE_OVERHEAD_BYTES 512

enum schedule_kind { SCHEDULE_NONE, SCHEDULE_AT, SCHEDULE_DELAY, SCHEDULE_CANCEL };

struct record_schedule {
    enum schedule_kind kind;
    int64_t number; /* 0 to SCHEDULE_NUMBER_MAX */
};

enum schedule_kind schedule_kind_of(struct str header_name);
/* Reads the raw_headers of a struct record. Returns NULL, or a static text that says what is wrong; the kind
 * is then SCHEDULE_NONE. */
const char *schedule_read(struct str raw_headers, struct record_schedule *ret);

#endif
