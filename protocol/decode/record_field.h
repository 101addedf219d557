/* Names something in a record, for filters and columns: a path into the key or the value, a header, or a
 * number such as the offset. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_DECODE_RECORD_FIELD_H
#define PENSTOCK_PROTOCOL_DECODE_RECORD_FIELD_H

#include "common/json/json_path.h"
#include "protocol/decode/decoder.h"

enum field_source {
    FIELD_OF_KEY = RECORD_KEY,
    FIELD_OF_VALUE = RECORD_VALUE,
    FIELD_OF_HEADER,
    FIELD_OF_PARTITION,
    FIELD_OF_OFFSET,
    FIELD_OF_TIMESTAMP,
};

struct record_field {
    struct str text; /* as it was written */
    enum field_source source;
    struct json_path path; /* for a header, one step with its name */
};

/* A record whose key and value are decoded when they are first needed. */
struct record_parts {
    struct decoder *decoder; /* ready for the record */
    int32_t partition;
    const struct record *record;
    const struct decode_focus *focus; /* NULL, or one for each part */

    /* private */
    bool is_decoded[2];
    struct decoded decoded[2];
};

const struct decoded *record_part_decoded(struct record_parts *parts, enum record_part part);

/* Takes a field such as value.items[0].sku from the start of `text`, and borrows from it. Returns NULL, or a
 * static error message. */
const char *record_field_take(struct str *text, struct record_field *ret);
/* Returns the only outermost field that the path reads, or a null string if it may read others. */
struct str record_field_outermost(const struct json_path *path);

/* Gets a value as JSON, or as the bytes of a header or of a key or value that was not decoded. Returns true
 * to end the selection. */
typedef bool (*record_field_fn)(void *arg, struct str value, bool is_json);
/* Calls fn with each value of the field. Returns PST_OK if fn ended the selection, PST_NOT_FOUND if it did
 * not, and PST_INVALID if the record cannot be decoded or a path meets something that is not JSON. */
enum pst_status record_field_select(const struct record_field *field, struct record_parts *parts,
                                    record_field_fn fn, void *arg);
/* Returns the field as one line of JSON in `scratch`, or a null string if the record lacks it. A path with
 * wildcards gives an array. The JSON is incomplete if the buffer has an error. */
struct str record_field_json(const struct record_field *field, struct record_parts *parts,
                             struct buf *scratch);

#endif
