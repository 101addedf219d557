/* Transactional batches. A transaction's first batch in a partition is appended only after the coordinator
 * has confirmed that the partition is in the transaction (KIP-890). Otherwise no marker would ever end it.
 *
 * A local coordinator appends the batch on its own thread. It writes the markers there too, so no marker
 * can come between verification and append. A batch that exceeds the budget goes to a user worker, and
 * the log then notices such a marker, as it does with a remote coordinator. */
#ifndef PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_TXN_H
#define PENSTOCK_BROKER_CORE_API_DATA_PRODUCE_TXN_H

#include "broker/core/api/data/produce.h"
#include "protocol/error_codes.h"

/* Returns the error for the whole request if its transactional batches have no transactional id, have one
 * that the principal may not write, or come from several producers. */
enum kafka_error produce_check_txns(const struct call *call, const struct produce_request *request);
/* Sets the output flag if the batch must wait for verification by the coordinator. Returns KAFKA_NONE,
 * INVALID_PRODUCER_EPOCH or KAFKA_STORAGE_ERROR. */
enum kafka_error produce_check_txn(const struct call *call, struct partition *partition,
                                   struct log_append *append, bool *ret_needs_verification);
/* Has the coordinator verify produce->unverified. The batches are then appended or rejected, and the
 * request continues. Thread: the call's loop, which must not touch the call afterwards. */
void produce_verify_txn(struct produce *produce);

#endif
