/* How fast replicas may be copied that operators have named: leader. and follower.replication.throttled.rate,
 * for those in a topic's leader. and follower.replication.throttled.replicas.
 *
 * All bytes of such partitions count, but only replicas that are not in sync have to wait for the leader. Any
 * thread. */
#ifndef PENSTOCK_BROKER_REPLICATION_LIMITS_H
#define PENSTOCK_BROKER_REPLICATION_LIMITS_H

#include "broker/options/options.h"
#include "broker/partition/partition.h"
#include "common/meter/pace.h"
#include "common/os/clock.h"

#include <pthread.h>

struct copy_limit {
    pthread_mutex_t lock; /* a leaf */
    struct pace pace;
};

struct copy_limits {
    const struct clock *clock;
    const struct broker_options *options;
    struct copy_limit of[2];          /* by enum throttled_side */
    _Atomic uint64_t copied_bytes[2]; /* likewise; of all partitions */
};

void copy_limits_init(struct copy_limits *limits, const struct clock *clock,
                      const struct broker_options *options);
void copy_limits_free(struct copy_limits *limits);

/* In all, limits may be NULL on a broker that is alone: it copies and throttles no partition. */

/* Bytes of a partition were copied; counts where it is throttled on this side. */
void copy_limits_note(struct copy_limits *limits, enum throttled_side side, const struct partition *partition,
                      int64_t bytes);
/* Until the partition may be copied again, in microseconds; 0: now. */
int64_t copy_limits_wait_us(struct copy_limits *limits, enum throttled_side side,
                            const struct partition *partition);

/* Since the start. */
uint64_t copy_limits_copied_bytes(const struct copy_limits *limits, enum throttled_side side);

#endif
