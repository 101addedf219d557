/* Parses the times and durations that users type. */
#ifndef PENSTOCK_COMMON_OS_WHEN_H
#define PENSTOCK_COMMON_OS_WHEN_H

#include <stdbool.h>
#include <stdint.h>

#define WHEN_FORMS                                                                                           \
    "2024-05-01T13:00[:00[.000]][Z|+02:00], -1h30m (ago), now, or milliseconds since 1970 (1714568400000)"

/* Returns false for a time that is evidently not in milliseconds since 1970. */
bool when_is_plausible(int64_t ms);
/* Parses milliseconds since 1970, or YYYY-MM-DD[Thh:mm[:ss[.mmm]]] followed by Z, +hh, +hh:mm or +hhmm.
 * A space may replace the T, and the seconds may have any number of decimals.
 * Without a zone the time is UTC, as in Kafka's tools. Also parses "now", and a sign with a duration, such as
 * -1h, as a time relative to now. Returns false for anything else, including a number that is evidently in
 * another unit. */
bool when_parse(const char *text, int64_t *ret_ms);
/* Parses a duration such as 1h30m, or in ISO 8601, such as P1DT2H3M4.5S, PT90M or P2W. Returns false if it is
 * invalid. */
bool when_parse_duration(const char *text, int64_t *ret_ms);

#define WHEN_TEXT_BYTES 32
/* Returns "2024-05-01T13:00:00Z" in `text`, or `otherwise` for a time that is negative or too large. */
const char *when_format(int64_t ms, const char *otherwise, char text[WHEN_TEXT_BYTES]);

#endif
