/* The parts of retention that only the log's manager and the tier need; log.h has the others. */
#ifndef PENSTOCK_BROKER_CORE_LOG_RETENTION_H
#define PENSTOCK_BROKER_CORE_LOG_RETENTION_H

#include <stdbool.h>
#include <stdint.h>

struct log;
struct segment;

/* Like log_retain, but reads only about 1 GB of segments without a summary. Sets *has_more if it has stopped
 * there, and never clears it. */
unsigned log_retain_step(struct log *log, bool *has_more);

/* Whether the newest timestamp is in the future although the file was last written more than age_ms ago.
 * Blocks. */
bool segment_claims_future(const struct segment *segment, int64_t newest_ms, int64_t now_ms, int64_t age_ms);

#endif
