#include "common/text/json_escape.h"

#include <stdio.h>

/* The range of the second byte is enough to rule out overlong forms, surrogates and values above U+10FFFF. */
size_t utf8_length(const unsigned char *at, size_t left)
{
    unsigned char low = at[0] == 0xe0 ? 0xa0 : at[0] == 0xf0 ? 0x90 : 0x80;
    unsigned char high = at[0] == 0xed ? 0x9f : at[0] == 0xf4 ? 0x8f : 0xbf;
    size_t length = at[0] < 0x80                    ? 1
                    : at[0] >= 0xc2 && at[0] < 0xe0 ? 2
                    : at[0] >= 0xe0 && at[0] < 0xf0 ? 3
                    : at[0] >= 0xf0 && at[0] < 0xf5 ? 4
                                                    : 0;

    if (length == 0 || length > left || (length > 1 && (at[1] < low || at[1] > high)))
        return 0;
    for (size_t i = 2; i < length; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
    }
    return length;
}

static size_t put_escape(char *to, const char *text)
{
    size_t length = strlen(text);

    memcpy(to, text, length);
    return length;
}

size_t json_character(struct str text, char to[JSON_CHARACTER_BYTES_MAX], size_t *ret_used)
{
    static const char digits[] = "0123456789ABCDEF";
    unsigned char c = (unsigned char)text.at[0];
    size_t length = utf8_length((const unsigned char *)text.at, text.length);

    *ret_used = length == 0 ? 1 : length;
    if (length == 0)
        return put_escape(to, "\\ufffd");
    switch (c) {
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
        if (c >= 0x20) {
            memcpy(to, text.at, length);
            return length;
        }
        put_escape(to, "\\u00");
        to[4] = digits[c >> 4];
        to[5] = digits[c & 15];
        return 6;
    }
}

/* Returns the length of the ASCII prefix that needs no escaping. */
static size_t plain_length(struct str text)
{
    size_t length = 0;

    while (length < text.length && (unsigned char)text.at[length] >= 0x20 &&
           (unsigned char)text.at[length] < 0x80 && text.at[length] != '"' && text.at[length] != '\\')
        length++;
    return length;
}

void json_append_text(struct buf *out, struct str text)
{
    char character[JSON_CHARACTER_BYTES_MAX];
    size_t used;

    buf_put_u8(out, '"');
    for (size_t at = 0; at < text.length; at += used) {
        struct str rest = str_of_bytes(text.at + at, text.length - at);

        used = plain_length(rest);
        if (used > 0)
            buf_append(out, rest.at, used);
        else
            buf_append(out, character, json_character(rest, character, &used));
    }
    buf_put_u8(out, '"');
}
