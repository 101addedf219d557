/* The state of a producer's transaction, shared by the code that accepts records, the code that sends
 * them, and the transaction API.
 *
 *   transaction.c           begin, commit, abort and offsets: start a call, and collect its result
 *   transaction_requests.c  carries those calls out; on the reactor
 *   transaction_join.c      adds partitions to the transaction before their first batch; on the reactor
 *
 * The public functions that involve a consumer are in client/consumer/consumer_transaction.c.
 *
 * If the cluster has transaction.version 2 (KIP-890), the brokers add partitions and groups themselves, and
 * every EndTxn returns a new epoch.  That lets the producer abort a transaction that has timed out, and go
 * on.  Otherwise the producer uses Produce up to version 11, and EndTxn and TxnOffsetCommit up to 4.
 *
 * The states:
 *
 *   NONE        The producer has no transactional.id, and stays here.
 *   UNREADY     pst_transactions_init leads to READY.
 *   READY       pst_transaction_begin leads to OPEN.
 *   OPEN        A commit leads to FLUSHING, an abort to ABORTING, and transaction_fail to FAILED.
 *   FLUSHING    The commit waits for the records and offsets, and then goes to COMMITTING. An abort leads to
 *               ABORTING, and transaction_fail to FAILED.
 *   COMMITTING  The coordinator may have received the commit. Success leads to READY, and a final error to
 *               FAILED. After any other error, the application has to commit again.
 *   FAILED      Only an abort is allowed, which leads to ABORTING.
 *   ABORTING    Success leads to READY. After an error, the application has to abort again.
 *
 * A timeout only ends the application's wait.  The state becomes READY when the application collects a
 * success, so it cannot begin a transaction without knowing the outcome of the last one.
 *
 * Threads: the producer's lock guards the fields from `state` to `obstacle`.  The other fields belong to the
 * reactor. */
#ifndef PENSTOCK_CLIENT_PRODUCER_TRANSACTION_H
#define PENSTOCK_CLIENT_PRODUCER_TRANSACTION_H

#include "client/core/coordinator.h"

struct arena;
struct partition_queue;

enum transaction_state {
    TRANSACTIONS_NONE,
    TRANSACTIONS_UNREADY,
    TRANSACTION_READY,
    TRANSACTION_OPEN,
    TRANSACTION_FLUSHING,
    TRANSACTION_COMMITTING,
    TRANSACTION_FAILED,
    TRANSACTION_ABORTING,
};

/* The progress of an init, a commit or an abort. */
enum transaction_call { TXN_CALL_NONE, TXN_CALL_RUNNING, TXN_CALL_ENDED };

enum transaction_step {
    TXN_STEP_NONE,
    TXN_STEP_FEATURES,
    TXN_STEP_EPOCH,
    TXN_STEP_ADD_GROUP,
    TXN_STEP_OFFSETS,
    TXN_STEP_END
};

/* The offsets of one call.  They stay until that call is collected, or the transaction ends. */
struct transaction_offsets {
    struct list link;
    struct arena *arena; /* holds this struct and all that it points to */
    struct pst_membership group;
    const struct pst_commit *commits;
    size_t count;
    bool has_group; /* AddOffsetsToTxn has succeeded */
    bool is_sent;   /* TxnOffsetCommit has succeeded */
};

struct transaction {
    enum transaction_state state;
    uint64_t number;       /* of the open transaction; its partitions store this number */
    bool is_known;         /* the coordinator may know about the transaction */
    bool bumps_epochs;     /* transaction.version 2 */
    bool may_be_committed; /* a commit has failed in a way that does not rule out its success */
    bool joining;          /* AddPartitionsToTxn is in flight */
    bool has_lost;         /* numbered records were lost, or a request may arrive late: needs a new epoch */
    bool needs_rewind;     /* an abort has begun, and no consumer has been rewound since */
    bool has_own_offsets;  /* the application has called pst_transaction_send_offsets */
    bool has_refused;      /* a record or a call came during the commit */
    pst_err_t failure;     /* the cause of TRANSACTION_FAILED */
    char text[PST_ERROR_TEXT_BYTES];
    enum transaction_call call;
    struct pst_error result;             /* of TXN_CALL_ENDED */
    const struct pst_consumer *consumer; /* of the commit that has begun; only compared, as it may be freed */
    struct list offsets;                 /* struct transaction_offsets, oldest first */
    int64_t remind_at_us;                /* see transaction_remind; INT64_MAX: never */
    char obstacle[PST_ERROR_TEXT_BYTES]; /* why the last request is repeated; may be empty */

    struct coordinator coordinator;
    int64_t join_at_us;
    unsigned join_failures;
    struct coordinator group_coordinator;
    char *group_id; /* its key; NULL before the first offsets */
    bool knows_features;
    enum transaction_step step; /* in flight, or waiting for its coordinator or for step_at_us */
    bool is_requesting;
    int64_t step_at_us;
    unsigned step_failures;
    unsigned end_requests; /* EndTxn requests since the transaction stopped flushing */
};

static inline bool transaction_is_committing(enum transaction_state state)
{
    return state == TRANSACTION_FLUSHING || state == TRANSACTION_COMMITTING;
}

void transaction_init(struct pst_producer *producer);
/* The application's thread.  Aborts an open transaction, or waits for a commit that is beyond that. */
void transaction_close(struct pst_producer *producer, int64_t timeout_ms);
/* Call this after producer_detach. */
void transaction_destroy(struct transaction *transaction);
/* The caller holds the lock.  Returns why no record can be produced now, or PST_ERR_NONE. */
pst_err_t transaction_check(struct pst_producer *producer, struct pst_error *error);
/* The caller holds the lock.  Wakes a waiting call and the application's event loop. */
void transaction_signal(struct pst_producer *producer);
/* The caller holds the lock, and no request for offsets is in flight. */
void transaction_drop_offsets(struct transaction *transaction);
/* Returns how long to wait before a request that has failed with `code` is repeated. */
int64_t transaction_backoff_us(const struct pst_producer *producer, pst_err_t code, unsigned failures);
/* The caller holds the lock.  From now on the transaction can only be aborted.  Does nothing if none is
 * open. */
void transaction_fail(struct pst_producer *producer, pst_err_t code, const char *text);
/* Any thread.  Returns true if the coordinator may know about an open transaction. */
bool transaction_is_known(struct pst_producer *producer);
/* Translates an error of the transaction coordinator, whose old versions have another code for fencing. */
pst_err_t transaction_coordinator_error(pst_err_t code);
/* Reactor's thread.  Handles a failed request to the coordinator, as error_action says. */
void transaction_handle_error(struct pst_producer *producer, pst_err_t code, const char *text);
/* The caller holds the lock.  Returns true if the queue's batches wait for AddPartitionsToTxn. */
bool transaction_must_add(const struct pst_producer *producer, const struct partition_queue *queue);
/* Returns a static message.  In a transaction, some Kafka codes mean more than their standard message
 * says. */
const char *transaction_error_text(const struct pst_producer *producer, pst_err_t code);

/* The application's thread.  Returns why offsets cannot be added now, or PST_ERR_NONE. */
pst_err_t transaction_check_open(struct pst_producer *producer, struct pst_error *error);
/* The application's thread, after a check that the transaction is open.  Copies one or more valid offsets for
 * the reactor to send, unless an uncollected call had the same.  A commit waits for them, and their failure
 * fails the transaction.  Returns NULL if memory runs out. */
struct transaction_offsets *transaction_add_offsets(struct pst_producer *producer,
                                                    const struct pst_membership *group,
                                                    const struct pst_commit *commits, size_t count);
/* The application's thread.  Waits until the coordinator has the offsets, and then frees them. */
pst_err_t transaction_await_offsets(struct pst_producer *producer, struct transaction_offsets *offsets,
                                    int64_t deadline_us, struct pst_error *error);
/* The application's thread.  From now on the transaction commits only with this consumer's offsets.
 * *ret_is_running tells whether an earlier call has added them and started the commit. */
pst_err_t transaction_claim_commit(struct pst_producer *producer, const struct pst_consumer *consumer,
                                   bool *ret_is_running, struct pst_error *error);
/* The application's thread.  Starts the commit or collects it.  `consumer` may be NULL. */
pst_err_t transaction_commit(struct pst_producer *producer, const struct pst_consumer *consumer,
                             int64_t deadline_us, struct pst_error *error);
/* The application's thread.  Makes the producer's descriptor readable after this time. */
void transaction_remind(struct pst_producer *producer, int64_t after_us);

/* Reactor's thread.  Sends the next request of a call.  Returns the time of the next check. */
int64_t transaction_pump(struct pst_producer *producer);
/* The on_response of both coordinators. */
void transaction_coordinator_found(struct coordinator *coordinator, pst_err_t code, const char *text);
/* Reactor's thread.  Sends AddPartitionsToTxn for the partitions that have waiting batches.  Returns the
 * time of the next check. */
int64_t transaction_join(struct pst_producer *producer);
/* Reactor's thread.  If the transaction has failed or is being aborted, fails its waiting records now,
 * with that cause, instead of letting them expire. */
void transaction_drop_records(struct pst_producer *producer);

#endif
