/* ISO 8601 durations. Thread: any. */
#ifndef PENSTOCK_COMMON_TEXT_ISO_DURATION_H
#define PENSTOCK_COMMON_TEXT_ISO_DURATION_H

#include <stdbool.h>
#include <stdint.h>

/* Parses a duration such as P1DT2H3M4.5S, PT90M or P2W. Returns false if it is invalid. */
bool iso_duration_parse(const char *text, int64_t *ret_ms);

#endif
