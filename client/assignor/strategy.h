/* The assignors with which the leader of a classic group assigns partitions.
 *
 *   range               assigns each topic separately, in contiguous ranges
 *   roundrobin          assigns all partitions in turn
 *   sticky              balances and keeps partitions in place; members revoke everything to rebalance
 *   cooperative-sticky  the same, but a partition moves in two rebalances while the rest are consumed
 *
 * Members are ordered as in the Java client, so that range and roundrobin give the same result with any
 * leader.  All assignors except roundrobin prefer partitions that have a replica in the member's rack,
 * unless that harms the balance.  The functions are pure, and allocate from the group's arena. */
#ifndef PENSTOCK_CLIENT_ASSIGNOR_STRATEGY_H
#define PENSTOCK_CLIENT_ASSIGNOR_STRATEGY_H

#include "client/core/partition_list.h"
#include "common/arena.h"

/* Racks are numbered from 0.  A member may be in a rack that has no broker. */
#define NO_RACK UINT32_MAX

struct strategy_racks {
    const uint32_t *racks; /* of a partition's replicas; may contain duplicates */
    uint32_t count;
};

struct strategy_topic {
    const char *name;
    int32_t partition_count;            /* 0 if the topic does not exist (yet) */
    const struct strategy_racks *racks; /* one per partition; NULL if unknown */
};

struct strategy_partition {
    uint32_t topic; /* index in the group's topics */
    int32_t partition;
};

struct strategy_member {
    struct str id;
    struct str instance_id; /* null for a dynamic member */
    uint32_t rack;          /* or NO_RACK */
    const uint32_t *topics; /* indexes of the subscribed topics, ascending */
    size_t topic_count;
    const struct strategy_partition *owned; /* the partitions that it claims to own */
    size_t owned_count;
    int32_t generation;                  /* in which it got them; -1 if none */
    struct strategy_partition *assigned; /* the result, sorted by topic and partition */
    size_t assigned_count;
};

struct strategy_group {
    const struct strategy_topic *topics; /* sorted by name */
    size_t topic_count;
    struct strategy_member *members; /* strategy_assign sorts them */
    size_t member_count;
    uint32_t rack_count; /* of the brokers; 0 to ignore racks */
    struct arena *arena;
};

/* Partitions are numbered across all topics: partition p of topic t is first[t] + p. */
#define NOBODY UINT32_MAX
struct strategy_table {
    uint32_t *first;        /* topic_count + 1 entries; the last is the total */
    uint32_t *owner;        /* index of a member, or NOBODY */
    uint32_t **subscribers; /* for each topic, the indexes of its members, ascending */
    uint32_t *subscriber_count;
};

struct strategy {
    const char *name; /* in JoinGroup */
    bool cooperative;
    /* Returns false if memory runs out. */
    bool (*divide)(const struct strategy_group *group, struct strategy_table *table);
};

#define STRATEGY_COUNT 4
extern const struct strategy strategies[STRATEGY_COUNT];

/* Returns NULL for an unknown name.  Also accepts Java's class names. */
const struct strategy *strategy_find(struct str name);
/* After an error (PST_NOMEM), the assignment must not be used. */
MUST_CHECK enum pst_status strategy_assign(const struct strategy *strategy, struct strategy_group *group);

bool strategy_subscribes(const struct strategy_member *member, uint32_t topic);

/* strategy_range.c */
bool strategy_divide_range(const struct strategy_group *group, struct strategy_table *table);

/* strategy_racks.c */
/* A member without a rack matches every partition. */
bool strategy_rack_matches(const struct strategy_member *member, const struct strategy_topic *topic,
                           uint32_t partition);
/* Returns true if racks make a difference to which subscriber should get which partition of these topics. */
bool strategy_racks_matter(const struct strategy_group *group, const struct strategy_table *table,
                           size_t first_topic, size_t topic_count);
/* Swaps partitions so that more owners have a replica in their rack.  `load` is each member's partition
 * count. */
void strategy_align_racks(const struct strategy_group *group, struct strategy_table *table, uint32_t *load);

/* strategy_sticky.c */
bool strategy_divide_sticky(const struct strategy_group *group, struct strategy_table *table);
/* Unassigns the partitions that another member still owns.  The next rebalance assigns them. */
bool strategy_hold_back(const struct strategy_group *group, struct strategy_table *table);

#endif
