/* The state of a shard of __transaction_state: its transactional ids.
 *
 * Threads: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_TXN_TABLE_H
#define PENSTOCK_BROKER_CORE_TXN_TABLE_H

#include "broker/core/coordinator/marker.h"
#include "broker/core/coordinator/shard.h"
#include "broker/core/txn/txn.h"
#include "common/hashmap.h"

#define TXN_TOPIC "__transaction_state"

struct txn_table {
    struct hashmap *txns;      /* struct txn, by transactional id */
    struct list ending;        /* struct txn whose markers are sent once the decision is committed */
    struct shard_timer expiry; /* expires unused ids */
    bool has_resumed;          /* the loaded transactions have been compared with a metadata image */
};

static inline struct txn_table *txn_table(const struct shard *shard)
{
    return shard->state;
}

/* Returns NULL if the id is unknown. */
struct txn *txn_find(const struct shard *shard, struct str id);
/* Finds or creates the id. Returns NULL if out of memory. */
struct txn *txn_get(struct shard *shard, struct str id);
void txn_drop(struct shard *shard, struct txn *txn);

enum txn_marking {
    TXN_MARKED,       /* the marker is written, or no longer needed */
    TXN_MARK_PENDING, /* txn_marked will be called */
    TXN_MARK_FAILED,  /* retry later */
    TXN_MARK_FENCED,  /* a newer coordinator exists, so this one neither retries nor completes */
};

/* The services that transactions need beyond their own log, found at shard->env->context. */
struct txn_context {
    /* Gets a new producer id. Returns false if none is available now; the caller retries later. */
    bool (*new_producer_id)(void *arg, int64_t *ret);
    /* Returns the producer's highest epoch in the logs at the start, or -1. May be NULL. */
    int16_t (*logged_epoch)(void *arg, int64_t producer_id);
    /* Writes the marker of txn_id's transaction into a partition. */
    enum txn_marking (*write_txn_marker)(void *arg, struct shard *shard, struct str txn_id, struct str topic,
                                         int32_t index, const struct txn_marker *marker);
    /* Called after the last marker of a turn. May be NULL. */
    void (*flush_markers)(void *arg);
    void *arg;
    /* For each partition, the end of this broker's log at its latest start after a power loss. */
    const int64_t *power_loss_ends;
    int32_t power_loss_end_count; /* 0: there was no such start */
    bool may_lack_synced;         /* as in struct power_loss */
};

static inline const struct txn_context *txn_context(const struct shard *shard)
{
    return shard->env->context;
}

#endif
