/* From the decision to commit or abort a transaction to its end: when every partition has a marker, it is
 * complete.
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_TXN_MARKERS_H
#define PENSTOCK_BROKER_TXN_MARKERS_H

#include "broker/txn/table.h"

/* Sends the markers of a transaction after txn_prepare, as soon as that decision is committed. */
void txn_send_markers(struct shard *shard, struct txn *txn);
/* For struct shard_kind.committed. */
void txn_decisions_committed(struct shard *shard);

/* Body of txn_marked: how a marker that was TXN_MARK_PENDING has ended. */
struct txn_marked_partition {
    uint64_t shard_serial; /* of the shard that asked for it */
    struct str txn_id;
    struct str topic;
    int32_t index;
    struct txn_marker marker;
    bool written;
    bool fenced; /* as TXN_MARK_FENCED */
};
void txn_marked(struct shard *shard, struct shard_request *request);

/* Answers the EndTxn that waits for the transaction, if there is one. */
void txn_answer_waiting(struct shard *shard, struct txn *txn);

#endif
