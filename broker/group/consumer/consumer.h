/* The consumer protocol (KIP-848): members say what they subscribe to and which partitions they have, and the
 * coordinator assigns.
 *
 *   consumer.c            the functions of struct group_protocol; ConsumerGroupDescribe
 *   consumer_heartbeat.c  ConsumerGroupHeartbeat: members join, change, leave
 *   consumer_assign.c     the group's epoch and its target assignment
 *   consumer_reconcile.c  a member on its way to the target
 *   consumer_pattern.c    which topics the patterns match
 *   consumer_subscribe.c  identity and subscription of members of both protocols
 *   consumer_classic.c    members that speak the classic protocol
 *   consumer_convert.c    groups that change from one protocol to the other
 *   consumer_records.c    the records
 *   consumer_group.c      the data
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_GROUP_CONSUMER_CONSUMER_H
#define PENSTOCK_BROKER_GROUP_CONSUMER_CONSUMER_H

#include "broker/group/consumer/consumer_group.h"
#include "protocol/wire.h"

struct assignor;

extern const struct group_protocol consumer_protocol;

/* ---- requests ---- */

/* Body: struct consumer_group_heartbeat_request.  Answers every error itself, with a text. */
void consumer_heartbeat(struct shard *shard, struct shard_request *request);
/* Body: struct str, the id of a group.  Answers a struct consumer_group_describe_response_described_group. */
void consumer_describe(struct shard *shard, struct shard_request *request);

/* Members that speak the classic protocol, in a group that has others: struct group_protocol's. */
void consumer_classic_join(struct shard *shard, struct group *group, struct shard_request *request);
void consumer_classic_sync(struct shard *shard, struct group *group, struct shard_request *request);
void consumer_classic_heartbeat(struct shard *shard, struct group *group, struct shard_request *request);
void consumer_classic_leave(struct shard *shard, struct group *group, struct shard_request *request);

/* ---- records ---- */

/* Of the kinds RECORD_CONSUMER_*; `key` begins after the type. */
MUST_CHECK enum pst_status consumer_replay(struct shard *shard, enum group_record type,
                                           struct wire_reader *key, struct str value);
/* Each writes the record of what is in memory. */
void consumer_write_group(struct shard *shard, const struct consumer_group *consumer);
void consumer_write_assignment(struct shard *shard, const struct consumer_group *consumer);
void consumer_write_member(struct shard *shard, const struct consumer_member *member);
void consumer_write_target(struct shard *shard, const struct consumer_member *member);
void consumer_write_current(struct shard *shard, const struct consumer_member *member);
void consumer_write_pattern(struct shard *shard, const struct consumer_group *consumer,
                            const struct consumer_pattern *pattern);
/* Tombstones. */
void consumer_write_member_gone(struct shard *shard, const struct consumer_member *member);
void consumer_write_pattern_gone(struct shard *shard, const struct consumer_group *consumer, struct str text);
void consumer_write_old_metadata_gone(struct shard *shard, struct consumer_group *consumer);
void consumer_write_tombstones(struct shard *shard, struct group *group);

/* ---- between the parts ---- */

/* KAFKA_NONE and the member; or why there is none: it is unknown, or fenced by another one with its instance
 * id. */
int16_t consumer_check_member(const struct consumer_group *consumer, struct str id, struct str instance_id,
                              struct consumer_member **ret);
/* Whether the classic group, which has members, may become one of this protocol. */
int16_t consumer_check_upgrade(const struct shard *shard, const struct group *group);
/* Makes a classic group, which may be empty or new, one of this protocol.  False: the shard has failed. */
bool consumer_upgrade(struct shard *shard, struct group *group);
/* Whether members of the classic protocol may join such groups. */
bool consumer_takes_classic_members(const struct shard *shard);
/* Whether only members of the classic protocol are left, so that the group should become a classic one
 * again. */
bool consumer_should_downgrade(const struct shard *shard, const struct consumer_group *consumer);
/* Makes it a classic group, stable, with the members' target assignment; clears shard->scratch.
 * PST_UNSUPPORTED: a member's subscription cannot be read or the record would be too large, and nothing has
 * changed.  PST_NOMEM: the shard has failed. */
MUST_CHECK enum pst_status consumer_downgrade(struct shard *shard, struct group *group);

/* Makes the group, which has no members, one of this protocol.  NULL: the shard has failed. */
struct consumer_group *consumer_begin(struct shard *shard, struct group *group);
/* A new member with its timers, none of them started.  NULL: the shard has failed. */
struct consumer_member *consumer_admit(struct shard *shard, struct group *group, struct str id);
void consumer_start_session(struct shard *shard, struct consumer_member *member);
/* Removes members with their records and frees their partitions; the group may become a classic one. */
void consumer_remove_members(struct shard *shard, struct group *group, struct consumer_member **members,
                             uint32_t count);

/* A static member has come back with another member id: it keeps what it had. */
void consumer_take_over(struct shard *shard, struct consumer_member *member, struct str id);

struct consumer_change {
    const struct str *names;
    int32_t name_count;   /* -1: names stay */
    struct str pattern;   /* null: stays */
    bool details_changed; /* the caller has changed something else of the member */

    /* out */
    bool changed;
    bool topics_known; /* which topics it subscribes to now: false while a new pattern has not been matched */
};

/* Changes the subscription; writes the member's record when anything has changed. */
void consumer_subscribe(struct shard *shard, struct consumer_member *member, struct consumer_change *change);

/* Whether the metadata is newer than the group's epoch. */
bool consumer_metadata_is_new(const struct shard *shard, const struct consumer_group *consumer);
/* Raises the group's epoch if `changed`, or if the topics it subscribes to have changed. */
void consumer_update_epoch(struct shard *shard, struct consumer_group *consumer, bool changed);
/* The one most members prefer. */
const struct assignor *consumer_choose_assignor(const struct consumer_group *consumer);
/* Computes the target assignment when the group's epoch is newer and the last one is old enough. */
void consumer_assign(struct shard *shard, struct consumer_group *consumer);

/* One step towards the target.  `owned`: the partitions the member reports; NULL: it does not say.
 * `subscribed`: its subscription has just changed.  Writes the member's state if that changes.  True: its
 * assignment has changed. */
bool consumer_reconcile(struct shard *shard, struct consumer_member *member,
                        const struct partition_set *owned, bool subscribed);

/* Has a worker match the group's patterns with the topics, if that must be done (again).  Topics that the
 * sender of the request may not know of do not match. */
void consumer_resolve_if_due(struct shard *shard, struct consumer_group *consumer,
                             const struct shard_request *request);

#endif
