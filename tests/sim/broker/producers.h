/* Plain and idempotent producers. They outlast the broker's restarts. A function that returns a bool tells
 * whether the broker has confirmed its request. */
#ifndef PENSTOCK_TESTS_SIM_BROKER_PRODUCERS_H
#define PENSTOCK_TESTS_SIM_BROKER_PRODUCERS_H

#include "tests/sim/broker/ledger.h"

#define TXN_TIMEOUT_MS 4000

struct producer_session {
    const char *transactional_id; /* may be NULL */
    bool adds_partitions;         /* see struct outgoing_batch */
    bool has_id;
    int64_t id;
    int16_t epoch;
    int32_t sequences[TOPICS];
};

bool produce_plainly(struct client *client);
/* First repeats its last batch if that has no response, and sometimes if it has one. */
bool produce_idempotently(struct client *client);
/* Sends large batches on several connections at once, and may cut the power while they are in flight. */
bool produce_burst(struct client *client);
bool producers_are_in_burst(void);

/* ---- for transactions.c ---- */

bool producer_session_begin(struct client *client, struct producer_session *session);
bool produce_in_txn(struct client *client, struct producer_session *session, struct sent_txn *txn);

#endif
