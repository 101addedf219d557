/* Asks the transaction coordinators of all brokers about transactions that are open in this broker's logs.
 *
 * Thread: any that may block, for up to PEER_CALL_MS. */
#ifndef PENSTOCK_BROKER_CORE_SERVER_TXN_TXN_INQUIRY_H
#define PENSTOCK_BROKER_CORE_SERVER_TXN_TXN_INQUIRY_H

#include "broker/core/txn/verdicts.h"

struct api_env;

/* Returns one verdict for each of request->open_txns, in the arena, or NULL if that is full. A verdict is
 * TXN_VERDICT_LATER while a coordinator that may have the producer is unavailable. It is TXN_VERDICT_NONE if
 * such a coordinator gives no verdicts, because it is Apache Kafka. */
const struct list_transactions_response_verdict *
txn_inquire(const struct api_env *api, const struct list_transactions_request *request, struct arena *arena);

#endif
