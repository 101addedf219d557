#include "common/base64.h"

#include <string.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_encode(const uint8_t *from, size_t count, char to[4])
{
    uint32_t bits =
        (uint32_t)from[0] << 16 | (count > 1 ? (uint32_t)from[1] << 8 : 0) | (count > 2 ? from[2] : 0);

    for (unsigned i = 0; i < 4; i++)
        to[i] = i <= count ? digits[bits >> (18 - 6 * i) & 63] : '=';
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
