/* The state of a group under the classic protocol: its members, generation and chosen assignor. This
 * module has only the data and its invariants; classic.h has the requests. Thread: the shard's.
 *
 *   Empty -> PreparingRebalance (members join) -> CompletingRebalance (the leader assigns) -> Stable
 *
 * When a member joins, leaves or times out, the group returns to PreparingRebalance. After the last member
 * has gone, it becomes Empty. */
#ifndef PENSTOCK_BROKER_CORE_GROUP_CLASSIC_CLASSIC_GROUP_H
#define PENSTOCK_BROKER_CORE_GROUP_CLASSIC_CLASSIC_GROUP_H

#include "broker/core/group/core/group.h"

enum classic_state {
    CLASSIC_EMPTY,
    CLASSIC_PREPARING_REBALANCE,
    CLASSIC_COMPLETING_REBALANCE,
    CLASSIC_STABLE,
};

#define CLASSIC_OFFERS_MAX 100 /* protocols per member; clients have two or three */

struct classic_offer { /* a protocol (assignor) that a member supports, with its subscription */
    struct str name;
    struct str metadata;
};

struct classic_member {
    struct group *group;
    struct str id;
    struct str instance_id; /* null: a dynamic member */
    struct str client_id;
    struct str client_host;
    int32_t session_timeout_ms;
    int32_t rebalance_timeout_ms;
    struct classic_offer *offers; /* in order of preference; one block, including their bytes */
    int32_t offer_count;
    struct str assignment; /* null: none */

    struct shard_request *join; /* waits for the end of the rebalance */
    struct shard_request *sync; /* waits for the assignment */
    bool owes_sync;             /* has received the generation, but has not sent SyncGroup yet */
    bool is_new;                /* joined in this rebalance and sends no heartbeats yet */
    struct shard_timer session;
    struct list link; /* in the group's list, in join order */
};

/* A member id that a client has received but not yet used (KIP-394). */
struct classic_pending {
    struct group *group;
    struct shard_timer expiry;
    struct list link;
    size_t id_length;
    char id[];
};

struct classic_group {
    struct group *group;
    enum classic_state state;
    enum classic_state previous;
    int32_t generation;
    int64_t state_ms;         /* wall-clock time of the last state change; -1: missing from an old record */
    struct str protocol_type; /* null: the group never had a member */
    struct str protocol;      /* the chosen assignor; null: none */
    struct classic_member *leader;

    struct list members; /* struct classic_member, in join order */
    struct list pending; /* struct classic_pending, oldest first */
    uint32_t member_count;
    uint32_t pending_count;
    uint32_t join_count;         /* members with a waiting JoinGroup */
    uint32_t owed_syncs;         /* members that have yet to send SyncGroup */
    struct hashmap *by_id;       /* members */
    struct hashmap *by_instance; /* static members */
    struct hashmap *pending_by_id;
    struct hashmap *offered; /* assignor name -> number of members that support it */

    struct shard_timer rebalance; /* timeout of the join phase or the sync phase */
    int64_t delay_left_ms;        /* of the initial rebalance delay, which waits for more members */
    bool joined_in_delay;         /* a member joined during the delay, which extends it */
};

/* Returns Kafka's name for the state. */
const char *classic_state_text(enum classic_state state);

/* Returns NULL if memory runs out. */
struct classic_group *classic_group_new(struct group *group);
/* The group must have no members. */
void classic_group_free(struct classic_group *classic);

struct classic_member_spec {
    struct str id;
    struct str instance_id;
    struct str client_id;
    struct str client_host;
    int32_t session_timeout_ms;
    int32_t rebalance_timeout_ms;
    const struct classic_offer *offers;
    int32_t offer_count;
};

/* Adds a member, copying everything in `spec`. The first member becomes the leader. Returns NULL, with
 * nothing changed, if memory runs out. */
struct classic_member *classic_member_add(struct group *group, const struct classic_member_spec *spec);
/* Updates the member's protocols and timeouts. On PST_NOMEM, nothing has changed. */
MUST_CHECK enum pst_status classic_member_update(struct classic_member *member,
                                                 const struct classic_member_spec *spec);
/* The member must have no waiting requests and no running timer. If it was the leader, another member
 * takes over. */
void classic_member_remove(struct classic_member *member);
/* Copies the assignment. A null string clears it, which cannot fail. */
MUST_CHECK enum pst_status classic_member_assign(struct classic_member *member, struct str assignment);
void classic_member_wait_join(struct classic_member *member, struct shard_request *join); /* NULL clears it */
void classic_member_owe_sync(struct classic_member *member, bool owes);

/* Both return NULL if there is no such member. */
struct classic_member *classic_member_find(const struct classic_group *classic, struct str id);
struct classic_member *classic_member_find_static(const struct classic_group *classic,
                                                  struct str instance_id);

struct classic_pending *classic_pending_add(struct group *group, struct str id);
struct classic_pending *classic_pending_find(const struct classic_group *classic, struct str id);
void classic_pending_remove(struct classic_pending *pending); /* its timer must be stopped */

/* Returns true if the protocol type matches and all members support one of these assignors. */
bool classic_group_accepts(const struct classic_group *classic, struct str protocol_type,
                           const struct classic_offer *offers, int32_t count);
/* Returns the assignor that most members prefer among the ones that all support, or a null string if there
 * are no members. */
struct str classic_group_choose(const struct classic_group *classic);
/* Returns the longest rebalance timeout of any member. */
int32_t classic_group_rebalance_timeout_ms(const struct classic_group *classic);
bool classic_group_all_joined(const struct classic_group *classic);
/* Returns the member's metadata for this assignor, or "" if it has none. */
struct str classic_member_metadata(const struct classic_member *member, struct str protocol);

/* Copies the protocols and their bytes into one block, keeping the first of any duplicate names. Returns
 * NULL if memory runs out. */
struct classic_offer *classic_offers_copy(const struct classic_offer *offers, int32_t count,
                                          int32_t *ret_count);

#endif
