/* A group under the classic protocol: its members and what they agreed on.  Only the data and its rules;
 * classic.h has the requests.  Thread: the shard's.
 *
 *   Empty -> PreparingRebalance (joins are collected) -> CompletingRebalance (the leader assigns) -> Stable
 *
 * A member that joins, leaves or is lost brings back PreparingRebalance, the end of the last one Empty. */
#ifndef PENSTOCK_BROKER_GROUP_CLASSIC_CLASSIC_GROUP_H
#define PENSTOCK_BROKER_GROUP_CLASSIC_CLASSIC_GROUP_H

#include "broker/group/core/group.h"

enum classic_state {
    CLASSIC_EMPTY,
    CLASSIC_PREPARING_REBALANCE,
    CLASSIC_COMPLETING_REBALANCE,
    CLASSIC_STABLE,
};

#define CLASSIC_OFFERS_MAX 100 /* of a member; clients know two or three */

struct classic_offer { /* an assignor a member knows, and its subscription in that assignor's form */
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
    struct classic_offer *offers; /* in the member's order of preference; one block with their bytes */
    int32_t offer_count;
    struct str assignment; /* null: none */

    struct shard_request *join; /* waits for the end of the rebalance */
    struct shard_request *sync; /* waits for the assignment */
    bool owes_sync;             /* it was told the generation and has not fetched its assignment yet */
    bool is_new;                /* joined in this rebalance: it sends no heartbeats yet */
    struct shard_timer session;
    struct list link; /* of the group, in the order of joining */
};

/* A member id that was given to a client and not used yet (KIP-394). */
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
    int64_t state_ms;         /* wall clock of the last change of state; -1: an old record did not say */
    struct str protocol_type; /* null: it never had a member */
    struct str protocol;      /* the assignor chosen; null: none */
    struct classic_member *leader;

    struct list members; /* struct classic_member, in the order of joining */
    struct list pending; /* struct classic_pending, oldest first */
    uint32_t member_count;
    uint32_t pending_count;
    uint32_t join_count;         /* members whose JoinGroup waits */
    uint32_t owed_syncs;         /* members that owe a SyncGroup */
    struct hashmap *by_id;       /* members */
    struct hashmap *by_instance; /* static members */
    struct hashmap *pending_by_id;
    struct hashmap *offered; /* name of an assignor -> how many members offer it (struct offered) */

    struct shard_timer rebalance; /* end of the joining, or of the syncing */
    int64_t delay_left_ms;        /* of the first rebalance, which waits for more members */
    bool joined_in_delay;         /* a member did: wait longer */
};

/* Kafka's name of the state. */
const char *classic_state_text(enum classic_state state);

/* NULL: out of memory. */
struct classic_group *classic_group_new(struct group *group);
/* Without members. */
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

/* Everything is copied; the first member leads.  NULL: out of memory, nothing changed. */
struct classic_member *classic_member_add(struct group *group, const struct classic_member_spec *spec);
/* New offers and timeouts.  PST_NOMEM: unchanged. */
MUST_CHECK enum pst_status classic_member_update(struct classic_member *member,
                                                 const struct classic_member_spec *spec);
/* Its waiting requests and its timer must have ended.  If it was the leader, another member becomes that. */
void classic_member_remove(struct classic_member *member);
/* Copied; null clears it, which cannot fail. */
MUST_CHECK enum pst_status classic_member_assign(struct classic_member *member, struct str assignment);
void classic_member_wait_join(struct classic_member *member, struct shard_request *join); /* NULL: no more */
void classic_member_owe_sync(struct classic_member *member, bool owes);

/* NULL: no such member. */
struct classic_member *classic_member_find(const struct classic_group *classic, struct str id);
struct classic_member *classic_member_find_static(const struct classic_group *classic,
                                                  struct str instance_id);

struct classic_pending *classic_pending_add(struct group *group, struct str id);
struct classic_pending *classic_pending_find(const struct classic_group *classic, struct str id);
void classic_pending_remove(struct classic_pending *pending); /* its timer has been stopped */

/* Whether a member of this type shares an assignor with all members. */
bool classic_group_accepts(const struct classic_group *classic, struct str protocol_type,
                           const struct classic_offer *offers, int32_t count);
/* Of the assignors that all members offer, the one most of them prefer; null without members. */
struct str classic_group_choose(const struct classic_group *classic);
/* The longest any member may take to rejoin. */
int32_t classic_group_rebalance_timeout_ms(const struct classic_group *classic);
bool classic_group_all_joined(const struct classic_group *classic);
/* The metadata a member offered for the assignor chosen; "" when none. */
struct str classic_member_metadata(const struct classic_member *member, struct str protocol);

/* One block with their bytes; of equal names the first stays.  NULL: out of memory. */
struct classic_offer *classic_offers_copy(const struct classic_offer *offers, int32_t count,
                                          int32_t *ret_count);
/* Copies `value` over what *text holds (malloc'ed or null). */
MUST_CHECK enum pst_status classic_set_text(struct str *text, struct str value);

#endif
