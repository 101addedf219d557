/* A key or value in a request to produce: its bytes, or JSON and the schema to encode it with.
 * Thread: the handler's. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_NEW_PART_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_SEARCH_NEW_PART_H

#include "common/json/json_reader.h"
#include "protocol/decode/encoder.h"

struct http_call;

struct new_part {
    struct str bytes;    /* may be null */
    struct str json;     /* null: there is nothing to encode */
    struct str branches; /* of Avro's unions, as JSON; may be null */
    struct schema_choice choice;
    bool is_schema_in_header; /* and not before the bytes */
    struct str header;        /* then the value of that header */
    const char *warning;      /* about an ambiguous value, in the call's arena; may be NULL */
};

/* Reads {"text": ...}, {"base64": ...} or {"json": ...}, if `item` is there. The result borrows from the
 * request. */
void new_part_read(struct json_item item, struct new_part *ret);
/* Sets `bytes` and `warning` from `json`, for the topic in the call's path. With is_schema_in_header it takes
 * the schema from `header`, which it replaces. May wait for the registry. Returns false if it has ended the
 * call with an error. */
MUST_CHECK bool new_part_encode(struct http_call *call, enum record_part which, struct new_part *part);
/* Adds the field "key" or "value" to the response: JSON for the topic's schema, or null without one. It waits
 * and fails like new_part_encode. */
MUST_CHECK bool new_part_put_example(struct http_call *call, enum record_part which);

#endif
