#include "protocol/decode/where_literal.h"

#include "common/json/json_scan.h"
#include "common/os/when.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define TIME_TEXT_BYTES     64
#define TIME_IN_SECONDS_MIN 1000000000 /* 2001 in seconds, and January 1970 in milliseconds */

static struct time_value time_of_ms(int64_t ms)
{
    int64_t fraction_ms = (ms % 1000 + 1000) % 1000;

    return (struct time_value){.seconds = ms / 1000 - (ms % 1000 < 0), .nanoseconds = fraction_ms * 1000000};
}

/* The parsers of JSON values come first, because they keep nanoseconds and the years before 1970. */
static bool read_instant(struct str text, struct time_value *ret)
{
    char copy[TIME_TEXT_BYTES];
    int64_t number;

    if (json_value_timestamp(text, ret))
        return true;
    if (json_value_date(text, &number)) {
        *ret = (struct time_value){.seconds = number * 86400};
        return true;
    }
    if (text.length >= sizeof copy || memchr(text.at, '\0', text.length) != NULL)
        return false;
    snprintf(copy, sizeof copy, "%.*s", STR_FORMAT(text));
    if (!when_parse(copy, &number))
        return false;
    *ret = time_of_ms(number);
    return true;
}

static bool begins_with_date(struct str text)
{
    return text.length >= 10 && isdigit((unsigned char)text.at[0]) && text.at[4] == '-' && text.at[7] == '-';
}

static bool spells_number(struct str text)
{
    int order;

    return json_numbers_compare(text, text, &order);
}

void where_literal_read_time(struct where_literal *literal)
{
    literal->is_time = literal->kind != LITERAL_WORD && read_instant(literal->text, &literal->time);
}

const char *where_literal_flaw(const struct where_literal *literal, enum field_source source)
{
    int64_t number;

    if (source == FIELD_OF_PARTITION || source == FIELD_OF_OFFSET)
        return spells_number(literal->text) ? NULL : "expected a number";
    if (source != FIELD_OF_TIMESTAMP || literal->is_time ||
        (str_parse_i64(literal->text, &number) ? number < TIME_IN_SECONDS_MIN : spells_number(literal->text)))
        return NULL;
    return "expected a time in quotes, such as '2024-05-01T13:00+02:00' or '-1h', or milliseconds since 1970";
}

/* A record's own text is a time only with a date, and not if it says "now". Two numbers stay numbers. */
static bool read_field_time(const struct where_literal *literal, enum field_source source, struct str text,
                            struct time_value *ret)
{
    int64_t ms;

    if (begins_with_date(text))
        return read_instant(text, ret);
    if (spells_number(literal->text) || !str_parse_i64(text, &ms) ||
        (source != FIELD_OF_TIMESTAMP && !when_is_plausible(ms)))
        return false;
    *ret = time_of_ms(ms);
    return true;
}

/* Text that is a number equals that number, because keys and headers have no types. */
unsigned where_literal_compare(const struct where_literal *literal, enum field_source source, struct str text,
                               char kind)
{
    bool is_text = kind == 0 || kind == '"', is_number = kind == '-' || isdigit((unsigned char)kind);
    struct time_value time;
    int order;

    if (literal->kind == LITERAL_WORD)
        return str_equal(text, literal->text) && (!is_text || (kind == 0 && text.at[0] != 'n')) ? IS_EQUAL
                                                                                                : IS_UNLIKE;
    if (literal->is_time && read_field_time(literal, source, text, &time))
        order = time.seconds != literal->time.seconds ? (time.seconds < literal->time.seconds ? -1 : 1)
                                                      : (int)(time.nanoseconds - literal->time.nanoseconds);
    else if (literal->kind == LITERAL_TEXT && is_text)
        order = str_compare(text, literal->text);
    else if (!(is_text || is_number) || !json_numbers_compare(text, literal->text, &order))
        return IS_UNLIKE;
    return order < 0 ? IS_LESS : order > 0 ? IS_GREATER : IS_EQUAL;
}
