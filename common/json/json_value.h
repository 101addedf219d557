/* Reads the numbers, bytes and times that emit.h writes. Each function takes a JSON number or the content of
 * a JSON string, and returns false if that has another form. Thread: any. */
#ifndef PENSTOCK_COMMON_JSON_JSON_VALUE_H
#define PENSTOCK_COMMON_JSON_JSON_VALUE_H

#include "common/json/emit.h"

#define JSON_NUMBER_BYTES_MAX 1400u

#define DECIMAL_OWN_SCALE     INT64_MIN

/* Also reads NaN, Infinity and -Infinity. Refuses a finite number that is too large for the type. */
bool json_value_real(struct str text, bool is_float, double *ret);
/* Also reads 5.0 and 5e3. */
bool json_value_integer(struct str text, int64_t *ret);
/* Both append the bytes. */
bool json_value_base64(struct str text, struct buf *to);
bool json_value_uuid(struct str text, struct buf *to);

struct decimal_value {
    uint8_t bytes[DECIMAL_BYTES_MAX]; /* the unscaled value, in big-endian two's complement */
    size_t length;                    /* of the last bytes, which are enough to hold it */
    size_t digits;
    int64_t scale;
};

/* `scale` may be DECIMAL_OWN_SCALE. Refuses a number that would have to be rounded. */
bool json_value_decimal(struct str text, int64_t scale, struct decimal_value *ret);

static inline struct str decimal_unscaled(const struct decimal_value *value)
{
    return str_of_bytes(value->bytes + DECIMAL_BYTES_MAX - value->length, value->length);
}

struct time_value {
    int64_t seconds; /* since 1970 in UTC, or since midnight */
    int64_t nanoseconds;
    bool has_zone; /* Z, or an offset such as +02:00 */
};

bool json_value_date(struct str text, int64_t *ret_days);
bool json_value_time_of_day(struct str text, struct time_value *ret);
bool json_value_timestamp(struct str text, struct time_value *ret);
/* Counts the time in its last of 0 to 9 `decimals`. Returns false if that would round or overflow. */
bool time_value_ticks(const struct time_value *time, unsigned decimals, int64_t *ret);

#endif
