#include "common/base64.h"

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

size_t base64_encode(struct str bytes, char *to)
{
    size_t length = 0;

    for (size_t at = 0; at < bytes.length; at += 3) {
        const uint8_t *from = (const uint8_t *)bytes.at + at;
        size_t left = bytes.length - at;
        uint32_t bits =
            (uint32_t)from[0] << 16 | (left > 1 ? (uint32_t)from[1] << 8 : 0) | (left > 2 ? from[2] : 0);

        to[length++] = digits[bits >> 18];
        to[length++] = digits[bits >> 12 & 63];
        to[length++] = left > 1 ? digits[bits >> 6 & 63] : '=';
        to[length++] = left > 2 ? digits[bits & 63] : '=';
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

/* Returns -1 for a character that is no digit. */
static int base64_digit_value(char digit)
{
    static const int8_t from_plus[] = {62, -1, -1, -1, 63, 52, 53, 54, 55, 56, 57, 58, 59, 60, 61, -1,
                                       -1, -1, -1, -1, -1, -1, 0,  1,  2,  3,  4,  5,  6,  7,  8,  9,
                                       10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25,
                                       -1, -1, -1, -1, -1, -1, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35,
                                       36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51};
    size_t index = (size_t)(digit - '+');

    return index < sizeof from_plus ? from_plus[index] : -1;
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
            int value = i <= count ? base64_digit_value(text[at + i]) : 0;

            if (value < 0)
                return false;
            bits = bits << 6 | (uint32_t)value;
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
