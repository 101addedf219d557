/* A producer's transaction: what the side that takes records, the one that sends them and the application's
 * calls know of it.
 *
 *   transaction.c       begin, commit, abort, offsets: the application's thread, which waits
 *   transaction_join.c  partitions join the transaction before their first batch goes out: the reactor
 *
 * Spoken is the protocol before KIP-890 (produce up to 11, EndTxn up to 4), which old and new brokers serve.
 *
 * Threads: `state` to `text` under the producer's lock; `coordinator_id` belongs to whoever ends
 * transactions, one thread at a time; the rest is the reactor's. */
#ifndef PENSTOCK_CLIENT_PRODUCER_TRANSACTION_H
#define PENSTOCK_CLIENT_PRODUCER_TRANSACTION_H

#include "client/core/coordinator.h"

struct pst_producer;

enum transaction_state {
    TRANSACTIONS_NONE,    /* no transactional.id */
    TRANSACTIONS_UNREADY, /* pst_transactions_init comes first */
    TRANSACTION_READY,    /* to begin */
    TRANSACTION_OPEN,
    TRANSACTION_FLUSHING,   /* before it is committed */
    TRANSACTION_COMMITTING, /* the coordinator may know */
    TRANSACTION_FAILED,     /* it can only be aborted */
    TRANSACTION_ABORTING,
};

struct transaction {
    enum transaction_state state;
    uint64_t number;   /* of the open one; a lane that belongs to it carries it */
    bool is_known;     /* the coordinator may have heard of it */
    bool joining;      /* it is being asked to take partitions in */
    bool has_lost;     /* sequence numbers were given to records that will not come: a new epoch is needed */
    pst_err_t failure; /* TRANSACTION_FAILED: why */
    char text[PST_ERROR_TEXT_BYTES];

    int32_t coordinator_id; /* -1: to be found */

    struct coordinator coordinator;
    int64_t join_at_us;
};

void transaction_init(struct pst_producer *producer);
/* With the lock.  Why no record can be produced now; PST_ERR_NONE: one can. */
pst_err_t transaction_check(const struct pst_producer *producer, struct pst_error *error);
/* With the lock.  From now on the transaction can only be aborted.  Does nothing if none is open. */
void transaction_fail(struct pst_producer *producer, pst_err_t code, const char *text);
/* Any thread.  Whether the coordinator may know of an open transaction. */
bool transaction_is_known(struct pst_producer *producer);
/* Whether the producer can go on no more, for example because another one has its transactional.id. */
bool transaction_error_is_fatal(pst_err_t code);
/* A sentence for people, static: in transactions some of Kafka's codes say more than their own text does. */
const char *transaction_error_text(const struct pst_producer *producer, pst_err_t code);

/* Reactor's thread.  Asks the coordinator to take in the partitions that have something to send; returns when
 * to look again. */
int64_t transaction_join(struct pst_producer *producer);
/* Reactor's thread.  What waits in a transaction that can only be aborted fails now, with the reason, and not
 * when its time is over. */
void transaction_drop_records(struct pst_producer *producer);

#endif
