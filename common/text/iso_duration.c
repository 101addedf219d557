#include "common/text/iso_duration.h"

#include <stddef.h>

#define DAY_MS (24 * 3600 * INT64_C(1000))

static bool skip_letter(const char **at, char c)
{
    if (**at != c)
        return false;
    ++*at;
    return true;
}

bool iso_duration_parse(const char *text, int64_t *ret_ms)
{
    static const struct {
        char letter;
        bool is_clock;
        int64_t ms;
    } units[] = {{'W', false, 7 * DAY_MS},
                 {'D', false, DAY_MS},
                 {'H', true, 3600000},
                 {'M', true, 60000},
                 {'S', true, 1000}};
    const char *at = text;
    bool clock = false, any = false;
    int64_t total = 0;
    size_t unit = 0;

    if (!skip_letter(&at, 'P'))
        return false;
    while (*at != '\0') {
        int64_t number = 0, thousandths = 0, scale = 100;
        bool digits = false;

        if (!clock && skip_letter(&at, 'T')) {
            clock = true;
            any = false;
            continue;
        }
        for (; *at >= '0' && *at <= '9' && number < INT64_C(100000000); ++at, digits = true)
            number = number * 10 + (*at - '0');
        if (digits && skip_letter(&at, '.'))
            for (; *at >= '0' && *at <= '9'; ++at, scale /= 10)
                thousandths += (*at - '0') * scale;
        while (unit < 5 && (units[unit].letter != *at || units[unit].is_clock != clock))
            unit++;
        if (!digits || unit == 5 || (scale != 100 && *at != 'S'))
            return false;
        total += number * units[unit++].ms + thousandths;
        any = true;
        at++;
    }
    *ret_ms = total;
    return any;
}
