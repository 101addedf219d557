#include "broker/tools/backup/decided_txns.h"

#include "broker/tools/backup/history_records.h"
#include "broker/tools/backup/latest_records.h"
#include "common/arena.h"
#include "common/hashmap.h"
#include "protocol/decode/internal_records.h"

#include "msg/transaction_log.h"

#define STATUS_PREPARE_COMMIT 2
#define VERSION_WITH_EPOCHS   2 /* from this transaction.version on, the decision raises the epoch */

static bool is_transaction_state(const void *arg, const struct bucket_topic *topic)
{
    (void)arg;
    return topic->is_in_metadata && internal_topic_named(str_of(topic->name)) == INTERNAL_TRANSACTIONS;
}

static enum pst_status note_decided_txn(void *arg, struct str key, struct str value)
{
    const struct decided_txns *decided = arg;
    struct transaction_log_value *txn = arena_alloc(decided->scratch, sizeof *txn);

    if (txn == NULL)
        return PST_NOMEM;
    if (load_be16(key.at) != 0)
        return PST_OK;
    if (!latest_record_decode(value, &transaction_log_value_schema, false, decided->scratch, txn))
        return PST_CORRUPT;
    if (txn->transaction_status != STATUS_PREPARE_COMMIT)
        return PST_OK;
    return hashmap_put(decided->commits, str_of_bytes(&txn->producer_id, sizeof txn->producer_id), txn);
}

bool decided_txns_read(const struct bucket_contents *bucket, struct decided_txns *decided)
{
    decided->commits = hashmap_new();
    decided->scratch = arena_new(INT32_MAX);
    if (decided->commits == NULL || decided->scratch == NULL)
        return bucket_lacks_memory(bucket);
    if (!bucket_is_one_moment(bucket))
        return true;
    if (!bucket_histories_read(bucket, HISTORY_COPIES, is_transaction_state, NULL, &decided->states))
        return false;
    for (size_t i = 0; i < decided->states.count; i++) {
        const struct partition_history *state = &decided->states.at[i];

        if (state->problems.length == 0 && !latest_records_visit(state, NULL, note_decided_txn, decided))
            return false;
    }
    return true;
}

void decided_txns_free(struct decided_txns *decided)
{
    bucket_histories_free(&decided->states);
    hashmap_free(decided->commits);
    arena_free(decided->scratch);
}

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
