/* The record after which a log's earlier producers are forgotten. Two clusters give out the same producer
 * ids, so it separates the batches of another cluster from those of this cluster's clients.
 *
 * It is the control record that KIP-1279 proposes for this purpose: type 7, in a batch without a producer.
 * Consumers step over it, and compaction keeps it. Thread: any. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_PRODUCER_RESET_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_PRODUCER_RESET_H

#include "protocol/idempotency_key.h"
#include "protocol/record_batch.h"

#define PRODUCER_RESET_BYTES 74u

/* The caller assigns the offset. */
void producer_reset_encode(int64_t now_ms, uint8_t to[PRODUCER_RESET_BYTES]);

/* Turns a transaction's marker into such a record of the same size. The caller updates the CRC. */
void producer_reset_from_marker(uint8_t *marker);

/* The ids of outboxes, idempotency keys and the broker are random or hashed, so they mean the same sender in
 * every cluster, and its retry must stay a duplicate. `coordinator_epoch` is -1 unless the producer has had a
 * marker, which may have aborted the batch. */
static inline bool producer_outlasts_reset(int64_t producer_id, int32_t coordinator_epoch)
{
    return producer_id >= PRODUCER_IDS_OF_OUTBOXES && coordinator_epoch < 0;
}

/* Whether the header allows the batch to be such a record. */
static inline bool batch_may_reset_producers(const struct record_batch_info *batch)
{
    return batch->producer_id < 0 && (batch->attributes & RECORD_BATCH_CONTROL) != 0;
}

/* Reads `bytes`, the whole batch, only if batch_may_reset_producers. */
bool batch_resets_producers(const struct record_batch_info *batch, const uint8_t *bytes);
/* The same for the batch at `position` in a file. Blocks. Returns PST_OK or PST_IO. */
MUST_CHECK enum pst_status stored_batch_resets_producers(const struct record_batch_info *batch, int fd,
                                                         int64_t position, bool *ret);

#endif
