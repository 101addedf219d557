/* Kafka's ConsumerProtocol format, in which the members of a classic group exchange subscriptions, owned
 * partitions and assignments through the coordinator.  Java, librdkafka and all other clients use the same
 * format. */
#ifndef PENSTOCK_CLIENT_ASSIGNOR_CONSUMER_PROTOCOL_H
#define PENSTOCK_CLIENT_ASSIGNOR_CONSUMER_PROTOCOL_H

#include "client/assignor/strategy.h"
#include "client/core/partition_list.h"
#include "common/arena.h"
#include "common/buf.h"
#include "msg/consumer_protocol_assignment.h"
#include "msg/consumer_protocol_subscription.h"

#define CONSUMER_PROTOCOL_TYPE "consumer"

struct subscription {
    const char *const *topics;
    size_t topic_count;
    const struct partition_list *owned; /* sorted */
    int32_t generation;                 /* in which `owned` was assigned; -1 if none */
    const char *rack;                   /* "" if none */
};

/* Appends the subscription in the form that this assignor expects. */
MUST_CHECK enum pst_status subscription_encode(const struct subscription *subscription,
                                               const struct strategy *strategy, struct arena *arena,
                                               struct buf *out);
/* The result points into `bytes`.  owned_partitions and generation_id are set even if this assignor keeps
 * them in the user data. */
MUST_CHECK enum pst_status subscription_decode(struct str bytes, const struct strategy *strategy,
                                               struct arena *arena,
                                               struct consumer_protocol_subscription *ret);

/* `partitions` must be sorted by topic and partition. */
MUST_CHECK enum pst_status assignment_encode(const struct strategy_topic *topics,
                                             const struct strategy_partition *partitions, size_t count,
                                             struct arena *arena, struct buf *out);
/* Empty input is an assignment without partitions. */
MUST_CHECK enum pst_status assignment_decode(struct str bytes, struct arena *arena,
                                             struct consumer_protocol_assignment *ret);

#endif
