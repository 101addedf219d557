/* Markers for partitions that other brokers lead: one request a broker, with all that a turn has for it.
 *
 * Thread: that of the coordinator of transactions. */
#ifndef PENSTOCK_BROKER_TXN_MARKER_SENDER_H
#define PENSTOCK_BROKER_TXN_MARKER_SENDER_H

#include "common/list.h"
#include "common/str.h"
#include "protocol/txn_marker.h"

struct peers;

/* Embedded by its owner, which keeps it, and the topic's name, until `answered`. */
struct posted_marker {
    struct str topic;
    int32_t index;
    struct txn_marker marker;
    /* What the leader says: KAFKA_NONE when the marker is in the log of all replicas in sync.  Thread: the
     * peers', or the caller's. */
    void (*answered)(struct posted_marker *posted, int16_t error);
    struct list link; /* private */
};

struct parcel;

struct marker_post {
    struct peers *peers; /* borrowed; NULL: alone */
    struct parcel *open; /* private; begins as NULL */
};

/* To be sent with the next marker_post_send.  Markers of one producer that follow each other share an entry
 * of the request. */
void marker_post_add(struct marker_post *post, int32_t broker_id, struct posted_marker *posted);
void marker_post_send(struct marker_post *post);

#endif
