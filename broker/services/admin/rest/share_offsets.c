#include "broker/services/admin/rest/share_offsets.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/share/state_call.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/local_client.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/alter_share_group_offsets.h"
#include "msg/delete_share_group_offsets.h"
#include "msg/describe_share_group_offsets.h"

static bool keep_share_offsets(struct arena *arena,
                               const struct describe_share_group_offsets_response_group *group,
                               struct group_lag *lags)
{
    size_t count = 0;

    for (int32_t i = 0; i < group->topics_count; i++)
        count += (size_t)group->topics[i].partitions_count;
    lags->is_share = count > 0;
    lags->at = arena_array(arena, count, sizeof *lags->at);
    for (int32_t i = 0; i < group->topics_count && lags->at != NULL; i++) {
        for (int32_t k = 0; k < group->topics[i].partitions_count; k++) {
            const struct describe_share_group_offsets_response_partition *from =
                &group->topics[i].partitions[k];
            struct partition_lag *entry = &lags->at[lags->count++];

            entry->topic = group->topics[i].topic_name;
            entry->partition = from->partition_index;
            partition_lag_set_share(entry, from->error_code, from->start_offset, from->lag);
        }
    }
    return lags->at != NULL;
}

bool share_offsets_read(struct http_call *call, struct str group, struct group_lag *lags)
{
    struct describe_share_group_offsets_request_group wanted = {.group_id = group, .topics_count = -1};
    const struct describe_share_group_offsets_request request = {.groups = &wanted, .groups_count = 1};
    const struct metadata_image *image = api_image(call);
    struct describe_share_group_offsets_response response;

    if (image == NULL)
        return false;
    if (metadata_topic_find(image, STR_LITERAL(SHARE_STATE_TOPIC)) == NULL)
        return true;
    if (!local_client_send_or_fail(call, API_DESCRIBE_SHARE_GROUP_OFFSETS, 1, &request, &response))
        return false;
    if (response.groups_count != 1 || response.groups[0].error_code == KAFKA_UNSUPPORTED_VERSION)
        return true;
    lags->error = response.groups[0].error_code;
    if (keep_share_offsets(call->arena, &response.groups[0], lags))
        return true;
    api_no_memory(call);
    return false;
}

bool share_offsets_set(struct http_call *call, struct str group, const struct partition_lag *partitions,
                       const int64_t *targets, int32_t count)
{
    struct alter_share_group_offsets_request_partition *wanted =
        arena_array(call->arena, (size_t)count, sizeof *wanted);
    struct alter_share_group_offsets_request request = {
        .group_id = group, .topics = arena_array(call->arena, (size_t)count, sizeof *request.topics)};
    struct alter_share_group_offsets_response response;
    enum kafka_error error;

    if (wanted == NULL || request.topics == NULL) {
        api_no_memory(call);
        return false;
    }
    for (int32_t i = 0; i < count; i++) {
        if (i == 0 || !str_equal(partitions[i].topic, partitions[i - 1].topic))
            request.topics[request.topics_count++] =
                (struct alter_share_group_offsets_request_topic){partitions[i].topic, &wanted[i], 0};
        request.topics[request.topics_count - 1].partitions_count++;
        wanted[i] = (struct alter_share_group_offsets_request_partition){partitions[i].partition, targets[i]};
    }
    if (!local_client_send_or_fail(call, API_ALTER_SHARE_GROUP_OFFSETS, 0, &request, &response))
        return false;
    error = response.error_code;
    for (int32_t i = 0; i < response.responses_count; i++)
        for (int32_t k = 0; k < response.responses[i].partitions_count && error == KAFKA_NONE; k++)
            error = response.responses[i].partitions[k].error_code;
    if (error != KAFKA_NONE)
        http_kafka_problem(call, error, response.error_message, NULL);
    return error == KAFKA_NONE;
}

bool share_offsets_delete(struct http_call *call, struct str group, struct str topic)
{
    struct delete_share_group_offsets_request_topic wanted = {topic};
    const struct delete_share_group_offsets_request request = {group, &wanted, 1};
    struct delete_share_group_offsets_response response;
    enum kafka_error error;

    if (!local_client_send_or_fail(call, API_DELETE_SHARE_GROUP_OFFSETS, 0, &request, &response))
        return false;
    error = response.responses_count == 1 ? response.responses[0].error_code : response.error_code;
    if (error != KAFKA_NONE)
        http_kafka_problem(call, error, response.error_message, "topic");
    return error == KAFKA_NONE;
}
