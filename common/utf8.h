/* UTF-8: validates, decodes, encodes and cuts text. libpenstock needs these functions, and libunistring would
 * become a dependency of every program that links it. Any thread; nothing allocates. */
#ifndef PENSTOCK_COMMON_UTF8_H
#define PENSTOCK_COMMON_UTF8_H

#include "common/str.h"

#define UTF8_BYTES_MAX       4
#define UTF8_BYTE_ORDER_MARK "\xef\xbb\xbf"

static inline bool utf8_is_continuation(unsigned char byte)
{
    return (byte & 0xc0) == 0x80;
}

/* Returns the length of the character at `at`, or 0 if it is invalid. `left` (> 0) bytes are readable. */
static inline size_t utf8_length(const unsigned char *at, size_t left)
{
    size_t length = at[0] < 0xe0 ? 2 : at[0] < 0xf0 ? 3 : 4;
    /* The range of the second byte rules out overlong forms, surrogates and values above U+10FFFF. */
    unsigned char low = at[0] == 0xe0 ? 0xa0 : at[0] == 0xf0 ? 0x90 : 0x80;
    unsigned char high = at[0] == 0xed ? 0x9f : at[0] == 0xf4 ? 0x8f : 0xbf;

    if (at[0] < 0x80)
        return 1;
    if (at[0] < 0xc2 || at[0] > 0xf4 || length > left || at[1] < low || at[1] > high)
        return 0;
    for (size_t i = 2; i < length; i++)
        if (!utf8_is_continuation(at[i]))
            return 0;
    return length;
}

/* Returns whether a character of `length` bytes, as utf8_length gives them, can be shown on a terminal.
 * Invalid UTF-8, control characters, line separators and changes of direction cannot. */
static inline bool utf8_is_printable(const unsigned char *at, size_t length)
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

/* Takes a byte order mark off the start of a text. Returns NULL, or a static message with the remedy if the
 * mark is UTF-16's. */
static inline const char *utf8_take_mark(struct str *text)
{
    if (str_starts_with(*text, "\xff\xfe") || str_starts_with(*text, "\xfe\xff"))
        return "the text is UTF-16, as PowerShell's > writes it; convert it with iconv -f UTF-16 -t UTF-8";
    str_take_prefix(text, UTF8_BYTE_ORDER_MARK);
    return NULL;
}

bool utf8_is_valid(struct str text);

/* Returns the length of the longest start that has whole characters and at most bytes_max bytes. */
size_t utf8_cut_length(struct str text, size_t bytes_max);

/* Takes the first character off a text that is not empty, and returns its code point. An invalid byte gives
 * U+FFFD. */
uint32_t utf8_decode(struct str *text);

/* Writes a code point up to U+10FFFF, and returns the number of bytes. A surrogate gives invalid UTF-8. */
size_t utf8_write(uint32_t code, char *to);

/* Returns the code point of two UTF-16 units, or 0 if they are not a surrogate pair. */
uint32_t utf16_join(uint32_t high, uint32_t low);

#endif
