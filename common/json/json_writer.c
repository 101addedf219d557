#include "common/json/json_writer.h"

#include "common/json/emit.h"
#include "common/json/json_escape.h"

#include <inttypes.h>
#include <math.h>

static void begin_value(struct buf *to, const char *name)
{
    char last = to->length == 0 ? '\n' : (char)to->at[to->length - 1];

    if (last != '\n' && last != '{' && last != '[' && last != ':')
        buf_put_u8(to, ',');
    if (name == NULL)
        return;
    buf_put_u8(to, '"');
    buf_append_text(to, name);
    buf_append(to, "\":", 2);
}

void json_open(struct buf *to, const char *name, char bracket)
{
    begin_value(to, name);
    buf_put_u8(to, (uint8_t)bracket);
}

void json_put_name(struct buf *to, struct str name)
{
    begin_value(to, NULL);
    json_append_text(to, name);
    buf_put_u8(to, ':');
}

void json_open_named(struct buf *to, struct str name, char bracket)
{
    json_put_name(to, name);
    buf_put_u8(to, (uint8_t)bracket);
}

void json_close(struct buf *to, char bracket)
{
    buf_put_u8(to, (uint8_t)bracket);
}

void json_put_null(struct buf *to, const char *name)
{
    begin_value(to, name);
    buf_append_text(to, "null");
}

void json_put_text(struct buf *to, const char *name, struct str value)
{
    if (str_is_null(value)) {
        json_put_null(to, name);
        return;
    }
    begin_value(to, name);
    json_append_text(to, value);
}

void json_put_number(struct buf *to, const char *name, int64_t value)
{
    begin_value(to, name);
    emit_signed(to, value);
}

void json_put_known(struct buf *to, const char *name, int64_t value)
{
    if (value == -1)
        json_put_null(to, name);
    else
        json_put_number(to, name, value);
}

void json_put_real(struct buf *to, const char *name, double value)
{
    if (!isfinite(value)) {
        json_put_null(to, name);
        return;
    }
    begin_value(to, name);
    buf_printf(to, "%.9g", value);
}

void json_put_bool(struct buf *to, const char *name, bool value)
{
    begin_value(to, name);
    buf_append_text(to, value ? "true" : "false");
}

void json_put_ids(struct buf *to, const char *name, const int32_t *ids, size_t count)
{
    json_open(to, name, '[');
    for (size_t i = 0; i < count; i++)
        json_put_number(to, NULL, ids[i]);
    json_close(to, ']');
}
