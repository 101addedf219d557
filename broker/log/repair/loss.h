/* Accepts the loss of records that no replica can supply, so that readers can pass them. */
#ifndef PENSTOCK_BROKER_LOG_REPAIR_LOSS_H
#define PENSTOCK_BROKER_LOG_REPAIR_LOSS_H

#include "broker/log/files/segment_gap.h"
#include "broker/log/repair/repair.h"

/* Verifies the whole log, and rewrites each damaged segment without the bytes that cannot be read. Their
 * offsets become a gap, like one that compaction leaves. The old file stays as "<offset>.log.damaged". Calls
 * `lost` for each gap. No other thread may use the log. Blocks. Fails with PST_NOSPACE, PST_NOMEM, PST_IO or
 * PST_OFFLINE; a later call continues. */
MUST_CHECK enum pst_status log_accept_loss(struct log *log, void (*lost)(void *arg, struct log_gap gap),
                                           void *arg);

#endif
