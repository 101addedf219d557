/* The transactions that a single node had decided to commit at the moment of a round, and whose markers it
 * may not have written yet. A cluster's coordinators are from other moments than the partitions, so they
 * decide nothing. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_DECIDED_TXNS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_DECIDED_TXNS_H

#include "broker/core/log/files/log_types.h"
#include "broker/tools/backup/partition_history.h"

struct decided_txns {               /* begins zeroed */
    struct bucket_histories states; /* of __transaction_state; none unless the round is from one moment */
    struct hashmap *commits;        /* a struct transaction_log_value by its producer id */
    struct arena *scratch;
};

/* Whether the transaction that is open at the end of a partition has committed. `decided` may be NULL. Any
 * thread. */
bool decided_txns_commits(const struct decided_txns *decided, const struct partition_history *history,
                          const struct log_producer *producer);

#endif
