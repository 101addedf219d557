/* Plans the reset or deletion of a group's offsets, and the deletion of a group. This changes nothing, and
 * checks the user's permissions for the whole plan. Errors and threads are as in client.h.
 *
 * Each function takes a group whose first three fields are set, and reads the rest. */
#ifndef PENSTOCK_PROTOCOL_OPS_GROUPS_PLAN_H
#define PENSTOCK_PROTOCOL_OPS_GROUPS_PLAN_H

#include "protocol/acl.h"
#include "protocol/groups/offset_reset.h"
#include "protocol/ops/groups/state.h"

#define ALL_PARTITIONS (-1)

struct chosen_partition {
    struct str topic;
    int32_t partition; /* or ALL_PARTITIONS */
    int64_t offset;    /* only with has_own_offsets */
};

struct offsets_request {
    bool expects_share; /* a missing group is taken to be a share group, and any other is refused */
    /* As kafka-consumer-groups does, it refuses a share group, takes_all leaves out the partitions without a
     * commit, and a deletion lists them too. */
    bool is_as_in_kafka;
    const struct chosen_partition *chosen;
    size_t chosen_count;
    /* only for a reset */
    bool takes_all; /* also the topics in which the group has an offset */
    enum offset_reset reset;
    int64_t value;        /* the offset, the shift, or milliseconds since 1970 */
    bool has_own_offsets; /* with RESET_OFFSET, the chosen partitions' offsets replace the value */
    bool only_shows;      /* the plan will not be executed, so the user need not be allowed to */
    struct str digest;    /* unless null, the plan must be the earlier one that had this digest */
};

struct offset_change {
    struct str topic;
    int32_t partition;
    int64_t old;    /* -1: none */
    int64_t target; /* of a reset */
    int64_t wanted; /* differs from the target if an offset or a shift lies outside the log */
};

struct offsets_plan {
    struct offset_change *at; /* sorted by topic and partition */
    int32_t count;
    bool is_skip; /* see group_commit_skip */
    /* Only for a deletion: all chosen topics, because a share group lists none whose deletion was
     * interrupted. */
    struct str *share_topics;
    int32_t share_topic_count;
    /* only for a reset */
    int64_t again, skipped; /* records; upper bounds for a share group that has finished some out of order */
    struct str digest;      /* has the targets, and a hash of all else that the plan depends on */
    bool is_outdated; /* the reason for the failure: the plan of the request's digest is not possible now */
};

/* For a group that has been read, and ACL_READ or ACL_DELETE. */
MUST_CHECK bool group_check_permission(struct group_client *client, const struct group_state *group,
                                       enum acl_operation operation);
MUST_CHECK bool group_plan_reset(struct group_client *client, struct group_state *group,
                                 const struct offsets_request *request, struct offsets_plan *ret);
/* The plan has those of the chosen partitions in which the group has a position. A share group loses whole
 * topics. */
MUST_CHECK bool group_plan_offset_deletion(struct group_client *client, struct group_state *group,
                                           const struct offsets_request *request, struct offsets_plan *ret);
/* Fails with POLICY_VIOLATION if the broker would report a success, but keep the group for its queue. */
MUST_CHECK bool group_plan_deletion(struct group_client *client, struct group_state *group);

#endif
