#include "broker/core/txn/marker_router.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/partition/append_error.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/txn/markers.h"
#include "broker/core/txn/requests.h"
#include "common/os/logger.h"
#include "common/os/turn.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

static bool new_producer_id(void *arg, int64_t *ret)
{
    const struct marker_router *router = arg;

    return producer_ids_take(router->producer_ids, ret);
}

static int16_t logged_epoch(void *arg, int64_t producer_id)
{
    const struct marker_router *router = arg;

    return logged_producers_epoch(router->logged, producer_id);
}

/* ---- markers that are not written at once ---- */

/* A marker that waits for the group coordinator, another broker, or the followers of a local partition.
 * Its result goes back to the transaction's shard. */
struct pending_marker {
    struct marker_router *router;
    int32_t home; /* the transaction's partition of __transaction_state */
    struct txn_marked_partition marked;
    struct shard_request request;
    struct remote_marker remote;
    struct pending_ack ack;
    struct partition *partition; /* a reference, held until the ack finishes */
    struct pending_marker *next; /* in router->offsets_markers */
    struct turn_calls syncs;     /* of the other markers, until the group coordinator has written this one */
    char names[];                /* the transactional id and the topic name */
};

/* Returns NULL if out of memory. */
static struct pending_marker *pending_marker_new(struct marker_router *router, const struct shard *shard,
                                                 struct str txn_id, struct str topic, int32_t index,
                                                 const struct txn_marker *marker)
{
    struct pending_marker *pending = calloc(1, sizeof *pending + txn_id.length + topic.length);

    if (pending == NULL)
        return NULL;
    memcpy(pending->names, txn_id.at, txn_id.length);
    memcpy(pending->names + txn_id.length, topic.at, topic.length);
    pending->router = router;
    pending->home = shard->partition;
    pending->marked =
        (struct txn_marked_partition){.shard_serial = shard->serial,
                                      .txn_id = str_of_bytes(pending->names, txn_id.length),
                                      .topic = str_of_bytes(pending->names + txn_id.length, topic.length),
                                      .index = index,
                                      .marker = *marker};
    return pending;
}

/* Returns true if the partition needs no further attempt. INVALID_PRODUCER_EPOCH means that a later
 * transaction of the producer has written there, so this one has ended. */
static bool is_settled(enum kafka_error error)
{
    return error == KAFKA_NONE || error == KAFKA_INVALID_PRODUCER_EPOCH ||
           error == KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT || error == KAFKA_UNSUPPORTED_VERSION;
}

static void free_pending_marker(struct shard_request *request, enum kafka_error error)
{
    (void)error; /* a discarded shard resends its markers after it is reloaded */
    free(CONTAINER_OF(request, struct pending_marker, request));
}

static void finish_pending_marker(struct pending_marker *pending, enum kafka_error error)
{
    pending->marked.written = is_settled(error);
    pending->marked.fenced = error == KAFKA_TRANSACTION_COORDINATOR_FENCED;
    pending->request = (struct shard_request){
        .run = pending->marked.marker.sync == MARKER_SYNC_ONLY ? txn_partition_synced : txn_marked,
        .body = &pending->marked,
        .sent = free_pending_marker};
    if (coordinator_submit(pending->router->txns, pending->home, &pending->request) != KAFKA_NONE)
        free(pending);
}

/* Runs on the group coordinator's thread. */
static void write_offsets_marker_in_turn(struct shard *shard, struct shard_request *request)
{
    struct pending_marker *pending = CONTAINER_OF(request, struct pending_marker, request);

    turn_resume(&pending->syncs);
    pending->router->write_offsets_marker(shard, request);
    turn_finish();
}

/* Runs on the group coordinator's thread, or on the transaction coordinator's if the former refuses. */
static void offsets_marked(struct shard_request *request, enum kafka_error error)
{
    struct pending_marker *pending = CONTAINER_OF(request, struct pending_marker, request);

    if (pending->syncs.count > 0) { /* the request has not run */
        turn_resume(&pending->syncs);
        turn_finish();
    }
    finish_pending_marker(pending, error);
}

/* Runs on the peers' thread. */
static void on_remote_marker_done(struct remote_marker *remote, enum kafka_error error)
{
    struct pending_marker *pending = CONTAINER_OF(remote, struct pending_marker, remote);

    /* A copy has refused the producer's batches too, so it has no transaction to end. */
    if (error == error_of_append(APPEND_READ_ONLY))
        error = KAFKA_NONE;
    /* Network errors were already logged once for the whole request. */
    if (error != KAFKA_NONE && error != KAFKA_NETWORK_EXCEPTION && remote->marker.sync != MARKER_SYNC_ONLY)
        LOG_WARN("txn.marker", "id=%.*s topic=%.*s partition=%d error=%s", STR_FORMAT(pending->marked.txn_id),
                 STR_FORMAT(remote->topic), remote->index, kafka_error_name(error));
    finish_pending_marker(pending, error);
}

static enum txn_marking mark_offsets(struct pending_marker *pending)
{
    pending->request = (struct shard_request){
        .run = write_offsets_marker_in_turn, .body = &pending->marked.marker, .sent = offsets_marked};
    pending->next = pending->router->offsets_markers;
    pending->router->offsets_markers = pending;
    return TXN_MARK_PENDING;
}

static enum txn_marking mark_elsewhere(struct pending_marker *pending, int32_t leader)
{
    pending->remote = (struct remote_marker){.topic = pending->marked.topic,
                                             .index = pending->marked.index,
                                             .marker = pending->marked.marker,
                                             .done = on_remote_marker_done};
    marker_sender_add(&pending->router->sender, leader, &pending->remote);
    return TXN_MARK_PENDING;
}

/* ---- markers for local partitions ---- */

static enum txn_marking marking_of(enum append_outcome outcome)
{
    switch (outcome) {
    case APPEND_OK:
    case APPEND_INVALID_PRODUCER_EPOCH: /* see is_settled */
    case APPEND_READ_ONLY:              /* see on_remote_marker_done */
        return TXN_MARKED;
    case APPEND_COORDINATOR_FENCED:
        return TXN_MARK_FENCED;
    default:
        return TXN_MARK_FAILED;
    }
}

static const char *why_not_written(enum txn_marking marking)
{
    if (marking == TXN_MARK_FENCED)
        return "a newer coordinator has written to the partition and will end this transaction";
    return marking == TXN_MARKED ? "the producer already has a newer epoch"
                                 : "the marker cannot be written now and will be retried";
}

/* Any thread. */
static void on_marker_acked(struct pending_ack *ack, enum kafka_error error)
{
    struct pending_marker *pending = CONTAINER_OF(ack, struct pending_marker, ack);

    partition_unref(pending->partition);
    finish_pending_marker(pending, error);
}

static enum txn_marking mark_here(struct marker_router *router, const struct shard *shard,
                                  struct partition *partition, struct str txn_id,
                                  const struct txn_marker *marker)
{
    struct pending_ack ack;
    enum append_outcome outcome = marker_write(partition, marker, router->clock, &ack);
    struct pending_marker *pending;

    if (outcome != APPEND_OK && outcome != APPEND_TXN_IN_DOUBT && outcome != APPEND_READ_ONLY)
        LOG_WARN("txn.marker", "id=%.*s topic=%s partition=%d reason=\"%s\"", STR_FORMAT(txn_id),
                 partition->topic, partition->index, why_not_written(marking_of(outcome)));
    if (outcome != APPEND_OK || !pending_ack_must_wait(&ack))
        return marking_of(outcome);
    pending = pending_marker_new(router, shard, txn_id, partition_topic(partition), partition->index, marker);
    if (pending == NULL)
        return TXN_MARK_FAILED;
    pending->partition = partition_ref(partition);
    pending->ack = ack;
    pending->ack.done = on_marker_acked;
    partition_await_ack(partition, &pending->ack);
    return TXN_MARK_PENDING;
}

/* ---- routing ---- */

#define PARTITION_IS_GONE (-2)

/* Returns the partition's leader, METADATA_NO_LEADER or PARTITION_IS_GONE. */
static int32_t leader_of(const struct shard *shard, struct str topic, int32_t index)
{
    const struct metadata_topic *found = metadata_topic_find(shard->image, topic);

    return found == NULL || index >= found->partition_count ? PARTITION_IS_GONE
                                                            : found->partitions[index]->leader;
}

static enum txn_marking write_txn_marker(void *arg, struct shard *shard, struct str txn_id, struct str topic,
                                         int32_t index, const struct txn_marker *marker)
{
    struct marker_router *router = arg;
    int32_t leader = in_cluster(router->peers) ? leader_of(shard, topic, index) : router->node_id;
    struct partition *partition = NULL;
    enum txn_marking marking = TXN_MARK_FAILED;
    struct pending_marker *pending;

    if (leader == METADATA_NO_LEADER)
        return TXN_MARK_FAILED;
    if (leader == PARTITION_IS_GONE)
        return TXN_MARKED;
    /* Standalone, the partition was deleted. In a cluster it may not have been created here yet. */
    if (leader == router->node_id &&
        partition_table_find(router->partition_table, topic, index, &partition) != PST_OK)
        return in_cluster(router->peers) ? TXN_MARK_FAILED : TXN_MARKED;
    if (partition != NULL && marker->sync != MARKER_SYNC_ONLY && !router->is_in_turn) {
        turn_begin();
        router->is_in_turn = true;
    }
    if (partition != NULL &&
        (marker->sync == MARKER_SYNC_ONLY || !str_equal_text(topic, router->groups_topic))) {
        marking = mark_here(router, shard, partition, txn_id, marker);
    } else {
        pending = pending_marker_new(router, shard, txn_id, topic, index, marker);
        if (pending != NULL)
            marking = partition != NULL ? mark_offsets(pending) : mark_elsewhere(pending, leader);
    }
    partition_unref(partition);
    return marking;
}

/* The markers on this broker are written in one turn, so that they share a round of the journal. The group
 * coordinator ends that turn if it has a marker to write. Should it hang, the journal's tick starts the
 * round. */
static void flush_markers(void *arg)
{
    struct marker_router *router = arg;
    struct turn_calls syncs = {.count = 0};

    if (router->offsets_markers != NULL)
        turn_suspend(&syncs);
    else if (router->is_in_turn)
        turn_finish();
    router->is_in_turn = false;
    while (router->offsets_markers != NULL) {
        struct pending_marker *pending = router->offsets_markers;
        enum kafka_error error;

        router->offsets_markers = pending->next;
        if (pending->next == NULL)
            pending->syncs = syncs;
        error = coordinator_submit(router->groups, pending->marked.index, &pending->request);
        if (error != KAFKA_NONE)
            offsets_marked(&pending->request, error);
    }
    marker_sender_send(&router->sender);
}

void marker_router_init(struct marker_router *router)
{
    router->context = (struct txn_context){.new_producer_id = new_producer_id,
                                           .logged_epoch = logged_epoch,
                                           .write_txn_marker = write_txn_marker,
                                           .flush_markers = flush_markers,
                                           .arg = router,
                                           .power_loss_ends = router->power_loss_ends,
                                           .power_loss_end_count = router->power_loss_end_count,
                                           .may_lack_synced = router->may_lack_synced};
    marker_sender_init(&router->sender, router->peers);
    if (in_cluster(router->peers))
        producer_ids_prepare(router->producer_ids);
}
