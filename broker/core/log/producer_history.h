/* Finds each producer's last five batches in the log, after a snapshot that holds only the newest.
 *
 * Kafka and older releases write such snapshots. Penstock appends all requests that a producer has in flight
 * before it responds to the first, so the producer may send any of them again. */
#ifndef PENSTOCK_BROKER_CORE_LOG_PRODUCER_HISTORY_H
#define PENSTOCK_BROKER_CORE_LOG_PRODUCER_HISTORY_H

#include "common/status.h"

#include <stdint.h>

struct log;
struct producer_state;

/* The search covers this many entries of the offset index: at least as many batches, and by default at least
 * 4 MB. That is enough for the requests that 200 producers have in flight to one partition. */
#define PRODUCER_HISTORY_ENTRIES 1024u

/* Call this after `producers` was loaded from the snapshot for `offset`, which is -1 if there was none. Reads
 * nothing if the snapshot is complete, and leaves no file open. Skips damage. Fails with PST_IO or PST_NOMEM.
 * The log's segments must not change meanwhile. Blocks. */
MUST_CHECK enum pst_status producer_history_complete(const struct log *log, struct producer_state *producers,
                                                     int64_t offset);

#endif
