#include "broker/core/txn/verdicts.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/txn/markers.h"
#include "broker/core/txn/requests.h"
#include "common/bisect.h"
#include "common/minmax.h"
#include "protocol/message_array.h"

typedef struct list_transactions_request_open_txn asked_txn;

struct list_transactions_response *
txn_verdicts_new(struct arena *arena, const struct list_transactions_request *request, int32_t shard_count)
{
    struct list_transactions_response *response = arena_alloc_zero(arena, sizeof *response);

    if (response == NULL || !MESSAGE_ARRAY(arena, response->verdicts, request->open_txns_count) ||
        !MESSAGE_ARRAY(arena, response->coordinator_epochs, shard_count))
        return NULL;
    for (int32_t i = 0; i < shard_count; i++)
        response->coordinator_epochs[i] = -1;
    return response;
}

static bool commits_epoch(const struct shard *shard, const struct txn *txn, int16_t epoch)
{
    if (txn->epoch == epoch)
        return txn->version < TXN_VERSION_EPOCHS;
    /* Under transaction.version 0, the log does not store the client's version. */
    return txn->epoch == epoch + 1 &&
           (txn->version >= TXN_VERSION_EPOCHS ||
            metadata_feature_level(shard->image, STR_LITERAL("transaction.version")) < 1);
}

/* A leader that has been replaced, or whose topic has been deleted, gets no marker and may not know why. */
static bool is_from_current_leader(const struct shard *shard, const asked_txn *asked)
{
    const struct metadata_topic *topic = metadata_topic_find_by_id(shard->image, &asked->topic_id);

    return topic != NULL && asked->partition >= 0 && asked->partition < topic->partition_count &&
           topic->partitions[asked->partition]->leader_epoch <= asked->leader_epoch;
}

static enum txn_verdict verdict_on_txn(struct shard *shard, struct txn *txn, const asked_txn *asked,
                                       int64_t *ret_floor_offset)
{
    const struct named_partition *partition =
        partition_names_find(&txn->partitions, asked->topic, asked->partition);
    bool is_unverified = partition != NULL && asked->needs_verification && partition->is_unverified;

    *ret_floor_offset = -1;
    if (!is_from_current_leader(shard, asked))
        return TXN_VERDICT_LATER;
    /* The leader may have had verification switched off, or have asked a deposed coordinator. So a missing
     * verification is a reason to abort a whole transaction, but not a part of a committed one. */
    if (is_unverified && txn->state == TXN_PREPARE_COMMIT && commits_epoch(shard, txn, asked->producer_epoch))
        return TXN_VERDICT_KNOWN;
    if (asked->fence) {
        if (!shard_is_writable(shard))
            return TXN_VERDICT_LATER;
        txn_fence_epoch(shard, txn, asked->producer_epoch);
        shard_end_operation(shard);
        return TXN_VERDICT_FORGOTTEN;
    }
    if (partition == NULL || is_unverified)
        return TXN_VERDICT_FORGOTTEN;
    if (txn->state == TXN_PREPARE_ABORT || (txn->state == TXN_ONGOING && txn->forgotten_epoch >= 0))
        return TXN_VERDICT_LATER; /* the marker ends the transaction, unless the partition has a
                                   * higher epoch */
    *ret_floor_offset = partition->floor_offset;
    if (txn->state == TXN_ONGOING ? txn->epoch == asked->producer_epoch
                                  : commits_epoch(shard, txn, asked->producer_epoch))
        return TXN_VERDICT_KNOWN;
    return TXN_VERDICT_FORGOTTEN;
}

static int32_t first_asked_txn(const struct list_transactions_request *request, int64_t producer_id)
{
    size_t at;

    BISECT(at, (size_t)max_i64(request->open_txns_count, 0),
           request->open_txns[at].producer_id < producer_id);
    return (int32_t)at;
}

void txn_verdicts_add(struct shard *shard, const struct list_transactions_request *request,
                      struct list_transactions_response *response)
{
    size_t cursor = 0;
    void *value;

    if (shard->partition >= response->coordinator_epochs_count)
        return;
    response->coordinator_epochs[shard->partition] = shard->leader_epoch;
    while (hashmap_next(txn_table(shard)->txns, &cursor, NULL, &value)) {
        struct txn *txn = txn_complete_deferred(shard, value);

        for (int32_t i = first_asked_txn(request, txn->producer_id);
             i < request->open_txns_count && request->open_txns[i].producer_id == txn->producer_id; i++) {
            struct list_transactions_response_verdict *verdict = &response->verdicts[i];

            verdict->kind =
                (int8_t)verdict_on_txn(shard, txn, &request->open_txns[i], &verdict->floor_offset);
            verdict->coordinator = shard->partition;
        }
    }
}
