/* The classic protocol: members join, a leader among them assigns, all fetch their assignment.  A group
 * without members has this protocol too.
 *
 *   classic.c            the functions of struct group_protocol; the group's record
 *   classic_join.c       JoinGroup: new members, known ones, static ones that come back
 *   classic_rebalance.c  from the first join to the generation; members that send nothing
 *   classic_member.c     SyncGroup, Heartbeat, LeaveGroup
 *   classic_group.c      the data
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_GROUP_CLASSIC_CLASSIC_H
#define PENSTOCK_BROKER_GROUP_CLASSIC_CLASSIC_H

#include "broker/group/classic/classic_group.h"
#include "protocol/wire.h"

extern const struct group_protocol classic_protocol;

/* A replayed record; `key` begins after the type. */
MUST_CHECK enum pst_status classic_replay(struct shard *shard, struct wire_reader *key, struct str value);
/* The record of the group as it is. */
void classic_write(struct shard *shard, struct group *group);

/* KAFKA_NONE, or why the request of this member is refused (unknown, fenced by its instance id). */
int16_t classic_check_member(const struct classic_group *classic, struct str member_id,
                             struct str instance_id);
void classic_set_state(struct shard *shard, struct group *group, enum classic_state state);

/* ---- requests ---- */

void classic_join(struct shard *shard, struct group *group, struct shard_request *request);
void classic_sync(struct shard *shard, struct group *group, struct shard_request *request);
void classic_heartbeat(struct shard *shard, struct group *group, struct shard_request *request);
/* group NULL: it does not exist, and neither do its members. */
void classic_leave(struct shard *shard, struct group *group, struct shard_request *request);

void classic_refuse_join(struct shard *shard, struct shard_request *request, struct str member_id,
                         int16_t error);
/* Tells a member its generation, and the leader also the members. */
void classic_answer_join(struct shard *shard, const struct classic_member *member,
                         struct shard_request *request);
void classic_answer_sync(struct shard *shard, const struct classic_member *member,
                         struct shard_request *request);

static inline struct str classic_assignment(const struct classic_member *member)
{
    return str_is_null(member->assignment) ? STR_LITERAL("") : member->assignment;
}

/* ---- the rebalance ---- */

/* Asks the members to join again, unless they have been asked already. */
void classic_rebalance(struct shard *shard, struct group *group);
/* Begins the next generation if all members have joined.  Also to be called after a member was removed. */
void classic_complete_if_joined(struct shard *shard, struct group *group);
/* Removes the member; its waiting requests end with `error`. */
void classic_drop_member(struct shard *shard, struct classic_member *member, int16_t error);
/* The leader of the next generation makes new ones. */
void classic_clear_assignments(struct classic_group *classic);
/* Answers every waiting SyncGroup with the stored assignment, or with the error. */
void classic_answer_syncs(struct shard *shard, struct group *group, int16_t error);
/* The member is alive; it is removed unless it sends something within timeout_ms. */
void classic_expect(struct shard *shard, struct classic_member *member, int64_t timeout_ms);
/* The member id becomes invalid unless a member joins with it within timeout_ms. */
void classic_expect_pending(struct shard *shard, struct classic_pending *pending, int64_t timeout_ms);
/* Forgets a group without members that never had a generation. */
void classic_forget_if_unused(struct shard *shard, struct group *group);

#endif
