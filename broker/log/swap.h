/* Putting a compacted segment in the place of those it was made from, so that a crash at any moment leaves
 * either them or it.
 *
 * The steps, each a rename in the partition's directory, are Kafka's, and either of the two brokers finishes
 * what the other has begun: "….cleaned" (still being written) becomes "….swap" (complete: it counts from here
 * on), the old files become "….deleted", "….swap" loses its ending. */
#ifndef PENSTOCK_BROKER_LOG_SWAP_H
#define PENSTOCK_BROKER_LOG_SWAP_H

#include "common/os/file_ops.h"
#include "common/status.h"

#include <stdbool.h>

struct log;
struct segment;

/* `cleaned` is complete and synced; it is the log's afterwards, or removed.  PST_AGAIN: the sources are not
 * the log's any more; PST_NOSPACE, PST_NOMEM: nothing has changed; PST_OFFLINE: it failed half way, the log
 * is offline and the next start finishes it.  Thread: a worker. */
MUST_CHECK enum pst_status log_swap_in(struct log *log, struct segment **sources, unsigned count,
                                       struct segment *cleaned);

/* Finishes what was interrupted: removes "….deleted" and "….cleaned", puts "….swap" in place.  To be called
 * before the log is opened. */
MUST_CHECK enum pst_status swap_recover(const struct file_ops *files, const char *dir_path);

#endif
