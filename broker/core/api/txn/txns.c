/* AddPartitionsToTxn, AddOffsetsToTxn, EndTxn: the requests of a transactional producer. */
#include "broker/core/api/txn/txns_batch.h"
#include "broker/core/group/core/table.h"
#include "broker/core/options/options.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/txn/requests.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/add_offsets_to_txn.h"
#include "msg/add_partitions_to_txn.h"
#include "msg/end_txn.h"

#define VERSION_OF_FENCED  2 /* older clients know only INVALID_PRODUCER_EPOCH */
#define VERSION_OF_BATCHES 4 /* this and later versions are for brokers */

static enum kafka_error error_for(const struct call *call, enum kafka_error error)
{
    return error == KAFKA_PRODUCER_FENCED && call->version < VERSION_OF_FENCED ? KAFKA_INVALID_PRODUCER_EPOCH
                                                                               : error;
}

/* ---- AddPartitionsToTxn ---- */

typedef struct add_partitions_to_txn_request_topic wanted_topic;
typedef struct add_partitions_to_txn_response_topic_result topic_result;

/* Returns KAFKA_NONE, or the error that keeps all partitions of the topic out of a transaction. */
static enum kafka_error find_written_topic(const struct call *call, const struct metadata_image *image,
                                           struct str name, const struct metadata_topic **ret)
{
    enum kafka_error error = call_topic(call, image, ACL_WRITE, name, ret);

    return error == KAFKA_NONE && (*ret)->internal ? KAFKA_TOPIC_AUTHORIZATION_FAILED : error;
}

static enum kafka_error check_written_partition(const struct metadata_topic *topic, int32_t index)
{
    return index >= 0 && index < topic->partition_count ? KAFKA_NONE : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

/* If one partition is unknown or unauthorized, none is added. If `image` is NULL, every partition gets
 * `error`. */
static void respond_add_partitions(struct call *call, const struct metadata_image *image,
                                   enum kafka_error error)
{
    const struct add_partitions_to_txn_request *request = call->request;

    CALL_RESPONSE(add_partitions_to_txn_response, response);
    if (!MESSAGE_ARRAY(call->arena, response.results_by_topic_v3_and_below,
                       request->v3_and_below_topics_count))
        goto fail;
    for (int32_t i = 0; i < request->v3_and_below_topics_count; i++) {
        const wanted_topic *topic = &request->v3_and_below_topics[i];
        topic_result *result = &response.results_by_topic_v3_and_below[i];
        const struct metadata_topic *found = NULL;
        enum kafka_error of_topic =
            image == NULL ? error : find_written_topic(call, image, topic->name, &found);

        result->name = topic->name;
        if (!MESSAGE_ARRAY(call->arena, result->results_by_partition, topic->partitions_count))
            goto fail;
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            enum kafka_error own = of_topic != KAFKA_NONE || found == NULL
                                       ? of_topic
                                       : check_written_partition(found, topic->partitions[k]);

            result->results_by_partition[k].partition_index = topic->partitions[k];
            result->results_by_partition[k].partition_error_code = own == KAFKA_NONE ? error : own;
        }
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}

static void refuse_partitions(struct call *call, enum kafka_error error)
{
    respond_add_partitions(call, NULL, error_for(call, error));
}

static void partitions_added(struct call *call)
{
    respond_add_partitions(call, NULL, KAFKA_NONE);
}

static void refuse_some_partitions(struct call *call, const struct metadata_image *image)
{
    const struct add_partitions_to_txn_request *request = call->request;
    enum kafka_error error =
        call_first_error(call, request->v3_and_below_transactional_id, KAFKA_OPERATION_NOT_ATTEMPTED);

    respond_add_partitions(call, error == KAFKA_OPERATION_NOT_ATTEMPTED ? image : NULL, error);
}

static void add_partitions_for_client(struct call *call)
{
    const struct add_partitions_to_txn_request *request = call->request;
    struct txn_partitions_wanted *wanted = arena_alloc_zero(call->arena, sizeof *wanted);
    const struct metadata_image *image = call_image(call);
    uint32_t count = 0;

    for (int32_t i = 0; i < request->v3_and_below_topics_count; i++)
        count += (uint32_t)request->v3_and_below_topics[i].partitions_count;
    if (wanted != NULL)
        wanted->partitions = arena_array(call->arena, count, sizeof *wanted->partitions);
    if (wanted == NULL || wanted->partitions == NULL || image == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    wanted->txn_id = request->v3_and_below_transactional_id;
    wanted->producer_id = request->v3_and_below_producer_id;
    wanted->producer_epoch = request->v3_and_below_producer_epoch;
    for (int32_t i = 0; i < request->v3_and_below_topics_count; i++) {
        const wanted_topic *topic = &request->v3_and_below_topics[i];
        const struct metadata_topic *found = NULL;
        enum kafka_error error = find_written_topic(call, image, topic->name, &found);

        for (int32_t k = 0; k < topic->partitions_count; k++) {
            if (error == KAFKA_NONE)
                error = check_written_partition(found, topic->partitions[k]);
            if (error != KAFKA_NONE) {
                refuse_some_partitions(call, image);
                return;
            }
            wanted->partitions[wanted->count++] =
                (struct txn_named_partition){.topic = topic->name, .index = topic->partitions[k]};
        }
    }
    txn_call(call, wanted->txn_id, txn_add_partitions, wanted, refuse_partitions, partitions_added);
}

void api_handle_add_partitions_to_txn(struct call *call)
{
    if (call->version < VERSION_OF_BATCHES)
        add_partitions_for_client(call);
    else
        add_partitions_of_txns(call);
}

/* ---- AddOffsetsToTxn ---- */

/* For AddOffsetsToTxn and EndTxn. */
static void respond_with_code(struct call *call, enum kafka_error error)
{
    call_refuse(call, error_for(call, error));
}

static void offsets_added(struct call *call)
{
    respond_with_code(call, KAFKA_NONE);
}

/* Clients send this request before they look for the group coordinator, so its topic may not exist yet.
 * The configured partition count applies then. */
static int32_t offsets_partition_of(const struct call *call, struct str group_id)
{
    int32_t count = coordinator_partition_count(call->env->groups);

    return coordinator_partition_among(
        group_id, count > 0 ? count : (int32_t)call->env->options->offsets_topic_num_partitions);
}

void api_handle_add_offsets_to_txn(struct call *call)
{
    const struct add_offsets_to_txn_request *request = call->request;
    struct txn_partitions_wanted *wanted = arena_alloc_zero(call->arena, sizeof *wanted);
    struct txn_named_partition *partition = arena_alloc_zero(call->arena, sizeof *partition);
    enum kafka_error error = call_authorize(call, ACL_READ, ACL_GROUP, request->group_id);

    if (wanted == NULL || partition == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    if (error != KAFKA_NONE) {
        respond_with_code(call, call_first_error(call, request->transactional_id, error));
        return;
    }
    partition->topic = STR_LITERAL(OFFSETS_TOPIC);
    partition->index = offsets_partition_of(call, request->group_id);
    *wanted = (struct txn_partitions_wanted){.txn_id = request->transactional_id,
                                             .producer_id = request->producer_id,
                                             .producer_epoch = request->producer_epoch,
                                             .partitions = partition,
                                             .count = 1};
    txn_call(call, wanted->txn_id, txn_add_partitions, wanted, respond_with_code, offsets_added);
}

/* ---- EndTxn ---- */

void api_handle_end_txn(struct call *call)
{
    const struct end_txn_request *request = call->request;

    txn_call(call, request->transactional_id, txn_end, request, respond_with_code, NULL);
}
