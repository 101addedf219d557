/* Appends JSON values for the decoders. A search decodes millions of records a second, so these functions
 * avoid printf. Errors are sticky in the buffer. Thread: any. */
#ifndef PENSTOCK_COMMON_JSON_EMIT_H
#define PENSTOCK_COMMON_JSON_EMIT_H

#include "common/always_inline.h"
#include "common/buf.h"

#define DECODE_BYTES_MAX  (16u << 20) /* of a key or value, and of its JSON */
#define DECODE_DEPTH_MAX  100
#define DECODE_TOO_DEEP   "it is nested more than 100 levels deep"
#define DECODE_TOO_LARGE  "it expands to too much JSON"
#define DECODE_ENDS_EARLY "it ends in the middle of a value"
#define DECODE_LEFT_OVER  "bytes are left over after the value"
#define DECIMAL_BYTES_MAX 128u
#define DECIMAL_SCALE_MAX 1000

/* Returns how many values an input may expand to. Some values take no bytes, such as Avro's null. Those that
 * a filter skips write no JSON either, but more of them than the JSON has bytes could never be shown. */
static inline int64_t decode_values_max(size_t input_bytes)
{
    int64_t values = 4096 + 64 * (int64_t)input_bytes;

    return values < DECODE_BYTES_MAX ? values : DECODE_BYTES_MAX;
}

/* Like buf_reserve. */
static inline char *emit_room(struct buf *to, size_t bytes)
{
    return (char *)(bytes < to->capacity - to->length ? to->at + to->length : buf_reserve(to, bytes + 1));
}

static inline void emit_char(struct buf *to, char c)
{
    char *at = emit_room(to, 1);

    if (at != NULL) {
        *at = c;
        to->length++;
    }
}

/* Appends finished JSON. */
static inline void emit_json(struct buf *to, struct str json)
{
    char *at = emit_room(to, json.length);

    if (at != NULL) {
        memcpy(at, json.at, json.length);
        to->length += json.length;
    }
}

/* Ends an object or an array whose items were each followed by a comma. */
static inline void emit_close(struct buf *to, char bracket)
{
    if (to->length > 0 && to->at[to->length - 1] == ',')
        to->length--;
    emit_char(to, bracket);
}

void emit_bool(struct buf *to, bool value);
void emit_signed(struct buf *to, int64_t value);
void emit_unsigned(struct buf *to, uint64_t value);
/* Both write digits that read back as the same IEEE 754 number, or "NaN", "Infinity" or "-Infinity". */
void emit_double(struct buf *to, uint64_t bits);
void emit_float(struct buf *to, uint32_t bits);
/* Writes a big-endian two's complement integer divided by 10^scale, as an exact number. Writes base64 if it
 * exceeds DECIMAL_BYTES_MAX or DECIMAL_SCALE_MAX. */
void emit_decimal(struct buf *to, struct str unscaled, int64_t scale);

/* The functions below write strings. */
void emit_text(struct buf *to, struct str text); /* invalid UTF-8 becomes U+FFFD */
void emit_base64(struct buf *to, struct str bytes);
void emit_uuid(struct buf *to, const uint8_t bytes[16]);

/* Times are in ISO 8601, with 0, 3, 6 or 9 `decimals` of a second; `ticks` counts the last decimal. A value
 * outside the years 0 to 9999, or outside the day, is written as a number. */
void emit_date(struct buf *to, int64_t days);
void emit_time_of_day(struct buf *to, int64_t ticks, unsigned decimals);
void emit_timestamp(struct buf *to, int64_t ticks, unsigned decimals, bool is_utc);
/* Uses as few decimals as possible. Writes nothing and returns false if the time is out of range. */
bool emit_instant(struct buf *to, int64_t seconds, int64_t nanoseconds);

#endif
