/* What a shard of __transaction_state holds: transactional ids.
 *
 * Thread: the shard's. */
#ifndef PENSTOCK_BROKER_TXN_TABLE_H
#define PENSTOCK_BROKER_TXN_TABLE_H

#include "broker/coordinator/marker.h"
#include "broker/coordinator/shard.h"
#include "broker/txn/txn.h"
#include "common/hashmap.h"

#define TXN_TOPIC "__transaction_state"

struct txn_table {
    struct hashmap *txns;      /* by id: struct txn */
    struct list ending;        /* struct txn that get markers when the decision is in the log */
    struct shard_timer expiry; /* of unused ids */
};

static inline struct txn_table *txn_table(const struct shard *shard)
{
    return shard->state;
}

/* NULL: unknown. */
struct txn *txn_find(const struct shard *shard, struct str id);
/* Makes it when it is missing.  NULL: out of memory. */
struct txn *txn_get(struct shard *shard, struct str id);
void txn_drop(struct shard *shard, struct txn *txn);

enum txn_marking {
    TXN_MARKED,       /* the marker is written, or not needed any more */
    TXN_MARK_PENDING, /* txn_marked will be called */
    TXN_MARK_FAILED,  /* try again later */
    TXN_MARK_FENCED,  /* there is a later coordinator: this one neither tries again nor completes */
};

/* What transactions need beside their own log: shard->env->context. */
struct txn_context {
    /* A new producer id.  False: there is none now; try again. */
    bool (*new_producer_id)(void *arg, int64_t *ret);
    /* Writes the marker of txn_id's transaction into a partition. */
    enum txn_marking (*mark)(void *arg, struct shard *shard, struct str txn_id, struct str topic,
                             int32_t index, const struct txn_marker *marker);
    /* No more markers in this turn.  May be NULL. */
    void (*marks_end)(void *arg);
    void *arg;
};

static inline const struct txn_context *txn_context(const struct shard *shard)
{
    return shard->env->context;
}

#endif
