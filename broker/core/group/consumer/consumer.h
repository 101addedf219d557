/* The consumer protocol (KIP-848): members report their subscriptions and the partitions they own, and the
 * coordinator computes the assignment.
 *
 *   consumer.c            the functions of struct group_protocol; ConsumerGroupDescribe
 *   consumer_heartbeat.c  ConsumerGroupHeartbeat: joining, changes, leaving
 *   consumer_assign.c     the group epoch and the target assignment
 *   consumer_reconcile.c  moves a member towards its target
 *   consumer_pattern.c    resolves regular expressions to topics
 *   consumer_subscribe.c  identity and subscription, for members of both protocols
 *   consumer_classic.c    members that use the classic protocol
 *   consumer_convert.c    upgrade and downgrade between the protocols
 *   consumer_records.c    the records
 *   consumer_group.c      the data structures
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CONSUMER_CONSUMER_H
#define PENSTOCK_BROKER_CORE_GROUP_CONSUMER_CONSUMER_H

#include "broker/core/group/consumer/consumer_group.h"
#include "protocol/error_codes.h"
#include "protocol/wire.h"

struct assignor;

extern const struct group_protocol consumer_protocol;

/* ---- requests ---- */

/* Body: struct consumer_group_heartbeat_request. Errors caused by the request come as a response with an
 * error message. */
void consumer_heartbeat(struct shard *shard, struct shard_request *request);
/* Body: the group's id, a struct str. Responds with a consumer_group_describe_response_described_group. */
void consumer_describe(struct shard *shard, struct shard_request *request);

/* The functions of struct group_protocol for classic members of a consumer group. */
void consumer_classic_join(struct shard *shard, struct group *group, struct shard_request *request);
void consumer_classic_sync(struct shard *shard, struct group *group, struct shard_request *request);
void consumer_classic_heartbeat(struct shard *shard, struct group *group, struct shard_request *request);
void consumer_classic_leave(struct shard *shard, struct group *group, struct shard_request *request);

/* ---- records ---- */

/* Replays a RECORD_CONSUMER_* record. `key` is positioned after the record type. */
MUST_CHECK enum pst_status consumer_replay(struct shard *shard, enum group_record type,
                                           struct wire_reader *key, struct str value);
/* Each of these writes one record from the state in memory. */
void consumer_write_group(struct shard *shard, const struct consumer_group *consumer);
void consumer_write_assignment(struct shard *shard, const struct consumer_group *consumer);
void consumer_write_member(struct shard *shard, const struct consumer_member *member);
void consumer_write_target(struct shard *shard, const struct consumer_member *member);
void consumer_write_current(struct shard *shard, const struct consumer_member *member);
void consumer_write_pattern(struct shard *shard, const struct consumer_group *consumer,
                            const struct consumer_pattern *pattern);
/* These write tombstones. */
void consumer_write_member_tombstones(struct shard *shard, const struct consumer_member *member);
void consumer_write_pattern_tombstone(struct shard *shard, const struct consumer_group *consumer,
                                      struct str text);
void consumer_write_old_metadata_tombstone(struct shard *shard, struct consumer_group *consumer);
void consumer_write_tombstones(struct shard *shard, struct group *group);

/* ---- shared by the files of this folder ---- */

/* Returns KAFKA_NONE with the member in *ret, UNKNOWN_MEMBER_ID, or FENCED_INSTANCE_ID if another member
 * has the instance id. */
enum kafka_error consumer_check_member(const struct consumer_group *consumer, struct str id,
                                       struct str instance_id, struct consumer_member **ret);
/* Returns KAFKA_NONE if the classic group, which has members, may be upgraded to a consumer group. */
enum kafka_error consumer_check_upgrade(const struct shard *shard, const struct group *group);
/* Upgrades a classic group, which may be empty or new. Returns false if memory runs out. */
bool consumer_upgrade(struct shard *shard, struct group *group);
/* Returns true if classic members may join consumer groups. */
bool consumer_takes_classic_members(const struct shard *shard);
/* Returns true if only classic members are left and the configuration allows a downgrade. */
bool consumer_should_downgrade(const struct shard *shard, const struct consumer_group *consumer);
/* Converts the group to a stable classic group in which the members have their target assignment. Clears
 * shard->scratch. Returns PST_UNSUPPORTED, with nothing changed, if a subscription cannot be parsed or the
 * record would be too large. Returns PST_NOMEM if the shard has failed. */
MUST_CHECK enum pst_status consumer_downgrade(struct shard *shard, struct group *group);

/* Turns a group without members into a consumer group. Returns NULL if the shard has failed. */
struct consumer_group *consumer_begin(struct shard *shard, struct group *group);
/* Adds a member and initializes its timers without starting them. Returns NULL if the shard has failed. */
struct consumer_member *consumer_admit(struct shard *shard, struct group *group, struct str id);
void consumer_start_session(struct shard *shard, struct consumer_member *member);
/* Removes the members and their records, and releases their partitions. This may downgrade the group. */
void consumer_remove_members(struct shard *shard, struct group *group, struct consumer_member **members,
                             uint32_t count);

/* Gives a returning static member its new member id. It keeps its subscription and partitions. */
void consumer_take_over(struct shard *shard, struct consumer_member *member, struct str id);

struct consumer_change {
    const struct str *names;
    int32_t name_count;   /* -1: the names are unchanged */
    struct str pattern;   /* null: unchanged */
    bool details_changed; /* the caller has changed another field of the member */

    /* output */
    bool changed;
    /* the subscription has changed and its topics are known; false while a new pattern is unresolved */
    bool topics_known;
};

/* Changes the subscription, and writes the member's record if anything has changed. */
void consumer_subscribe(struct shard *shard, struct consumer_member *member, struct consumer_change *change);

/* Bumps the group epoch if `changed` is true or the subscribed topics have changed. */
void consumer_update_epoch(struct shard *shard, struct consumer_group *consumer, bool changed);
/* Returns the assignor that most members prefer. */
const struct assignor *consumer_choose_assignor(const struct consumer_group *consumer);
/* Computes the target assignment if it is behind the group epoch and the assignment interval has passed. */
void consumer_assign(struct shard *shard, struct consumer_group *consumer);

/* Moves the member one step towards its target, and writes its state if that changes. `owned` is the
 * partitions that the member reports, or NULL if it reports nothing. `subscribed` is true if its
 * subscription has just changed. Returns true if its assignment has changed. */
bool consumer_reconcile(struct shard *shard, struct consumer_member *member,
                        const struct partition_set *owned, bool subscribed);

/* Has a worker match the group's patterns against the topics, if that is due. Topics that the request's
 * principal may not describe do not match. */
void consumer_resolve_if_due(struct shard *shard, struct consumer_group *consumer,
                             const struct shard_request *request);

#endif
