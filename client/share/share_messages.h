/* Builds the partition lists of ShareFetch and ShareAcknowledge requests. Thread: any. */
#ifndef PENSTOCK_CLIENT_SHARE_SHARE_MESSAGES_H
#define PENSTOCK_CLIENT_SHARE_SHARE_MESSAGES_H

#include "client/share/share_delivery.h"
#include "common/arena.h"

struct share_acknowledge_request;
struct share_fetch_request;

struct share_target {
    struct uuid topic_id;
    int32_t partition;
};

int share_target_compare(const void *a, const void *b); /* for qsort */

/* `targets` and `before` hold sorted struct share_target, and `acks` holds sorted struct share_ack_range.
 * The results point into them and into the arena. Both return false if memory runs out. */

/* Lists all targets with their acknowledgements, and forgets the partitions that are only in `before`. */
bool share_fetch_fill(struct share_fetch_request *to, const struct buf *targets, const struct buf *before,
                      const struct buf *acks, struct arena *arena);
bool share_acknowledge_fill(struct share_acknowledge_request *to, const struct buf *acks,
                            struct arena *arena);

bool share_targets_have(const struct buf *targets, const struct uuid *topic_id, int32_t partition);

#endif
