/* Prints a message as JSON. */
#include "protocol/message.h"

#include "common/json/emit.h"
#include "common/json/json_escape.h"
#include "protocol/message_field.h"

#include <math.h>
#include <stdio.h>

static void json_struct(struct buf *out, const struct message_schema *schema, int16_t version,
                        const void *message);

static void json_float(struct buf *out, double value)
{
    char text[32];

    snprintf(text, sizeof text, "%.17g", value);
    buf_append_text(out, text);
    if (isfinite(value) && strpbrk(text, ".e") == NULL)
        buf_append_text(out, ".0");
}

static void json_value(struct buf *out, const struct message_field *field, int16_t version, const void *at)
{
    char uuid_text[UUID_TEXT_LENGTH + 1];

    switch (field->type) {
    case MESSAGE_BOOL:
        buf_append_text(out, *(const bool *)at ? "true" : "false");
        return;
    case MESSAGE_INT8:
        buf_printf(out, "%d", *(const int8_t *)at);
        return;
    case MESSAGE_INT16:
        buf_printf(out, "%d", *(const int16_t *)at);
        return;
    case MESSAGE_UINT16:
        buf_printf(out, "%u", *(const uint16_t *)at);
        return;
    case MESSAGE_INT32:
        buf_printf(out, "%d", *(const int32_t *)at);
        return;
    case MESSAGE_UINT32:
        buf_printf(out, "%u", *(const uint32_t *)at);
        return;
    case MESSAGE_INT64:
        buf_printf(out, "%lld", (long long)*(const int64_t *)at);
        return;
    case MESSAGE_FLOAT64:
        json_float(out, *(const double *)at);
        return;
    case MESSAGE_UUID:
        uuid_format(at, uuid_text);
        buf_printf(out, "\"%s\"", uuid_text);
        return;
    case MESSAGE_STRING:
    case MESSAGE_BYTES:
        if (((const struct str *)at)->at == NULL)
            buf_append_text(out, "null");
        else if (field->type == MESSAGE_STRING)
            json_append_text(out, *(const struct str *)at);
        else
            emit_base64(out, *(const struct str *)at);
        return;
    case MESSAGE_RECORDS: /* callers print the batches separately */
        buf_append_text(out, ((const struct wire_records *)at)->at == NULL ? "null" : "\"\"");
        return;
    case MESSAGE_STRUCT:
        json_struct(out, field->of, version, at);
        return;
    }
}

static void json_field(struct buf *out, const struct message_field *field, int16_t version,
                       const void *message)
{
    const void *at = field_member(field, message);

    if (field->array) {
        int32_t count = *field_count_member(field, message);
        const uint8_t *elements = *(void *const *)at;

        if (count < 0) {
            buf_append_text(out, "null");
            return;
        }
        buf_put_u8(out, '[');
        for (int32_t i = 0; i < count; i++) {
            if (i > 0)
                buf_put_u8(out, ',');
            json_value(out, field, version, elements + (size_t)i * element_bytes(field));
        }
        buf_put_u8(out, ']');
    } else if (is_pointer_struct(field)) {
        if (*(void *const *)at == NULL)
            buf_append_text(out, "null");
        else
            json_struct(out, field->of, version, *(void *const *)at);
    } else {
        json_value(out, field, version, at);
    }
}

static void json_struct(struct buf *out, const struct message_schema *schema, int16_t version,
                        const void *message)
{
    bool first = true;

    buf_put_u8(out, '{');
    for (unsigned i = 0; i < schema->field_count; i++) {
        const struct message_field *field = &schema->fields[i];

        if (!has_version(&field->versions, version) || (field->tag >= 0 && is_default(field, message)))
            continue;
        buf_printf(out, "%s\"%s\":", first ? "" : ",", field->name);
        first = false;
        json_field(out, field, version, message);
    }
    buf_put_u8(out, '}');
}

void message_format_json(const struct message_schema *schema, int16_t version, const void *message,
                         struct buf *out)
{
    json_struct(out, schema, version, message);
}
