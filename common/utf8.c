#include "common/utf8.h"

#include "common/bytes.h"

bool utf8_is_valid(struct str text)
{
    const unsigned char *at = (const unsigned char *)text.at;

    for (size_t i = 0, length; i < text.length; i += length) {
        if (text.length - i >= 8 && (load_be64(at + i) & UINT64_C(0x8080808080808080)) == 0)
            length = 8;
        else
            length = at[i] < 0x80 ? 1 : utf8_length(at + i, text.length - i);
        if (length == 0)
            return false;
    }
    return true;
}

size_t utf8_cut_length(struct str text, size_t bytes_max)
{
    size_t length = bytes_max;

    if (text.length <= bytes_max)
        return text.length;
    while (length > 0 && bytes_max - length < UTF8_BYTES_MAX - 1 && utf8_is_continuation(text.at[length]))
        length--;
    return length;
}

uint32_t utf8_decode(struct str *text)
{
    const unsigned char *at = (const unsigned char *)text->at;
    size_t length = utf8_length(at, text->length), used = length == 0 ? 1 : length;
    uint32_t code = length == 1 ? at[0] : at[0] & (0x7fu >> length);

    for (size_t i = 1; i < length; i++)
        code = code << 6 | (at[i] & 0x3fu);
    *text = str_of_bytes(at + used, text->length - used);
    return length == 0 ? 0xfffd : code;
}

size_t utf8_write(uint32_t code, char *to)
{
    static const unsigned char first_bytes[] = {0, 0xc0, 0xe0, 0xf0};
    size_t more = (size_t)(code >= 0x80) + (code >= 0x800) + (code >= 0x10000);

    for (size_t i = more; i > 0; i--, code >>= 6)
        to[i] = (char)(0x80 | (code & 0x3f));
    to[0] = (char)(first_bytes[more] | code);
    return more + 1;
}

uint32_t utf16_join(uint32_t high, uint32_t low)
{
    if (high < 0xd800 || high >= 0xdc00 || low < 0xdc00 || low >= 0xe000)
        return 0;
    return 0x10000 + ((high & 0x3ff) << 10 | (low & 0x3ff));
}
