/* Strategies of partition assignment: how the leader of a classic group divides the partitions.
 *
 * range             each topic by itself, in contiguous runs
 * roundrobin        all partitions in turn
 * sticky            balanced, and everybody keeps what it can; all give up everything before each rebalance
 * cooperative-sticky  the same, but partitions move in two rebalances and the others are read on meanwhile
 *
 * The members are ordered as Java's client orders them, so that range and roundrobin give the same result
 * whoever leads.  All but roundrobin give a member what has a replica in its rack, as long as that costs no
 * balance.  Pure functions; all memory comes from the group's arena. */
#ifndef PENSTOCK_CLIENT_ASSIGNOR_STRATEGY_H
#define PENSTOCK_CLIENT_ASSIGNOR_STRATEGY_H

#include "client/core/partition_list.h"
#include "common/arena.h"

/* Racks are numbered from 0; a member may be in one without any broker. */
#define NO_RACK UINT32_MAX

struct strategy_racks {
    const uint32_t *racks; /* of a partition's replicas; some may be the same */
    uint32_t count;
};

struct strategy_topic {
    const char *name;
    int32_t partition_count;            /* 0: it does not exist (yet) */
    const struct strategy_racks *racks; /* by partition; NULL: not told */
};

struct strategy_partition {
    uint32_t topic; /* index */
    int32_t partition;
};

struct strategy_member {
    struct str id;
    struct str instance_id; /* null: a dynamic member */
    uint32_t rack;          /* or NO_RACK */
    const uint32_t *topics; /* indexes of those subscribed to, ascending */
    size_t topic_count;
    const struct strategy_partition *owned; /* what it says it has */
    size_t owned_count;
    int32_t generation;                  /* in which it got them; -1: none */
    struct strategy_partition *assigned; /* out, by topic and partition */
    size_t assigned_count;
};

struct strategy_group {
    const struct strategy_topic *topics; /* ascending by name */
    size_t topic_count;
    struct strategy_member *members; /* sorted anew by strategy_assign */
    size_t member_count;
    uint32_t rack_count; /* of the brokers; 0: racks are not looked at */
    struct arena *arena;
};

/* Partitions numbered through: partition p of topic t is first[t] + p. */
#define NOBODY UINT32_MAX
struct strategy_table {
    uint32_t *first;        /* topic_count + 1 of them: the last is the total */
    uint32_t *owner;        /* index of a member, or NOBODY */
    uint32_t **subscribers; /* by topic, indexes of members, ascending */
    uint32_t *subscriber_count;
};

struct strategy {
    const char *name; /* in JoinGroup */
    bool cooperative;
    /* False: out of memory. */
    bool (*divide)(const struct strategy_group *group, struct strategy_table *table);
};

#define STRATEGY_COUNT 4
extern const struct strategy strategies[STRATEGY_COUNT];

/* NULL: none of this name.  Java's class names are understood too. */
const struct strategy *strategy_find(struct str name);
/* PST_NOMEM, PST_FULL: nothing is assigned. */
MUST_CHECK enum pst_status strategy_assign(const struct strategy *strategy, struct strategy_group *group);

bool strategy_subscribes(const struct strategy_member *member, uint32_t topic);

/* strategy_range.c */
bool strategy_divide_range(const struct strategy_group *group, struct strategy_table *table);

/* strategy_racks.c */
/* A member without a rack reads from anywhere. */
bool strategy_rack_matches(const struct strategy_member *member, const struct strategy_topic *topic,
                           uint32_t partition);
/* Whether it makes a difference which subscriber gets which partition of these topics. */
bool strategy_racks_matter(const struct strategy_group *group, const struct strategy_table *table,
                           size_t first_topic, size_t topic_count);
/* Exchanges partitions so that more owners have a replica in their rack.  load: partitions of each member. */
void strategy_align_racks(const struct strategy_group *group, struct strategy_table *table, uint32_t *load);

/* strategy_sticky.c */
bool strategy_divide_sticky(const struct strategy_group *group, struct strategy_table *table);
/* Takes out what another member still has: it is given in the next rebalance. */
bool strategy_hold_back(const struct strategy_group *group, struct strategy_table *table);

#endif
