/* Finds the bytes that a JSON string holds as they are, eight at a time. Any thread. */
#ifndef PENSTOCK_COMMON_JSON_JSON_PLAIN_H
#define PENSTOCK_COMMON_JSON_JSON_PLAIN_H

#include "common/str.h"

#include <endian.h>

/* Returns the number of bytes before the first quote, backslash or byte below 0x20. With `is_ascii_only`, a
 * byte from 0x7f up ends them too. */
static inline size_t json_plain_length(struct str text, bool is_ascii_only)
{
    const uint64_t ones = UINT64_C(0x0101010101010101);
    size_t length = 0;

    for (uint64_t word; text.length - length >= sizeof word; length += sizeof word) {
        uint64_t ends;

        memcpy(&word, text.at + length, sizeof word);
        word = le64toh(word);
        /* Each subtraction sets the top bit of a byte that it looks for. Its borrow can only mark later
         * bytes. */
        ends = ((word - ones * ' ') | ((word ^ ones * '"') - ones) | ((word ^ ones * '\\') - ones)) & ~word;
        if (is_ascii_only)
            ends |= word | (word + ones);
        ends &= ones * 0x80;
        if (ends != 0)
            return length + (size_t)__builtin_ctzll(ends) / 8;
    }
    for (; length < text.length; length++) {
        unsigned char byte = (unsigned char)text.at[length];

        if (byte < ' ' || byte == '"' || byte == '\\' || (is_ascii_only && byte >= 0x7f))
            break;
    }
    return length;
}

#endif
