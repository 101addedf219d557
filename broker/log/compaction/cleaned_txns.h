/* What a compaction remembers of transactions while it walks through a log: which batches were aborted, and
 * when a marker has nothing left to mark.
 *
 * The rules are Kafka's CleanedTransactionMetadata.  Batches come in the order of the log.  Thread: its
 * owner's only. */
#ifndef PENSTOCK_BROKER_LOG_COMPACTION_CLEANED_TXNS_H
#define PENSTOCK_BROKER_LOG_COMPACTION_CLEANED_TXNS_H

#include "broker/log/files/txn_index.h"
#include "common/status.h"
#include "protocol/record_batch.h"

#include <stdbool.h>

struct cleaned_txns;

struct cleaned_txns *cleaned_txns_new(void); /* NULL: out of memory */
void cleaned_txns_free(struct cleaned_txns *txns);

/* Aborted transactions that overlap what is to come are added to those expected, in any order.  PST_NOMEM. */
MUST_CHECK enum pst_status cleaned_txns_expect(struct cleaned_txns *txns,
                                               const struct txn_index_found *found);
/* None is expected any more; what is under way stays known. */
void cleaned_txns_forget_expected(struct cleaned_txns *txns);

/* A data batch: *ret_aborted when its transaction was.  PST_NOMEM. */
MUST_CHECK enum pst_status cleaned_txns_data(struct cleaned_txns *txns, const struct record_batch_info *batch,
                                             bool *ret_aborted);
/* A control batch.  *ret_idle: no batch of its transaction came before it, so that it may go after
 * delete.retention.ms.  An abort marker that has to stay is added to `index` (NULL: to none). */
MUST_CHECK enum pst_status cleaned_txns_marker(struct cleaned_txns *txns, const uint8_t *bytes,
                                               const struct record_batch_info *batch, struct txn_index *index,
                                               bool *ret_idle);

#endif
