/* A transactional id: its producer and the state of its transaction.
 *
 * The functions that change it are the transitions of Kafka's TransactionMetadata. Each writes a record of
 * the new state (shard_write), and no client learns of the state before that record is committed.
 *
 * Threads: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_TXN_TXN_H
#define PENSTOCK_BROKER_CORE_TXN_TXN_H

#include "broker/core/coordinator/shard.h"
#include "broker/core/txn/partition_names.h"

/* The numbers are those stored in the log. */
enum txn_state {
    TXN_EMPTY = 0,
    TXN_ONGOING = 1,
    TXN_PREPARE_COMMIT = 2, /* decided; some partitions have no marker yet */
    TXN_PREPARE_ABORT = 3,
    TXN_COMPLETE_COMMIT = 4,
    TXN_COMPLETE_ABORT = 5,
};
#define TXN_STATE_COUNT    6

/* From this transaction.version on, every transaction bumps the epoch (KIP-890). */
#define TXN_VERSION_EPOCHS 2

/* From this EndTxn version on, the client takes its next epoch from the response. */
#define END_VERSION_EPOCHS 5

/* The next epoch is reserved for fencing, and is never given to a client. */
#define TXN_EPOCH_LAST     (INT16_MAX - 1)

struct txn {
    int64_t producer_id;
    int64_t previous_producer_id; /* before the last change, or -1 */
    int64_t next_producer_id;     /* takes effect when the transaction ends; -1 keeps the id */
    int64_t start_ms;             /* wall-clock start of the transaction; -1 if there was none */
    int64_t update_ms;
    int64_t replayed_offset; /* of its last record when the shard was loaded */
    int32_t timeout_ms;
    int16_t epoch;           /* -1 if there is no producer yet */
    int16_t last_epoch;      /* the previous epoch, which identifies a retry; -1 if none */
    int16_t version;         /* the client's transaction.version */
    int16_t forgotten_epoch; /* a partition has aborted a forgotten transaction of this epoch; -1 if none */
    bool is_synced;          /* while it is ending: its markers are synced */
    bool defers_completion;  /* it has all its markers, and its last record is not written yet */
    bool has_failed_sync;
    uint32_t awaited_syncs;        /* of partitions, before the decision to commit */
    struct shard_request *syncing; /* the EndTxn request that waits for them, or NULL */
    enum txn_state state;
    struct partition_names partitions; /* while it is ending, only those without a marker */
    struct shard_timer timer;          /* the timeout while ongoing, the next attempt while ending */
    struct list ending;                /* in table->ending while markers are to be sent */
    uint64_t decided_turn;             /* markers wait until this turn of the shard is committed */
    struct shard_request *waiting;     /* the EndTxn request that waits for completion, or NULL */
    uint32_t id_length;
    char id[]; /* NUL-terminated */
};

static inline struct str txn_id(const struct txn *txn)
{
    return str_of_bytes(txn->id, txn->id_length);
}

static inline bool txn_is_ending(const struct txn *txn)
{
    return txn->state == TXN_PREPARE_COMMIT || txn->state == TXN_PREPARE_ABORT;
}

/* Returns true if no higher epoch is left for a client. */
static inline bool txn_is_exhausted(const struct txn *txn)
{
    return txn->epoch >= TXN_EPOCH_LAST;
}

const char *txn_state_name(enum txn_state state);
/* Returns true if Kafka has a state of this name. Some of them never occur here. */
bool txn_state_exists(struct str name);

/* Returns whether every append to the topic is synced: the broker is durable, or the topic has
 * flush.messages=1. */
bool txn_topic_is_synced(const struct shard *shard, struct str topic);
/* Returns how many of the transaction's partitions belong to such topics. */
uint32_t txn_synced_partitions(const struct shard *shard, const struct txn *txn);

/* Returns NULL if out of memory. */
struct txn *txn_new(struct str id);
void txn_free(struct txn *txn);

/* Starts a producer with this id and epoch, without a transaction. */
void txn_begin_producer(struct shard *shard, struct txn *txn, int64_t producer_id, int16_t epoch,
                        int16_t last_epoch, int32_t timeout_ms);
/* Call it after adding partitions to txn->partitions. Opens the transaction if it is not open. */
void txn_partitions_added(struct shard *shard, struct txn *txn, int16_t version);
/* Decides to commit or abort the transaction. A next_producer_id of -1 keeps the id. */
void txn_prepare(struct shard *shard, struct txn *txn, bool commit, int16_t version,
                 int64_t next_producer_id);
/* Call it when all markers are written. */
void txn_complete(struct shard *shard, struct txn *txn);
/* Raises the epoch above forgotten_epoch. Call it between transactions. */
void txn_skip_forgotten_epoch(struct shard *shard, struct txn *txn);
/* Gets the producer id and epoch that the client has after txn_complete. */
void txn_next_producer(const struct txn *txn, int64_t *ret_producer_id, int16_t *ret_epoch);

/* ---- records ---- */

#define TXN_RECORD 0 /* key type */

void txn_write_tombstone(struct shard *shard, const struct txn *txn);
/* Decodes a record's value into *txn. Fails with PST_CORRUPT or PST_NOMEM. */
MUST_CHECK enum pst_status txn_read(struct txn *txn, struct arena *scratch, struct str value);

#endif
