#include "broker/txn/marker_router.h"

#include "broker/metadata/image/image.h"
#include "broker/partition/registry.h"
#include "broker/txn/markers.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

static bool new_producer_id(void *arg, int64_t *ret)
{
    const struct txn_outside *outside = arg;

    return producer_ids_take(outside->producer_ids, ret);
}

/* ---- markers that are not written at once ---- */

/* A marker that waits for the group coordinator, another broker, or the followers of a local partition.
 * Its result goes back to the transaction's shard. */
struct errand {
    struct txn_outside *outside;
    int32_t home; /* the transaction's partition of __transaction_state */
    struct txn_marked_partition marked;
    struct shard_request request;
    struct posted_marker posted;
    struct partition_promise promise;
    struct partition *partition; /* a reference, held until the ack finishes */
    char names[];                /* the transactional id and the topic name */
};

/* Returns NULL if out of memory. */
static struct errand *errand_new(struct txn_outside *outside, const struct shard *shard, struct str txn_id,
                                 struct str topic, int32_t index, const struct txn_marker *marker)
{
    struct errand *errand = calloc(1, sizeof *errand + txn_id.length + topic.length);

    if (errand == NULL)
        return NULL;
    memcpy(errand->names, txn_id.at, txn_id.length);
    memcpy(errand->names + txn_id.length, topic.at, topic.length);
    errand->outside = outside;
    errand->home = shard->partition;
    errand->marked =
        (struct txn_marked_partition){.shard_serial = shard->serial,
                                      .txn_id = str_of_bytes(errand->names, txn_id.length),
                                      .topic = str_of_bytes(errand->names + txn_id.length, topic.length),
                                      .index = index,
                                      .marker = *marker};
    return errand;
}

/* Returns true if the partition needs no further attempt. INVALID_PRODUCER_EPOCH means that a later
 * transaction of the producer has written there, so this one has ended. */
static bool is_settled(int16_t error)
{
    return error == KAFKA_NONE || error == KAFKA_INVALID_PRODUCER_EPOCH ||
           error == KAFKA_UNSUPPORTED_FOR_MESSAGE_FORMAT || error == KAFKA_UNSUPPORTED_VERSION;
}

static void free_errand(struct shard_request *request, int16_t error)
{
    (void)error; /* a discarded shard resends its markers after it is reloaded */
    free(CONTAINER_OF(request, struct errand, request));
}

static void end_errand(struct errand *errand, int16_t error)
{
    errand->marked.written = is_settled(error);
    errand->marked.fenced = error == KAFKA_TRANSACTION_COORDINATOR_FENCED;
    errand->request = (struct shard_request){.run = txn_marked, .body = &errand->marked, .sent = free_errand};
    if (coordinator_submit(errand->outside->txns, errand->home, &errand->request) != KAFKA_NONE)
        free(errand);
}

/* Runs on the group coordinator's thread. */
static void offsets_marked(struct shard_request *request, int16_t error)
{
    end_errand(CONTAINER_OF(request, struct errand, request), error);
}

/* Runs on the peers' thread. */
static void marker_answered(struct posted_marker *posted, int16_t error)
{
    struct errand *errand = CONTAINER_OF(posted, struct errand, posted);

    /* Network errors were already logged once for the whole request. */
    if (error != KAFKA_NONE && error != KAFKA_NETWORK_EXCEPTION)
        LOG_WARN("txn.marker", "id=%.*s topic=%.*s partition=%d error=%s", STR_FORMAT(errand->marked.txn_id),
                 STR_FORMAT(posted->topic), posted->index, kafka_error_name(error));
    end_errand(errand, error);
}

static enum txn_marking mark_offsets(struct errand *errand)
{
    errand->request = (struct shard_request){
        .run = errand->outside->write_offsets_marker, .body = &errand->marked.marker, .sent = offsets_marked};
    if (coordinator_submit(errand->outside->groups, errand->marked.index, &errand->request) == KAFKA_NONE)
        return TXN_MARK_PENDING;
    free(errand);
    return TXN_MARK_FAILED;
}

static enum txn_marking mark_elsewhere(struct errand *errand, int32_t leader)
{
    errand->posted = (struct posted_marker){.topic = errand->marked.topic,
                                            .index = errand->marked.index,
                                            .marker = errand->marked.marker,
                                            .done = marker_answered};
    marker_post_add(&errand->outside->post, leader, &errand->posted);
    return TXN_MARK_PENDING;
}

/* ---- markers for local partitions ---- */

static enum txn_marking marking_of(enum append_outcome outcome)
{
    switch (outcome) {
    case APPEND_OK:
    case APPEND_INVALID_PRODUCER_EPOCH: /* see is_settled */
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
static void marker_is_safe(struct partition_promise *promise, int16_t error)
{
    struct errand *errand = CONTAINER_OF(promise, struct errand, promise);

    partition_unref(errand->partition);
    end_errand(errand, error);
}

static enum txn_marking mark_here(struct txn_outside *outside, const struct shard *shard,
                                  struct partition *partition, struct str txn_id,
                                  const struct txn_marker *marker)
{
    struct partition_promise promise;
    enum append_outcome outcome = marker_write(partition, marker, outside->clock, &promise);
    struct errand *errand;

    if (outcome != APPEND_OK)
        LOG_WARN("txn.marker", "id=%.*s topic=%s partition=%d reason=\"%s\"", STR_FORMAT(txn_id),
                 partition->topic, partition->index, why_not_written(marking_of(outcome)));
    if (outcome != APPEND_OK || !partition_promise_is_open(&promise))
        return marking_of(outcome);
    errand = errand_new(outside, shard, txn_id, partition_topic(partition), partition->index, marker);
    if (errand == NULL)
        return TXN_MARK_FAILED;
    errand->partition = partition_ref(partition);
    errand->promise = promise;
    errand->promise.done = marker_is_safe;
    partition_wait_safe(partition, &errand->promise);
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

static enum txn_marking mark(void *arg, struct shard *shard, struct str txn_id, struct str topic,
                             int32_t index, const struct txn_marker *marker)
{
    struct txn_outside *outside = arg;
    int32_t leader = outside->peers == NULL ? outside->node_id : leader_of(shard, topic, index);
    struct partition *partition = NULL;
    enum txn_marking marking = TXN_MARK_FAILED;
    struct errand *errand;

    if (leader == METADATA_NO_LEADER)
        return TXN_MARK_FAILED;
    if (leader == PARTITION_IS_GONE)
        return TXN_MARKED;
    /* Standalone, the partition was deleted. In a cluster it may not have been created here yet. */
    if (leader == outside->node_id && registry_find(outside->registry, topic, index, &partition) != PST_OK)
        return outside->peers == NULL ? TXN_MARKED : TXN_MARK_FAILED;
    if (partition != NULL && !str_equal_text(topic, outside->groups_topic)) {
        marking = mark_here(outside, shard, partition, txn_id, marker);
    } else {
        errand = errand_new(outside, shard, txn_id, topic, index, marker);
        if (errand != NULL)
            marking = partition != NULL ? mark_offsets(errand) : mark_elsewhere(errand, leader);
    }
    partition_unref(partition);
    return marking;
}

static void marks_end(void *arg)
{
    struct txn_outside *outside = arg;

    marker_post_send(&outside->post);
}

void txn_outside_init(struct txn_outside *outside)
{
    outside->context = (struct txn_context){
        .new_producer_id = new_producer_id, .mark = mark, .marks_end = marks_end, .arg = outside};
    outside->post = (struct marker_post){.peers = outside->peers};
    if (outside->peers != NULL)
        producer_ids_prepare(outside->producer_ids);
}
