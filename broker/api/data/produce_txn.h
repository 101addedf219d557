/* Transactional batches: the first one of a transaction in a partition is appended only when the coordinator
 * knows that the partition is in the transaction (KIP-890).  Otherwise nobody would ever end it.
 *
 * The coordinator's own thread appends it then: markers are written there too, so none can come in between.
 */
#ifndef PENSTOCK_BROKER_API_DATA_PRODUCE_TXN_H
#define PENSTOCK_BROKER_API_DATA_PRODUCE_TXN_H

#include "broker/api/data/produce.h"

/* What is wrong with the whole request: batches of a transaction whose id is missing or not the caller's to
 * use, or of several producers. */
int16_t produce_check_txns(const struct call *call, const struct produce_request *request);
/* *ret_asks: the batch must wait for the coordinator.  KAFKA_INVALID_PRODUCER_EPOCH. */
int16_t produce_check_txn(const struct call *call, struct partition *partition, struct log_append *append,
                          bool *ret_asks);
/* Asks the coordinator about produce->unverified; then they are appended, or refused, and the request goes
 * on.  Thread: the call's loop, last thing there. */
void produce_verify_txn(struct produce *produce);

#endif
