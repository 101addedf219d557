/* The state of a group under the consumer protocol (KIP-848): its members, their subscriptions and their
 * partitions. This module has only the data and its invariants; consumer.h has the requests.
 *
 * A member epoch is the epoch of the target that the member has reached; membership.h has the other epochs.
 *
 * A partition has one owner. A member that must revoke a partition still owns it, in `revoking`, until it
 * stops reporting it.
 *
 * A function that runs out of memory fails the shard (shard_fail). Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CONSUMER_CONSUMER_GROUP_H
#define PENSTOCK_BROKER_CORE_GROUP_CONSUMER_CONSUMER_GROUP_H

#include "broker/core/group/classic/classic_group.h"
#include "broker/core/group/core/membership.h"
#include "broker/core/group/core/name_set.h"

#define CONSUMER_EPOCH_LEFT        (-1)
#define CONSUMER_EPOCH_LEFT_STATIC (-2) /* left temporarily; the same instance will return */

enum consumer_state { /* the values stored in the record */
                      CONSUMER_STABLE = 0,
                      CONSUMER_UNREVOKED = 1,  /* must revoke partitions before it reaches the next epoch */
                      CONSUMER_UNRELEASED = 2, /* waits for partitions that other members still own */
};

/* A regular expression that members subscribe to, and the topics that it last matched. */
struct consumer_pattern {
    struct str text;
    uint32_t member_count;
    struct name_set topics;
    int64_t version;     /* offset of the metadata image it was matched against */
    int64_t resolved_ms; /* wall-clock time of the last match; 0: never */
};

struct consumer_member {
    struct group *group;
    struct list link;       /* in the group's list, in join order */
    struct str id;          /* the member owns all its strings */
    struct str instance_id; /* null: a dynamic member */
    struct str rack_id;     /* null: none */
    struct str client_id;
    struct str client_host;
    struct str assignor; /* null: no preference */
    struct name_set topics;
    struct consumer_pattern *pattern; /* NULL: none */
    int32_t rebalance_timeout_ms;

    int32_t epoch;
    int32_t previous_epoch;
    enum consumer_state state;
    struct partition_set assigned;
    struct partition_set revoking;
    struct partition_set target; /* epochs 0 */

    /* only for a member that uses the classic protocol */
    bool classic;
    int32_t session_timeout_ms;
    struct classic_offer *offers; /* one block, including their bytes */
    int32_t offer_count;

    bool leaving; /* private to a LeaveGroup request */
    struct shard_timer session;
    struct shard_timer rebalance; /* deadline to revoke `revoking`; classic: to rejoin */
    struct shard_timer sync;      /* classic: deadline to send SyncGroup */
};

struct consumer_group {
    struct group_epochs epochs;
    bool has_old_metadata; /* has a record from Kafka before 4.1, to be deleted */

    struct list members;
    uint32_t member_count;
    uint32_t classic_count;
    struct hashmap *by_id;
    struct hashmap *by_instance;
    struct hashmap *patterns; /* text -> struct consumer_pattern */
    bool patterns_changed;    /* the patterns must be matched again */
    int64_t matched_offset;   /* offset of the image they were matched against */
    int64_t patterns_ms;      /* wall-clock time of the last match */
    struct hashmap *topics;   /* name -> number of subscribing members and patterns (private) */
    struct hashmap *owners;   /* partition -> struct consumer_member (private) */
    bool resolving;           /* a worker is matching the patterns */
    struct group *group;
};

#define CONSUMER_MEMBER(at) CONTAINER_OF(at, struct consumer_member, link)

/* Creates a state without members, which consumer_begin attaches to the group. Returns NULL if the shard
 * has failed. */
struct consumer_group *consumer_group_new(struct shard *shard, struct group *group);
void consumer_group_free(struct shard *shard, struct consumer_group *consumer);

/* Both return NULL if there is no such member. */
struct consumer_member *consumer_member_find(const struct consumer_group *consumer, struct str id);
struct consumer_member *consumer_member_find_static(const struct consumer_group *consumer,
                                                    struct str instance_id);
/* Adds a blank member with epoch 0; consumer_admit adds the timers. Returns NULL if the shard has failed. */
struct consumer_member *consumer_member_add(struct shard *shard, struct group *group, struct str id);
/* Frees the member, releasing its partitions and stopping its timers. */
void consumer_member_remove(struct shard *shard, struct consumer_member *member);
/* Gives the member another id. */
void consumer_member_rename(struct shard *shard, struct consumer_member *member, struct str id);

void consumer_member_set_instance(struct shard *shard, struct consumer_member *member,
                                  struct str instance_id);
void consumer_member_set_topics(struct shard *shard, struct consumer_member *member, const struct str *names,
                                uint32_t count);
/* "" or a null string removes the pattern. */
void consumer_member_set_pattern(struct shard *shard, struct consumer_member *member, struct str text);
/* NULL marks the member as not using the classic protocol. */
void consumer_member_set_offers(struct shard *shard, struct consumer_member *member,
                                const struct classic_offer *offers, int32_t count);
/* Copies the member's assigned partitions and the ones that it must revoke. */
void consumer_member_set_partitions(struct shard *shard, struct consumer_member *member,
                                    const struct partition_set *assigned,
                                    const struct partition_set *revoking);
/* Returns NULL if no member owns the partition. */
struct consumer_member *consumer_owner(const struct consumer_group *consumer,
                                       const struct owned_partition *partition);

/* Returns NULL if no member subscribes to the pattern. */
struct consumer_pattern *consumer_pattern_find(const struct consumer_group *consumer, struct str text);
/* Creates the pattern if necessary, because its record may be replayed before its members' records.
 * Returns NULL if the shard has failed. */
struct consumer_pattern *consumer_pattern_get(struct shard *shard, struct consumer_group *consumer,
                                              struct str text);
/* Clears the pattern's matches, and frees the pattern if it has no members. */
void consumer_pattern_forget(struct shard *shard, struct consumer_group *consumer, struct str text);
/* Frees patterns without members, which a replay may have left. */
void consumer_patterns_prune(struct shard *shard, struct consumer_group *consumer);
/* Sets the topics that the pattern matches. Returns false if they are unchanged. */
bool consumer_pattern_resolve(struct shard *shard, struct consumer_group *consumer,
                              struct consumer_pattern *pattern, const struct str *topics, uint32_t count);

/* Both count subscriptions by name and by pattern. */
bool consumer_member_subscribes(const struct consumer_member *member, struct str topic);
bool consumer_group_subscribes(const struct consumer_group *consumer, struct str topic);

struct metadata_topic;
/* Returns the subscribed topics that exist, sorted by name and allocated in the arena, or NULL if its
 * budget is exhausted. */
const struct metadata_topic **consumer_group_topics(const struct consumer_group *consumer,
                                                    const struct metadata_image *image, struct arena *arena,
                                                    uint32_t *ret_count);

#endif
