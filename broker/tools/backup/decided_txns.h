/* The transactions that a single node had decided to commit at the moment of a round, and whose markers it
 * may not have written yet. A cluster's coordinators are from other moments than the partitions, so
 * whole_txns.h decides there. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_DECIDED_TXNS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_DECIDED_TXNS_H

#include "broker/core/log/files/log_types.h"
#include "broker/tools/backup/partition_history.h"

#define VERSION_WITH_EPOCHS 2 /* from this transaction.version on, the decision raises the epoch */

enum txn_outcome { OUTCOME_UNKNOWN, OUTCOME_PENDING, OUTCOME_COMMITTED, OUTCOME_ABORTED };

/* A transaction that has records, but no marker, at the end of a partition. */
struct unfinished_txn {
    const struct partition_history *history;
    struct log_producer producer;
    int64_t marker_offset; /* of the producer's previous marker; -1: the copy has none */
    int64_t marker_ms;
    enum txn_outcome outcome;
    bool has_position; /* it commits a position in the deleted topic, and `history` may be NULL */
    /* The rest is from the deletion record, or from its first record in the coordinator's log. */
    const char *transactional_id; /* NULL: none was found */
    int64_t state_offset;
    int64_t started_ms;
    int32_t timeout_ms;
};

struct unfinished_txns { /* begins zeroed; the owner frees `at` */
    struct unfinished_txn *at;
    size_t count;
    size_t capacity;
};

struct decided_txns {               /* begins zeroed */
    struct bucket_histories states; /* of __transaction_state; from one moment, or for whole_txns_plan */
    struct hashmap *commits;        /* a struct transaction_log_value by its producer id */
    struct arena *scratch;
    /* Those of a deleted topic, which gets no more markers, or of whole_txns_plan. They override the rest. */
    struct unfinished_txns unfinished;
};

/* The values of TransactionStatus in the coordinator's records. */
enum {
    LOGGED_ONGOING = 1,
    LOGGED_PREPARE_COMMIT,
    LOGGED_PREPARE_ABORT,
    LOGGED_COMPLETE_COMMIT,
    LOGGED_COMPLETE_ABORT
};

struct transaction_log_value;

/* Returns the offset from which a logged transaction has written to the partition. That is -1 if the record
 * does not say, and INT64_MAX if it lacks the partition. */
int64_t logged_txn_floor(const struct transaction_log_value *txn, const struct partition_history *history);
/* Whether a record of this producer may describe the transaction that is open in the partition. */
bool logged_txn_fits(const struct transaction_log_value *txn, const struct partition_history *history,
                     const struct log_producer *producer);

/* Whether the transaction that is open at the end of a partition has committed. `decided` may be NULL. Any
 * thread. */
bool decided_txns_commits(const struct decided_txns *decided, const struct partition_history *history,
                          const struct log_producer *producer);

#endif
