#include "common/base64.h"

#include <string.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

size_t base64_encode(struct str bytes, char *to)
{
    size_t length = 0;

    for (size_t at = 0; at < bytes.length; at += 3) {
        const uint8_t *from = (const uint8_t *)bytes.at + at;
        size_t left = bytes.length - at;
        uint32_t bits =
            (uint32_t)from[0] << 16 | (left > 1 ? (uint32_t)from[1] << 8 : 0) | (left > 2 ? from[2] : 0);

        for (unsigned i = 0; i < 4; i++)
            to[length++] = i <= left ? digits[bits >> (18 - 6 * i) & 63] : '=';
    }
    return length;
}

void base64_append(struct buf *to, struct str bytes)
{
    char *room = (char *)buf_reserve(to, (bytes.length + 2) / 3 * 4);

    if (room != NULL)
        to->length += base64_encode(bytes, room);
}

void base64_append_url(struct buf *to, struct str bytes)
{
    size_t start = to->length;

    base64_append(to, bytes);
    while (to->length > start && to->at[to->length - 1] == '=')
        to->length--;
    for (size_t i = start; i < to->length; i++)
        to->at[i] = to->at[i] == '+' ? '-' : to->at[i] == '/' ? '_' : to->at[i];
}

bool base64_decode(char *text, size_t length, size_t *ret_bytes)
{
    size_t padding = 0;
    size_t bytes = 0;

    if (length % 4 != 0)
        return false;
    while (padding < 2 && padding < length && text[length - 1 - padding] == '=')
        padding++;
    for (size_t at = 0; at < length; at += 4) {
        size_t count = at + 4 < length ? 3 : 3 - padding; /* bytes in this group */
        uint32_t bits = 0;

        for (size_t i = 0; i < 4; i++) {
            const char *digit = i <= count ? memchr(digits, text[at + i], sizeof digits - 1) : digits;

            if (digit == NULL)
                return false;
            bits = bits << 6 | (uint32_t)(digit - digits);
        }
        for (size_t i = 0; i < count; i++)
            text[bytes++] = (char)(bits >> (16 - 8 * i) & 0xff);
    }
    *ret_bytes = bytes;
    return true;
}

bool base64_append_decoded(struct buf *to, struct str text)
{
    size_t start = to->length, length = 0;
    bool is_decoded;

    buf_append_str(to, text);
    is_decoded = to->status == PST_OK &&
                 (text.length == 0 || base64_decode((char *)to->at + start, text.length, &length));
    to->length = start + length;
    return is_decoded;
}
