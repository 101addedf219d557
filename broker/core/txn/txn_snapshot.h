/* Counts the open transactions, for monitoring.
 *
 * Threads: any thread that may block, except a shard's. */
#ifndef PENSTOCK_BROKER_CORE_TXN_TXN_SNAPSHOT_H
#define PENSTOCK_BROKER_CORE_TXN_TXN_SNAPSHOT_H

#include <stdint.h>

struct coordinator;

struct open_txns {
    int64_t count;
    int64_t oldest_ms; /* age of the oldest; 0 if there is none */
};

struct open_txns txn_snapshot(struct coordinator *txns);

#endif
