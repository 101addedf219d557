#include "broker/core/txn/markers.h"

#include "protocol/error_codes.h"

#include "msg/end_txn.h"

#define RETRY_MS        100 /* delay before a failed marker is retried */
#define END_TXN_WAIT_MS 500 /* how long EndTxn waits for markers in flight */
#define DEFERRAL_MS     10  /* how long a completion waits for the producer's next transaction */

void txn_respond_to_waiting(struct shard *shard, struct txn *txn)
{
    struct shard_request *request = txn->waiting;
    struct end_txn_response response;

    if (request == NULL)
        return;
    txn->waiting = NULL;
    message_init(&end_txn_response_schema, &response);
    if (request->version >= END_VERSION_EPOCHS)
        txn_next_producer(txn, &response.producer_id, &response.producer_epoch);
    shard_respond(shard, request, &response);
}

static void write_completion(struct shard *shard, struct txn *txn)
{
    txn->defers_completion = false;
    shard_timer_stop(shard, &txn->timer);
    txn_complete(shard, txn);
    txn_respond_to_waiting(shard, txn);
    txn_skip_forgotten_epoch(shard, txn);
}

struct txn *txn_complete_deferred(struct shard *shard, struct txn *txn)
{
    if (txn != NULL && txn->defers_completion) {
        write_completion(shard, txn);
        shard_end_operation(shard);
    }
    return txn;
}

static void end_deferral(struct shard *shard, struct shard_timer *timer)
{
    write_completion(shard, CONTAINER_OF(timer, struct txn, timer));
}

/* If every record of the coordinator is synced, the completion can share the sync that begins the producer's
 * next transaction. A completion that also changes the producer's id or epoch does not wait. */
static bool may_defer_completion(const struct shard *shard, const struct txn *txn)
{
    return txn->waiting != NULL && txn->next_producer_id == -1 && txn->forgotten_epoch < 0 &&
           txn_topic_is_synced(shard, STR_LITERAL(TXN_TOPIC));
}

static void complete_if_marked(struct shard *shard, struct txn *txn)
{
    if (txn->partitions.count > 0)
        return;
    if (!may_defer_completion(shard, txn)) {
        write_completion(shard, txn);
        return;
    }
    txn->defers_completion = true;
    txn_respond_to_waiting(shard, txn);
    shard_timer_stop(shard, &txn->timer);
    shard_timer_init(&txn->timer, end_deferral);
    shard_timer_start(shard, &txn->timer, DEFERRAL_MS);
}

/* Responds to the client now, because the partition may be unavailable for a long time. */
static void try_markers_later(struct shard *shard, struct txn *txn)
{
    txn_respond_to_waiting(shard, txn);
    shard_timer_start(shard, &txn->timer, RETRY_MS);
}

static void mark_partitions(struct shard *shard, struct txn *txn)
{
    const struct txn_context *context = txn_context(shard);
    struct txn_marker marker = {.producer_id = txn->producer_id,
                                .producer_epoch = txn->epoch,
                                .coordinator_epoch = shard->leader_epoch,
                                .version = txn->version,
                                .commit = txn->state == TXN_PREPARE_COMMIT,
                                .sync = txn->is_synced ? MARKER_SYNC_ALWAYS : MARKER_SYNC_AS_TOPIC};

    for (uint32_t i = txn->partitions.count; i > 0; i--) {
        struct named_partition *partition = &txn->partitions.items[i - 1];

        if (partition->is_requested)
            continue;
        switch (context->write_txn_marker(context->arg, shard, txn_id(txn), partition->topic,
                                          partition->index, &marker)) {
        case TXN_MARKED:
            partition_names_remove(&txn->partitions, partition);
            break;
        case TXN_MARK_PENDING:
        case TXN_MARK_FENCED: /* this shard never sends the marker again */
            partition->is_requested = true;
            break;
        case TXN_MARK_FAILED:
            try_markers_later(shard, txn);
            break;
        }
    }
    if (txn->waiting != NULL && txn->partitions.count > 0)
        shard_timer_start(shard, &txn->timer, END_TXN_WAIT_MS);
    complete_if_marked(shard, txn);
}

void txn_decisions_committed(struct shard *shard)
{
    const struct txn_context *context = txn_context(shard);

    LIST_FOR_EACH (link, &txn_table(shard)->ending) {
        struct txn *txn = CONTAINER_OF(link, struct txn, ending);

        if (txn->decided_turn > shard->committed_turn)
            continue;
        list_remove(link);
        mark_partitions(shard, txn);
        shard_end_operation(shard); /* one operation each, so that any number may end in one turn */
    }
    if (context->flush_markers != NULL)
        context->flush_markers(context->arg);
}

static void try_again(struct shard *shard, struct shard_timer *timer)
{
    struct txn *txn = CONTAINER_OF(timer, struct txn, timer);

    txn_respond_to_waiting(shard, txn);
    list_remove(&txn->ending);
    list_push_back(&txn_table(shard)->ending, &txn->ending);
}

void txn_send_markers(struct shard *shard, struct txn *txn)
{
    shard_timer_stop(shard, &txn->timer);
    shard_timer_init(&txn->timer, try_again);
    txn->decided_turn = shard->turn;
    list_push_back(&txn_table(shard)->ending, &txn->ending);
}

void txn_marked(struct shard *shard, struct shard_request *request)
{
    const struct txn_marked_partition *marked = request->body;
    struct txn *txn = txn_find(shard, marked->txn_id);
    struct named_partition *partition;

    /* Ignore results for an earlier shard. A reloaded shard sends its own markers, and may by now be
     * ending the producer's next transaction, which has the same epoch before transaction.version 2. */
    if (marked->shard_serial == shard->serial && txn != NULL && txn_is_ending(txn) &&
        txn->producer_id == marked->marker.producer_id && txn->epoch == marked->marker.producer_epoch) {
        partition = partition_names_find(&txn->partitions, marked->topic, marked->index);
        if (partition != NULL && marked->written) {
            partition_names_remove(&txn->partitions, partition);
            complete_if_marked(shard, txn);
        } else if (partition != NULL && !marked->fenced) {
            partition->is_requested = false;
            try_markers_later(shard, txn);
        }
    }
    shard_done(shard, request);
}
