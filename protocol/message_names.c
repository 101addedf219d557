#include "protocol/message_names.h"

#include "protocol/message_schema.h"

/* The values of a field: the elements of an array, one value, or none if the field is null. */
struct field_values {
    char *at;
    int32_t count;
};

static struct field_values values_of_field(const struct message_field *field, const void *message)
{
    char *member = (char *)(uintptr_t)message + field->offset;
    bool is_pointer = field->type == MESSAGE_STRUCT && field->null_versions.low <= field->null_versions.high;
    struct field_values values = {member, 1};

    if (field->array || is_pointer)
        memcpy(&values.at, member, sizeof values.at);
    if (field->array)
        memcpy(&values.count, (const char *)message + field->count_offset, sizeof values.count);
    if (values.at == NULL)
        values.count = 0;
    return values;
}

static bool are_own_names_accepted(const struct message_schema *schema, const void *message,
                                   const struct name_test *test)
{
    for (const struct message_field *field = schema->fields; field < schema->fields + schema->field_count;
         field++) {
        bool is_sent = test->version >= field->versions.low && test->version <= field->versions.high;
        struct field_values names;

        if (field->type != MESSAGE_STRING || strcmp(field->name, test->field) != 0)
            continue;
        names = values_of_field(field, message);
        for (int32_t i = 0; i < names.count; i++) {
            struct str name;

            memcpy(&name, names.at + (size_t)i * sizeof name, sizeof name);
            if ((is_sent || name.length > 0) && !test->accepts(test->arg, name))
                return false;
        }
    }
    return true;
}

bool message_names_accepted(const struct message_schema *schema, const void *message,
                            const struct name_test *test)
{
    if (!are_own_names_accepted(schema, message, test))
        return false;
    for (const struct message_field *field = schema->fields; field < schema->fields + schema->field_count;
         field++) {
        struct field_values structs;

        if (field->type != MESSAGE_STRUCT)
            continue;
        structs = values_of_field(field, message);
        for (int32_t i = 0; i < structs.count; i++) {
            if (!message_names_accepted(field->of, structs.at + (size_t)i * field->of->size_bytes, test))
                return false;
        }
    }
    return true;
}

static void filter_field_structs(const struct message_field *field, void *message,
                                 const struct name_test *test)
{
    struct field_values structs = values_of_field(field, message);
    size_t size = field->of->size_bytes;
    int32_t kept = 0;

    for (int32_t i = 0; i < structs.count; i++) {
        char *element = structs.at + (size_t)i * size;

        if (field->array && !are_own_names_accepted(field->of, element, test))
            continue;
        message_names_filter(field->of, element, test);
        memmove(structs.at + (size_t)kept++ * size, element, size);
    }
    if (kept < structs.count)
        memcpy((char *)message + field->count_offset, &kept, sizeof kept);
}

void message_names_filter(const struct message_schema *schema, void *message, const struct name_test *test)
{
    for (uint16_t i = 0; i < schema->field_count; i++) {
        if (schema->fields[i].type == MESSAGE_STRUCT)
            filter_field_structs(&schema->fields[i], message, test);
    }
}
