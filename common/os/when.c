#include "common/os/when.h"

#include "common/os/clock.h"
#include "common/text/iso_duration.h"
#include "common/text/units.h"

#include <time.h>

/* March 1973 and the year 9999. A number outside this range is probably seconds, microseconds, nanoseconds
 * or a date without dashes. 0 is accepted as the beginning of time. */
#define NUMBER_MS_MIN INT64_C(100000000000)
#define NUMBER_MS_MAX INT64_C(253402300799999)

/* Reads exactly `digits` digits with a value up to `max`. */
static bool read_digits(const char **at, int digits, int max, int *ret)
{
    int value = 0;

    for (int i = 0; i < digits; i++, ++*at) {
        if (**at < '0' || **at > '9')
            return false;
        value = value * 10 + (**at - '0');
    }
    *ret = value;
    return value <= max;
}

static bool skip(const char **at, char c)
{
    if (**at != c)
        return false;
    ++*at;
    return true;
}

/* Reads Z, +hh, +hh:mm or +hhmm. */
static bool read_zone(const char **at, int64_t *ret_ms)
{
    int sign = **at == '-' ? -1 : 1, hours, minutes = 0;

    *ret_ms = 0;
    if (skip(at, 'Z'))
        return true;
    ++*at;
    if (!read_digits(at, 2, 18, &hours))
        return false;
    if (**at != '\0' && (skip(at, ':'), !read_digits(at, 2, 59, &minutes)))
        return false;
    *ret_ms = sign * (hours * 60 + minutes) * INT64_C(60000);
    return true;
}

/* Reads one or more decimals of a second, and drops those after the third. */
static bool read_decimals(const char **at, int *ret_ms)
{
    const char *start = *at;

    for (int weight = 100; **at >= '0' && **at <= '9'; ++*at, weight /= 10)
        *ret_ms += (**at - '0') * weight;
    return *at > start;
}

/* Reads hh:mm[:ss[.decimals]]. */
static bool read_clock(const char **at, struct tm *tm, int *ret_ms)
{
    if (!read_digits(at, 2, 23, &tm->tm_hour) || !skip(at, ':') || !read_digits(at, 2, 59, &tm->tm_min))
        return false;
    if (skip(at, ':') && !read_digits(at, 2, 60, &tm->tm_sec))
        return false;
    return !skip(at, '.') || read_decimals(at, ret_ms);
}

/* Reads "now", -DURATION or +DURATION.  A time before 1970 becomes 0. */
static bool read_relative_time(const char *text, int64_t *ret_ms)
{
    int64_t ms = 0;

    if (strcmp(text, "now") != 0 && (!units_parse_duration(str_of(text + 1), &ms) || ms > NUMBER_MS_MAX))
        return false;
    ms = clock_wall_ms(&real_clock) + (text[0] == '-' ? -ms : ms);
    *ret_ms = ms < 0 ? 0 : ms;
    return true;
}

bool when_is_plausible(int64_t ms)
{
    return ms == 0 || (ms >= NUMBER_MS_MIN && ms <= NUMBER_MS_MAX);
}

bool when_parse(const char *text, int64_t *ret_ms)
{
    struct tm tm = {0}, checked;
    const char *at = text;
    int64_t zone_ms = 0;
    int ms = 0;
    time_t seconds;

    if (str_parse_i64(str_of(text), ret_ms))
        return when_is_plausible(*ret_ms);
    if (text[0] == '-' || text[0] == '+' || strcmp(text, "now") == 0)
        return read_relative_time(text, ret_ms);
    if (!read_digits(&at, 4, 9999, &tm.tm_year) || !skip(&at, '-') || !read_digits(&at, 2, 12, &tm.tm_mon) ||
        !skip(&at, '-') || !read_digits(&at, 2, 31, &tm.tm_mday))
        return false;
    tm.tm_year -= 1900;
    tm.tm_mon--;
    if ((skip(&at, 'T') || skip(&at, ' ')) && !read_clock(&at, &tm, &ms))
        return false;
    if (*at != '\0' && ((*at != 'Z' && *at != '+' && *at != '-') || !read_zone(&at, &zone_ms) || *at != '\0'))
        return false;
    checked = tm;
    seconds = timegm(&checked);
    if (checked.tm_mday != tm.tm_mday) /* for example February 30 */
        return false;
    *ret_ms = (int64_t)seconds * 1000 + ms - zone_ms;
    return *ret_ms >= 0;
}

bool when_parse_duration(const char *text, int64_t *ret_ms)
{
    return text[0] == 'P' ? iso_duration_parse(text, ret_ms) : units_parse_duration(str_of(text), ret_ms);
}

const char *when_format(int64_t ms, const char *otherwise, char text[WHEN_TEXT_BYTES])
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm parts;

    if (ms < 0 || gmtime_r(&seconds, &parts) == NULL)
        return otherwise;
    return strftime(text, WHEN_TEXT_BYTES, "%Y-%m-%dT%H:%M:%SZ", &parts) > 0 ? text : otherwise;
}
