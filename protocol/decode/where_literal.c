#include "protocol/decode/where_literal.h"

#include "common/json/json_scan.h"
#include "common/os/when.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define TIME_TEXT_BYTES 64
#define OTHER_UNIT_MIN                                                                                       \
    "10000000"       /* a date without dashes, or seconds; three hours after 1970 in milliseconds */
#define YEAR_END   4 /* in 2024-05-01T13:00 */
#define MINUTE_END 16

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

/* A year, a month or an hour is no instant, but its text is in order with the times that begin with it. */
static bool is_start_of_time(struct str text)
{
    static const char form[] = "0000-00-00T00";

    for (size_t i = 0; i < text.length && i < sizeof form - 1; i++)
        if (form[i] != (isdigit((unsigned char)text.at[i]) ? '0' : text.at[i]))
            return false;
    return text.length == 4 || text.length == 7 || text.length == 13;
}

/* True for 2024-5-1 and 2024-02-30, and false for an invoice's number such as 2024-000123. */
static bool resembles_time(struct str text)
{
    size_t digits = 0;

    if (text.length <= YEAR_END + 1 || text.at[YEAR_END] != '-')
        return false;
    for (size_t i = 0; i < text.length; i++) {
        digits = isdigit((unsigned char)text.at[i]) ? digits + 1 : 0;
        if ((digits == 0 && (i < YEAR_END || memchr("-:.+ TZ", text.at[i], 7) == NULL)) ||
            (digits > 2 && i > YEAR_END && i <= MINUTE_END))
            return false;
    }
    return true;
}

/* A relative time needs its unit here, because '+47' begins a telephone number. */
void where_literal_read_time(struct where_literal *literal)
{
    struct str text = literal->text;

    literal->is_time =
        literal->kind != LITERAL_WORD && read_instant(text, &literal->time) &&
        ((text.at[0] != '+' && text.at[0] != '-') || isalpha((unsigned char)text.at[text.length - 1]));
    literal->orders_times = ((literal->outcomes & IS_LESS) != 0) != ((literal->outcomes & IS_GREATER) != 0);
}

const char *where_literal_flaw(const struct where_literal *literal, enum field_source source)
{
    int order;

    if (source == FIELD_OF_PARTITION || source == FIELD_OF_OFFSET)
        return spells_number(literal->text) ? NULL : "expected a number";
    if (literal->is_time)
        return NULL;
    if (source != FIELD_OF_TIMESTAMP)
        return literal->orders_times && resembles_time(literal->text) && !is_start_of_time(literal->text)
                   ? "expected a date or time, such as '2024-05-01' or '2024-05-01T13:00'; to select "
                     "by text, use matches"
                   : NULL;
    if (json_numbers_compare(literal->text, STR_LITERAL(OTHER_UNIT_MIN), &order) && order < 0)
        return NULL;
    return "expected a time in quotes, such as '2024-05-01T13:00+02:00' or '-1h', or milliseconds since 1970";
}

/* Programs also write 13:00:00 UTC, 13:00:00 +0200, 13:00:00 +0200 CEST and 13:00+02:00[Europe/Oslo]. */
static bool read_instant_with_zone(struct str text, struct time_value *ret)
{
    char copy[TIME_TEXT_BYTES];
    char *zone, *end;

    if (text.length <= MINUTE_END || text.length >= sizeof copy || memchr(text.at, '\0', text.length) != NULL)
        return false;
    snprintf(copy, sizeof copy, "%.*s", STR_FORMAT(text));
    zone = copy + MINUTE_END + strspn(copy + MINUTE_END, "0123456789:.");
    if (strcmp(zone, " UTC") == 0)
        return read_instant(str_of_bytes(copy, (size_t)(zone - copy)), ret);
    if (*zone == ' ')
        memmove(zone, zone + 1, strlen(zone));
    end = zone + strcspn(zone, " [");
    return end > zone && read_instant(str_of_bytes(copy, (size_t)(end - copy)), ret);
}

static bool read_written_time(struct str text, struct time_value *ret)
{
    return begins_with_date(text) && (read_instant(text, ret) || read_instant_with_zone(text, ret));
}

/* A record's own text is a time only with a date, and not if it says "now". Two numbers stay numbers. */
static bool read_field_time(const struct where_literal *literal, enum field_source source, struct str text,
                            struct time_value *ret)
{
    int64_t ms;

    if (read_written_time(text, ret))
        return true;
    if (spells_number(literal->text) || !str_parse_i64(text, &ms) ||
        (source != FIELD_OF_TIMESTAMP && !when_is_plausible(ms)))
        return false;
    *ret = time_of_ms(ms);
    return true;
}

/* The order of the bytes of a time and of another text says nothing. A plain date may still select the texts
 * that begin with one, such as 2024-05-01/order-7. */
static bool is_time_beside_text(const struct where_literal *literal, struct str text)
{
    if (!literal->is_time)
        return literal->orders_times && !is_start_of_time(literal->text) &&
               read_written_time(text, &(struct time_value){0});
    return literal->orders_times && !spells_number(literal->text) &&
           !(literal->text.length == 10 && begins_with_date(literal->text) && begins_with_date(text));
}

int where_times_compare(const struct time_value *a, const struct time_value *b)
{
    return a->seconds != b->seconds ? (a->seconds < b->seconds ? -1 : 1)
                                    : (int)(a->nanoseconds - b->nanoseconds);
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
        order = where_times_compare(&time, &literal->time);
    else if (literal->kind == LITERAL_TEXT && is_text && is_time_beside_text(literal, text))
        return IS_UNLIKE;
    else if (literal->kind == LITERAL_TEXT && is_text)
        order = str_compare(text, literal->text);
    else if (!(is_text || is_number) || !json_numbers_compare(text, literal->text, &order))
        return IS_UNLIKE;
    return order < 0 ? IS_LESS : order > 0 ? IS_GREATER : IS_EQUAL;
}
