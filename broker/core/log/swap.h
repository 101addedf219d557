/* Replaces source segments with the segment compacted from them. A crash at any moment leaves either the
 * sources or the result.
 *
 * The steps are Kafka's, so either broker can finish a swap that the other began. Each is a rename in the
 * partition's directory: "….cleaned" (being written) becomes "….swap" (complete, and the commit point),
 * the old files become "….deleted", and "….swap" loses its suffix. */
#ifndef PENSTOCK_BROKER_CORE_LOG_SWAP_H
#define PENSTOCK_BROKER_CORE_LOG_SWAP_H

#include "common/status.h"

#include <stddef.h>

struct log;
struct segment;

/* Swaps in `cleaned`, which must be complete and synced. The log takes ownership of it, and removes it if
 * the swap does not begin. Runs on a worker. Errors:
 * - PST_AGAIN: the sources are no longer in the log, or its count of truncations has changed, so that
 *   `cleaned` may lack records whose successors are gone, or its settings no longer allow compaction
 * - PST_NOSPACE, PST_NOMEM: nothing has changed
 * - PST_DENIED: a file of the sources cannot be renamed, and nothing has changed; `text` names it
 * - PST_OFFLINE: the swap failed midway; the log is offline, and the next start finishes the swap */
MUST_CHECK enum pst_status log_swap_in(struct log *log, struct segment **sources, unsigned count,
                                       struct segment *cleaned, unsigned truncations, char *text,
                                       size_t text_bytes);

/* Finishes an interrupted swap: removes "….deleted" and "….cleaned" files and renames "….swap" files. Call
 * it before the log has segments. A "….deleted" file that stays goes to the trash. */
MUST_CHECK enum pst_status swap_recover(struct log *log);

#endif
