/* Kafka's ConsumerProtocol: the subscriptions and assignments that consumers embed in the opaque bytes of
 * the classic protocol.
 *
 * These are pure functions that allocate in the caller's arena. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CONSUMER_CONSUMER_PROTOCOL_H
#define PENSTOCK_BROKER_CORE_GROUP_CONSUMER_CONSUMER_PROTOCOL_H

#include "broker/core/group/core/partition_set.h"

struct metadata_image;

struct classic_subscription {
    int16_t version;
    struct str *topics;
    int32_t topic_count;
    struct str rack_id; /* null: none */
    struct partition_set owned;
};

/* Owned partitions of topics that are not in the image are left out. Returns PST_INVALID or PST_TRUNCATED
 * if the bytes are not a consumer's subscription, and PST_FULL if the arena's budget is exhausted. */
MUST_CHECK enum pst_status consumer_protocol_read_subscription(struct str bytes,
                                                               const struct metadata_image *image,
                                                               struct arena *arena,
                                                               struct classic_subscription *ret);
/* Returns PST_UNSUPPORTED if the assignment has user data, which only the clients' own assignor
 * understands. */
MUST_CHECK enum pst_status consumer_protocol_read_assignment(struct str bytes,
                                                             const struct metadata_image *image,
                                                             struct arena *arena, struct partition_set *ret);
/* `version` is that of the member's subscription. Returns a null string if memory runs out. */
struct str consumer_protocol_write_assignment(const struct partition_set *set, int16_t version,
                                              const struct metadata_image *image, struct arena *arena);

#endif
