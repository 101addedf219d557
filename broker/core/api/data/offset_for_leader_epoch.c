/* OffsetForLeaderEpoch: returns the end offset of a leader epoch, so that clients can detect truncation.
 * With the tagged field WantsReplicaLogs, any replica describes its log instead (protocol/replica_log.h). */
#include "broker/core/partition/partition_log.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "protocol/error_codes.h"
#include "protocol/replica_log.h"

#include "msg/offset_for_leader_epoch.h"

static enum kafka_error
fill_epoch_end(struct call *call, enum acl_operation operation, struct str topic,
               const struct offset_for_leader_epoch_request_offset_for_leader_partition *want,
               struct offset_for_leader_epoch_response_epoch_end_offset *ret)
{
    struct partition *partition;
    int32_t epoch, found_epoch;
    int64_t end_offset;
    enum kafka_error error;

    error = call_partition(call, operation, topic, want->partition, &partition);
    if (error != KAFKA_NONE)
        return error;
    epoch = partition_leader_epoch(partition);
    error = partition_check_leader(partition, want->current_leader_epoch);
    if (!partition_epoch_end(partition, want->leader_epoch, epoch, &found_epoch, &end_offset))
        error = KAFKA_KAFKA_STORAGE_ERROR;
    else if (error == KAFKA_NONE && partition_leader_epoch(partition) != epoch)
        error = KAFKA_NOT_LEADER_OR_FOLLOWER; /* this broker may have become a follower */
    if (error == KAFKA_NONE) {
        ret->leader_epoch = found_epoch;
        ret->end_offset = end_offset;
    }
    partition_unref(partition);
    return error;
}

static enum kafka_error describe_replica_log(struct call *call, struct partition *partition,
                                             struct offset_for_leader_epoch_response_replica_log *ret)
{
    struct replica_log log;

    ret->epochs = arena_array(call->arena, REPLICA_LOG_EPOCHS, sizeof *ret->epochs);
    if (ret->epochs == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    if (!partition_describe_log(partition, &log))
        return KAFKA_KAFKA_STORAGE_ERROR;
    ret->first_offset = log.first_offset;
    ret->end_offset = log.end_offset;
    ret->high_watermark = log.high_watermark;
    ret->is_damaged = log.is_damaged;
    ret->epochs_count = (int32_t)log.epoch_count;
    for (int32_t i = 0; i < ret->epochs_count; i++)
        ret->epochs[i] = (struct offset_for_leader_epoch_response_epoch_start){log.epochs[i].epoch,
                                                                               log.epochs[i].start_offset};
    return KAFKA_NONE;
}

static int16_t
fill_replica_log(struct call *call, enum acl_operation operation, struct str topic,
                 const struct offset_for_leader_epoch_request_offset_for_leader_partition *want,
                 struct offset_for_leader_epoch_response_epoch_end_offset *ret)
{
    const struct offset_for_leader_epoch_request *request = call->request;
    int32_t epoch = want->current_leader_epoch;
    struct partition *partition;
    enum kafka_error error = call_partition(call, operation, topic, want->partition, &partition);

    if (error != KAFKA_NONE)
        return error;
    error = isr_check_leader(true, partition_leader_epoch(partition), epoch);
    /* Once the partition has taken on an epoch without a leader, no response of the last leader changes the
     * log. */
    if (error == KAFKA_NONE && epoch >= 0) {
        ret->replica_log.is_waiting = atomic_load(&partition->waiting_epoch) == epoch;
        if (request->forces_election)
            atomic_store(&partition->forced_epoch, epoch);
    }
    if (error == KAFKA_NONE)
        error = describe_replica_log(call, partition, &ret->replica_log);
    partition_unref(partition);
    return error;
}

void api_handle_offset_for_leader_epoch(struct call *call)
{
    const struct offset_for_leader_epoch_request *request = call->request;
    enum acl_operation operation = call_operation(call);
    bool is_denied = request->forces_election &&
                     call_authorize(call, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME) != KAFKA_NONE;

    CALL_RESPONSE(offset_for_leader_epoch_response, response);
    response.has_replica_logs = request->wants_replica_logs;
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
            if (is_denied)
                end->error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
            else if (request->wants_replica_logs)
                end->error_code = fill_replica_log(call, operation, topic->topic, &topic->partitions[k], end);
            else
                end->error_code = fill_epoch_end(call, operation, topic->topic, &topic->partitions[k], end);
        }
    }
    call_respond(call, &response);
    return;

fail:
    call_fail(call, "out of memory");
}
