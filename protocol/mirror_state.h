/* The states of a mirrored partition, as its leader reports them in DescribeLogDirs. */
#ifndef PENSTOCK_PROTOCOL_MIRROR_STATE_H
#define PENSTOCK_PROTOCOL_MIRROR_STATE_H

#include <inttypes.h>

#define MIRROR_DESCRIBE_VERSION 3 /* of DescribeLogDirs: the first with a top-level error */

/* The numbers are part of the protocol. */
enum mirror_partition_state {
    MIRROR_PARTITION_STARTING = 0, /* the leader has not yet compared its last batch with the source's */
    MIRROR_PARTITION_COPYING = 1,
    MIRROR_PARTITION_STOPPED = 2,   /* the copy cannot stay exact */
    MIRROR_PARTITION_PROMOTING = 3, /* the leader ends the open transactions and clears the producers */
    MIRROR_PARTITION_READY = 4,     /* those records are committed, so the topic may become writable */
    MIRROR_PARTITION_WAITING = 5,   /* something that may pass is in the way, and the leader tries again */
};

/* Why a topic of the source is not being copied. The numbers are part of the protocol. */
enum mirror_refusal {
    MIRROR_REFUSAL_PROBLEM = 0,  /* the operator can correct it */
    MIRROR_REFUSAL_LEFT_OUT = 1, /* a topic of this kind never has a copy, which is no fault of the mirror */
    MIRROR_REFUSAL_GROWN = 2,    /* the topic is promoted, and the source has got records since */
};

/* For the status and the health check. It takes the broker's id. */
#define UNPROTECTED_COPY_FORMAT                                                                              \
    "broker %" PRId32 " has a replica, but runs Apache Kafka or a release without mirroring, so as the "     \
    "leader it lets clients write to the copy; upgrade that broker, or drain it"

/* Likewise. It takes the topic's name, as STR_FORMAT gives it. */
#define UNTIERED_COPY_FORMAT                                                                                 \
    "the source is tiered, but the copy keeps all records on the disk; give this cluster a bucket, and run " \
    "`penstock configs set -t %.*s remote.storage.enable=true local.retention.ms=1h`"

/* It takes the names of a filtered topic and of the topic that it reads, as STR_FORMAT gives them. */
#define RESUME_LINK_FORMAT                                                                                   \
    "; the topic stays stopped, and this resumes it after the promotion: penstock configs set -t %.*s "      \
    "penstock.copy.of=%.*s"

#endif
