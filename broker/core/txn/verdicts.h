/* Tells a partition leader whether the coordinator knows the transactions that are open in its logs.
 *
 * A log holds no transactional ids, so the leader asks all shards by producer id, with OpenTxns of
 * ListTransactions. */
#ifndef PENSTOCK_BROKER_CORE_TXN_VERDICTS_H
#define PENSTOCK_BROKER_CORE_TXN_VERDICTS_H

#include "broker/core/txn/table.h"

#include "msg/list_transactions.h"

/* The numbers are sent to other brokers. */
enum txn_verdict {
    TXN_VERDICT_NONE = 0, /* no shard that has responded has the producer id */
    TXN_VERDICT_KNOWN = 1,
    TXN_VERDICT_FORGOTTEN = 2, /* or it has ended since the leader looked */
    TXN_VERDICT_LATER = 3,     /* the leader has to ask again */
};

/* Returns a response that covers no shard yet, or NULL if the arena is full. Any thread. */
struct list_transactions_response *
txn_verdicts_new(struct arena *arena, const struct list_transactions_request *request, int32_t shard_count);
/* Adds the shard's verdicts, and fences the producers for which the request asks that. Thread:
 * the shard's. */
void txn_verdicts_add(struct shard *shard, const struct list_transactions_request *request,
                      struct list_transactions_response *response);

#endif
