#include "broker/core/coordinator/coordinator.h"

static size_t utf8_length_from_first_byte(uint32_t first)
{
    if (first < 0xc0)
        return 1;
    if (first < 0xe0)
        return 2;
    return first < 0xf0 ? 3 : 4;
}

/* A name with invalid UTF-8 must keep the partition that holds its stored state, so this cannot be
 * utf8_decode. A stray continuation byte stands for itself. */
static uint32_t next_character(struct str *s)
{
    uint32_t first = (uint8_t)s->at[0];
    size_t length = utf8_length_from_first_byte(first);
    uint32_t character = length == 1 ? first : first & (0x7fu >> length);

    if (length > s->length)
        length = s->length;
    for (size_t i = 1; i < length; i++)
        character = character << 6 | ((uint8_t)s->at[i] & 0x3fu);
    *s = str_of_bytes(s->at + length, s->length - length);
    return character;
}

int32_t java_string_hash(struct str s)
{
    uint32_t hash = 0;

    while (s.length > 0) {
        uint32_t character = next_character(&s);

        if (character >= 0x10000) {
            hash = 31 * hash + (0xd800 + ((character - 0x10000) >> 10 & 0x3ff));
            character = 0xdc00 + (character & 0x3ff);
        }
        hash = 31 * hash + character;
    }
    return (int32_t)hash;
}
