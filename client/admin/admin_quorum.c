/* Describes the KRaft quorum: its voters and observers. */
#include "client/core/call.h"
#include "client/core/result.h"
#include "msg/describe_quorum.h"
#include "protocol/api.h"

#include <stdlib.h>

static int compare_quorum_nodes(const void *a, const void *b)
{
    const struct pst_quorum_node *left = a, *right = b;

    return (left->id > right->id) - (left->id < right->id);
}

/* Returns NULL if memory runs out. */
static const struct pst_quorum_node *
copy_quorum_nodes(struct arena *arena, const struct describe_quorum_response_replica_state *from,
                  int32_t count)
{
    size_t length = count < 0 ? 0 : (size_t)count;
    struct pst_quorum_node *nodes = arena_array(arena, length, sizeof *nodes);

    if (nodes == NULL)
        return NULL;
    for (size_t i = 0; i < length; i++)
        nodes[i] = (struct pst_quorum_node){.id = from[i].replica_id,
                                            .end_offset = from[i].log_end_offset,
                                            .fetched_ms = from[i].last_fetch_timestamp,
                                            .caught_up_ms = from[i].last_caught_up_timestamp};
    qsort(nodes, length, sizeof *nodes, compare_quorum_nodes);
    return nodes;
}

static pst_err_t copy_quorum(const struct describe_quorum_response *response, const struct pst_quorum **ret,
                             struct pst_error *error)
{
    const struct describe_quorum_response_partition_data *part;
    struct pst_quorum *result;
    struct arena *arena;

    if (response->error_code != 0)
        return error_set_message(error, response->error_code, response->error_message);
    if (response->topics_count != 1 || response->topics[0].partitions_count != 1)
        return error_set_code(error, PST_ERR_BAD_RESPONSE);
    part = &response->topics[0].partitions[0];
    if (part->error_code != 0)
        return error_set_message(error, part->error_code, part->error_message);
    result = result_new(sizeof *result, &arena);
    if (result == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    result->leader = part->leader_id;
    result->leader_epoch = part->leader_epoch;
    result->high_watermark = part->high_watermark;
    result->voters = copy_quorum_nodes(arena, part->current_voters, part->current_voters_count);
    result->voter_count = part->current_voters_count < 0 ? 0 : (size_t)part->current_voters_count;
    result->observers = copy_quorum_nodes(arena, part->observers, part->observers_count);
    result->observer_count = part->observers_count < 0 ? 0 : (size_t)part->observers_count;
    if (result->voters == NULL || result->observers == NULL) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    *ret = result;
    return PST_ERR_NONE;
}

pst_err_t pst_describe_quorum(struct pst_client *client, int64_t timeout_ms, const struct pst_quorum **ret,
                              struct pst_error *error)
{
    struct describe_quorum_request_partition_data part = {.partition_index = 0};
    struct describe_quorum_request_topic_data topic = {
        .topic_name = STR_LITERAL("__cluster_metadata"), .partitions = &part, .partitions_count = 1};
    struct describe_quorum_request request;
    struct call call = {.target = CALL_ANY,
                        .api_key = API_DESCRIBE_QUORUM,
                        .version_min = message_version_min(&describe_quorum_request_schema),
                        .version_max = message_version_max(&describe_quorum_request_schema),
                        .request_schema = &describe_quorum_request_schema,
                        .request = &request,
                        .response_schema = &describe_quorum_response_schema};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    call.deadline_us = call_deadline_us(client, timeout_ms);
    message_init(&describe_quorum_request_schema, &request);
    request.topics = &topic;
    request.topics_count = 1;
    code = call_send(client, &call, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    code = copy_quorum(reply.message, ret, error);
    reply_free(&reply);
    return code;
}
