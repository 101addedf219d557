/* Statistics about the share partitions that this broker has in memory, for monitoring. There is no
 * authorization. Threads: any thread that may block, except the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SHARE_STATS_H
#define PENSTOCK_BROKER_CORE_SHARE_SHARE_STATS_H

#include "broker/core/share/spans/counts.h"
#include "common/arena.h"
#include "protocol/error_codes.h"

struct shares;

struct share_partition_stats {
    struct str group_id;
    struct str topic;
    int32_t partition;
    int64_t start_offset;
    /* records */
    int64_t acquired;
    int64_t delayed;                    /* in their back-off */
    int64_t behind_keys;                /* waiting for an earlier record with their key */
    int64_t archiving;                  /* waiting for their dead letter to be written */
    enum kafka_error dead_letter_error; /* why the last attempt to write dead letters failed, or KAFKA_NONE */
    int64_t blocked_ms; /* for how long waiting records have kept new ones from being delivered */
};

struct share_group_drops {
    struct str group_id;
    uint64_t count; /* records given up without a dead letter */
};

struct share_stats {
    bool is_used; /* false: no share group has been used here since the start, and all else is zero */
    uint32_t session_count;
    struct share_counts counts;
    struct share_partition_stats *partitions; /* sorted by group, topic and partition */
    uint32_t partition_count;
    struct share_group_drops
        *drops; /* of the groups that are served, or have dropped records in the last day */
    uint32_t group_count;
};

/* Allocates in the arena. Returns false if that fails, or if the broker is stopping. */
MUST_CHECK bool share_stats_get(struct shares *shares, struct arena *arena, struct share_stats *ret);

#endif
