/* Server-side assignors (KIP-848): which member of a group owns which partition.
 *
 * `range` gives each member a contiguous run of every topic it subscribes to, members ordered by instance id,
 * then by member id.  `uniform` balances the number of partitions (they differ by at most one where all
 * subscribe to the same) and moves as few as possible.  Like Kafka 4.3's, neither looks at racks.
 *
 * Pure functions: the caller describes the group, the answer comes from the caller's arena.  Cost grows with
 * partitions + subscriptions (times a logarithm), never with members × partitions. */
#ifndef PENSTOCK_BROKER_GROUP_CONSUMER_ASSIGNOR_H
#define PENSTOCK_BROKER_GROUP_CONSUMER_ASSIGNOR_H

#include "broker/group/core/partition_set.h"
#include "common/arena.h"
#include "common/str.h"

struct assignor_topic {
    struct uuid id;
    int32_t partition_count;
};

struct assignor_member {
    struct str id;
    struct str instance_id; /* null: a dynamic member */
    const uint32_t *topics; /* ascending indexes into the group's topics */
    uint32_t topic_count;
    const struct partition_set *current; /* its previous target assignment */
    struct partition_set result;         /* out: the new one, epochs 0; memory of the arena */
};

struct assignor_group {
    const struct assignor_topic *topics; /* ascending by id, each with a subscriber */
    uint32_t topic_count;
    struct assignor_member *members; /* the assignor sorts them */
    uint32_t member_count;
    struct arena *arena;
};

struct assignor {
    const char *name;
    /* PST_FULL: the arena's budget is used up, and nothing is assigned. */
    enum pst_status (*assign)(struct assignor_group *group);
};

extern const struct assignor assignor_uniform;
extern const struct assignor assignor_range;

/* NULL: there is none of this name.  Null gives the default, uniform. */
const struct assignor *assignor_find(struct str name);
#define ASSIGNOR_NAMES "uniform, range"

/* ---- for the assignors ---- */

#define NO_OWNER       (-1)

/* Every partition of the group's topics in one row: partition p of topic t is number first[t] + p. */
struct assignor_table {
    uint32_t *first; /* topic_count + 1 of them; the last is the total */
    int32_t *owner;  /* index of a member, or NO_OWNER */
};

MUST_CHECK enum pst_status assignor_table_init(const struct assignor_group *group,
                                               struct assignor_table *table);
/* Turns owners into the members' results. */
MUST_CHECK enum pst_status assignor_collect(struct assignor_group *group, const struct assignor_table *table);

#endif
