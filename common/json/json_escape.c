#include "common/json/json_escape.h"

#include <stdio.h>

static size_t length_by_first_byte(unsigned char first)
{
    if (first < 0x80)
        return 1;
    if (first < 0xc2 || first >= 0xf5)
        return 0;
    if (first < 0xe0)
        return 2;
    return first < 0xf0 ? 3 : 4;
}

/* The range of the second byte is enough to rule out overlong forms, surrogates and values above U+10FFFF. */
size_t utf8_length(const unsigned char *at, size_t left)
{
    unsigned char low = at[0] == 0xe0 ? 0xa0 : at[0] == 0xf0 ? 0x90 : 0x80;
    unsigned char high = at[0] == 0xed ? 0x9f : at[0] == 0xf4 ? 0x8f : 0xbf;
    size_t length = length_by_first_byte(at[0]);

    if (length == 0 || length > left || (length > 1 && (at[1] < low || at[1] > high)))
        return 0;
    for (size_t i = 2; i < length; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
    }
    return length;
}

size_t utf8_cut_length(struct str text, size_t bytes_max)
{
    size_t length = bytes_max;

    if (text.length <= bytes_max)
        return text.length;
    while (length > 0 && bytes_max - length < 3 && (text.at[length] & 0xc0) == 0x80)
        length--;
    return length;
}

bool utf8_is_printable(const unsigned char *at, size_t length)
{
    if (length <= 1)
        return at[0] >= ' ' && at[0] < 0x7f;
    if (at[0] == 0xc2)
        return at[1] >= 0xa0; /* U+0080 to U+009F are control characters */
    if (at[0] == 0xe2 && at[1] == 0x80)
        return at[2] < 0xa8 || at[2] > 0xae; /* U+2028 to U+202E: line separators, direction overrides */
    if (at[0] == 0xe2 && at[1] == 0x81)
        return at[2] < 0xa6 || at[2] > 0xa9; /* U+2066 to U+2069: direction isolates */
    return true;
}

/* The character has at most three bytes. */
static size_t put_code_point(char *to, const unsigned char *at, size_t length)
{
    static const char digits[] = "0123456789ABCDEF";
    unsigned code = length == 1 ? at[0] : at[0] & (0x7fu >> length);

    for (size_t i = 1; i < length; i++)
        code = code << 6 | (at[i] & 0x3fu);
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
            return put_code_point(to, at, length);
        memcpy(to, at, length);
        return length;
    }
}

/* Returns the length of the ASCII prefix that needs no escaping. */
static size_t plain_length(struct str text)
{
    size_t length = 0;

    while (length < text.length && (unsigned char)text.at[length] >= 0x20 &&
           (unsigned char)text.at[length] < 0x7f && text.at[length] != '"' && text.at[length] != '\\')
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
