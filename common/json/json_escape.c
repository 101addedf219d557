#include "common/json/json_escape.h"

#include "common/json/json_plain.h"
#include "common/utf8.h"

#include <stdio.h>

/* The character has at most three bytes. */
static size_t put_code_point(char *to, struct str text)
{
    static const char digits[] = "0123456789ABCDEF";
    uint32_t code = utf8_decode(&text);

    to[0] = '\\';
    to[1] = 'u';
    for (int i = 5; i >= 2; i--, code >>= 4)
        to[i] = digits[code & 15];
    return 6;
}

static size_t put_escape(char *to, const char *text)
{
    size_t length = strlen(text);

    memcpy(to, text, length);
    return length;
}

size_t json_character(struct str text, char to[JSON_CHARACTER_BYTES_MAX], size_t *ret_used)
{
    const unsigned char *at = (const unsigned char *)text.at;
    size_t length = utf8_length(at, text.length);

    *ret_used = length == 0 ? 1 : length;
    if (length == 0)
        return put_escape(to, "\\ufffd");
    switch (at[0]) {
    case '"':
        return put_escape(to, "\\\"");
    case '\\':
        return put_escape(to, "\\\\");
    case '\n':
        return put_escape(to, "\\n");
    case '\r':
        return put_escape(to, "\\r");
    case '\t':
        return put_escape(to, "\\t");
    default:
        if (!utf8_is_printable(at, length))
            return put_code_point(to, text);
        memcpy(to, at, length);
        return length;
    }
}

void json_append_text(struct buf *out, struct str text)
{
    char character[JSON_CHARACTER_BYTES_MAX];
    size_t used;

    buf_put_u8(out, '"');
    for (size_t at = 0; at < text.length; at += used) {
        struct str rest = str_of_bytes(text.at + at, text.length - at);

        used = json_plain_length(rest, true);
        if (used > 0)
            buf_append(out, rest.at, used);
        else
            buf_append(out, character, json_character(rest, character, &used));
    }
    buf_put_u8(out, '"');
}
