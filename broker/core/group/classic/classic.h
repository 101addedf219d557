/* The classic protocol: members join, the group leader computes the assignment, and all members fetch
 * their part of it. A group without members also uses this protocol.
 *
 *   classic.c            the functions of struct group_protocol; the group's record
 *   classic_join.c       JoinGroup for new, known and returning static members
 *   classic_rebalance.c  from the first join to the new generation; session timeouts
 *   classic_member.c     SyncGroup, Heartbeat, LeaveGroup
 *   classic_assigned.c   the partitions in the assignments of consumers
 *   classic_group.c      the data structures
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CLASSIC_CLASSIC_H
#define PENSTOCK_BROKER_CORE_GROUP_CLASSIC_CLASSIC_H

#include "broker/core/group/classic/classic_group.h"
#include "protocol/error_codes.h"
#include "protocol/wire.h"

extern const struct group_protocol classic_protocol;

/* Replays a group record. `key` is positioned after the record type. */
MUST_CHECK enum pst_status classic_replay(struct shard *shard, struct wire_reader *key, struct str value);
/* Writes the record of the group's current state. */
void classic_write(struct shard *shard, struct group *group);

/* Returns KAFKA_NONE, UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if another member has the instance id. */
enum kafka_error classic_check_member(const struct classic_group *classic, struct str member_id,
                                      struct str instance_id);
void classic_set_state(struct shard *shard, struct group *group, enum classic_state state);
/* See list_assigned in struct group_protocol. */
void classic_list_assigned(const struct group *group, const struct metadata_image *image, struct arena *arena,
                           struct buf *to);

/* ---- requests ---- */

void classic_join(struct shard *shard, struct group *group, struct shard_request *request);
void classic_sync(struct shard *shard, struct group *group, struct shard_request *request);
void classic_heartbeat(struct shard *shard, struct group *group, struct shard_request *request);
/* `group` is NULL if the group does not exist; all members are then unknown. */
void classic_leave(struct shard *shard, struct group *group, struct shard_request *request);

void classic_refuse_join(struct shard *shard, struct shard_request *request, struct str member_id,
                         enum kafka_error error);
/* Responds to a JoinGroup with the generation. The leader also gets the list of members. */
void classic_respond_join(struct shard *shard, const struct classic_member *member,
                          struct shard_request *request);
void classic_respond_sync(struct shard *shard, const struct classic_member *member,
                          struct shard_request *request);

static inline struct str classic_assignment(const struct classic_member *member)
{
    return str_is_null(member->assignment) ? STR_LITERAL("") : member->assignment;
}

/* ---- the rebalance ---- */

/* Starts a rebalance, in which the members must rejoin. If one is in progress, completes it if possible. */
void classic_rebalance(struct shard *shard, struct group *group);
/* Starts the next generation if all members have joined. Also call it after removing a member. */
void classic_complete_if_joined(struct shard *shard, struct group *group);
/* Removes the member. Its waiting requests fail with `error`. */
void classic_drop_member(struct shard *shard, struct classic_member *member, enum kafka_error error);
/* Clears the members' assignments; the leader of the next generation computes new ones. */
void classic_clear_assignments(struct classic_group *classic);
/* Responds to every waiting SyncGroup with the stored assignment, or with the error. */
void classic_respond_syncs(struct shard *shard, struct group *group, enum kafka_error error);
/* Restarts the member's session timer: the member is removed unless it sends a request within timeout_ms. */
void classic_restart_session(struct shard *shard, struct classic_member *member, int64_t timeout_ms);
/* The member id becomes invalid unless a member joins with it within timeout_ms. */
void classic_start_pending_timer(struct shard *shard, struct classic_pending *pending, int64_t timeout_ms);
/* Discards the state of a group that has no members and never had a generation. */
void classic_forget_if_unused(struct shard *shard, struct group *group);

#endif
