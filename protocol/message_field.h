/* The properties of a field in a schema's table, and the place of its value in a message. Only the codec uses
 * this header. */
#ifndef PENSTOCK_PROTOCOL_MESSAGE_FIELD_H
#define PENSTOCK_PROTOCOL_MESSAGE_FIELD_H

#include "common/always_inline.h"
#include "protocol/message.h"
#include "protocol/message_schema.h"

#define NULL_COUNT (-1)

static inline bool has_version(const struct message_versions *versions, int16_t version)
{
    return version >= versions->low && version <= versions->high;
}

static inline bool is_nullable(const struct message_field *field)
{
    return field->null_versions.low <= field->null_versions.high;
}

static inline bool is_pointer_struct(const struct message_field *field)
{
    return field->type == MESSAGE_STRUCT && !field->array && is_nullable(field);
}

/* Returns true for a nullable tagged struct whose absence means a struct of defaults rather than null.
 * Tagged structs encode null as 0, while other structs use -1. */
static inline bool is_struct_when_absent(const struct message_field *field)
{
    return field->tag >= 0 && is_pointer_struct(field) && !field->default_null;
}

static inline bool uses_compact(const struct message_field *field, bool flexible)
{
    return flexible && !field->inflexible;
}

static inline void *field_member(const struct message_field *field, const void *message)
{
    return (uint8_t *)(uintptr_t)message + field->offset;
}

static inline int32_t *field_count_member(const struct message_field *field, const void *message)
{
    return (int32_t *)(void *)((uint8_t *)(uintptr_t)message + field->count_offset);
}

static inline size_t element_bytes(const struct message_field *field)
{
    static const uint8_t sizes[] = {
        [MESSAGE_BOOL] = sizeof(bool),
        [MESSAGE_INT8] = 1,
        [MESSAGE_INT16] = 2,
        [MESSAGE_UINT16] = 2,
        [MESSAGE_INT32] = 4,
        [MESSAGE_UINT32] = 4,
        [MESSAGE_INT64] = 8,
        [MESSAGE_FLOAT64] = 8,
        [MESSAGE_UUID] = 16,
        [MESSAGE_STRING] = sizeof(struct str),
        [MESSAGE_BYTES] = sizeof(struct str),
        [MESSAGE_RECORDS] = sizeof(struct wire_records),
        [MESSAGE_STRUCT] = 0,
    };

    return field->type == MESSAGE_STRUCT ? field->of->size_bytes : sizes[field->type];
}

static inline size_t element_wire_bytes_min(const struct message_field *field)
{
    static const uint8_t sizes[] = {1, 1, 2, 2, 4, 4, 8, 8, 16, 1, 1, 1, 0};

    return field->type == MESSAGE_STRUCT ? field->of->wire_bytes_min : sizes[field->type];
}

bool is_default_by_table(const struct message_schema *schema, const void *message);

static ALWAYS_INLINE bool is_default_struct(const struct message_schema *schema, const void *message)
{
    return schema->is_default != NULL ? schema->is_default(message) : is_default_by_table(schema, message);
}

static ALWAYS_INLINE bool is_default(const struct message_field *field, const void *message)
{
    const void *at = field_member(field, message);
    const struct str *text = at;

    if (field->array)
        return *field_count_member(field, message) == (field->default_null ? NULL_COUNT : 0);
    switch (field->type) {
    case MESSAGE_BOOL:
        return *(const bool *)at == (field->default_value != 0);
    case MESSAGE_INT8:
        return *(const int8_t *)at == field->default_value;
    case MESSAGE_INT16:
        return *(const int16_t *)at == field->default_value;
    case MESSAGE_UINT16:
        return *(const uint16_t *)at == field->default_value;
    case MESSAGE_INT32:
        return *(const int32_t *)at == field->default_value;
    case MESSAGE_UINT32:
        return *(const uint32_t *)at == field->default_value;
    case MESSAGE_INT64:
        return *(const int64_t *)at == field->default_value;
    case MESSAGE_FLOAT64: {
        double expected = (double)field->default_value;

        return memcmp(at, &expected, sizeof expected) == 0;
    }
    case MESSAGE_UUID:
        return uuid_is_zero(at);
    case MESSAGE_STRING:
    case MESSAGE_BYTES:
        return field->default_null ? text->at == NULL : text->at != NULL && text->length == 0;
    case MESSAGE_RECORDS:
        return ((const struct wire_records *)at)->at == NULL &&
               ((const struct wire_records *)at)->external == NULL;
    case MESSAGE_STRUCT:
        if (!is_pointer_struct(field))
            return is_default_struct(field->of, at);
        at = *(void *const *)at;
        return is_struct_when_absent(field) ? at != NULL && is_default_struct(field->of, at) : at == NULL;
    }
    return false;
}

#endif
