/* Server-side assignors (KIP-848), which decide which member of a group owns which partition.
 *
 * `range` gives each member a contiguous range of every topic it subscribes to, with members ordered by
 * instance id and then by member id. `uniform` balances the number of partitions and moves as few as
 * possible; with equal subscriptions, the numbers differ by at most one. As in Kafka 4.3, neither is
 * rack-aware.
 *
 * These are pure functions: the caller describes the group, and the result is allocated in the caller's
 * arena. The cost grows with partitions + subscriptions (times a logarithm), never with members ×
 * partitions. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CONSUMER_ASSIGNOR_H
#define PENSTOCK_BROKER_CORE_GROUP_CONSUMER_ASSIGNOR_H

#include "broker/core/group/core/partition_set.h"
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
    struct partition_set result;         /* output: the new target, with epochs 0; in the arena */
};

struct assignor_group {
    const struct assignor_topic *topics; /* sorted by id; each has a subscriber */
    uint32_t topic_count;
    struct assignor_member *members; /* the assignor sorts them */
    uint32_t member_count;
    struct arena *arena;
};

struct assignor {
    const char *name;
    /* Returns PST_FULL, with nothing assigned, if the arena's budget is exhausted. */
    enum pst_status (*assign)(struct assignor_group *group);
};

extern const struct assignor assignor_uniform;
extern const struct assignor assignor_range;

/* Returns NULL for an unknown name. A null name selects the default, uniform. */
const struct assignor *assignor_find(struct str name);
#define ASSIGNOR_NAMES "uniform, range"

/* ---- for the assignors ---- */

#define NO_OWNER       (-1)

/* All partitions of the group's topics in one array: partition p of topic t has the index first[t] + p. */
struct assignor_table {
    uint32_t *first; /* topic_count + 1 entries; the last is the total */
    int32_t *owner;  /* index of a member, or NO_OWNER */
};

MUST_CHECK enum pst_status assignor_table_init(const struct assignor_group *group,
                                               struct assignor_table *table);
/* Converts the table's owners into the members' results. */
MUST_CHECK enum pst_status assignor_collect(struct assignor_group *group, const struct assignor_table *table);

#endif
