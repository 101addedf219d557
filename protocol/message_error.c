#include "protocol/message_error.h"

#include "protocol/message_field.h"

#include <string.h>

#define ERROR_FIELD "errorCode"

/* Finds a top-level field. Returns NULL if this version does not have it. */
static const struct message_field *own_field(const struct message_schema *schema, int16_t version,
                                             enum message_type type, const char *name)
{
    for (uint16_t i = 0; i < schema->field_count; i++) {
        const struct message_field *field = &schema->fields[i];

        if (field->type == type && !field->array && strcmp(field->name, name) == 0 &&
            has_version(&field->versions, version))
            return field;
    }
    return NULL;
}

bool message_set_error(const struct message_schema *schema, int16_t version, void *message,
                       enum kafka_error error)
{
    const struct message_field *field = own_field(schema, version, MESSAGE_INT16, ERROR_FIELD);

    if (field != NULL)
        memcpy((char *)message + field->offset, &error, sizeof error);
    return field != NULL;
}

enum kafka_error message_get_error(const struct message_schema *schema, int16_t version, const void *message)
{
    const struct message_field *field = own_field(schema, version, MESSAGE_INT16, "errorCode");
    enum kafka_error error = 0;

    if (field != NULL)
        memcpy(&error, (const char *)message + field->offset, sizeof error);
    return error;
}

enum kafka_error message_first_error(const struct message_schema *schema, int16_t version,
                                     const void *message)
{
    if (own_field(schema, version, MESSAGE_INT16, ERROR_FIELD) != NULL)
        return message_get_error(schema, version, message);
    for (uint16_t i = 0; i < schema->field_count; i++) {
        const struct message_field *field = &schema->fields[i];

        if (field->type == MESSAGE_STRUCT && field->array && *field_count_member(field, message) > 0)
            return message_get_error(field->of, version, *(void **)field_member(field, message));
    }
    return KAFKA_NONE;
}

bool message_set_throttle_time(const struct message_schema *schema, int16_t version, void *message,
                               int32_t throttle_time_ms)
{
    const struct message_field *field = own_field(schema, version, MESSAGE_INT32, "throttleTimeMs");

    if (field != NULL)
        memcpy((char *)message + field->offset, &throttle_time_ms, sizeof throttle_time_ms);
    return field != NULL;
}

/* Returns whether the struct has an error code at any depth. Most of a large response has none and is
 * skipped. */
static bool may_have_errors(const struct message_schema *schema, int16_t version)
{
    for (uint16_t i = 0; i < schema->field_count; i++) {
        const struct message_field *field = &schema->fields[i];

        if (field->type == MESSAGE_STRUCT
                ? may_have_errors(field->of, version)
                : field->type == MESSAGE_INT16 && strcmp(field->name, ERROR_FIELD) == 0)
            return true;
    }
    return false;
}

static void each_error_of_parts(const struct message_field *field, int16_t version, const void *message,
                                void (*found)(void *arg, enum kafka_error error), void *arg)
{
    const uint8_t *at = field_member(field, message);
    int32_t count = field->array ? *field_count_member(field, message) : 1;

    /* Arrays and nullable structs are stored as pointers, as message.h says. */
    if (field->array || is_nullable(field))
        at = *(const void *const *)(const void *)at;
    for (int32_t i = 0; i < count && at != NULL; i++)
        message_each_error(field->of, version, at + (size_t)i * field->of->size_bytes, found, arg);
}

void message_each_error(const struct message_schema *schema, int16_t version, const void *message,
                        void (*found)(void *arg, enum kafka_error error), void *arg)
{
    for (uint16_t i = 0; i < schema->field_count; i++) {
        const struct message_field *field = &schema->fields[i];
        enum kafka_error error;

        if (!has_version(&field->versions, version))
            continue;
        if (field->type == MESSAGE_STRUCT && may_have_errors(field->of, version))
            each_error_of_parts(field, version, message, found, arg);
        if (field->type != MESSAGE_INT16 || field->array || strcmp(field->name, ERROR_FIELD) != 0)
            continue;
        memcpy(&error, (const uint8_t *)message + field->offset, sizeof error);
        if (error != 0)
            found(arg, error);
    }
}
