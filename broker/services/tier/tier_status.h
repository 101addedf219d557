/* The state of tiered storage, for health checks and metrics. Any thread; never waits for a store or disk. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_TIER_STATUS_H
#define PENSTOCK_BROKER_SERVICES_TIER_TIER_STATUS_H

#include <stdbool.h>
#include <stdint.h>

#define TIER_ERROR_BYTES 1024

struct partition;
struct tier;

struct tier_status {
    int64_t failing_ms;           /* how long some upload, listing or deletion has kept failing; 0: none */
    char error[TIER_ERROR_BYTES]; /* that failure, with advice; empty if failing_ms is 0 */
};

void tier_status(struct tier *tier, struct tier_status *ret);

/* A follower learns of objects from its leader's manifests, so its first four values may be old
 * or unknown. */
struct tier_partition_status {
    int64_t remote_bytes; /* of the objects that count, from the log start on; -1: not listed yet */
    int64_t objects;      /* their number; -1: not listed yet */
    int64_t stray_bytes;  /* of the objects that do not fit the log's history */
    int64_t tiered_end;   /* the objects cover the log from its start up to here; -1: not listed yet */
    bool has_gap;         /* the store lacks records that are not on the disk either */
    /* The rest is 0 unless this broker leads the partition and uploads it. */
    int64_t backlog_bytes; /* of the closed segments that are not uploaded */
    int64_t backlog_ms;    /* how long the oldest of them has waited */
    int64_t uploaded_end;  /* the next upload begins here; -1: not listed yet */
};

/* Returns false if the partition neither uploads nor has objects, or the broker has no store. */
bool tier_partition_status(struct partition *partition, struct tier_partition_status *ret);

#endif
