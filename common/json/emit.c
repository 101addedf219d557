#include "common/json/emit.h"

#include "common/base64.h"
#include "common/json/json_escape.h"

#include <stdio.h>
#include <stdlib.h>

#define DAY_SECONDS   86400
#define FIRST_DAY     INT64_C(-719528) /* 0000-01-01 */
#define LAST_DAY      INT64_C(2932896) /* 9999-12-31 */
#define SCALAR_BYTES  48u              /* room for any number or time */
#define EXACT_BITS    58               /* fractions up to this length fit the arithmetic of emit_fraction */
#define EVERY_BYTE(c) (UINT64_C(0x0101010101010101) * (c))

static const int64_t ticks_per_second[] = {[0] = 1, [3] = 1000, [6] = 1000000, [9] = 1000000000};

/* ---- numbers ---- */

/* Writes exactly `count` digits, and returns their end. */
static inline char *store_digits(char *at, uint64_t value, unsigned count)
{
    static const char pairs[] = "00010203040506070809101112131415161718192021222324252627282930313233"
                                "34353637383940414243444546474849505152535455565758596061626364656667"
                                "6869707172737475767778798081828384858687888990919293949596979899";
    unsigned left = count;

    for (; left >= 2; left -= 2, value /= 100)
        memcpy(at + left - 2, pairs + value % 100 * 2, 2);
    if (left == 1)
        at[0] = (char)('0' + value % 10);
    return at + count;
}

static char *store_unsigned(char *at, uint64_t value)
{
    unsigned count = 1;

    for (uint64_t above = 10; count < 20 && value >= above; above *= 10)
        count++;
    return store_digits(at, value, count);
}

static void emit_up_to(struct buf *to, const char *end)
{
    to->length = (size_t)(end - (const char *)to->at);
}

void emit_bool(struct buf *to, bool value)
{
    emit_json(to, value ? STR_LITERAL("true") : STR_LITERAL("false"));
}

void emit_unsigned(struct buf *to, uint64_t value)
{
    char *at = emit_room(to, SCALAR_BYTES);

    if (at != NULL)
        emit_up_to(to, store_unsigned(at, value));
}

void emit_signed(struct buf *to, int64_t value)
{
    if (value < 0)
        emit_char(to, '-');
    emit_unsigned(to, value < 0 ? -(uint64_t)value : (uint64_t)value);
}

/* Writes significand / 2^shift with the fewest decimals that no other number is closer to. `below` and
 * `above` are half the distances to the neighbouring numbers, in quarters of the last bit. */
static void emit_fraction(struct buf *to, uint64_t significand, unsigned shift, bool is_power_of_two)
{
    uint64_t one = UINT64_C(4) << shift;
    uint64_t rest = significand << 2 & (one - 1);
    uint64_t below = is_power_of_two ? 1 : 2, above = 2;
    char *at = emit_room(to, SCALAR_BYTES);
    bool rounds_down = false, rounds_up = false;

    if (at == NULL)
        return;
    at = store_unsigned(at, significand >> shift);
    *at++ = '.';
    while (!rounds_down && !rounds_up) {
        rest *= 10;
        below *= 10;
        above *= 10;
        *at++ = (char)('0' + (rest >> (shift + 2)));
        rest &= one - 1;
        rounds_down = rest < below;
        rounds_up = rest + above > one;
    }
    if (rounds_up && (!rounds_down || 2 * rest > one))
        at[-1]++;
    emit_up_to(to, at);
}

static SELDOM void emit_by_printf(struct buf *to, double magnitude, bool is_float)
{
    char text[SCALAR_BYTES];
    int digits = is_float ? 6 : 15;

    do
        snprintf(text, sizeof text, "%.*g", digits++, magnitude);
    while (is_float ? strtof(text, NULL) != (float)magnitude : strtod(text, NULL) != magnitude);
    emit_json(to, str_of(text));
}

/* Writes all of an IEEE 754 number and returns true, or writes only its sign if it is very large or small. */
static bool emit_ieee(struct buf *to, uint64_t bits, unsigned fraction_bits, unsigned exponent_bits)
{
    uint64_t fraction = bits & ((UINT64_C(1) << fraction_bits) - 1);
    int exponent_max = (1 << exponent_bits) - 1;
    int exponent = (int)(bits >> fraction_bits) & exponent_max;
    int shift = exponent_max / 2 + (int)fraction_bits - exponent;
    bool is_negative = bits >> (fraction_bits + exponent_bits) != 0;

    if (exponent == exponent_max) {
        emit_json(to, str_of(fraction != 0 ? "\"NaN\"" : is_negative ? "\"-Infinity\"" : "\"Infinity\""));
        return true;
    }
    if (is_negative)
        emit_char(to, '-');
    if (exponent == 0 && fraction == 0)
        emit_json(to, STR_LITERAL("0.0"));
    else if (shift >= 0 && shift <= EXACT_BITS)
        emit_fraction(to, fraction | UINT64_C(1) << fraction_bits, (unsigned)shift, fraction == 0);
    else
        return false;
    return true;
}

void emit_double(struct buf *to, uint64_t bits)
{
    uint64_t magnitude = bits & INT64_MAX;
    double value;

    memcpy(&value, &magnitude, sizeof value);
    if (!emit_ieee(to, bits, 52, 11))
        emit_by_printf(to, value, false);
}

void emit_float(struct buf *to, uint32_t bits)
{
    uint32_t magnitude = bits & INT32_MAX;
    float value;

    memcpy(&value, &magnitude, sizeof value);
    if (!emit_ieee(to, bits, 23, 8))
        emit_by_printf(to, value, true);
}

/* Writes the digits of the magnitude so that they end at `end`, and returns them. */
static struct str digits_of_integer(struct str bytes, bool is_negative, char *end)
{
    uint8_t magnitude[DECIMAL_BYTES_MAX];
    unsigned carry = is_negative;
    char *at = end;
    size_t first = 0;

    for (size_t i = bytes.length; i-- > 0; carry >>= 8) {
        carry += (uint8_t)(is_negative ? ~bytes.at[i] : bytes.at[i]);
        magnitude[i] = (uint8_t)carry;
    }
    do {
        uint64_t rest = 0;

        for (size_t i = first; i < bytes.length; i++) {
            rest = rest << 8 | magnitude[i];
            magnitude[i] = (uint8_t)(rest / 100000000);
            rest %= 100000000;
        }
        at -= 8;
        store_digits(at, rest, 8);
        while (first < bytes.length && magnitude[first] == 0)
            first++;
    } while (first < bytes.length);
    while (at < end - 1 && *at == '0')
        at++;
    return str_of_bytes(at, (size_t)(end - at));
}

void emit_decimal(struct buf *to, struct str unscaled, int64_t scale)
{
    bool is_negative = unscaled.length > 0 && (uint8_t)unscaled.at[0] >= 0x80;
    char text[DECIMAL_BYTES_MAX * 3];
    struct str digits;
    int64_t whole;

    if (unscaled.length > DECIMAL_BYTES_MAX || scale > DECIMAL_SCALE_MAX || scale < -DECIMAL_SCALE_MAX) {
        emit_base64(to, unscaled);
        return;
    }
    digits = digits_of_integer(unscaled, is_negative, text + sizeof text);
    whole = (int64_t)digits.length - (scale > 0 ? scale : 0);
    if (is_negative)
        emit_char(to, '-');
    emit_json(to, whole > 0 ? str_of_bytes(digits.at, (size_t)whole) : STR_LITERAL("0"));
    if (scale < 0) {
        emit_char(to, 'e');
        emit_signed(to, -scale);
    } else if (scale > 0) {
        emit_char(to, '.');
        for (; whole < 0; whole++)
            emit_char(to, '0');
        emit_json(to, str_of_bytes(digits.at + whole, digits.length - (size_t)whole));
    }
}

/* ---- strings ---- */

/* Returns whether any of eight bytes is a quote, a backslash, a control character or not ASCII. */
static inline bool needs_escaping(uint64_t word)
{
    return ((word | (word - EVERY_BYTE(' ')) | ((word ^ EVERY_BYTE('"')) - EVERY_BYTE(1)) |
             ((word ^ EVERY_BYTE('\\')) - EVERY_BYTE(1))) &
            EVERY_BYTE(0x80)) != 0;
}

void emit_text(struct buf *to, struct str text)
{
    char *at = emit_room(to, text.length + 2 + sizeof(uint64_t));
    uint64_t word = EVERY_BYTE('a');

    if (at == NULL)
        return;
    at[0] = '"';
    memcpy(at + 1, text.at, text.length);
    memcpy(at + 1 + text.length, &word, sizeof word); /* pads the last word */
    for (size_t done = 0; done < text.length; done += sizeof word) {
        memcpy(&word, at + 1 + done, sizeof word);
        if (needs_escaping(word)) {
            json_append_text(to, text);
            return;
        }
    }
    at[1 + text.length] = '"';
    to->length += text.length + 2;
}

void emit_base64(struct buf *to, struct str bytes)
{
    buf_put_u8(to, '"');
    base64_append(to, bytes);
    buf_put_u8(to, '"');
}

void emit_uuid(struct buf *to, const uint8_t bytes[16])
{
    char *at = emit_room(to, SCALAR_BYTES);

    if (at == NULL)
        return;
    *at++ = '"';
    for (unsigned i = 0; i < 16; i++) {
        if (i == 4 || i == 6 || i == 8 || i == 10)
            *at++ = '-';
        *at++ = "0123456789abcdef"[bytes[i] >> 4];
        *at++ = "0123456789abcdef"[bytes[i] & 15];
    }
    *at++ = '"';
    emit_up_to(to, at);
}

/* ---- times ---- */

/* Rounds down, so that *ret_rest is never negative. */
static inline int64_t divide_down(int64_t value, int64_t by, int64_t *ret_rest)
{
    int64_t rest = value % by;

    *ret_rest = rest < 0 ? rest + by : rest;
    return value / by - (rest < 0);
}

/* Counts in cycles of 400 years, and in years that begin in March, so that a leap day ends its year. */
static char *store_date(char *at, int64_t days)
{
    uint32_t since = (uint32_t)(days - FIRST_DAY + 146097 - 60); /* days since 1 March of the year -400 */
    uint32_t in_cycle = since % 146097;
    uint32_t year = (in_cycle - in_cycle / 1460 + in_cycle / 36524 - in_cycle / 146096) / 365;
    uint32_t in_year = in_cycle - (365 * year + year / 4 - year / 100);
    uint32_t month = (5 * in_year + 2) / 153;

    at = store_digits(at, since / 146097 * 400 + year + (month >= 10) - 400, 4);
    *at++ = '-';
    at = store_digits(at, month < 10 ? month + 3 : month - 9, 2);
    *at++ = '-';
    return store_digits(at, in_year - (153 * month + 2) / 5 + 1, 2);
}

static char *store_time_of_day(char *at, uint32_t seconds, uint64_t ticks, unsigned decimals)
{
    at = store_digits(at, seconds / 3600, 2);
    *at++ = ':';
    at = store_digits(at, seconds / 60 % 60, 2);
    *at++ = ':';
    at = store_digits(at, seconds % 60, 2);
    if (decimals > 0)
        *at++ = '.';
    return store_digits(at, ticks, decimals);
}

void emit_date(struct buf *to, int64_t days)
{
    char *at = emit_room(to, SCALAR_BYTES);

    if (at == NULL || days < FIRST_DAY || days > LAST_DAY) {
        emit_signed(to, days);
        return;
    }
    *at++ = '"';
    at = store_date(at, days);
    *at++ = '"';
    emit_up_to(to, at);
}

void emit_time_of_day(struct buf *to, int64_t ticks, unsigned decimals)
{
    char *at = emit_room(to, SCALAR_BYTES);
    int64_t rest, seconds = divide_down(ticks, ticks_per_second[decimals], &rest);

    if (at == NULL || seconds < 0 || seconds >= DAY_SECONDS) {
        emit_signed(to, ticks);
        return;
    }
    *at++ = '"';
    at = store_time_of_day(at, (uint32_t)seconds, (uint64_t)rest, decimals);
    *at++ = '"';
    emit_up_to(to, at);
}

static bool emit_date_and_time(struct buf *to, int64_t seconds, int64_t ticks, unsigned decimals, bool is_utc)
{
    char *at = emit_room(to, SCALAR_BYTES);
    int64_t in_day, days = divide_down(seconds, DAY_SECONDS, &in_day);

    if (at == NULL || days < FIRST_DAY || days > LAST_DAY)
        return false;
    *at++ = '"';
    at = store_date(at, days);
    *at++ = 'T';
    at = store_time_of_day(at, (uint32_t)in_day, (uint64_t)ticks, decimals);
    if (is_utc)
        *at++ = 'Z';
    *at++ = '"';
    emit_up_to(to, at);
    return true;
}

void emit_timestamp(struct buf *to, int64_t ticks, unsigned decimals, bool is_utc)
{
    int64_t rest, seconds = divide_down(ticks, ticks_per_second[decimals], &rest);

    if (!emit_date_and_time(to, seconds, rest, decimals, is_utc))
        emit_signed(to, ticks);
}

bool emit_instant(struct buf *to, int64_t seconds, int64_t nanoseconds)
{
    unsigned decimals = 9;

    if (nanoseconds < 0 || nanoseconds >= ticks_per_second[9])
        return false;
    for (; decimals > 0 && nanoseconds % 1000 == 0; decimals -= 3)
        nanoseconds /= 1000;
    return emit_date_and_time(to, seconds, nanoseconds, decimals, true);
}
