#include "broker/tools/backup/decided_txns.h"

#include "common/hashmap.h"

#include "msg/transaction_log.h"

int64_t logged_txn_floor(const struct transaction_log_value *txn, const struct partition_history *history)
{
    for (int32_t i = 0; i < txn->transaction_partitions_count; i++) {
        const struct transaction_log_value_partitions_schema *topic = &txn->transaction_partitions[i];

        for (int32_t k = 0; k < topic->partition_ids_count; k++)
            if (topic->partition_ids[k] == history->index &&
                str_equal_text(topic->topic, history->topic->name))
                return k < topic->floor_offsets_count ? topic->floor_offsets[k] : -1;
    }
    return INT64_MAX;
}

bool logged_txn_fits(const struct transaction_log_value *txn, const struct partition_history *history,
                     const struct log_producer *producer)
{
    bool has_raised_epoch =
        txn->transaction_status != LOGGED_ONGOING && txn->client_transaction_version >= VERSION_WITH_EPOCHS;

    return txn->producer_epoch == producer->producer_epoch + has_raised_epoch &&
           logged_txn_floor(txn, history) <= producer->txn_first_offset;
}

/* After a power loss or a lost object, a partition may end in an earlier transaction of the same producer. */
bool decided_txns_commits(const struct decided_txns *decided, const struct partition_history *history,
                          const struct log_producer *producer)
{
    const struct transaction_log_value *txn;

    if (decided == NULL || history->problems.length > 0)
        return false;
    for (size_t i = 0; i < decided->unfinished.count; i++) {
        const struct unfinished_txn *open = &decided->unfinished.at[i];

        if (open->history == history && open->producer.producer_id == producer->producer_id)
            return open->outcome == OUTCOME_COMMITTED;
    }
    txn = hashmap_get(decided->commits, str_of_bytes(&producer->producer_id, sizeof producer->producer_id));
    return txn != NULL && logged_txn_fits(txn, history, producer);
}
