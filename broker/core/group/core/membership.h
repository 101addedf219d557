/* What consumer groups (KIP-848) and share groups (KIP-932) have in common: their epochs, and the form of
 * their records.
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
/* Notes the hash of the subscribed topics in shard->image. Bumps the group epoch if that hash is new or
 * `changed` is true, and then returns true: the caller must write the group's record. */
bool group_bump_epoch(const struct shard *shard, struct group *group, struct group_epochs *epochs,
                      uint64_t hash, bool changed);
/* Returns how long the setting `interval` still defers the next assignment, or 0. */
int64_t group_assignment_delay_ms(const struct shard *shard, const struct group *group,
                                  const struct group_epochs *epochs, enum config_id interval);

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
