/* Replication throttles. leader.replication.throttled.rate and follower.replication.throttled.rate limit
 * the replicas that a topic lists in leader.replication.throttled.replicas and
 * follower.replication.throttled.replicas.
 *
 * All bytes of these partitions count against the rate, but only out-of-sync replicas are delayed.
 * Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_LIMITS_H
#define PENSTOCK_BROKER_CORE_REPLICATION_LIMITS_H

#include "broker/core/options/options.h"
#include "broker/core/partition/partition.h"
#include "common/meter/pace.h"
#include "common/os/clock.h"

#include <pthread.h>

struct copy_limit {
    pthread_mutex_t lock; /* a leaf lock */
    struct pace pace;
};

struct copy_limits {
    const struct clock *clock;
    const struct broker_options *options;
    struct copy_limit of[2];          /* indexed by enum throttled_side */
    _Atomic uint64_t copied_bytes[2]; /* same index; counts unthrottled partitions too */
};

void copy_limits_init(struct copy_limits *limits, const struct clock *clock,
                      const struct broker_options *options);
void copy_limits_free(struct copy_limits *limits);

/* In the functions below, `limits` may be NULL on a standalone broker, which replicates and throttles
 * nothing. */

/* Records replicated bytes. They count against the rate if the partition is throttled on this side. */
void copy_limits_note(struct copy_limits *limits, enum throttled_side side, const struct partition *partition,
                      int64_t bytes);
/* Returns the microseconds until the partition may be replicated again, or 0 if it may be now. */
int64_t copy_limits_wait_us(struct copy_limits *limits, enum throttled_side side,
                            const struct partition *partition);

/* Returns the total since startup. */
uint64_t copy_limits_copied_bytes(const struct copy_limits *limits, enum throttled_side side);

#endif
