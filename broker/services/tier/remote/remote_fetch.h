/* Reads the remote part of a log through the chunk cache. Threads: any; never blocks.
 *
 * Both functions return PST_AGAIN while a listing or a download is under way, and PST_IO for every failure,
 * also for a missing or damaged object. So no caller takes the records for deleted, or the local log for
 * damaged. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_REMOTE_REMOTE_FETCH_H
#define PENSTOCK_BROKER_SERVICES_TIER_REMOTE_REMOTE_FETCH_H

#include "broker/core/log/log_fetch.h"
#include "broker/services/tier/remote/chunk_cache.h"

/* Reads as log_fetch does, from one chunk, and reads ahead. The results in `fetch` must be empty. Returns
 * PST_EOF if the range has no further batch; the local log then continues at fetch->offset. */
MUST_CHECK enum pst_status remote_fetch(const struct remote_range *range, struct log_fetch *fetch);
/* Raises *offset to the range's first batch that reaches oldest_ms, or to its end. */
MUST_CHECK enum pst_status remote_skip_expired(const struct remote_range *range, int64_t oldest_ms,
                                               int64_t *offset);

#endif
