/* What consumer groups (KIP-848), share groups (KIP-932) and streams groups (KIP-1071) have in common: their
 * epochs, some rules, and the form of their records.
 *
 * A function that runs out of memory fails the shard (shard_fail). Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_MEMBERSHIP_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_MEMBERSHIP_H

#include "broker/core/group/core/group.h"
#include "broker/core/group/core/group_config.h"
#include "broker/core/group/core/partition_set.h"

/* ---- epochs ---- */

/* Epochs only increase. The group epoch increases with every change that may need a new assignment: a join,
 * a new subscription, a new partition. */
struct group_epochs {
    int32_t group;
    int32_t assignment;     /* the group epoch at which the target assignment was computed */
    int64_t assignment_ms;  /* wall-clock time of that; 0: the next assignment need not wait */
    uint64_t metadata_hash; /* of the subscribed topics (topic_hash.h) */
    int64_t hashed_offset;  /* offset of the image that was hashed; -1: none since the load */
};

/* Returns true if the metadata has changed since the group's topics were last hashed. */
bool group_metadata_is_new(const struct shard *shard, const struct group_epochs *epochs);
/* The caller must write the group's record. */
void group_next_epoch(struct group *group, struct group_epochs *epochs);
/* Notes the hash of the subscribed topics in shard->image. Bumps the group epoch if that hash is new or
 * `changed` is true, and then returns true: the caller must write the group's record. */
bool group_bump_epoch(const struct shard *shard, struct group *group, struct group_epochs *epochs,
                      uint64_t hash, bool changed);
/* Call it after a member has left. A group without members needs no assignment, so its assignment epoch
 * catches up, and its next member does not wait for the assignment interval. Returns true if the caller must
 * write the assignment's record. */
bool group_settle_if_empty(struct group_epochs *epochs, uint32_t member_count);
/* Returns how long the setting `interval` still defers the next assignment, or 0. */
int64_t group_assignment_delay_ms(const struct shard *shard, const struct group *group,
                                  const struct group_epochs *epochs, enum config_id interval);

/* ---- rules ---- */

#define VERSION_OF_COMMIT_BY_EPOCH 9 /* of OffsetCommit */

/* Both return true for a client that may commit or fetch offsets from outside the group. */
bool group_commit_needs_no_member(const struct group *group, const struct group_caller *caller);
bool group_fetch_needs_no_member(const struct group_caller *caller);
/* For a member whose `timer` has expired. Logs the reason and returns true: the caller must remove the
 * member. If the shard is not writable, it restarts the timer and returns false. */
bool group_begin_fencing(struct shard *shard, struct shard_timer *timer, const struct group *group,
                         struct str member_id, const char *reason);
/* Returns the message of GROUP_ID_NOT_FOUND for a group that is missing or lacks this protocol. */
struct str group_not_found_message(const struct shard *shard, struct str id,
                                   const struct group_protocol *protocol, struct arena *arena);

/* Functions for struct group_protocol. */
enum kafka_error group_allow_offset_delete(const struct group *group);
int64_t group_offset_idle_since_commit(const struct group *group, int64_t commit_ms);
void group_refuse_classic_join(struct shard *shard, struct group *group, struct shard_request *request);
void group_refuse_classic_member(struct shard *shard, struct group *group, struct shard_request *request);

/* ---- the fields of members and groups; both functions store a copy ---- */

/* Returns true if the value has changed. */
bool store_member_text(struct shard *shard, struct str *text, struct str value);
void store_partition_set(struct shard *shard, struct partition_set *set, const struct partition_set *value);

/* ---- records ---- */

/* Whatever a record's type, its key is the group id and at most one more string. */
struct membership_key {
    struct str group_id;
    struct str member_id; /* or a regular expression; null in a record about the whole group */
};

/* These write the value in version 0. A NULL schema writes a tombstone. */
void group_write_record(struct shard *shard, const struct group *group, enum group_record type,
                        const struct message_schema *schema, const void *value);
void member_write_record(struct shard *shard, const struct group *group, struct str member_id,
                         enum group_record type, const struct message_schema *schema, const void *value);

/* These allocate in shard->scratch, and fail like message_decode. `reader` is positioned after the record
 * type. */
MUST_CHECK enum pst_status membership_read_key(struct shard *shard, struct wire_reader *reader,
                                               bool is_of_group, struct membership_key *ret);
MUST_CHECK enum pst_status membership_read_value(struct shard *shard, const struct message_schema *schema,
                                                 struct str bytes, void *ret);

#endif
