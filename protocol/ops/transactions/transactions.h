/* Lists, describes and aborts transactions, for `penstock transactions` and the JSON API.
 * Thread: the sender's; the functions block. */
#ifndef PENSTOCK_PROTOCOL_OPS_TRANSACTIONS_TRANSACTIONS_H
#define PENSTOCK_PROTOCOL_OPS_TRANSACTIONS_TRANSACTIONS_H

#include "protocol/ops/blocking_client.h"

#include "msg/describe_transactions.h"

#define TXN_STATE_TOPIC "__transaction_state"

/* The last transaction of a transactional id. Its topics are those that the user may describe. */
struct described_txn {
    struct describe_transactions_response_transaction_state facts;
    int32_t coordinator;
};

/* Returns whether it holds back read_committed consumers, which includes one that is ending. */
bool described_txn_is_open(const struct described_txn *txn);
/* Returns whether its producer has not begun to end it. */
bool described_txn_is_abortable(const struct described_txn *txn);
/* Returns -1 if it is not open, or its start is unknown. */
int64_t described_txn_open_ms(const struct described_txn *txn, int64_t now_ms);

/* Set the first four fields as needed, and leave the rest zero. All data lives as long as the client. */
struct txn_list {
    struct blocking_client *client;
    bool includes_ended;
    int64_t *producer_ids; /* unless there are none, only their transactions are listed */
    int32_t producer_count;
    struct described_txn *at; /* sorted by id */
    size_t count;
};

/* Adds the transactions that one broker coordinates, as far as the user may describe them. After an error,
 * it has added none. */
MUST_CHECK enum kafka_error txn_list_add(struct txn_list *list, int32_t broker);

/* The result is also the plan of an abort. Its partitions are sorted. It borrows `id`, and its other data is
 * valid until the client's next request. */
MUST_CHECK enum kafka_error txn_find_described(struct blocking_client *client, struct str id,
                                               struct described_txn *ret);

enum abort_outcome {
    ABORT_COMPLETE,
    ABORT_DECIDED, /* some partitions have no marker yet */
    ABORT_TOO_LATE,
    ABORT_FENCED_TOO_LATE, /* only with Apache Kafka */
    ABORT_UNKNOWN,
};

/* Aborts the described transaction and fences its producer. Penstock's coordinator touches no later
 * transaction of that producer; Apache Kafka's may. Waits up to ten seconds for the markers. */
MUST_CHECK enum kafka_error txn_abort_described(struct blocking_client *client,
                                                const struct described_txn *plan, enum abort_outcome *ret);
/* Returns what the user is told if the transaction was not aborted, and otherwise NULL. */
const char *abort_outcome_problem(enum abort_outcome outcome);

#endif
