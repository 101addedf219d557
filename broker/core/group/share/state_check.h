/* Finds the partitions that a group has initialized, but for which the share coordinators have no state. That
 * happens if __share_group_state loses records and __consumer_offsets does not. Nothing would be delivered
 * from such a partition, so the group initializes it again, and share.auto.offset.reset applies.
 *
 * A heartbeat asks for a check after the group is loaded, and then once a minute. The check has three steps:
 *
 * 1. share_state_check_begin lists the initialized partitions.
 * 2. The owner gets their summaries from the share coordinators.
 * 3. share_state_check_end marks those without state, unless the group has had a change meanwhile.
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_SHARE_STATE_CHECK_H
#define PENSTOCK_BROKER_CORE_GROUP_SHARE_STATE_CHECK_H

#include "broker/core/group/share/share_group.h"
#include "broker/core/share/state_item.h"

struct share_state_check {
    struct str group_id;
    /* Called in step 3 for each partition without state, before the group records that. */
    void (*on_loss)(struct share_state_check *check, struct str topic, int32_t partition);
    struct share_state_item *items; /* step 1 allocates them in the request's arena */
    uint32_t item_count;
};

/* The body of both is the struct share_state_check, and both end without a response. Step 1 lists nothing if
 * no check is due. Step 3 may be left out. */
void share_state_check_begin(struct shard *shard, struct shard_request *request);
void share_state_check_end(struct shard *shard, struct shard_request *request);

/* Returns whether the summary says that there is no state. A real state has an epoch from 1 on. */
static inline bool share_summary_is_blank(const struct share_state_item *item)
{
    return item->error == KAFKA_NONE && item->state_epoch == 0 && item->start_offset == -1;
}

#endif
