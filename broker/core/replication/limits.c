#include "broker/core/replication/limits.h"

void copy_limits_init(struct copy_limits *limits, const struct clock *clock,
                      const struct broker_options *options)
{
    *limits = (struct copy_limits){.clock = clock, .options = options};
    for (int i = 0; i < 2; i++) {
        pthread_mutex_init(&limits->of[i].lock, NULL);
        limits->of[i].pace.at_us = clock_monotonic_us(clock);
    }
}

void copy_limits_free(struct copy_limits *limits)
{
    for (int i = 0; i < 2; i++)
        pthread_mutex_destroy(&limits->of[i].lock);
}

static int64_t rate_of(const struct copy_limits *limits, enum throttled_side side)
{
    int64_t rate = side == THROTTLED_AS_LEADER
                       ? OPTION_NOW(limits->options, leader_replication_throttled_rate)
                       : OPTION_NOW(limits->options, follower_replication_throttled_rate);

    return rate > 0 ? rate : 1;
}

static int64_t add_copied(struct copy_limits *limits, enum throttled_side side,
                          const struct partition *partition, int64_t bytes)
{
    struct copy_limit *limit;
    int64_t rate;
    int64_t wait_us;

    if (!partition_is_throttled(partition, side)) /* always the case if `limits` is NULL */
        return 0;
    limit = &limits->of[side];
    rate = rate_of(limits, side);
    if (rate == INT64_MAX)
        return 0;
    pthread_mutex_lock(&limit->lock);
    wait_us = pace_wait_us(&limit->pace, clock_monotonic_us(limits->clock), (uint64_t)bytes, (double)rate);
    pthread_mutex_unlock(&limit->lock);
    return wait_us;
}

void copy_limits_note(struct copy_limits *limits, enum throttled_side side, const struct partition *partition,
                      int64_t bytes)
{
    if (limits != NULL)
        atomic_fetch_add_explicit(&limits->copied_bytes[side], (uint64_t)bytes, memory_order_relaxed);
    (void)add_copied(limits, side, partition, bytes);
}

uint64_t copy_limits_copied_bytes(const struct copy_limits *limits, enum throttled_side side)
{
    return limits == NULL ? 0 : atomic_load_explicit(&limits->copied_bytes[side], memory_order_relaxed);
}

int64_t copy_limits_wait_us(struct copy_limits *limits, enum throttled_side side,
                            const struct partition *partition)
{
    return add_copied(limits, side, partition, 0);
}
