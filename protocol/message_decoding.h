/* Decodes one field of a message.
 *
 * message.c calls these functions in a loop over a schema's table. For the most frequent messages, msgc
 * unrolls that loop. Each field is then a constant, and the compiler removes the tests of its type. */
#ifndef PENSTOCK_PROTOCOL_MESSAGE_DECODING_H
#define PENSTOCK_PROTOCOL_MESSAGE_DECODING_H

#include "protocol/message_field.h"

struct decoding {
    struct wire_reader reader;
    struct arena *arena;
    enum pst_status status; /* an allocation failure; the reader has its own status */
    int16_t version;
    bool flexible;
};

void decode_by_table(struct decoding *d, const struct message_schema *schema, void *message);
void decode_tagged_fields(struct decoding *d, const struct message_schema *schema, void *message,
                          uint32_t count);
void decode_nullable_struct(struct decoding *d, const struct message_field *field, void *message);
void decode_absent_struct(struct decoding *d, const struct message_field *field, void *message);

static ALWAYS_INLINE void decode_struct(struct decoding *d, const struct message_schema *schema,
                                        void *message)
{
    if (schema->decode != NULL)
        schema->decode(d, message);
    else
        decode_by_table(d, schema, message);
}

static ALWAYS_INLINE void fail_decoding(struct decoding *d, enum pst_status status)
{
    if (d->status == PST_OK)
        d->status = status;
    wire_fail(&d->reader, PST_INVALID);
}

/* Reads the length of a string, bytes, records or array; -1 means null. In non-flexible versions the
 * length is an int32 if `wide`, otherwise an int16. */
static ALWAYS_INLINE int64_t read_length(struct decoding *d, const struct message_field *field, bool wide)
{
    int64_t length;

    if (uses_compact(field, d->flexible))
        length = (int64_t)wire_read_uvarint(&d->reader) - 1;
    else if (wide)
        length = (int32_t)wire_read_u32(&d->reader);
    else
        length = (int16_t)wire_read_u16(&d->reader);
    if (d->reader.status != PST_OK)
        return 0;
    if (length < -1 || (length == -1 && !has_version(&field->null_versions, d->version))) {
        wire_fail(&d->reader, PST_INVALID);
        return 0;
    }
    return length;
}

static ALWAYS_INLINE void read_view(struct decoding *d, const struct message_field *field, struct str *to)
{
    int64_t length = read_length(d, field, field->type == MESSAGE_BYTES);
    const uint8_t *at;

    if (length < 0) {
        *to = str_null();
        return;
    }
    at = wire_read_bytes(&d->reader, (size_t)length);
    *to = at == NULL ? STR_LITERAL("") : str_of_bytes(at, (size_t)length);
}

static ALWAYS_INLINE void decode_records(struct decoding *d, const struct message_field *field,
                                         struct wire_records *to)
{
    int64_t length = read_length(d, field, true);

    *to = (struct wire_records){NULL, 0, NULL};
    if (length < 0)
        return;
    to->at = wire_read_bytes(&d->reader, (size_t)length);
    to->length = to->at == NULL ? 0 : (size_t)length;
}

static ALWAYS_INLINE void decode_field_value(struct decoding *d, const struct message_field *field, void *at)
{
    struct wire_reader *r = &d->reader;
    const uint8_t *raw;

    switch (field->type) {
    case MESSAGE_BOOL:
        *(bool *)at = wire_read_u8(r) != 0;
        return;
    case MESSAGE_INT8:
        *(int8_t *)at = (int8_t)wire_read_u8(r);
        return;
    case MESSAGE_INT16:
    case MESSAGE_UINT16:
        *(uint16_t *)at = wire_read_u16(r);
        return;
    case MESSAGE_INT32:
    case MESSAGE_UINT32:
        *(uint32_t *)at = wire_read_u32(r);
        return;
    case MESSAGE_INT64:
    case MESSAGE_FLOAT64: {
        uint64_t bits = wire_read_u64(r);

        memcpy(at, &bits, sizeof bits);
        return;
    }
    case MESSAGE_UUID:
        raw = wire_read_bytes(r, sizeof(struct uuid));
        if (raw != NULL)
            memcpy(at, raw, sizeof(struct uuid));
        else
            memset(at, 0, sizeof(struct uuid));
        return;
    case MESSAGE_STRING:
    case MESSAGE_BYTES:
        read_view(d, field, at);
        return;
    case MESSAGE_RECORDS:
        decode_records(d, field, at);
        return;
    case MESSAGE_STRUCT:
        decode_struct(d, field->of, at);
        return;
    }
}

static ALWAYS_INLINE void decode_array(struct decoding *d, const struct message_field *field, void *message)
{
    int64_t count = read_length(d, field, true);
    size_t element = element_bytes(field);
    uint8_t *at;

    *(void **)field_member(field, message) = NULL;
    *field_count_member(field, message) = (int32_t)count;
    if (count <= 0)
        return;
    if ((uint64_t)count > wire_left(&d->reader) / element_wire_bytes_min(field)) {
        *field_count_member(field, message) = 0;
        wire_fail(&d->reader, PST_TRUNCATED);
        return;
    }
    at = arena_alloc(d->arena, (size_t)count * element);
    if (at == NULL) {
        *field_count_member(field, message) = 0;
        fail_decoding(d, PST_FULL);
        return;
    }
    *(void **)field_member(field, message) = at;
    for (int64_t i = 0; i < count; i++) {
        decode_field_value(d, field, at + (size_t)i * element);
        if (d->reader.status != PST_OK) {
            *field_count_member(field, message) = 0;
            return;
        }
    }
}

static ALWAYS_INLINE void decode_field(struct decoding *d, const struct message_field *field, void *message)
{
    if (field->array)
        decode_array(d, field, message);
    else if (is_pointer_struct(field))
        decode_nullable_struct(d, field, message);
    else
        decode_field_value(d, field, field_member(field, message));
}

/* Call it for each field of a struct that holds its defaults. */
static ALWAYS_INLINE void decode_if_untagged(struct decoding *d, const struct message_field *field,
                                             void *message)
{
    if (field->tag < 0 && has_version(&field->versions, d->version))
        decode_field(d, field, message);
    else if (is_struct_when_absent(field))
        decode_absent_struct(d, field, message);
}

static ALWAYS_INLINE void decode_tags(struct decoding *d, const struct message_schema *schema, void *message)
{
    uint32_t count = d->flexible ? wire_read_uvarint(&d->reader) : 0;

    if (count > 0)
        decode_tagged_fields(d, schema, message, count);
}

#endif
