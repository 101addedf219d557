#include "broker/tools/backup/decided_txns.h"

#include "common/hashmap.h"

#include "msg/transaction_log.h"

#define VERSION_WITH_EPOCHS 2 /* from this transaction.version on, the decision raises the epoch */

static bool txn_has_partition(const struct transaction_log_value *txn,
                              const struct partition_history *history, int64_t first_offset)
{
    for (int32_t i = 0; i < txn->transaction_partitions_count; i++) {
        const struct transaction_log_value_partitions_schema *topic = &txn->transaction_partitions[i];

        for (int32_t k = 0; k < topic->partition_ids_count; k++)
            if (topic->partition_ids[k] == history->index &&
                str_equal_text(topic->topic, history->topic->name))
                return k >= topic->floor_offsets_count || topic->floor_offsets[k] <= first_offset;
    }
    return false;
}

/* After a power loss or a lost object, a partition may end in an earlier transaction of the same producer. */
bool decided_txns_commits(const struct decided_txns *decided, const struct partition_history *history,
                          const struct log_producer *producer)
{
    const struct transaction_log_value *txn;

    if (decided == NULL || history->problems.length > 0)
        return false;
    txn = hashmap_get(decided->commits, str_of_bytes(&producer->producer_id, sizeof producer->producer_id));
    return txn != NULL &&
           txn->producer_epoch ==
               producer->producer_epoch + (txn->client_transaction_version >= VERSION_WITH_EPOCHS) &&
           txn_has_partition(txn, history, producer->txn_first_offset);
}
