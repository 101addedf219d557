/* How many transactions are open, for whoever watches over the broker.
 *
 * Thread: one that may block, and no shard's. */
#ifndef PENSTOCK_BROKER_TXN_TXN_SNAPSHOT_H
#define PENSTOCK_BROKER_TXN_TXN_SNAPSHOT_H

#include <stdint.h>

struct coordinator;

struct open_txns {
    int64_t count;
    int64_t oldest_ms; /* for how long; 0: there is none */
};

struct open_txns txns_survey(struct coordinator *txns);

#endif
