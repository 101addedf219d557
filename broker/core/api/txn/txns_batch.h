/* AddPartitionsToTxn as brokers send it. */
#ifndef PENSTOCK_BROKER_CORE_API_TXN_TXNS_BATCH_H
#define PENSTOCK_BROKER_CORE_API_TXN_TXNS_BATCH_H

#include "broker/core/request/call.h"

/* Handles version 4 and later. */
void add_partitions_of_txns(struct call *call);

#endif
