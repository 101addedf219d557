/* ListTransactions and DescribeTransactions. Threads: the shard's. */
#ifndef PENSTOCK_BROKER_CORE_TXN_ADMIN_H
#define PENSTOCK_BROKER_CORE_TXN_ADMIN_H

#include "broker/core/txn/table.h"

/* The body is a struct list_transactions_request. Applies all its filters except the pattern, and responds
 * with a list_transactions_response for this shard. */
void txn_list(struct shard *shard, struct shard_request *request);
/* The body is the id as a struct str. Responds with a describe_transactions_response_transaction_state. */
void txn_describe(struct shard *shard, struct shard_request *request);

#endif
