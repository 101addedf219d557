/* Describes and changes the members of a cluster: the voters of the KRaft quorum, and registered nodes. */
#include "client/admin/controller_call.h"
#include "client/core/result.h"
#include "msg/add_raft_voter.h"
#include "msg/describe_quorum.h"
#include "msg/remove_raft_voter.h"
#include "msg/unregister_broker.h"
#include "msg/unregister_controller.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

static int compare_replica_states(const void *a, const void *b)
{
    const struct describe_quorum_response_replica_state *left = a, *right = b;

    return (left->replica_id > right->replica_id) - (left->replica_id < right->replica_id);
}

/* Sorts `from` by id.  Returns NULL if memory runs out. */
static const struct pst_quorum_node *
copy_quorum_nodes(struct arena *arena, struct describe_quorum_response_replica_state *from, size_t count)
{
    struct pst_quorum_node *nodes = arena_array(arena, count, sizeof *nodes);

    if (count > 0)
        qsort(from, count, sizeof *from, compare_replica_states);
    for (size_t i = 0; nodes != NULL && i < count; i++)
        nodes[i] = (struct pst_quorum_node){.id = from[i].replica_id,
                                            .end_offset = from[i].log_end_offset,
                                            .fetched_ms = from[i].last_fetch_timestamp,
                                            .caught_up_ms = from[i].last_caught_up_timestamp};
    return nodes;
}

/* `voters` has the listeners, and is NULL for observers.  Returns NULL if memory runs out. */
static const struct pst_quorum_identity *
copy_quorum_identities(struct arena *arena, const struct describe_quorum_response_replica_state *from,
                       size_t count, const struct describe_quorum_response *voters)
{
    struct pst_quorum_identity *identities = arena_array(arena, count, sizeof *identities);

    for (size_t i = 0; identities != NULL && i < count; i++) {
        memcpy(identities[i].directory_id, from[i].replica_directory_id.bytes, PST_UUID_BYTES);
        for (int32_t k = 0; voters != NULL && k < voters->nodes_count; k++) {
            const struct describe_quorum_response_node *node = &voters->nodes[k];

            if (node->node_id != from[i].replica_id || node->listeners_count <= 0)
                continue;
            identities[i].listener = arena_str_dup(arena, node->listeners[0].name);
            identities[i].host = arena_str_dup(arena, node->listeners[0].host);
            identities[i].port = node->listeners[0].port;
        }
    }
    return identities;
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
    result->voter_count = part->current_voters_count < 0 ? 0 : (size_t)part->current_voters_count;
    result->voters = copy_quorum_nodes(arena, part->current_voters, result->voter_count);
    result->voter_identities =
        copy_quorum_identities(arena, part->current_voters, result->voter_count, response);
    result->observer_count = part->observers_count < 0 ? 0 : (size_t)part->observers_count;
    result->observers = copy_quorum_nodes(arena, part->observers, result->observer_count);
    result->observer_identities =
        copy_quorum_identities(arena, part->observers, result->observer_count, NULL);
    if (result->voters == NULL || result->observers == NULL || result->voter_identities == NULL ||
        result->observer_identities == NULL) {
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
    struct client_call call = {.target = CALL_ANY,
                               .api_key = API_DESCRIBE_QUORUM,
                               .version_min = message_version_min(&describe_quorum_request_schema),
                               .version_max = message_version_max(&describe_quorum_request_schema),
                               .request = &request};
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

/* ---- changes ---- */

pst_err_t pst_add_voter(struct pst_client *client, int32_t id, const struct pst_quorum_identity *identity,
                        int64_t timeout_ms, struct pst_error *error)
{
    const struct add_raft_voter_response *response;
    struct add_raft_voter_request_listener listener;
    struct add_raft_voter_request request;
    struct client_call call = {
        .target = CALL_ANY, .api_key = API_ADD_RAFT_VOTER, .version_max = 1, .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || identity == NULL || identity->listener == NULL || identity->host == NULL ||
        identity->port < 1 || identity->port > UINT16_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, listener, host and port must be given");
    call.deadline_us = call_deadline_us(client, timeout_ms);
    message_init(&add_raft_voter_request_listener_schema, &listener);
    listener.name = str_of(identity->listener);
    listener.host = str_of(identity->host);
    listener.port = (uint16_t)identity->port;
    message_init(&add_raft_voter_request_schema, &request);
    request.cluster_id = str_null();
    request.timeout_ms = controller_call_timeout_ms(client, call.deadline_us);
    request.voter_id = id;
    memcpy(request.voter_directory_id.bytes, identity->directory_id, PST_UUID_BYTES);
    request.listeners = &listener;
    request.listeners_count = 1;
    code = controller_call_send(client, &call, KAFKA_NOT_LEADER_OR_FOLLOWER, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    if (response->error_code != 0)
        code = error_set_message(error, response->error_code, response->error_message);
    reply_free(&reply);
    return code;
}

pst_err_t pst_remove_voter(struct pst_client *client, int32_t id, const struct pst_quorum_identity *identity,
                           int64_t timeout_ms, struct pst_error *error)
{
    const struct remove_raft_voter_response *response;
    struct remove_raft_voter_request request;
    struct client_call call = {.target = CALL_ANY, .api_key = API_REMOVE_RAFT_VOTER, .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || identity == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and identity must be given");
    call.deadline_us = call_deadline_us(client, timeout_ms);
    message_init(&remove_raft_voter_request_schema, &request);
    request.cluster_id = str_null();
    request.voter_id = id;
    memcpy(request.voter_directory_id.bytes, identity->directory_id, PST_UUID_BYTES);
    code = controller_call_send(client, &call, KAFKA_NOT_LEADER_OR_FOLLOWER, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    if (response->error_code != 0)
        code = error_set_message(error, response->error_code, response->error_message);
    reply_free(&reply);
    return code;
}

pst_err_t pst_unregister_broker(struct pst_client *client, int32_t id, int64_t timeout_ms,
                                struct pst_error *error)
{
    const struct unregister_broker_response *response;
    struct unregister_broker_request request;
    struct client_call call = {.target = CALL_ANY, .api_key = API_UNREGISTER_BROKER, .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client must be given");
    call.deadline_us = call_deadline_us(client, timeout_ms);
    message_init(&unregister_broker_request_schema, &request);
    request.broker_id = id;
    code = controller_call_send(client, &call, KAFKA_NOT_CONTROLLER, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    if (response->error_code != 0)
        code = error_set_message(error, response->error_code, response->error_message);
    reply_free(&reply);
    return code;
}

pst_err_t pst_unregister_controller(struct pst_client *client, int32_t id, int64_t timeout_ms,
                                    struct pst_error *error)
{
    const struct unregister_controller_response *response;
    struct unregister_controller_request request;
    struct client_call call = {.target = CALL_ANY, .api_key = API_UNREGISTER_CONTROLLER, .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client must be given");
    call.deadline_us = call_deadline_us(client, timeout_ms);
    message_init(&unregister_controller_request_schema, &request);
    request.controller_id = id;
    code = controller_call_send(client, &call, KAFKA_NOT_CONTROLLER, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    if (response->error_code != 0)
        code = error_set_message(error, response->error_code, response->error_message);
    reply_free(&reply);
    return code;
}
