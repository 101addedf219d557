#include "broker/services/queue/running_jobs.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "protocol/api.h"
#include "protocol/offset_times.h"

#include "msg/list_offsets.h"

#define BACKLOG_REQUEST_VERSION 7

static bool partition_may_have_running_jobs(const struct broker_client *client,
                                            const struct metadata_topic *topic, int32_t index)
{
    int32_t leader = topic->partitions[index]->leader;
    struct list_offsets_request_partition partition;
    struct list_offsets_request_topic wanted = {
        .name = metadata_topic_name(topic), .partitions = &partition, .partitions_count = 1};
    struct list_offsets_request request;
    struct list_offsets_response response;

    message_init(&list_offsets_request_partition_schema, &partition);
    partition.partition_index = index;
    partition.timestamp = TIME_EARLIEST;
    message_init(&list_offsets_request_schema, &request);
    request.replica_id = -1;
    request.topics = &wanted;
    request.topics_count = 1;
    request.wants_backlog = true;
    if (leader == METADATA_NO_LEADER ||
        send_to_broker(client, leader, API_LIST_OFFSETS, BACKLOG_REQUEST_VERSION, &request, &response) !=
            PST_OK)
        return true;
    return response.topics_count != 1 || response.topics->partitions_count != 1 ||
           response.topics->partitions->error_code != KAFKA_NONE || response.topics->partitions->running != 0;
}

bool queue_may_have_running_jobs(const struct broker_client *client, struct str queue)
{
    const struct metadata_image *image = metadata_acquire(client->api->metadata);
    const struct metadata_topic *topic = metadata_topic_find(image, queue);
    bool may_have = false;

    for (int32_t i = 0; topic != NULL && i < topic->partition_count && !may_have; i++)
        may_have = partition_may_have_running_jobs(client, topic, i);
    metadata_release(image);
    return may_have;
}
