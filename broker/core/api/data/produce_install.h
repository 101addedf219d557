/* A Produce request with the tagged field Install puts batches into a closed partition at their own offsets.
 *
 * It needs Write and AlterConfigs on the topic. With those, a user can already turn off every check that this
 * path skips, and can remove the oldest records. Nothing here may act outside the topic, so transactional
 * batches are refused, and a control batch must show that it was installed (INSTALLED_SEQUENCE).
 *
 * | Field | Meaning |
 * |---|---|
 * | KnownEndOffset | The request fails with OFFSET_OUT_OF_RANGE if the log ends below it. |
 * | Batches | Whole batches, or none. Those that the log has are skipped. After an error, it may have some. |
 * | StartOffset | The log start rises to it, as far as the log reaches. |
 * | LeaderEpoch | Unless it is 0, a single node then raises the partition's leader epoch at least to it. |
 *
 * The response has one partition, whose BaseOffset is the log's end. It comes once the log is synced and
 * replicated. The error is retriable while the partition is not closed, or has an open transaction. It is
 * THROTTLING_QUOTA_EXCEEDED while the disk is short of space that the log's uploads will free. */
#ifndef PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_INSTALL_H
#define PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_INSTALL_H

#include "broker/core/request/call.h"

/* Takes over the call. Loop thread. */
void produce_install(struct call *call);

#endif
