/* What consumers put into the opaque bytes of the classic protocol: subscriptions and assignments.
 * Pure functions; memory from the caller's arena. */
#ifndef PENSTOCK_BROKER_GROUP_CONSUMER_CONSUMER_PROTOCOL_H
#define PENSTOCK_BROKER_GROUP_CONSUMER_CONSUMER_PROTOCOL_H

#include "broker/group/core/partition_set.h"

struct metadata_image;

struct embedded_subscription {
    int16_t version;
    struct str *topics;
    int32_t topic_count;
    struct str rack_id; /* null: none */
    struct partition_set owned;
};

/* Topics the image does not know are left out of partitions.  PST_INVALID, PST_TRUNCATED: not what a consumer
 * writes; PST_FULL: over the arena's budget. */
MUST_CHECK enum pst_status embedded_read_subscription(struct str bytes, const struct metadata_image *image,
                                                      struct arena *arena, struct embedded_subscription *ret);
/* PST_UNSUPPORTED: it holds data that only the clients' own assignor understands. */
MUST_CHECK enum pst_status embedded_read_assignment(struct str bytes, const struct metadata_image *image,
                                                    struct arena *arena, struct partition_set *ret);
/* In the version of the member's subscription.  Null: out of memory. */
struct str embedded_write_assignment(const struct partition_set *set, int16_t version,
                                     const struct metadata_image *image, struct arena *arena);

#endif
