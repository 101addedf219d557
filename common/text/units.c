#include "common/text/units.h"

#include "common/text/properties.h"

#include <inttypes.h>
#include <stdio.h>

#define FRACTION_SCALE_MAX 1000 /* three decimals, so that a fraction of any unit fits into 64 bits */

struct unit_row {
    const char *name;
    int64_t factor;
};

static const struct unit_row time_units[] = {{"w", 604800000}, {"d", 86400000}, {"h", 3600000},
                                             {"m", 60000},     {"s", 1000},     {"ms", 1}};
#define TIME_UNIT_COUNT (sizeof time_units / sizeof time_units[0])

static const struct unit_row size_units[] = {{"", 1},
                                             {"B", 1},
                                             {"kB", 1000},
                                             {"MB", 1000000},
                                             {"GB", 1000000000},
                                             {"TB", INT64_C(1000000000000)},
                                             {"PB", INT64_C(1000000000000000)},
                                             {"KiB", INT64_C(1) << 10},
                                             {"MiB", INT64_C(1) << 20},
                                             {"GiB", INT64_C(1) << 30},
                                             {"TiB", INT64_C(1) << 40},
                                             {"PiB", INT64_C(1) << 50},
                                             {"Ki", INT64_C(1) << 10},
                                             {"Mi", INT64_C(1) << 20},
                                             {"Gi", INT64_C(1) << 30},
                                             {"Ti", INT64_C(1) << 40},
                                             {"Pi", INT64_C(1) << 50}};

/* whole + fraction / scale, and the name that follows the number. */
struct quantity {
    int64_t whole, fraction, scale;
    struct str unit;
};

static bool has_digit_at(struct str text, size_t at)
{
    return at < text.length && text.at[at] >= '0' && text.at[at] <= '9';
}

/* Removes a number and its unit from the start of *text. */
static bool take_quantity(struct str *text, struct quantity *ret)
{
    size_t at = 0, unit_at;

    while (has_digit_at(*text, at))
        at++;
    *ret = (struct quantity){.scale = 1};
    if (at == 0 || !str_parse_i64(str_of_bytes(text->at, at), &ret->whole))
        return false;
    if (has_digit_at(*text, at + 1) && text->at[at] == '.') {
        for (at++; has_digit_at(*text, at); at++) {
            if (ret->scale == FRACTION_SCALE_MAX)
                return false;
            ret->fraction = ret->fraction * 10 + (text->at[at] - '0');
            ret->scale *= 10;
        }
    }
    unit_at = at;
    while (at < text->length && !has_digit_at(*text, at))
        at++;
    ret->unit = str_of_bytes(text->at + unit_at, at - unit_at);
    *text = str_of_bytes(text->at + at, text->length - at);
    return true;
}

static bool add_quantity(const struct quantity *quantity, int64_t factor, int64_t *total)
{
    int64_t whole, part = quantity->fraction * factor;

    return part % quantity->scale == 0 && !__builtin_mul_overflow(quantity->whole, factor, &whole) &&
           !__builtin_add_overflow(*total, whole, total) &&
           !__builtin_add_overflow(*total, part / quantity->scale, total);
}

bool units_parse_duration(struct str text, int64_t *ret_ms)
{
    int64_t total = 0;
    size_t unit = 0;

    if (str_equal_text(text, "0"))
        text = STR_LITERAL("0ms");
    do {
        struct quantity quantity;

        if (!take_quantity(&text, &quantity))
            return false;
        while (unit < TIME_UNIT_COUNT && !str_equal_text(quantity.unit, time_units[unit].name))
            unit++;
        if (unit == TIME_UNIT_COUNT || !add_quantity(&quantity, time_units[unit++].factor, &total))
            return false;
    } while (text.length > 0);
    *ret_ms = total;
    return true;
}

bool units_parse_size(struct str text, int64_t *ret_bytes)
{
    struct quantity quantity;
    int64_t total = 0;

    if (!take_quantity(&text, &quantity) || text.length > 0)
        return false;
    for (size_t i = 0; i < sizeof size_units / sizeof size_units[0]; i++) {
        if (str_is_word(quantity.unit, size_units[i].name) &&
            add_quantity(&quantity, size_units[i].factor, &total)) {
            *ret_bytes = total;
            return true;
        }
    }
    return false;
}

const char *units_format_duration(int64_t ms, char text[UNITS_TEXT_BYTES])
{
    size_t length = 0;

    strcpy(text, "0");
    for (size_t i = 1; i < TIME_UNIT_COUNT; i++) { /* people say 7d, not 1w */
        if (ms >= time_units[i].factor)
            length += (size_t)snprintf(text + length, UNITS_TEXT_BYTES - length, "%" PRId64 "%s",
                                       ms / time_units[i].factor, time_units[i].name);
        ms %= time_units[i].factor;
    }
    return text;
}

const char *units_format_size(int64_t bytes, char text[UNITS_TEXT_BYTES])
{
    static const char *const names[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};
    double value = (double)bytes;
    size_t unit = 0;

    for (; value >= 999.95; unit++)
        value /= 1000;
    snprintf(text, UNITS_TEXT_BYTES, "%.*f %s", unit > 0, value, names[unit]);
    return text;
}

enum setting_unit units_of_setting(const char *key)
{
    static const struct {
        const char *ending;
        enum setting_unit unit;
    } endings[] = {{".ms", UNIT_MS},
                   {".seconds", UNIT_SECONDS},
                   {".minutes", UNIT_MINUTES},
                   {".hours", UNIT_HOURS},
                   {".bytes", UNIT_BYTES},
                   {".bytes.per.second", UNIT_BYTES},
                   {"_byte_rate", UNIT_BYTES},
                   {".throttled.rate", UNIT_BYTES},
                   {"buffer.size", UNIT_BYTES},
                   {"buffer.memory", UNIT_BYTES},
                   {"batch.size", UNIT_BYTES},
                   {"max.request.size", UNIT_BYTES}};
    size_t length = strlen(key);

    /* The disk limit keeps its unit, which may be a percent sign. */
    if (strcmp(key, "penstock.log.dir.retention.bytes") == 0)
        return UNIT_NONE;
    for (size_t i = 0; i < sizeof endings / sizeof endings[0]; i++) {
        size_t ending = strlen(endings[i].ending);

        if (length >= ending && strcmp(key + length - ending, endings[i].ending) == 0)
            return endings[i].unit;
    }
    return UNIT_NONE;
}

/* A share group's back-off is a list, in which plain numbers and durations may be mixed. */
static const char *convert_duration_list(struct str list, char text[UNITS_TEXT_BYTES])
{
    size_t length = 0;
    struct str item;
    int64_t ms;

    while (str_next_item(&list, &item)) {
        if (!str_parse_i64(item, &ms) && !units_parse_duration(item, &ms))
            return NULL;
        length += (size_t)snprintf(text + length, UNITS_TEXT_BYTES - length, "%s%" PRId64,
                                   length > 0 ? "," : "", ms);
        if (length >= UNITS_TEXT_BYTES)
            return NULL;
    }
    return text;
}

const char *units_convert_setting(const char *key, const char *value, char text[UNITS_TEXT_BYTES])
{
    static const int64_t divisors[] = {[UNIT_MS] = 1,
                                       [UNIT_SECONDS] = 1000,
                                       [UNIT_MINUTES] = 60000,
                                       [UNIT_HOURS] = 3600000,
                                       [UNIT_BYTES] = 1};
    enum setting_unit unit = units_of_setting(key);
    struct str bare = properties_trim(str_of(value));
    int64_t number = 0;

    /* The broker or the library checks words and plain numbers, such as -1 and 1.0E7. */
    if (unit == UNIT_NONE || !has_digit_at(bare, 0) || value[strspn(value, "0123456789+-.,eE \t")] == '\0')
        return value;
    if (strcmp(key, "penstock.share.retry.backoff.ms") == 0)
        return convert_duration_list(bare, text);
    if (!(unit == UNIT_BYTES ? units_parse_size : units_parse_duration)(bare, &number) ||
        number % divisors[unit] != 0)
        return NULL;
    snprintf(text, UNITS_TEXT_BYTES, "%" PRId64, number / divisors[unit]);
    return text;
}

const char *units_convert_or_keep(const char *key, const char *value, char text[UNITS_TEXT_BYTES])
{
    const char *converted = units_convert_setting(key, value, text);

    return converted != NULL ? converted : value;
}
