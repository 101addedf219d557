/* Decides whether a topic may get more partitions. They move most keys, which harms what is kept for a key
 * in one partition: a compacted topic's values, the order in a share group, the ids of waiting records, and a
 * queue's idempotency keys. The brokers accept Kafka's request in any case, so our programs ask here first.
 *
 * Thread: the sender's; the function blocks. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROWTH_GROWTH_H
#define PENSTOCK_PROTOCOL_OPS_GROWTH_GROWTH_H

#include "protocol/ops/sender.h"

#define GROWTH_PROBLEM_BYTES 1024

/* `count` is the new total. The sender needs `wait`. Changes nothing.
 *
 * Returns KAFKA_NONE if the caller may send CreatePartitions. Otherwise `problem` says why not, and the
 * result is the error that the request would get, or else KAFKA_POLICY_VIOLATION if the topic has such state
 * or that cannot be found out. Groups and topics that the user may not describe do not count. */
MUST_CHECK enum kafka_error topic_growth_check(struct request_sender *sender, struct str topic, int32_t count,
                                               char problem[GROWTH_PROBLEM_BYTES]);

#endif
