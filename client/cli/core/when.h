/* Points in time as people write them. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_WHEN_H
#define PENSTOCK_CLIENT_CLI_CORE_WHEN_H

#include <stdbool.h>
#include <stdint.h>

#define WHEN_FORMS "2024-05-01T13:00[:00[.000]][Z|+02:00] or milliseconds since 1970 (1714568400000)"

/* Milliseconds since 1970, or YYYY-MM-DD[Thh:mm[:ss[.mmm]]] with Z, +hh, +hh:mm or +hhmm after it; without a
 * zone it is UTC, as in Kafka's tools.  False: neither, or a number that must be in another unit. */
bool when_parse(const char *text, int64_t *ret_ms);
/* ISO 8601: P1DT2H3M4.5S, PT90M, P2W.  False: it is not. */
bool when_parse_duration(const char *text, int64_t *ret_ms);

#endif
