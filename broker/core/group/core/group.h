/* A group: its committed offsets, and its members under one protocol.
 *
 * A request finds the group and calls its protocol through struct group_protocol: the classic protocol
 * (classic.h), the consumer protocol of KIP-848 (consumer.h), the share protocol of KIP-932 (share.h) or the
 * streams protocol of KIP-1071 (streams.h). A "simple" group, which has no members and only commits offsets,
 * uses the classic protocol.
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CORE_GROUP_H
#define PENSTOCK_BROKER_CORE_GROUP_CORE_GROUP_H

#include "broker/core/group/core/offsets.h"
#include "broker/core/group/core/table.h"
#include "protocol/error_codes.h"

/* From this version on, a failed JoinGroup response has a null protocol name instead of an empty one. */
#define JOIN_VERSION_NULL_PROTOCOL 7

struct describe_groups_response_described_group;
struct group;

/* The client that commits, fetches or deletes offsets. */
struct group_caller {
    struct str member_id;   /* "" if unknown */
    struct str instance_id; /* null: none */
    int32_t generation;     /* or member epoch; -1: none */
    bool transactional;
    int16_t version; /* API version of the request */
};

struct group_protocol {
    const char *type;          /* "classic", "consumer", "share" or "streams", as in ListGroups v5 */
    bool reverts_to_classic;   /* a JoinGroup turns the group into a classic one once it is empty */
    bool upgrades_to_consumer; /* a ConsumerGroupHeartbeat may convert the group */
    /* Share coordinators hold state of the group, which must be deleted first. Such a group never expires,
     * but it may have to make room (idle_groups.h). */
    bool has_share_state;

    /* ---- queries and checks; only check_commit has a side effect ---- */
    const char *(*state)(const struct group *group);        /* a static string, such as "Stable" */
    struct str (*protocol_type)(const struct group *group); /* "consumer"; "" for a simple group */
    bool (*is_empty)(const struct group *group);            /* no members: may be deleted or converted */
    uint32_t (*member_count)(const struct group *group);
    /* Returns true if a member subscribes to the topic, so that its offsets are in use. */
    bool (*is_subscribed)(const struct group *group, struct str topic);
    /* Returns KAFKA_NONE if this client may commit offsets. A classic member's commit counts as a
     * heartbeat. */
    enum kafka_error (*check_commit)(struct shard *shard, struct group *group,
                                     const struct group_caller *caller);
    /* The same check for one partition, called after check_commit. NULL if the protocol has no such check. */
    enum kafka_error (*check_commit_partition)(const struct shard *shard, const struct group *group,
                                               const struct group_caller *caller, struct str topic,
                                               int32_t partition);
    enum kafka_error (*check_fetch)(const struct group *group, const struct group_caller *caller);
    enum kafka_error (*check_offset_delete)(const struct group *group);
    /* Returns when the retention period began for an offset committed at commit_ms, or INT64_MAX if the
     * offset cannot expire in the group's current state. */
    int64_t (*offset_idle_since_ms)(const struct group *group, int64_t commit_ms);
    /* Appends a struct owned_partition to `to` for each partition that a member consumes, or that a share
     * group has state for, in any order. They need not exist. */
    void (*list_assigned)(const struct group *group, const struct metadata_image *image, struct arena *arena,
                          struct buf *to);
    /* Fills the group's DescribeGroups entry, allocating in the arena. NULL: the group is reported
     * as dead. */
    void (*describe)(const struct group *group, struct arena *arena,
                     struct describe_groups_response_described_group *ret);

    /* ---- requests of the classic protocol (a consumer group also serves classic members) ---- */
    void (*join)(struct shard *shard, struct group *group, struct shard_request *request);
    void (*sync)(struct shard *shard, struct group *group, struct shard_request *request);
    void (*heartbeat)(struct shard *shard, struct group *group, struct shard_request *request);
    /* NULL: each member is reported as unknown. */
    void (*leave)(struct shard *shard, struct group *group, struct shard_request *request);

    /* ---- lifecycle ---- */
    void (*loaded)(struct shard *shard, struct group *group); /* after the log's replay: starts timers */
    void (*topics_deleted)(struct shard *shard, struct group *group); /* see shard->image; may be NULL */
    /* Removes all members and writes that, but keeps the epochs. The group must have members. NULL for a
     * protocol without committed offsets. */
    void (*remove_members)(struct shard *shard, struct group *group);
    /* Writes tombstones for all of the group's records except its offsets. */
    void (*write_tombstones)(struct shard *shard, struct group *group);
    /* Frees the protocol's state and members. Their waiting requests fail with `error`. */
    void (*clear)(struct shard *shard, struct group *group, enum kafka_error error);
};

struct group {
    const struct group_protocol *protocol;
    union { /* NULL: the group has never had members */
        struct classic_group *classic;
        struct consumer_group *consumer;
        struct share_group *share;
        struct streams_group *streams;
    };
    struct offsets offsets;
    struct list txns;    /* struct txn_offsets: offsets committed by open transactions */
    uint64_t rebalances; /* started since the shard was loaded */
    uint32_t id_length;
    char id[]; /* NUL-terminated */
};

/* The offsets that one producer has committed for one group in an open transaction (txn_offsets.h). */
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

/* Returns true if an id is not null but has only white space, which Kafka takes for empty. */
bool group_id_is_blank(struct str id);
/* Replaces a malloc'ed string with a copy of `value`, which may be null. On PST_NOMEM, *text is unchanged. */
MUST_CHECK enum pst_status group_set_text(struct str *text, struct str value);

/* Returns NULL if the group does not exist. */
struct group *group_find(const struct shard *shard, struct str id);
/* Returns the group, creating an empty one if necessary. Returns NULL, with nothing changed, if memory
 * runs out. */
struct group *group_get(struct shard *shard, struct str id);
/* Removes all members. The group keeps its offsets and reverts to the default protocol. This is the first
 * step of a conversion, and the effect of replaying the group's tombstone. Writes no records. */
void group_clear_members(struct shard *shard, struct group *group, enum kafka_error error);
/* Frees a group that has been removed from the table. */
void group_free(struct shard *shard, struct group *group, enum kafka_error error);
/* Frees the group if it has no offsets, no members and no generation. Returns true if it did. */
bool group_drop_if_unused(struct shard *shard, struct group *group);

#endif
