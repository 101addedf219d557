#include "broker/services/relay/remote_read.h"

#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/offset_times.h"

#define RESPONSE_TIMEOUT_MS 30000
#define READ_COMMITTED      1

static void take_remote_start(struct peer_request *request, link_err_t error, const char *text,
                              const void *message)
{
    struct remote_read *read = CONTAINER_OF(request, struct remote_read, request);
    const struct list_offsets_response *response = message;

    (void)text;
    if (error != LINK_ERR_NONE || response->topics_count != 1 || response->topics[0].partitions_count != 1 ||
        response->topics[0].partitions[0].error_code != KAFKA_NONE) {
        read->done(read, KAFKA_NETWORK_EXCEPTION);
        return;
    }
    read->log_start = response->topics[0].partitions[0].offset;
    read->done(read, KAFKA_OFFSET_OUT_OF_RANGE);
}

static void ask_remote_start(struct remote_read *read)
{
    message_init(&list_offsets_request_partition_schema, &read->list_partition);
    read->list_partition.partition_index = read->partition;
    read->list_partition.timestamp = TIME_EARLIEST;
    read->list_topic = (struct list_offsets_request_topic){
        .name = read->topic, .partitions = &read->list_partition, .partitions_count = 1};
    message_init(&list_offsets_request_schema, &read->list);
    read->list.replica_id = -1;
    read->list.topics = &read->list_topic;
    read->list.topics_count = 1;
    read->request = (struct peer_request){.api_key = API_LIST_OFFSETS,
                                          .version_min = 7,
                                          .version_max = 9,
                                          .body = &read->list,
                                          .timeout_ms = RESPONSE_TIMEOUT_MS,
                                          .owner = read->owner,
                                          .on_response = take_remote_start};
    peers_send(read->peers, read->leader, &read->request);
}

static void take_remote_records(struct peer_request *request, link_err_t error, const char *text,
                                const void *message)
{
    struct remote_read *read = CONTAINER_OF(request, struct remote_read, request);
    const struct fetch_response *response = message;
    const struct fetch_response_partition_data *data;

    (void)text;
    if (error != LINK_ERR_NONE || response->responses_count != 1 ||
        response->responses[0].partitions_count != 1) {
        read->done(read, KAFKA_NETWORK_EXCEPTION);
        return;
    }
    data = response->responses[0].partitions;
    read->last_stable = data->last_stable_offset;
    read->diverging_epoch = data->diverging_epoch.epoch;
    read->diverging_end_offset = data->diverging_epoch.end_offset;
    if (data->error_code == KAFKA_NONE)
        read->status = batch_reader_open_fetched(read->reader, data);
    if (data->error_code == KAFKA_OFFSET_OUT_OF_RANGE)
        ask_remote_start(read);
    else if (data->error_code == KAFKA_UNKNOWN_TOPIC_ID) /* that broker's image is behind */
        read->done(read, KAFKA_NOT_LEADER_OR_FOLLOWER);
    else
        read->done(read, data->error_code);
}

void remote_read_start(struct remote_read *read)
{
    message_init(&fetch_request_partition_schema, &read->fetch_partition);
    read->fetch_partition.partition = read->partition;
    read->fetch_partition.fetch_offset = read->reader->offset;
    read->fetch_partition.current_leader_epoch = read->leader_epoch;
    read->fetch_partition.last_fetched_epoch = read->last_epoch;
    read->fetch_partition.partition_max_bytes = (int32_t)read->length_max;
    message_init(&fetch_request_topic_schema, &read->fetch_topic);
    read->fetch_topic.topic_id = read->topic_id;
    read->fetch_topic.partitions = &read->fetch_partition;
    read->fetch_topic.partitions_count = 1;
    message_init(&fetch_request_schema, &read->fetch);
    read->fetch.isolation_level = READ_COMMITTED;
    read->fetch.topics = &read->fetch_topic;
    read->fetch.topics_count = 1;
    read->request = (struct peer_request){.api_key = API_FETCH,
                                          .version_min = 13,
                                          .version_max = 17,
                                          .body = &read->fetch,
                                          .timeout_ms = RESPONSE_TIMEOUT_MS,
                                          .owner = read->owner,
                                          .on_response = take_remote_records};
    peers_send(read->peers, read->leader, &read->request);
}
