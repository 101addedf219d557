/* A change to the state that the share coordinators hold for a group's partitions. It has three steps:
 *
 * 1. share_change_begin records the intention in the group, and lists the partitions.
 * 2. Once that is committed, the owner calls the share coordinators (broker/core/share/state_call.h).
 * 3. share_change_end records what has succeeded.
 *
 * So after a crash the group knows every topic that may have state. A group has one change at a time.
 * Each change bumps the group epoch, which becomes the state epoch, so the share coordinators reject a late
 * initialization that an earlier change or an earlier group coordinator has sent. A new group begins above
 * the epochs of a deleted one, so they reject that group's late writes too.
 *
 * Each step of an initialization or a reset is synced. If a power cut took the group's records but not the
 * state, the next member would initialize the partitions again, and finished records would be repeated.
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_SHARE_SHARE_CHANGE_H
#define PENSTOCK_BROKER_CORE_GROUP_SHARE_SHARE_CHANGE_H

#include "broker/core/group/share/share_group.h"
#include "broker/core/share/state_call.h"

enum share_change_kind {
    SHARE_CHANGE_INITIALIZE, /* the subscribed partitions that have no state */
    /* The others need a group without members. */
    SHARE_CHANGE_RESET,         /* sets start offsets, and creates the group if necessary */
    SHARE_CHANGE_DELETE_TOPICS, /* deletes the state of some topics */
    SHARE_CHANGE_DELETE_GROUP,
};

struct share_change {
    enum share_change_kind kind;
    struct str group_id;
    bool is_mirrored; /* the mirror makes this SHARE_CHANGE_RESET, and not a client */
    /* For the eviction of an idle group, its epoch_record_ms; otherwise 0. A group that has been used since
     * counts as not empty. */
    int64_t idle_since_ms;
    struct partition_set topics; /* in, for SHARE_CHANGE_DELETE_TOPICS: sorted, each with the index 0 */
    /* For SHARE_CHANGE_RESET the owner lists existing partitions with their start offsets. Otherwise
     * share_change_begin allocates the list in the request's arena. Step 2 sets each item's error. */
    struct share_state_item *items;
    uint32_t item_count;
    /* Set by share_change_begin. If it is true, the owner must run share_change_end whatever else fails. */
    bool has_begun;
    bool replaces_state; /* set by share_change_begin: some of the items were initialized before */
};

/* The body of both is the struct share_change, and both end without a response. share_change_begin fails with
 * GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, POLICY_VIOLATION for deleting the progress of a queue (queue_guard.h),
 * or COORDINATOR_LOAD_IN_PROGRESS while another change is under way. share_change_end fails with
 * NOT_COORDINATOR if the shard was reloaded meanwhile, and with the first error of an item if that keeps a
 * group from being deleted. */
void share_change_begin(struct shard *shard, struct shard_request *request);
void share_change_end(struct shard *shard, struct shard_request *request);

#endif
