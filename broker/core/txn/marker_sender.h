/* Sends markers to the brokers that lead their partitions: one WriteTxnMarkers request per broker and
 * turn.
 *
 * Threads: the transaction coordinator's. */
#ifndef PENSTOCK_BROKER_CORE_TXN_MARKER_SENDER_H
#define PENSTOCK_BROKER_CORE_TXN_MARKER_SENDER_H

#include "broker/core/peers/peer_batch.h"
#include "common/str.h"
#include "protocol/error_codes.h"
#include "protocol/txn_marker.h"

/* The owner embeds it, and keeps it and the topic name until `done`. */
struct remote_marker {
    struct str topic;
    int32_t index;
    struct txn_marker marker;
    /* Reports the leader's result: KAFKA_NONE once the whole ISR has the marker. Runs on the peers' thread
     * or the caller's. */
    void (*done)(struct remote_marker *remote, enum kafka_error error);
    struct peer_item item; /* private */
};

struct marker_sender {
    struct peers *peers; /* borrowed; NULL on a standalone broker */
    struct list waiting; /* private */
};

void marker_sender_init(struct marker_sender *sender, struct peers *peers);
/* Queues a marker for the next marker_sender_send. Consecutive markers of one producer share an entry of the
 * request. */
void marker_sender_add(struct marker_sender *sender, int32_t broker_id, struct remote_marker *remote);
void marker_sender_send(struct marker_sender *sender);

#endif
