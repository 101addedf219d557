#include "common/json/json_value.h"

#include "common/base64.h"
#include "common/bytes.h"
#include "common/hex.h"
#include "common/json/json_scan.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>
#include <time.h>

#define DECIMAL_DIGITS_MAX 307u /* fit into DECIMAL_BYTES_MAX */

static bool is_json_number(struct str text)
{
    return (json_kind(text) == '-' || isdigit((unsigned char)json_kind(text))) &&
           text.length < JSON_NUMBER_BYTES_MAX && json_checked(text).length == text.length;
}

bool json_value_real(struct str text, bool is_float, double *ret)
{
    bool is_word =
        str_equal_text(text, "NaN") || str_equal_text(text, "Infinity") || str_equal_text(text, "-Infinity");
    char copy[JSON_NUMBER_BYTES_MAX];

    if (!is_word && !is_json_number(text))
        return false;
    memcpy(copy, text.at, text.length);
    copy[text.length] = '\0';
    *ret = is_float ? strtof(copy, NULL) : strtod(copy, NULL);
    return is_word || isfinite(*ret);
}

bool json_value_integer(struct str text, int64_t *ret)
{
    struct decimal_value value;

    if (str_parse_i64(text, ret))
        return true;
    if (!json_value_decimal(text, 0, &value) || value.length > sizeof *ret)
        return false;
    *ret = (int64_t)load_be64(value.bytes + DECIMAL_BYTES_MAX - sizeof *ret);
    return true;
}

bool json_value_base64(struct str text, struct buf *to)
{
    return base64_append_decoded(to, text) || to->status != PST_OK; /* the buffer keeps its own error */
}

bool json_value_uuid(struct str text, struct buf *to)
{
    if (text.length != 36)
        return false;
    for (size_t i = 0; i < text.length; i += 2) {
        int high, low;

        if ((i == 8 || i == 13 || i == 18 || i == 23) && text.at[i++] != '-')
            return false;
        high = hex_digit_value(text.at[i]);
        low = hex_digit_value(text.at[i + 1]);
        if (high < 0 || low < 0)
            return false;
        buf_put_u8(to, (uint8_t)(high << 4 | low));
    }
    return true;
}

/* ---- decimals ---- */

/* Copies the digits without leading zeros, and sets the value's count of digits and its scale. */
static bool split_decimal(struct str text, char digits[JSON_NUMBER_BYTES_MAX], struct decimal_value *value)
{
    bool is_fraction = false;
    int64_t exponent = 0;
    size_t i = 0;

    for (; i < text.length && text.at[i] != 'e' && text.at[i] != 'E'; i++) {
        value->scale += is_fraction;
        is_fraction |= text.at[i] == '.';
        if (text.at[i] > '0' || (text.at[i] == '0' && value->digits > 0))
            digits[value->digits++] = text.at[i];
    }
    if (i < text.length && !str_parse_i64(str_of_bytes(text.at + i + 1, text.length - i - 1), &exponent))
        return false;
    if (exponent < -DECIMAL_SCALE_MAX || exponent > DECIMAL_SCALE_MAX)
        return false;
    value->scale -= exponent;
    return true;
}

static bool rescale_decimal(char digits[JSON_NUMBER_BYTES_MAX], struct decimal_value *value, int64_t scale)
{
    if (value->digits == 0)
        value->scale = scale;
    for (; value->scale > scale && digits[value->digits - 1] == '0'; value->scale--)
        value->digits--;
    for (; value->scale < scale && value->digits < DECIMAL_DIGITS_MAX; value->scale++)
        digits[value->digits++] = '0';
    return value->scale == scale;
}

/* Multiplies by ten and adds a digit, which is negative in a negative number. */
static void push_decimal_digit(struct decimal_value *value, int digit)
{
    int carry = digit;

    for (size_t i = DECIMAL_BYTES_MAX; i-- > DECIMAL_BYTES_MAX - value->length;) {
        carry += value->bytes[i] * 10;
        value->bytes[i] = (uint8_t)carry;
        carry = (carry - value->bytes[i]) / 256;
    }
}

bool json_value_decimal(struct str text, int64_t scale, struct decimal_value *ret)
{
    char digits[JSON_NUMBER_BYTES_MAX];
    const uint8_t *first;
    uint8_t sign;

    *ret = (struct decimal_value){0};
    if (!is_json_number(text) || !split_decimal(text, digits, ret))
        return false;
    if (scale != DECIMAL_OWN_SCALE && !rescale_decimal(digits, ret, scale))
        return false;
    if (ret->digits > DECIMAL_DIGITS_MAX || ret->scale > DECIMAL_SCALE_MAX)
        return false;
    ret->length = ret->digits / 2 < DECIMAL_BYTES_MAX ? ret->digits / 2 + 1 : DECIMAL_BYTES_MAX;
    for (size_t i = 0; i < ret->digits; i++)
        push_decimal_digit(ret, text.at[0] == '-' ? '0' - digits[i] : digits[i] - '0');
    first = ret->bytes + DECIMAL_BYTES_MAX - ret->length;
    sign = *first >= 0x80 ? 0xff : 0;
    memset(ret->bytes, sign, DECIMAL_BYTES_MAX - ret->length);
    for (; ret->length > 1 && first[0] == sign && (first[1] & 0x80) == (sign & 0x80); first++)
        ret->length--;
    return true;
}

/* ---- times ---- */

/* Takes the separator `before` and exactly `count` digits. */
static bool take_time_field(struct str *text, const char *before, size_t count, int max, int *ret)
{
    if (!str_take_prefix(text, before) || text->length < count)
        return false;
    *ret = 0;
    for (size_t i = 0; i < count; i++) {
        if (!isdigit((unsigned char)text->at[i]))
            return false;
        *ret = *ret * 10 + text->at[i] - '0';
    }
    *text = str_of_bytes(text->at + count, text->length - count);
    return *ret <= max;
}

static bool take_iso_date(struct str *text, int64_t *ret_days)
{
    int year, month, day;
    struct tm date;

    if (!take_time_field(text, "", 4, 9999, &year) || !take_time_field(text, "-", 2, 12, &month) ||
        !take_time_field(text, "-", 2, 31, &day))
        return false;
    date = (struct tm){.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = day};
    *ret_days = timegm(&date) / 86400;
    return date.tm_mon == month - 1;
}

static bool take_iso_time(struct str *text, struct time_value *ret)
{
    int hour, minute, second, digit, unit = 1000000000;

    if (!take_time_field(text, "", 2, 23, &hour) || !take_time_field(text, ":", 2, 59, &minute) ||
        !take_time_field(text, ":", 2, 59, &second))
        return false;
    *ret = (struct time_value){.seconds = hour * 3600 + minute * 60 + second};
    if (!str_take_prefix(text, "."))
        return true;
    while (unit > 1 && take_time_field(text, "", 1, 9, &digit)) {
        unit /= 10;
        ret->nanoseconds += digit * unit;
    }
    return unit < 1000000000;
}

bool json_value_date(struct str text, int64_t *ret_days)
{
    return take_iso_date(&text, ret_days) && text.length == 0;
}

bool json_value_time_of_day(struct str text, struct time_value *ret)
{
    return take_iso_time(&text, ret) && text.length == 0;
}

bool json_value_timestamp(struct str text, struct time_value *ret)
{
    int hours, minutes;
    bool is_west;
    int64_t days;

    if (!take_iso_date(&text, &days) || !(str_take_prefix(&text, "T") || str_take_prefix(&text, " ")) ||
        !take_iso_time(&text, ret))
        return false;
    ret->seconds += days * 86400;
    ret->has_zone = text.length > 0;
    if (!ret->has_zone || str_equal_text(text, "Z"))
        return true;
    is_west = text.at[0] == '-';
    if (!take_time_field(&text, is_west ? "-" : "+", 2, 23, &hours) ||
        !take_time_field(&text, ":", 2, 59, &minutes))
        return false;
    ret->seconds += (is_west ? 60 : -60) * (hours * 60 + minutes);
    return text.length == 0;
}

bool time_value_ticks(const struct time_value *time, unsigned decimals, int64_t *ret)
{
    int64_t per_second = 1, tick_ns = 1000000000;
    int64_t borrowed = time->seconds < 0; /* so that the earliest time does not overflow on the way */

    for (unsigned i = 0; i < decimals; i++) {
        per_second *= 10;
        tick_ns /= 10;
    }
    return time->nanoseconds % tick_ns == 0 &&
           !__builtin_mul_overflow(time->seconds + borrowed, per_second, ret) &&
           !__builtin_add_overflow(*ret, time->nanoseconds / tick_ns - borrowed * per_second, ret);
}
