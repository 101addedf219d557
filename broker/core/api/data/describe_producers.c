/* DescribeProducers: lists the idempotent producers of a partition, which helps to find hanging
 * transactions. */
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/request/call.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/handlers.h"
#include "protocol/error_codes.h"

#include "msg/describe_producers.h"

#include <stdlib.h>

static enum kafka_error list_producers(struct call *call, struct partition *partition,
                                       struct describe_producers_response_partition_response *ret)
{
    struct log_producer *producers = NULL;
    unsigned count = 0;
    enum pst_status status = partition_producers(partition, &producers, &count);

    if (status != PST_OK)
        return error_of_status(status);
    ret->active_producers = arena_array(call->arena, count, sizeof *ret->active_producers);
    if (ret->active_producers == NULL) {
        free(producers);
        return KAFKA_UNKNOWN_SERVER_ERROR;
    }
    ret->active_producers_count = (int32_t)count;
    for (unsigned i = 0; i < count; i++) {
        struct describe_producers_response_producer_state *state = &ret->active_producers[i];

        message_init(&describe_producers_response_producer_state_schema, state);
        state->producer_id = producers[i].producer_id;
        state->producer_epoch = producers[i].producer_epoch;
        state->last_sequence = producers[i].last_sequence;
        state->last_timestamp = producers[i].last_timestamp_ms;
        state->coordinator_epoch = producers[i].coordinator_epoch;
        state->current_txn_start_offset = producers[i].txn_first_offset;
    }
    free(producers);
    return KAFKA_NONE;
}

/* Fills in the error for a partition that is not here or that the principal may not read. */
static void explain_no_partition(struct call *call, struct str topic,
                                 struct describe_producers_response_partition_response *ret)
{
    const char *fault = metadata_topic_name_fault(topic, call->arena);

    if (fault != NULL) {
        ret->error_code = KAFKA_INVALID_TOPIC_EXCEPTION;
        ret->error_message = str_of(fault);
    } else {
        ret->error_message = ret->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
                                 ? STR_LITERAL("This server does not host this topic-partition.")
                                 : str_of(kafka_error_text(ret->error_code));
    }
}

static void fill_partition_producers(struct call *call, struct str topic, int32_t index,
                                     struct describe_producers_response_partition_response *ret)
{
    struct partition *partition;

    message_init(&describe_producers_response_partition_response_schema, ret);
    ret->partition_index = index;
    ret->error_code = call_partition(call, ACL_READ, topic, index, &partition);
    if (ret->error_code != KAFKA_NONE) {
        explain_no_partition(call, topic, ret);
        return;
    }
    if (partition_status(partition) != PST_OK || partition_is_stalled(partition))
        ret->error_code = KAFKA_KAFKA_STORAGE_ERROR;
    else
        ret->error_code = list_producers(call, partition, ret);
    partition_unref(partition);
}

void api_handle_describe_producers(struct call *call)
{
    const struct describe_producers_request *request = call->request;

    CALL_RESPONSE(describe_producers_response, response);
    response.topics = arena_array(call->arena, (size_t)request->topics_count, sizeof *response.topics);
    if (response.topics == NULL)
        goto fail;
    response.topics_count = request->topics_count;
    for (int32_t i = 0; i < request->topics_count; i++) {
        const struct describe_producers_request_topic_request *topic = &request->topics[i];
        struct describe_producers_response_topic_response *result = &response.topics[i];

        result->name = topic->name;
        result->partitions =
            arena_array(call->arena, (size_t)topic->partition_indexes_count, sizeof *result->partitions);
        if (result->partitions == NULL)
            goto fail;
        result->partitions_count = topic->partition_indexes_count;
        for (int32_t k = 0; k < topic->partition_indexes_count; k++)
            fill_partition_producers(call, topic->name, topic->partition_indexes[k], &result->partitions[k]);
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}
