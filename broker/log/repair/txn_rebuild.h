/* Rebuilds the transaction index of a sealed segment while its log is in use. */
#ifndef PENSTOCK_BROKER_LOG_REPAIR_TXN_REBUILD_H
#define PENSTOCK_BROKER_LOG_REPAIR_TXN_REBUILD_H

#include "broker/log/log.h"

/* Writes the index of `segment` from its markers. The segment is about to replace the log's segment with the
 * same base offset, and no other thread uses it yet. Returns PST_INVALID if damage in it, or in an earlier
 * segment that has to be read, hides where a transaction began; otherwise PST_NOSPACE, PST_NOMEM or PST_IO.
 * The caller holds files_lock. Blocks. */
MUST_CHECK enum pst_status log_rebuild_txn_index(struct log *log, struct segment *segment);

#endif
