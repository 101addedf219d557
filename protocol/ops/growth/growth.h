/* Decides whether a topic may get more partitions. They move most keys, which harms what is kept for a key
 * in one partition: a compacted topic's values, the order in a share group, the ids of waiting records, and a
 * queue's idempotency keys. The brokers accept Kafka's request in any case, so our programs ask here first.
 *
 * Thread: the sender's; the function blocks. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROWTH_GROWTH_H
#define PENSTOCK_PROTOCOL_OPS_GROWTH_GROWTH_H

#include "protocol/ops/sender.h"

#define GROWTH_PROBLEM_BYTES 1024

/* What the share groups with an order have not finished. The checks of many topics share it, so that only the
 * first reads the groups. It begins zeroed, and is private. */
struct growth_groups {
    struct arena *arena;
    struct unfinished_partition *at; /* sorted by topic */
    size_t count, capacity;
    bool is_read;
};

/* Leaves it zeroed, so the next check reads the groups again. */
void growth_groups_free(struct growth_groups *groups);

/* `groups` may be NULL. `count` is the new total. The sender needs `wait`. Changes nothing.
 *
 * Returns KAFKA_NONE if the caller may send CreatePartitions. Otherwise `problem` says why not, and the
 * result is the error that the request would get, or else KAFKA_POLICY_VIOLATION if the topic has such state
 * or that cannot be found out. Groups and topics that the user may not describe do not count. */
MUST_CHECK enum kafka_error topic_growth_check(struct request_sender *sender, struct growth_groups *groups,
                                               struct str topic, int32_t count,
                                               char problem[GROWTH_PROBLEM_BYTES]);

#endif
