/* Rebuilds the transaction index of a sealed segment while its log is in use. */
#ifndef PENSTOCK_BROKER_CORE_LOG_TXN_REBUILD_H
#define PENSTOCK_BROKER_CORE_LOG_TXN_REBUILD_H

#include "broker/core/log/log.h"

/* Writes the index of `segment` from its markers. The segment is about to replace the log's segment with the
 * same base offset, and no other thread uses it yet. Returns PST_INVALID if damage in it, or in an earlier
 * segment that has to be read, hides where a transaction began; otherwise PST_NOSPACE, PST_NOMEM or PST_IO.
 * The caller holds files_lock. Blocks. */
MUST_CHECK enum pst_status log_rebuild_txn_index(struct log *log, struct segment *segment);

/* Restores the producers as they were at a segment's base offset. Returns PST_INVALID if damage is in the
 * way, PST_IO or PST_NOMEM. Blocks. */
struct producer_state;
MUST_CHECK enum pst_status log_replay_producers(struct log *log, int64_t base_offset,
                                                struct producer_state *producers);

#endif
