#include "common/buf.h"

#include "common/bytes.h"
#include "common/varint.h"

#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define BUF_FIRST_BYTES 256

void buf_init(struct buf *buf, size_t length_max)
{
    *buf = (struct buf){.length_max = length_max, .status = PST_OK};
}

static bool count_capacity(const struct buf *buf, size_t from_bytes, size_t to_bytes)
{
    return buf->account == NULL || buf->account->resize(buf->account, from_bytes, to_bytes);
}

void buf_set_account(struct buf *buf, struct buf_account *account)
{
    free(buf->at);
    count_capacity(buf, buf->capacity, 0);
    buf_init(buf, buf->length_max);
    buf->account = account;
}

void buf_free(struct buf *buf)
{
    buf_set_account(buf, buf->account);
}

void buf_reset(struct buf *buf)
{
    buf->length = 0;
    buf->status = PST_OK;
}

void buf_reset_to(struct buf *buf, size_t capacity_max)
{
    if (buf->capacity > capacity_max)
        buf_free(buf);
    buf_reset(buf);
}

static SELDOM uint8_t *grow_buf(struct buf *buf, size_t size_bytes)
{
    size_t capacity;
    uint8_t *at;

    if (size_bytes > buf->length_max - buf->length) {
        buf->status = PST_FULL;
        return NULL;
    }
    capacity = buf->capacity == 0 ? BUF_FIRST_BYTES : buf->capacity * 2;
    if (capacity < buf->length + size_bytes)
        capacity = buf->length + size_bytes;
    if (capacity > buf->length_max)
        capacity = buf->length_max;
    if (!count_capacity(buf, buf->capacity, capacity)) {
        buf->status = PST_FULL;
        return NULL;
    }
    at = realloc(buf->at, capacity);
    if (at == NULL) {
        count_capacity(buf, capacity, buf->capacity);
        buf->status = PST_NOMEM;
        return NULL;
    }
    buf->at = at;
    buf->capacity = capacity;
    return at + buf->length;
}

uint8_t *buf_reserve(struct buf *buf, size_t size_bytes)
{
    if (buf->status != PST_OK)
        return NULL;
    /* A buffer without memory has room for 0 bytes, and C does not allow adding even 0 to a null pointer. */
    return size_bytes <= buf->capacity - buf->length ? (uint8_t *)((uintptr_t)buf->at + buf->length)
                                                     : grow_buf(buf, size_bytes);
}

/* Extends the length by `size_bytes` and returns the new space. Returns NULL on failure and sets the
 * status. */
static inline uint8_t *take_room(struct buf *buf, size_t size_bytes)
{
    uint8_t *to = buf_reserve(buf, size_bytes);

    if (to != NULL)
        buf->length += size_bytes;
    return to;
}

void buf_append(struct buf *buf, const void *bytes, size_t size_bytes)
{
    uint8_t *to = size_bytes == 0 ? NULL : take_room(buf, size_bytes);

    if (to != NULL)
        memcpy(to, bytes, size_bytes);
}

void buf_append_str(struct buf *buf, struct str s)
{
    buf_append(buf, s.at, s.length);
}

void buf_append_text(struct buf *buf, const char *text)
{
    buf_append(buf, text, strlen(text));
}

void buf_append_double(struct buf *buf, double v)
{
    bool plain = v == 0 || (fabs(v) >= 1e-3 && fabs(v) < 1e7);
    char text[40];
    char *exponent;
    int digits = 1;

    do /* find the shortest form that parses back to the same number */
        snprintf(text, sizeof text, plain ? "%.*f" : "%.*e", digits, v);
    while (digits++ < 17 && strtod(text, NULL) != v);
    exponent = strchr(text, 'e');
    if (exponent == NULL)
        buf_append_text(buf, text);
    else
        buf_printf(buf, "%.*sE%d", (int)(exponent - text), text, atoi(exponent + 1));
}

void buf_printf(struct buf *buf, const char *format, ...)
{
    char text[BUF_FIRST_BYTES]; /* most results fit here, and are then formatted only once */
    va_list arguments;
    va_list again;
    uint8_t *to;
    int length;

    va_start(arguments, format);
    va_copy(again, arguments);
    length = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    to = length < 0 ? NULL : buf_reserve(buf, (size_t)length + 1);
    if (to != NULL) {
        if ((size_t)length < sizeof text)
            memcpy(to, text, (size_t)length + 1);
        else
            vsnprintf((char *)to, (size_t)length + 1, format, again);
        buf->length += (size_t)length;
    }
    va_end(again);
}

void buf_put_u8(struct buf *buf, uint8_t v)
{
    uint8_t *to = take_room(buf, sizeof v);

    if (to != NULL)
        *to = v;
}

void buf_put_be16(struct buf *buf, uint16_t v)
{
    uint8_t *to = take_room(buf, sizeof v);

    if (to != NULL)
        store_be16(to, v);
}

void buf_put_be32(struct buf *buf, uint32_t v)
{
    uint8_t *to = take_room(buf, sizeof v);

    if (to != NULL)
        store_be32(to, v);
}

void buf_put_be64(struct buf *buf, uint64_t v)
{
    uint8_t *to = take_room(buf, sizeof v);

    if (to != NULL)
        store_be64(to, v);
}

__attribute__((noinline)) static void put_long_uvarint(struct buf *buf, uint64_t v)
{
    uint8_t raw[VARINT_BYTES_MAX];

    buf_append(buf, raw, uvarint_store(raw, v));
}

void buf_put_uvarint(struct buf *buf, uint64_t v)
{
    if (v < 0x80) /* most lengths and counts */
        buf_put_u8(buf, (uint8_t)v);
    else
        put_long_uvarint(buf, v);
}

void buf_put_varint(struct buf *buf, int64_t v)
{
    buf_put_uvarint(buf, zigzag_encode(v));
}
