/* Questions to the coordinator of a transactional id, on whatever broker it is: are these partitions in its
 * transaction, or add them.
 *
 * A coordinator elsewhere has one request of ours at a time, with everything that was asked meanwhile in the
 * next.  While the producer's last transaction still ends, one that adds partitions is asked again for a
 * moment (add.partitions.to.txn.retry.backoff.*): clients would pause for longer.  Thread: any. */
#ifndef PENSTOCK_BROKER_TXN_ADD_PARTITIONS_H
#define PENSTOCK_BROKER_TXN_ADD_PARTITIONS_H

#include "broker/coordinator/coordinator.h"
#include "broker/txn/requests.h"
#include "protocol/link/reactor.h"

struct broker_options;
struct metadata;
struct peers;
struct txn_desk;

/* Embedded by its owner, which keeps it, and all it points to, until `answered`. */
struct txn_question {
    struct txn_partitions_wanted wanted; /* the errors of its partitions are the answer */
    /* Other than KAFKA_NONE: an error of all partitions.  Thread: the coordinator's, where a marker of the
     * transaction cannot overtake the caller; with `is_remote` the peers', which must not block.  May free
     * the question. */
    void (*answered)(struct txn_question *question, int16_t error);
    bool is_remote; /* out */

    /* private */
    struct txn_desk *desk;
    struct shard_request request;
    struct list link;
    struct mail mail;
    struct timer timer;
    int64_t asked_us; /* first */
};

struct txn_desk_settings { /* all borrowed */
    struct coordinator *txns;
    struct metadata *metadata;
    struct peers *peers; /* NULL: alone */
    const struct broker_options *options;
    int32_t node_id;
};

/* NULL: out of memory. */
struct txn_desk *txn_desk_new(const struct txn_desk_settings *settings);
/* Ends the questions that wait for a transaction to end.  Before peers_stop, when nothing new is asked.  NULL
 * is fine. */
void txn_desk_stop(struct txn_desk *desk);
/* Once no question is open: after peers_stop.  NULL is fine. */
void txn_desk_free(struct txn_desk *desk);

/* `answered` may be called before this returns. */
void txn_ask(struct txn_desk *desk, struct txn_question *question);

#endif
