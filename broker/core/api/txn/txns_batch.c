/* AddPartitionsToTxn version 4 and later: a partition leader adds or verifies partitions for many
 * transactions at once, on behalf of its producers. */
#include "broker/core/api/txn/txns_batch.h"
#include "broker/core/coordinator/coordinator.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/refusals.h"
#include "broker/core/txn/requests.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/add_partitions_to_txn.h"

typedef struct add_partitions_to_txn_request_transaction requested_txn;
typedef struct add_partitions_to_txn_response_result txn_result;

struct txns_batch;

struct batched_txn {
    struct shard_request request;
    struct txn_partitions_wanted wanted;
    struct txns_batch *batch;
    enum kafka_error error; /* applies to all its partitions */
};

struct txns_batch {
    struct call *call;
    struct batched_txn *txns;
    int32_t count;
    _Atomic unsigned open; /* outstanding shard requests; the thread that reaches 0 responds */
};

/* ---- the response ---- */

static bool fill_txn_result(struct arena *arena, const requested_txn *requested,
                            const struct batched_txn *txn, txn_result *ret)
{
    const struct txn_named_partition *partition = txn->wanted.partitions;

    ret->transactional_id = requested->transactional_id;
    if (!MESSAGE_ARRAY(arena, ret->topic_results, requested->topics_count))
        return false;
    for (int32_t i = 0; i < requested->topics_count; i++) {
        struct add_partitions_to_txn_response_topic_result *topic = &ret->topic_results[i];
        size_t count = (size_t)requested->topics[i].partitions_count;

        topic->name = requested->topics[i].name;
        if (!MESSAGE_ARRAY(arena, topic->results_by_partition, count))
            return false;
        for (size_t k = 0; k < count; k++, partition++) {
            topic->results_by_partition[k].partition_index = partition->index;
            topic->results_by_partition[k].partition_error_code =
                partition->error != KAFKA_NONE ? partition->error : txn->error;
        }
    }
    return true;
}

static void respond_txns_batch(const struct txns_batch *batch)
{
    struct call *call = batch->call;
    const struct add_partitions_to_txn_request *request = call->request;

    CALL_RESPONSE(add_partitions_to_txn_response, response);
    response.results_by_transaction =
        arena_array(call->arena, (size_t)batch->count, sizeof *response.results_by_transaction);
    response.results_by_transaction_count = batch->count;
    for (int32_t i = 0; i < batch->count; i++) {
        if (response.results_by_transaction == NULL ||
            !fill_txn_result(call->arena, &request->transactions[i], &batch->txns[i],
                             &response.results_by_transaction[i])) {
            call_fail(call, "out of memory");
            return;
        }
    }
    call_respond(call, &response);
}

static void release_txns_batch(struct txns_batch *batch)
{
    if (atomic_fetch_sub(&batch->open, 1) == 1)
        respond_txns_batch(batch);
}

/* ---- the shard requests ---- */

static void batched_txn_sent(struct shard_request *request, enum kafka_error error)
{
    struct batched_txn *txn = CONTAINER_OF(request, struct batched_txn, request);

    txn->error = error;
    release_txns_batch(txn->batch);
}

/* If one partition does not exist, none is added. Returns false if memory runs out. */
static bool take_txn(struct call *call, const struct metadata_image *image, const requested_txn *requested,
                     struct batched_txn *txn)
{
    struct txn_partitions_wanted *wanted = &txn->wanted;
    uint32_t count = 0;

    for (int32_t i = 0; i < requested->topics_count; i++)
        count += (uint32_t)requested->topics[i].partitions_count;
    wanted->partitions = arena_array(call->arena, count, sizeof *wanted->partitions);
    if (wanted->partitions == NULL)
        return false;
    wanted->txn_id = requested->transactional_id;
    wanted->producer_id = requested->producer_id;
    wanted->producer_epoch = requested->producer_epoch;
    wanted->version = TXN_VERSION_EPOCHS;
    wanted->verify_only = requested->verify_only;
    for (int32_t i = 0; i < requested->topics_count; i++) {
        for (int32_t k = 0; k < requested->topics[i].partitions_count; k++) {
            struct txn_named_partition *partition = &wanted->partitions[wanted->count++];

            partition->topic = requested->topics[i].name;
            partition->index = requested->topics[i].partitions[k];
            partition->floor_offset =
                k < requested->topics[i].floor_offsets_count ? requested->topics[i].floor_offsets[k] : -1;
            if (metadata_has_partition(image, partition->topic, partition->index))
                continue;
            partition->error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
            txn->error = KAFKA_OPERATION_NOT_ATTEMPTED;
        }
    }
    return true;
}

static void submit_txn(struct coordinator *txns, struct batched_txn *txn)
{
    int32_t partition = coordinator_partition_of(txns, txn->wanted.txn_id);
    enum kafka_error error = txn->error;

    txn->request =
        (struct shard_request){.run = txn_add_partitions, .body = &txn->wanted, .sent = batched_txn_sent};
    if (error == KAFKA_NONE)
        error = coordinator_submit(txns, partition, &txn->request);
    if (error != KAFKA_NONE)
        batched_txn_sent(&txn->request, error);
}

void add_partitions_of_txns(struct call *call)
{
    const struct add_partitions_to_txn_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct txns_batch *batch = arena_alloc_zero(call->arena, sizeof *batch);
    enum kafka_error refusal = call_authorize(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME);

    if (refusal != KAFKA_NONE) {
        refuse_request(call, refusal);
        return;
    }
    if (batch != NULL)
        batch->txns = arena_array(call->arena, (size_t)request->transactions_count, sizeof *batch->txns);
    if (image == NULL || batch == NULL || batch->txns == NULL)
        goto fail;
    batch->call = call;
    batch->count = request->transactions_count;
    for (int32_t i = 0; i < batch->count; i++) {
        batch->txns[i].batch = batch;
        if (!take_txn(call, image, &request->transactions[i], &batch->txns[i]))
            goto fail;
    }
    atomic_init(&batch->open, (unsigned)batch->count + 1);
    for (int32_t i = 0; i < batch->count; i++)
        submit_txn(call->env->txns, &batch->txns[i]);
    release_txns_batch(batch);
    return;

fail:
    call_fail(call, "out of memory");
}
