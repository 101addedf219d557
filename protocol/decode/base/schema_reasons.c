/* Collects the reasons why two schemas are incompatible. */
#include "protocol/decode/base/schema.h"

#include <stdarg.h>
#include <stdio.h>

void schema_add_reason(struct schema_reasons *reasons, const char *code, struct str path, const char *format,
                       ...)
{
    struct buf *lines = reasons->lines;
    char sentence[2048];
    va_list arguments;
    size_t from;

    if (++reasons->count > SCHEMA_REASONS_MAX || lines == NULL)
        return;
    va_start(arguments, format);
    vsnprintf(sentence, sizeof sentence, format, arguments);
    va_end(arguments);
    from = lines->length;
    buf_append_text(lines, code);
    if (path.length > 0)
        buf_printf(lines, " at %.*s", STR_FORMAT(path));
    buf_printf(lines, ": %s", sentence);
    for (size_t i = from; i < lines->length; i++) {
        if (lines->at[i] < ' ' || lines->at[i] == 0x7f)
            lines->at[i] = ' ';
    }
    buf_put_u8(lines, '\n');
}
