/* What the members of a classic group tell each other through the coordinator, in the bytes of Kafka's
 * consumer protocol: what they subscribe to and own, and who gets what.  Java's, librdkafka's and every other
 * member reads the same. */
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
    int32_t generation;                 /* in which it was given; -1: none */
    const char *rack;                   /* "": none */
};

/* Appends it in the form members of this strategy expect. */
MUST_CHECK enum pst_status subscription_encode(const struct subscription *subscription,
                                               const struct strategy *strategy, struct arena *arena,
                                               struct buf *out);
/* Views into `bytes`.  owned_partitions and generation_id are set from wherever this strategy has them. */
MUST_CHECK enum pst_status subscription_decode(struct str bytes, const struct strategy *strategy,
                                               struct arena *arena,
                                               struct consumer_protocol_subscription *ret);

/* partitions: by topic and number. */
MUST_CHECK enum pst_status assignment_encode(const struct strategy_topic *topics,
                                             const struct strategy_partition *partitions, size_t count,
                                             struct arena *arena, struct buf *out);
/* Empty bytes: no partitions. */
MUST_CHECK enum pst_status assignment_decode(struct str bytes, struct arena *arena,
                                             struct consumer_protocol_assignment *ret);

#endif
