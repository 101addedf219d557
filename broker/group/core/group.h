/* A group: committed offsets, and members under one of the two protocols.
 *
 * Requests find the group and call its protocol through struct group_protocol: the classic one (classic.h),
 * which a group without members has too ("simple" groups that only commit offsets), or the consumer protocol
 * of KIP-848 (consumer.h).
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_GROUP_CORE_GROUP_H
#define PENSTOCK_BROKER_GROUP_CORE_GROUP_H

#include "broker/group/core/offsets.h"
#include "broker/group/core/table.h"

/* Since this version the answer to a refused JoinGroup has no protocol, not an empty one. */
#define JOIN_VERSION_NULL_PROTOCOL 7

struct describe_groups_response_described_group;
struct group;

/* The client that commits, fetches or deletes offsets. */
struct group_caller {
    struct str member_id;   /* "" when unknown */
    struct str instance_id; /* null: none */
    int32_t generation;     /* or member epoch; -1: none */
    bool transactional;
    int16_t version; /* of the API */
};

struct group_protocol {
    const char *type; /* "classic", "consumer": ListGroups v5 */

    /* ---- answers to questions; none changes the group ---- */
    const char *(*state)(const struct group *group);        /* "Stable", ...: a static text */
    struct str (*protocol_type)(const struct group *group); /* "consumer"; "" for a simple group */
    bool (*is_empty)(const struct group *group);            /* no members: it may be deleted or converted */
    uint32_t (*member_count)(const struct group *group);
    /* Whether a member subscribes to the topic, so that its offsets are in use. */
    bool (*is_subscribed)(const struct group *group, struct str topic);
    /* KAFKA_NONE, or why this caller may not commit offsets; a commit of a member counts as a heartbeat. */
    int16_t (*check_commit)(struct shard *shard, struct group *group, const struct group_caller *caller);
    /* After check_commit: the same for one partition.  NULL: it may commit for all. */
    int16_t (*check_commit_partition)(const struct shard *shard, const struct group *group,
                                      const struct group_caller *caller, struct str topic, int32_t partition);
    int16_t (*check_fetch)(const struct group *group, const struct group_caller *caller);
    int16_t (*check_offset_delete)(const struct group *group);
    /* When retention began for an offset committed at commit_ms; INT64_MAX: it does not expire now. */
    int64_t (*offset_idle_since_ms)(const struct group *group, int64_t commit_ms);
    /* DescribeGroups; memory from the arena. */
    void (*describe)(const struct group *group, struct arena *arena,
                     struct describe_groups_response_described_group *ret);

    /* ---- the classic protocol's requests (a consumer group serves classic members too) ---- */
    void (*join)(struct shard *shard, struct group *group, struct shard_request *request);
    void (*sync)(struct shard *shard, struct group *group, struct shard_request *request);
    void (*heartbeat)(struct shard *shard, struct group *group, struct shard_request *request);
    void (*leave)(struct shard *shard, struct group *group, struct shard_request *request);

    /* ---- life ---- */
    void (*loaded)(struct shard *shard, struct group *group); /* the log has been replayed: starts timers */
    /* Writes tombstones for all its records but offsets. */
    void (*write_tombstones)(struct shard *shard, struct group *group);
    /* Frees group->members; requests that wait in it are refused with `error`. */
    void (*clear)(struct shard *shard, struct group *group, int16_t error);
};

struct group {
    const struct group_protocol *protocol;
    union { /* NULL: no members, and none before */
        struct classic_group *classic;
        struct consumer_group *consumer;
    };
    struct offsets offsets;
    struct list txns;    /* struct txn_offsets: offsets that open transactions have committed */
    uint64_t rebalances; /* begun since the shard was loaded */
    uint32_t id_length;
    char id[]; /* NUL-terminated */
};

/* What one producer has committed for one group in a transaction that is still open (txn_offsets.h). */
struct txn_offsets {
    struct list of_shard; /* group_table(shard)->txns */
    struct list of_group; /* group->txns */
    struct group *group;
    int64_t producer_id;
    struct offsets offsets;
};

void txn_offsets_free(struct txn_offsets *txn);

static inline struct str group_id(const struct group *group)
{
    return str_of_bytes(group->id, group->id_length);
}

/* NULL: no such group. */
struct group *group_find(const struct shard *shard, struct str id);
/* The group, made as an empty one when missing.  NULL: out of memory (nothing is changed). */
struct group *group_get(struct shard *shard, struct str id);
/* Removes all members; the group keeps its offsets and gets the default protocol.  A conversion begins with
 * this, and a replayed tombstone of the group means it.  Writes nothing. */
void group_clear_members(struct shard *shard, struct group *group, int16_t error);
/* Frees a group that has been taken out of the table. */
void group_free(struct shard *shard, struct group *group, int16_t error);
/* Forgets a group with nothing left: no offsets, no members, no generation.  True: it is freed. */
bool group_drop_if_void(struct shard *shard, struct group *group);

#endif
