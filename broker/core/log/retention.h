/* Detects segments that are retained because their records have timestamps in the future. */
#ifndef PENSTOCK_BROKER_CORE_LOG_RETENTION_H
#define PENSTOCK_BROKER_CORE_LOG_RETENTION_H

#include <stdbool.h>
#include <stdint.h>

struct segment;

/* Whether the newest timestamp is in the future although the file was last written more than age_ms ago.
 * Blocks. */
bool segment_claims_future(const struct segment *segment, int64_t newest_ms, int64_t now_ms, int64_t age_ms);

#endif
