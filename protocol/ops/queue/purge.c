/* Purges a queue, with a DeleteRecords request for each partition. */
#include "protocol/acl.h"
#include "protocol/api.h"
#include "protocol/ops/queue/parts.h"
#include "protocol/ops/queue/queue.h"

#include "msg/delete_records.h"
#include "msg/metadata.h"

struct purged_topic {
    struct queue_part part;
    char room[QUEUE_TOPIC_BYTES];
    const struct metadata_response_topic *found;
};

static bool read_purged_topic(struct queue_client *client, struct purged_topic *topic)
{
    struct metadata_request_topic wanted = {.name = topic->part.name};
    struct metadata_request request = {
        .topics = &wanted, .topics_count = 1, .include_topic_authorized_operations = true};
    struct metadata_response response;

    if (!queue_send(client, TO_ANY_BROKER, API_METADATA, 12, &request, &response) ||
        !queue_has_results(client, response.topics_count, 1))
        return false;
    topic->found = response.topics;
    if (topic->found->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return queue_is_missing(client, queue_name_of_topic(topic->part.name));
    return queue_succeeded(client, &topic->part, topic->found->error_code, str_null()) &&
           (((uint32_t)topic->found->topic_authorized_operations & ACL_BIT(ACL_DELETE)) != 0 ||
            queue_succeeded(client, &topic->part, KAFKA_TOPIC_AUTHORIZATION_FAILED, str_null()));
}

static int32_t leader_of_purged(const struct purged_topic *topic, int32_t index)
{
    for (int32_t i = 0; i < topic->found->partitions_count; i++)
        if (topic->found->partitions[i].partition_index == index)
            return topic->found->partitions[i].leader_id;
    return -1;
}

static bool attempt_partition_purge(struct queue_client *client, const struct purged_topic *topic,
                                    int32_t index)
{
    struct delete_records_request_partition partition = {.partition_index = index};
    struct delete_records_request_topic wanted = {
        .name = topic->part.name, .partitions = &partition, .partitions_count = 1};
    struct delete_records_request request = {
        .topics = &wanted, .topics_count = 1, .timeout_ms = client->timeout_ms / 2, .purges_queue = true};
    struct delete_records_response response;
    const struct delete_records_response_partition_result *result;
    int32_t leader = leader_of_purged(topic, index);

    if (leader < 0)
        return queue_succeeded(client, &topic->part, KAFKA_LEADER_NOT_AVAILABLE, str_null());
    if (!queue_send(client, leader, API_DELETE_RECORDS, 2, &request, &response) ||
        !queue_has_results(client, response.topics_count, 1) ||
        !queue_has_results(client, response.topics->partitions_count, 1))
        return false;
    result = response.topics->partitions;
    return queue_succeeded(client, &topic->part, result->error_code, result->refusal) &&
           (result->is_purged || queue_fail(client, KAFKA_UNSUPPORTED_VERSION,
                                            "broker %d cannot purge a queue; upgrade it first", leader));
}

/* The broker refuses a new partition until the group has a state for it. */
static bool prepare_purge_retry(struct queue_client *client, struct purged_topic *topic,
                                struct queue_retries *retries)
{
    bool lacks_state = client->error == KAFKA_POLICY_VIOLATION;

    if (!(lacks_state || kafka_error_is_retriable(client->error)) || !queue_wait_for_retry(client, retries))
        return false;
    if (lacks_state) /* after a failure, the next attempt reports the missing state */
        (void)queue_start_new_partitions(client, queue_name_of_topic(topic->part.name));
    return read_purged_topic(client, topic);
}

static bool purge_queue_topic(struct queue_client *client, struct purged_topic *topic)
{
    for (int32_t index = 0; index < topic->found->partitions_count; index++) {
        for (struct queue_retries retries = {0}; !attempt_partition_purge(client, topic, index);)
            if (!prepare_purge_retry(client, topic, &retries))
                return false;
    }
    return true;
}

/* The last topics go first: they have the delayed jobs, which would otherwise enter the purged partitions
 * meanwhile. */
bool queue_purge(struct queue_client *client, struct str name)
{
    struct purged_topic topics[QUEUE_TOPIC_COUNT] = {0};
    size_t count = 0;

    FOR_EACH_PART (part, OWNER_QUEUE) {
        struct purged_topic *topic;

        if (!part->holds_jobs)
            continue;
        topic = &topics[count++];
        topic->part = (struct queue_part){part_name_in(part->id, name, topic->room, sizeof topic->room),
                                          QUEUE_RESOURCE_TOPIC};
        if (!read_purged_topic(client, topic))
            return false;
    }
    while (count > 0)
        if (!purge_queue_topic(client, &topics[--count]))
            return false;
    return true;
}
