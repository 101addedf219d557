/* Tracks transactions while compaction walks a log: which batches were aborted, and which markers have no
 * data left.
 *
 * The rules are those of Kafka's CleanedTransactionMetadata. Batches must arrive in log order. Threads:
 * one thread owns the tracker. */
#ifndef PENSTOCK_BROKER_CORE_LOG_COMPACTION_CLEANED_TXNS_H
#define PENSTOCK_BROKER_CORE_LOG_COMPACTION_CLEANED_TXNS_H

#include "broker/core/log/files/txn_index.h"
#include "common/status.h"
#include "protocol/record_batch.h"

#include <stdbool.h>

struct cleaned_txns;

struct cleaned_txns *cleaned_txns_new(void); /* returns NULL if out of memory */
void cleaned_txns_free(struct cleaned_txns *txns);

/* Adds aborted transactions, in any order, that overlap the coming batches. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status cleaned_txns_expect(struct cleaned_txns *txns,
                                               const struct txn_index_found *found);
/* Clears the expected transactions. Ongoing transactions are still tracked. */
void cleaned_txns_forget_expected(struct cleaned_txns *txns);

/* Tracks a data batch, and sets *ret_aborted if its transaction was aborted. Fails with PST_NOMEM. */
MUST_CHECK enum pst_status cleaned_txns_data(struct cleaned_txns *txns, const struct record_batch_info *batch,
                                             bool *ret_aborted);
/* Tracks a control batch. Sets *ret_idle if no batch of its transaction came before it, so that it may be
 * removed after delete.retention.ms. An abort marker that has to stay is added to `index`, unless that is
 * NULL. */
MUST_CHECK enum pst_status cleaned_txns_marker(struct cleaned_txns *txns, const uint8_t *bytes,
                                               const struct record_batch_info *batch, struct txn_index *index,
                                               bool *ret_idle);

#endif
