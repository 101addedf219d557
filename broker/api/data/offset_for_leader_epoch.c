/* OffsetForLeaderEpoch: returns the end offset of a leader epoch, so that clients can detect truncation. */
#include "broker/request/call_access.h"
#include "broker/request/handlers.h"
#include "protocol/error_codes.h"

#include "msg/offset_for_leader_epoch.h"

static int16_t fill_epoch_end(struct call *call, enum acl_operation operation, struct str topic,
                              const struct offset_for_leader_epoch_request_offset_for_leader_partition *want,
                              struct offset_for_leader_epoch_response_epoch_end_offset *ret)
{
    struct partition *partition;
    int32_t epoch;
    int16_t error;
    unsigned pin;
    struct log *log;

    error = call_partition(call, operation, topic, want->partition, &partition);
    if (error != KAFKA_NONE)
        return error;
    epoch = partition_leader_epoch(partition);
    error = partition_check_leader(partition, want->current_leader_epoch);
    log = partition_pin_log(partition, &pin);
    if (log == NULL)
        error = KAFKA_KAFKA_STORAGE_ERROR;
    else if (error == KAFKA_NONE)
        log_epoch_end(log, want->leader_epoch, epoch, &ret->leader_epoch, &ret->end_offset);
    if (error == KAFKA_NONE &&
        partition_leader_epoch(partition) != epoch) { /* this broker may have become a follower */
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
        ret->leader_epoch = -1;
        ret->end_offset = -1;
    }
    if (log != NULL)
        partition_unpin_log(partition, pin);
    partition_unref(partition);
    return error;
}

void api_handle_offset_for_leader_epoch(struct call *call)
{
    const struct offset_for_leader_epoch_request *request = call->request;
    enum acl_operation operation = call_operation(call);

    CALL_RESPONSE(offset_for_leader_epoch_response, response);
    response.topics = arena_array(call->arena, (size_t)request->topics_count, sizeof *response.topics);
    if (response.topics == NULL)
        goto fail;
    response.topics_count = request->topics_count;
    for (int32_t i = 0; i < request->topics_count; i++) {
        const struct offset_for_leader_epoch_request_offset_for_leader_topic *topic = &request->topics[i];
        struct offset_for_leader_epoch_response_offset_for_leader_topic_result *result = &response.topics[i];

        result->topic = topic->topic;
        result->partitions =
            arena_array(call->arena, (size_t)topic->partitions_count, sizeof *result->partitions);
        if (result->partitions == NULL)
            goto fail;
        result->partitions_count = topic->partitions_count;
        for (int32_t k = 0; k < topic->partitions_count; k++) {
            struct offset_for_leader_epoch_response_epoch_end_offset *end = &result->partitions[k];

            message_init(&offset_for_leader_epoch_response_epoch_end_offset_schema, end);
            end->partition = topic->partitions[k].partition;
            end->error_code = fill_epoch_end(call, operation, topic->topic, &topic->partitions[k], end);
        }
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}
