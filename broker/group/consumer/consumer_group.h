/* A group under the consumer protocol (KIP-848): its members, their subscriptions and their partitions.  Only
 * the data and its rules; consumer.h has the requests.
 *
 * Epochs only rise.  The group's rises with every change that may need another assignment (a join, a new
 * subscription, a new partition); the assignment's is the group's epoch when the target was computed; a
 * member's is the epoch of the target it has reached.  A partition has one owner: a member that must give it
 * up owns it, as `revoking`, until it no longer reports it.
 *
 * Functions that need memory and get none fail the shard (shard_fail).  Thread: the shard's. */
#ifndef PENSTOCK_BROKER_GROUP_CONSUMER_CONSUMER_GROUP_H
#define PENSTOCK_BROKER_GROUP_CONSUMER_CONSUMER_GROUP_H

#include "broker/group/classic/classic_group.h"
#include "broker/group/core/name_set.h"
#include "broker/group/core/partition_set.h"

#define CONSUMER_EPOCH_LEFT        (-1)
#define CONSUMER_EPOCH_LEFT_STATIC (-2) /* for a while: the same instance will come back */

enum consumer_state { /* the numbers of the record */
                      CONSUMER_STABLE = 0,
                      CONSUMER_UNREVOKED = 1,  /* must give up partitions before it reaches the next epoch */
                      CONSUMER_UNRELEASED = 2, /* waits for partitions that other members still own */
};

/* A pattern that members subscribe to, and the topics it matched last. */
struct consumer_pattern {
    struct str text;
    uint32_t member_count;
    struct name_set topics;
    int64_t version;     /* offset of the metadata it was matched with */
    int64_t resolved_ms; /* wall clock when it was last matched; 0: never */
};

struct consumer_member {
    struct group *group;
    struct list link;       /* of the group, in the order of joining */
    struct str id;          /* texts are the member's own */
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

    /* a member that speaks the classic protocol */
    bool classic;
    int32_t session_timeout_ms;
    struct classic_offer *offers; /* one block with their bytes */
    int32_t offer_count;

    bool leaving; /* private to a LeaveGroup request */
    struct shard_timer session;
    struct shard_timer rebalance; /* to give up `revoking`; classic: to join again */
    struct shard_timer sync;      /* classic: to fetch its assignment */
};

struct consumer_group {
    int32_t epoch;
    int32_t assignment_epoch;
    int64_t assignment_ms;  /* wall clock; 0: unknown */
    uint64_t metadata_hash; /* of the topics subscribed to (topic_hash.h) */
    int64_t hashed_offset;  /* of the metadata it was computed from; -1: unknown */
    bool has_old_metadata;  /* a record that Kafka before 4.1 wrote; to be removed */

    struct list members;
    uint32_t member_count;
    uint32_t classic_count;
    struct hashmap *by_id;
    struct hashmap *by_instance;
    struct hashmap *patterns; /* text -> struct consumer_pattern */
    bool patterns_changed;    /* they must be matched again */
    int64_t matched_offset;   /* of the metadata they were matched with */
    int64_t patterns_ms;      /* wall clock when they were last matched */
    struct hashmap *topics;   /* name -> how many members and patterns subscribe to it (private) */
    struct hashmap *owners;   /* partition -> struct consumer_member (private) */
    bool resolving;           /* they are being matched */
    struct group *group;
};

#define CONSUMER_MEMBER(at) CONTAINER_OF(at, struct consumer_member, link)

/* Without members; for consumer_begin, which gives it to the group.  NULL: the shard has failed. */
struct consumer_group *consumer_group_new(struct shard *shard, struct group *group);
void consumer_group_free(struct shard *shard, struct consumer_group *consumer);

/* NULL: no such member. */
struct consumer_member *consumer_member_find(const struct consumer_group *consumer, struct str id);
struct consumer_member *consumer_member_find_static(const struct consumer_group *consumer,
                                                    struct str instance_id);
/* A member without anything, epoch 0, for consumer_admit, which adds the timers.  NULL: the shard has failed.
 */
struct consumer_member *consumer_member_add(struct shard *shard, struct group *group, struct str id);
/* Frees its partitions and stops its timers. */
void consumer_member_remove(struct shard *shard, struct consumer_member *member);
/* Gives the member another id. */
void consumer_member_rename(struct shard *shard, struct consumer_member *member, struct str id);

void consumer_member_set_text(struct shard *shard, struct str *text, struct str value);
void consumer_member_set_instance(struct shard *shard, struct consumer_member *member,
                                  struct str instance_id);
void consumer_member_set_topics(struct shard *shard, struct consumer_member *member, const struct str *names,
                                uint32_t count);
/* "" or null: none. */
void consumer_member_set_pattern(struct shard *shard, struct consumer_member *member, struct str text);
/* NULL: it is no classic member (any more). */
void consumer_member_set_offers(struct shard *shard, struct consumer_member *member,
                                const struct classic_offer *offers, int32_t count);
/* The partitions it has and those it must give up; copied. */
void consumer_member_set_partitions(struct shard *shard, struct consumer_member *member,
                                    const struct partition_set *assigned,
                                    const struct partition_set *revoking);
void consumer_member_set_target(struct shard *shard, struct consumer_member *member,
                                const struct partition_set *target);
/* NULL: none. */
struct consumer_member *consumer_owner(const struct consumer_group *consumer,
                                       const struct owned_partition *partition);

/* NULL: no member subscribes to it. */
struct consumer_pattern *consumer_pattern_find(const struct consumer_group *consumer, struct str text);
/* Makes it when it is missing: its record may be replayed before those of its members.  NULL: the shard has
 * failed. */
struct consumer_pattern *consumer_pattern_get(struct shard *shard, struct consumer_group *consumer,
                                              struct str text);
/* Forgets what it matched, and a pattern without members altogether. */
void consumer_pattern_forget(struct shard *shard, struct consumer_group *consumer, struct str text);
/* Forgets patterns without members: a replay may have found some. */
void consumer_patterns_prune(struct shard *shard, struct consumer_group *consumer);
/* Sets the topics that the pattern matches.  False: they are the same as before. */
bool consumer_pattern_resolve(struct shard *shard, struct consumer_group *consumer,
                              struct consumer_pattern *pattern, const struct str *topics, uint32_t count);

/* By name or by a pattern. */
bool consumer_member_subscribes(const struct consumer_member *member, struct str topic);
bool consumer_group_subscribes(const struct consumer_group *consumer, struct str topic);

struct metadata_topic;
/* The topics the group subscribes to and that exist, ascending by name; memory from the arena.  NULL: over
 * its budget. */
const struct metadata_topic **consumer_group_topics(const struct consumer_group *consumer,
                                                    const struct metadata_image *image, struct arena *arena,
                                                    uint32_t *ret_count);

#endif
