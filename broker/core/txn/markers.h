/* Drives a transaction from the decision to commit or abort until every partition has its marker and the
 * transaction is complete.
 *
 * Threads: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_TXN_MARKERS_H
#define PENSTOCK_BROKER_CORE_TXN_MARKERS_H

#include "broker/core/txn/table.h"

/* Call it after txn_prepare. Sends the transaction's markers as soon as the decision is committed. */
void txn_send_markers(struct shard *shard, struct txn *txn);
/* The callback for shard_kind.committed. */
void txn_decisions_committed(struct shard *shard);

/* The body for txn_marked: the result of a marker that was TXN_MARK_PENDING. */
struct txn_marked_partition {
    uint64_t shard_serial; /* the shard that requested the marker */
    struct str txn_id;
    struct str topic;
    int32_t index;
    struct txn_marker marker;
    bool written;
    bool fenced; /* see TXN_MARK_FENCED */
};
void txn_marked(struct shard *shard, struct shard_request *request);

/* Writes the transaction's completion if that was deferred. A request calls it before it looks at the state.
 * Returns `txn`, which may be NULL. */
struct txn *txn_complete_deferred(struct shard *shard, struct txn *txn);

/* Responds to the EndTxn request that waits for the transaction, if there is one. */
void txn_respond_to_waiting(struct shard *shard, struct txn *txn);

#endif
