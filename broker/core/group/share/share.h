/* The share protocol (KIP-932): several members may read the same partition, so a member gets its target
 * assignment at once and never has to revoke anything. Only partitions whose state a share coordinator has
 * initialized are assigned.
 *
 *   share.c            the functions of struct group_protocol; ShareGroupDescribe
 *   share_heartbeat.c  ShareGroupHeartbeat: joining, changes, leaving
 *   share_assign.c     the group epoch and the target assignment
 *   share_change.c     initializes, resets and deletes the state of partitions
 *   state_check.c      finds the partitions whose state is lost
 *   share_records.c    the records
 *   share_group.c      the data structures
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_SHARE_SHARE_H
#define PENSTOCK_BROKER_CORE_GROUP_SHARE_SHARE_H

#include "broker/core/group/share/share_group.h"
#include "protocol/wire.h"

struct metadata_topic;
struct share_group_heartbeat_request;

extern const struct group_protocol share_protocol;

/* ---- requests ---- */

struct share_heartbeat {
    const struct share_group_heartbeat_request *request;
    bool needs_state; /* out: the caller should run a SHARE_CHANGE_INITIALIZE (share_change.h) */
    bool needs_check; /* out: the caller should check the state (state_check.h) */
};

/* Body: struct share_heartbeat. Responds with a share_group_heartbeat_response, also for errors that the
 * request causes. */
void share_group_heartbeat(struct shard *shard, struct shard_request *request);
/* Body: the group's id, a struct str. Responds with a share_group_describe_response_described_group. */
void share_group_describe(struct shard *shard, struct shard_request *request);
/* Body: the group's id, a struct str. Responds with a struct partition_set of the initialized partitions,
 * which is empty if there is no such share group. */
void share_group_list_partitions(struct shard *shard, struct shard_request *request);

/* ---- records ---- */

/* Replays a RECORD_SHARE_* record. `key` is positioned after the record type. */
MUST_CHECK enum pst_status share_group_replay(struct shard *shard, enum group_record type,
                                              struct wire_reader *key, const struct record *record);
/* Each of these writes one record from the state in memory. */
void share_write_group(struct shard *shard, struct share_group *share);
void share_write_assignment(struct shard *shard, struct share_group *share);
void share_write_partitions(struct shard *shard, const struct share_group *share);
void share_write_member(struct shard *shard, const struct share_member *member);
void share_write_target(struct shard *shard, const struct share_member *member);
void share_write_current(struct shard *shard, const struct share_member *member);
void share_write_member_tombstones(struct shard *shard, const struct share_member *member);
/* The group must have no members. */
void share_write_tombstones(struct shard *shard, struct group *group);

/* ---- shared by the files of this folder ---- */

/* Returns NULL if the group does not exist or has another type. */
struct share_group *share_group_find(const struct shard *shard, struct str id);
/* Returns the group with this id as a share group, creating it or removing the members of another protocol.
 * Writes nothing. Returns NULL if the shard has failed. */
struct share_group *share_group_get(struct shard *shard, struct str id);
/* Adds a member without starting its session. Returns NULL if the shard has failed. */
struct share_member *share_admit(struct shard *shard, struct share_group *share, struct str id);
void share_start_session(struct shard *shard, struct share_member *member);
/* Removes the member and its records, and bumps the group epoch. */
void share_expel(struct shard *shard, struct share_member *member);

/* Returns the subscribed topics that exist, sorted by name and allocated in shard->scratch, or NULL if the
 * shard has failed. */
const struct metadata_topic **share_subscribed_topics(struct shard *shard, const struct share_group *share,
                                                      uint32_t *ret_count);
/* Bumps the group epoch if `changed` is true or the subscribed topics have changed, and updates
 * `lacks_state`. */
void share_update_epoch(struct shard *shard, struct share_group *share, bool changed);
/* Returns how long share.assignment.interval.ms still defers the next assignment, or 0. */
int64_t share_assignment_delay_ms(const struct shard *shard, const struct share_group *share);
/* Computes the target assignment if it is behind the group epoch and no delay remains. */
void share_assign(struct shard *shard, struct share_group *share);
/* Gives the member its target, without the topics that it no longer subscribes to. Returns true if its
 * assignment has changed. */
bool share_reconcile(struct shard *shard, struct share_member *member);

/* The id of a member that stands for HTTP workers is this and a UUID. */
#define HTTP_MEMBER_PREFIX "http-"

static inline bool share_member_is_http(struct str id)
{
    return str_take_prefix(&id, HTTP_MEMBER_PREFIX) && id.length == UUID_TEXT_LENGTH;
}

#endif
