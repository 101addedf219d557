/* Decodes one record that is in memory. All readers of batches share these functions. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_RECORD_FIELDS_H
#define PENSTOCK_PROTOCOL_RECORD_FIELDS_H

#include "common/varint.h"
#include "protocol/record_batch.h"

/* Errors are sticky. */
struct record_fields {
    const uint8_t *at;
    const uint8_t *end;
    bool is_malformed;
};

static inline struct record_fields record_fields_of(struct str bytes)
{
    const uint8_t *at = (const uint8_t *)bytes.at;

    return (struct record_fields){.at = at, .end = at + bytes.length, .is_malformed = false};
}

static inline int64_t take_record_number(struct record_fields *fields, size_t bytes_max)
{
    uint64_t value = 0;
    size_t length;

    if (fields->at < fields->end && fields->at[0] < 0x80)
        return zigzag_decode(*fields->at++);
    length = uvarint_load(fields->at, fields->end, bytes_max, &value);
    if (length == 0)
        fields->is_malformed = true;
    fields->at += length;
    return zigzag_decode(value);
}

static inline struct str take_record_bytes(struct record_fields *fields, int64_t length)
{
    const uint8_t *at = fields->at;

    if (length < -1 || length > fields->end - at)
        fields->is_malformed = true;
    if (length < 0 || fields->is_malformed)
        return str_null();
    fields->at += length;
    return str_of_bytes(at, (size_t)length);
}

static inline struct str take_record_field(struct record_fields *fields)
{
    return take_record_bytes(fields, take_record_number(fields, VARINT32_BYTES_MAX));
}

/* Takes what precedes the key, and returns the size of the record including its length. The sums wrap in a
 * malicious batch, and the callers' range checks then reject them. */
static inline size_t take_record_start(struct record_fields *fields, const struct record_batch_info *batch,
                                       struct record *ret)
{
    const uint8_t *from = fields->at;
    int64_t length = take_record_number(fields, VARINT32_BYTES_MAX);
    size_t size = (size_t)(fields->at - from) + (size_t)length;
    int64_t delta;

    take_record_bytes(fields, 1); /* the attributes */
    delta = take_record_number(fields, VARINT_BYTES_MAX);
    if ((batch->attributes & RECORD_BATCH_LOG_APPEND_TIME) != 0)
        ret->timestamp_ms = batch->max_timestamp_ms;
    else
        ret->timestamp_ms = (int64_t)((uint64_t)batch->base_timestamp_ms + (uint64_t)delta);
    delta = (int32_t)take_record_number(fields, VARINT32_BYTES_MAX);
    ret->offset = (int64_t)((uint64_t)batch->base_offset + (uint64_t)delta);
    if (batch->producer_id == NO_PRODUCER_ID || batch->base_sequence < 0)
        ret->sequence = NO_SEQUENCE;
    else
        ret->sequence = (int32_t)((uint32_t)(batch->base_sequence + delta) & INT32_MAX);
    if (length < 0 || size < (size_t)(fields->at - from))
        fields->is_malformed = true;
    return size;
}

/* Takes the rest of a record, which must end at fields->end. */
static inline enum pst_status take_record_rest(struct record_fields *fields, bool lacks_value,
                                               struct record *ret)
{
    int64_t value_length;
    int64_t header_count;

    ret->key = take_record_field(fields);
    value_length = take_record_number(fields, VARINT32_BYTES_MAX);
    ret->value = take_record_bytes(fields, lacks_value ? 0 : value_length);
    header_count = take_record_number(fields, VARINT32_BYTES_MAX);
    if (fields->is_malformed || header_count < 0 || header_count > fields->end - fields->at)
        return PST_CORRUPT;
    ret->header_count = (int32_t)header_count;
    ret->raw_headers = str_of_bytes(fields->at, (size_t)(fields->end - fields->at));
    for (int64_t i = 0; i < header_count; i++) {
        if (str_is_null(take_record_field(fields)))
            return PST_CORRUPT;
        take_record_field(fields);
    }
    return fields->is_malformed || fields->at != fields->end ? PST_CORRUPT : PST_OK;
}

/* Takes the first of several records. */
static inline enum pst_status take_whole_record(struct record_fields *records,
                                                const struct record_batch_info *batch, struct record *ret)
{
    struct record_fields fields = *records;
    size_t size = take_record_start(&fields, batch, ret);

    if (fields.is_malformed || size > (size_t)(fields.end - records->at))
        return PST_CORRUPT;
    fields.end = records->at + size;
    if (take_record_rest(&fields, false, ret) != PST_OK)
        return PST_CORRUPT;
    records->at = fields.end;
    return PST_OK;
}

#endif
