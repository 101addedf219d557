/* Encodes one field of a message. These functions are inline for the reason that message_decoding.h gives. */
#ifndef PENSTOCK_PROTOCOL_MESSAGE_ENCODING_H
#define PENSTOCK_PROTOCOL_MESSAGE_ENCODING_H

#include "protocol/message_field.h"

struct encoding {
    struct buf out;
    enum pst_status status;
    int16_t version;
    bool flexible;
    message_external_fn hook;
    void *hook_arg;
};

void encode_by_table(struct encoding *e, const struct message_schema *schema, const void *message);
void encode_tagged_fields(struct encoding *e, const struct message_schema *schema, const void *message);
void encode_nullable_struct(struct encoding *e, const struct message_field *field, const void *message);

static ALWAYS_INLINE void encode_struct(struct encoding *e, const struct message_schema *schema,
                                        const void *message)
{
    if (schema->encode != NULL)
        schema->encode(e, message);
    else
        encode_by_table(e, schema, message);
}

/* Like buf_append for a few bytes, but makes no call while the buffer has room. */
static ALWAYS_INLINE void put_fixed(struct encoding *e, const void *bytes, size_t size_bytes)
{
    size_t length = e->out.length;

    if (length + size_bytes > e->out.capacity && buf_reserve(&e->out, size_bytes) == NULL)
        return;
    memcpy(e->out.at + length, bytes, size_bytes);
    e->out.length = length + size_bytes;
}

static ALWAYS_INLINE void put_integer(struct encoding *e, uint64_t value, size_t size_bytes)
{
    uint64_t big_endian = htobe64(value << (64 - 8 * size_bytes));

    put_fixed(e, &big_endian, size_bytes);
}

static ALWAYS_INLINE void put_varint(struct encoding *e, uint64_t value)
{
    for (; value >= 0x80; value >>= 7)
        put_integer(e, value | 0x80, 1);
    put_integer(e, value, 1);
}

static ALWAYS_INLINE void fail_encoding(struct encoding *e, enum pst_status status)
{
    if (e->status == PST_OK)
        e->status = status;
}

static ALWAYS_INLINE void put_length(struct encoding *e, const struct message_field *field, int64_t length,
                                     bool wide)
{
    if (length < 0 && !has_version(&field->null_versions, e->version)) {
        fail_encoding(e, PST_INVALID);
        return;
    }
    if (length > (wide || uses_compact(field, e->flexible) ? INT32_MAX - 1 : INT16_MAX) ||
        (field->type == MESSAGE_STRING && length > INT16_MAX && !field->array)) {
        fail_encoding(e, PST_INVALID);
        return;
    }
    if (uses_compact(field, e->flexible))
        put_varint(e, (uint64_t)(length + 1));
    else if (wide)
        put_integer(e, (uint32_t)(int32_t)length, 4);
    else
        put_integer(e, (uint16_t)(int16_t)length, 2);
}

static ALWAYS_INLINE void put_view(struct encoding *e, const struct message_field *field,
                                   const struct str *view)
{
    bool wide = field->type == MESSAGE_BYTES;

    if (view->at == NULL) {
        put_length(e, field, -1, wide);
        return;
    }
    put_length(e, field, (int64_t)view->length, wide);
    buf_append(&e->out, view->at, view->length);
}

static ALWAYS_INLINE void put_records(struct encoding *e, const struct message_field *field,
                                      const struct wire_records *records)
{
    if (records->external != NULL) {
        put_length(e, field, (int64_t)records->length, true);
        if (e->hook == NULL)
            fail_encoding(e, PST_INVALID);
        else
            e->hook(e->hook_arg, e->out.length, records);
        return;
    }
    if (records->at == NULL) {
        put_length(e, field, -1, true);
        return;
    }
    put_length(e, field, (int64_t)records->length, true);
    buf_append(&e->out, records->at, records->length);
}

static ALWAYS_INLINE void encode_value(struct encoding *e, const struct message_field *field, const void *at)
{
    switch (field->type) {
    case MESSAGE_BOOL:
        put_integer(e, *(const bool *)at ? 1 : 0, 1);
        return;
    case MESSAGE_INT8:
        put_integer(e, *(const uint8_t *)at, 1);
        return;
    case MESSAGE_INT16:
    case MESSAGE_UINT16:
        put_integer(e, *(const uint16_t *)at, 2);
        return;
    case MESSAGE_INT32:
    case MESSAGE_UINT32:
        put_integer(e, *(const uint32_t *)at, 4);
        return;
    case MESSAGE_INT64:
    case MESSAGE_FLOAT64: {
        uint64_t bits;

        memcpy(&bits, at, sizeof bits);
        put_integer(e, bits, 8);
        return;
    }
    case MESSAGE_UUID:
        put_fixed(e, at, sizeof(struct uuid));
        return;
    case MESSAGE_STRING:
    case MESSAGE_BYTES:
        put_view(e, field, at);
        return;
    case MESSAGE_RECORDS:
        put_records(e, field, at);
        return;
    case MESSAGE_STRUCT:
        encode_struct(e, field->of, at);
        return;
    }
}

static ALWAYS_INLINE void encode_array(struct encoding *e, const struct message_field *field,
                                       const void *message)
{
    int32_t count = *field_count_member(field, message);
    const uint8_t *at = *(void *const *)field_member(field, message);
    size_t element = element_bytes(field);

    put_length(e, field, count, true);
    for (int32_t i = 0; i < count; i++)
        encode_value(e, field, at + (size_t)i * element);
}

static ALWAYS_INLINE void encode_field(struct encoding *e, const struct message_field *field,
                                       const void *message)
{
    if (field->array)
        encode_array(e, field, message);
    else if (is_pointer_struct(field))
        encode_nullable_struct(e, field, message);
    else
        encode_value(e, field, field_member(field, message));
}

/* Returns true if the field is tagged, and encode_tags has to write it. */
static ALWAYS_INLINE bool encode_if_untagged(struct encoding *e, const struct message_field *field,
                                             const void *message)
{
    bool is_in_version = has_version(&field->versions, e->version);

    if (is_in_version && field->tag < 0) {
        encode_field(e, field, message);
        return false;
    }
    if ((!is_in_version && field->ignorable) || is_default(field, message))
        return false;
    if (!is_in_version)
        fail_encoding(e, PST_UNSUPPORTED);
    return is_in_version;
}

static ALWAYS_INLINE void encode_tags(struct encoding *e, const struct message_schema *schema,
                                      const void *message, unsigned count)
{
    if (!e->flexible)
        return;
    put_varint(e, count);
    if (count > 0)
        encode_tagged_fields(e, schema, message);
}

#endif
