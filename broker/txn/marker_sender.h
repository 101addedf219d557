/* Sends markers to the brokers that lead their partitions: one WriteTxnMarkers request per broker and
 * turn.
 *
 * Threads: the transaction coordinator's. */
#ifndef PENSTOCK_BROKER_TXN_MARKER_SENDER_H
#define PENSTOCK_BROKER_TXN_MARKER_SENDER_H

#include "common/list.h"
#include "common/str.h"
#include "protocol/txn_marker.h"

struct peers;

/* The owner embeds it, and keeps it and the topic name until `done`. */
struct posted_marker {
    struct str topic;
    int32_t index;
    struct txn_marker marker;
    /* Reports the leader's result: KAFKA_NONE once the whole ISR has the marker. Runs on the peers' thread
     * or the caller's. */
    void (*done)(struct posted_marker *posted, int16_t error);
    struct list link; /* private */
};

struct parcel;

struct marker_post {
    struct peers *peers; /* borrowed; NULL on a standalone broker */
    struct parcel *open; /* private; initially NULL */
};

/* Queues a marker for the next marker_post_send. Consecutive markers of one producer share an entry of the
 * request. */
void marker_post_add(struct marker_post *post, int32_t broker_id, struct posted_marker *posted);
void marker_post_send(struct marker_post *post);

#endif
