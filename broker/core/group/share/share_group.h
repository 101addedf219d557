/* The state of a share group: its members, and which partitions have state at the share coordinators.
 *
 * A function that runs out of memory fails the shard (shard_fail). Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_SHARE_SHARE_GROUP_H
#define PENSTOCK_BROKER_CORE_GROUP_SHARE_SHARE_GROUP_H

#include "broker/core/group/core/membership.h"
#include "broker/core/group/core/name_set.h"

#define SHARE_EPOCH_JOIN 0
#define SHARE_EPOCH_LEFT (-1)

struct share_change;
struct share_state_check;

struct share_member {
    struct share_group *share;
    struct list link;   /* in the group's list, in join order */
    struct str id;      /* the member owns all its strings */
    struct str rack_id; /* null: none */
    struct str client_id;
    struct str client_host;
    struct name_set topics;
    int32_t epoch;
    int32_t previous_epoch;
    struct partition_set assigned;
    struct partition_set target;
    int64_t waits_since_ms; /* monotonic: since when its group has lacked state; -1 if it does not */
    /* Since the subscription last changed, there was a moment at which all its topics had state. So a topic
     * without state was created after the member had subscribed. Not stored. */
    bool has_had_state;
    struct shard_timer session;
};

struct share_group {
    struct group *group;
    struct group_epochs epochs;

    struct list members;
    uint32_t member_count;
    struct hashmap *by_id;
    /* Only a member, or a client's reset of a mirror's copy, causes a target assignment. Its record stays as
     * long as the group, so this outlasts a load. */
    bool was_used_here;
    int64_t assignment_record_ms; /* wall clock: when that record was last written */
    int64_t epoch_record_ms;      /* wall clock: when a member, a reset or a deletion last raised the epoch */

    /* These existed when the group first saw their topic, and may have state. A partition that was added
     * later is in no set until it is initialized. */
    struct partition_set initializing;
    struct partition_set initialized;  /* have state, and may be assigned */
    struct partition_set deleting;     /* topics whose partitions may still have state; the index is 0 */
    struct partition_set reset_here;   /* a mirror's copies whose last reset was a client's */
    bool lacks_state;                  /* a subscribed partition is not initialized */
    const struct share_change *change; /* the one that is under way, or NULL */
    bool change_bars_joins;            /* `change` is a reset or a deletion */
    int64_t retry_ms;                  /* monotonic: no initialization begins before this time */
    /* The check of the state that is under way (state_check.h), or NULL. A change ends it. */
    const struct share_state_check *state_check;
    int64_t next_check_ms; /* monotonic: no check begins before this time */
};

#define SHARE_MEMBER(at) CONTAINER_OF(at, struct share_member, link)

/* Returns NULL if the shard has failed. */
struct share_group *share_group_new(struct shard *shard, struct group *group);
void share_group_free(struct shard *shard, struct share_group *share);
/* Returns true if a SHARE_CHANGE_INITIALIZE would begin now. */
bool share_needs_initialization(const struct shard *shard, const struct share_group *share);
bool share_state_check_is_due(const struct shard *shard, const struct share_group *share);

/* Returns NULL if there is no such member. */
struct share_member *share_member_find(const struct share_group *share, struct str id);
/* Adds a blank member with epoch 0; share_admit adds the timer. Returns NULL if the shard has failed. */
struct share_member *share_member_add(struct shard *shard, struct share_group *share, struct str id);
void share_member_remove(struct shard *shard, struct share_member *member);
/* Returns true if the subscription has changed. */
bool share_member_set_topics(struct shard *shard, struct share_member *member, const struct str *names,
                             uint32_t count);

/* These change a set of the group or of a member. */
void share_set_add(struct shard *shard, struct partition_set *set, const struct owned_partition *item,
                   size_t count);
/* `other` must be sorted. */
void share_set_remove(struct partition_set *set, const struct partition_set *other);
void share_set_remove_topics(struct partition_set *set, const struct partition_set *topics);

#endif
