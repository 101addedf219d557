/* Starts and cancels partition reassignments, and elects leaders. */
#include "client/admin/controller_call.h"
#include "msg/alter_partition_reassignments.h"
#include "msg/elect_leaders.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

/* A controller writes at most 10,000 records for one request. */
#define PARTITIONS_PER_REQUEST 1000u
#define NOT_IN_RESPONSE        STR_LITERAL("the response does not include this item")

/* ---- reassignments ---- */

static bool fill_moves(struct arena *arena, struct alter_partition_reassignments_request *request,
                       const struct pst_partition_move *moves, size_t count)
{
    struct alter_partition_reassignments_request_reassignable_partition *partitions =
        arena_array(arena, count, sizeof *partitions);
    struct alter_partition_reassignments_request_reassignable_topic *topic = NULL;

    request->topics = arena_array(arena, count, sizeof *request->topics);
    if (partitions == NULL || request->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (topic == NULL || !str_equal_text(topic->name, moves[i].topic)) {
            topic = &request->topics[request->topics_count++];
            topic->name = str_of(moves[i].topic);
            topic->partitions = &partitions[i];
        }
        topic->partitions_count++;
        partitions[i].partition_index = moves[i].partition;
        partitions[i].replicas = (int32_t *)(uintptr_t)moves[i].replicas;
        partitions[i].replicas_count = moves[i].replicas == NULL ? -1 : (int32_t)moves[i].replica_count;
    }
    return true;
}

static void take_move(struct pst_partition_move *move,
                      const struct alter_partition_reassignments_response *response)
{
    outcome_set(&move->outcome, PST_ERR_BAD_RESPONSE, NOT_IN_RESPONSE);
    for (int32_t i = 0; i < response->responses_count; i++) {
        const struct alter_partition_reassignments_response_reassignable_topic_response *topic =
            &response->responses[i];

        if (!str_equal_text(topic->name, move->topic))
            continue;
        for (int32_t k = 0; k < topic->partitions_count; k++)
            if (topic->partitions[k].partition_index == move->partition)
                outcome_set(&move->outcome, topic->partitions[k].error_code,
                            topic->partitions[k].error_message);
    }
}

static pst_err_t send_moves(struct pst_client *client, struct pst_partition_move *moves, size_t count,
                            int64_t deadline_us, struct pst_error *error)
{
    const struct alter_partition_reassignments_response *response;
    struct alter_partition_reassignments_request request;
    struct arena *arena = arena_new(SIZE_MAX / 2);
    struct client_call call = {.target = CALL_ANY,
                               .api_key = API_ALTER_PARTITION_REASSIGNMENTS,
                               .version_max = 1,
                               .request = &request,
                               .deadline_us = deadline_us};
    struct reply reply;
    pst_err_t code;

    message_init(&alter_partition_reassignments_request_schema, &request);
    request.timeout_ms = controller_call_timeout_ms(client, deadline_us);
    if (arena == NULL || !fill_moves(arena, &request, moves, count)) {
        arena_free(arena);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    code = controller_call_send(client, &call, KAFKA_NOT_CONTROLLER, &reply, error);
    arena_free(arena);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    if (response->error_code != 0)
        code = error_set_message(error, response->error_code, response->error_message);
    for (size_t i = 0; i < count; i++)
        take_move(&moves[i], response);
    reply_free(&reply);
    return code;
}

pst_err_t pst_alter_reassignments(struct pst_client *client, struct pst_partition_move *moves, size_t count,
                                  int64_t timeout_ms, struct pst_error *error)
{
    pst_err_t code = PST_ERR_NONE;
    int64_t deadline_us;

    if (client == NULL || (moves == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and moves must be given");
    for (size_t i = 0; i < count; i++)
        if (moves[i].topic == NULL || moves[i].replica_count > INT16_MAX)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "move %zu has no topic, or too many replicas",
                             i);
    deadline_us = call_deadline_us(client, timeout_ms);
    for (size_t i = 0; i < count && code == PST_ERR_NONE; i += PARTITIONS_PER_REQUEST)
        code = send_moves(client, moves + i,
                          count - i < PARTITIONS_PER_REQUEST ? count - i : PARTITIONS_PER_REQUEST,
                          deadline_us, error);
    return code;
}

/* ---- elections ---- */

static bool fill_elections(struct arena *arena, struct elect_leaders_request *request,
                           const struct pst_election *elections, size_t count)
{
    int32_t *partitions = arena_array(arena, count, sizeof *partitions);
    struct elect_leaders_request_topic_partitions *topic = NULL;

    request->topic_partitions = arena_array(arena, count, sizeof *request->topic_partitions);
    request->topic_partitions_count = 0;
    if (partitions == NULL || request->topic_partitions == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (topic == NULL || !str_equal_text(topic->topic, elections[i].topic)) {
            topic = &request->topic_partitions[request->topic_partitions_count++];
            topic->topic = str_of(elections[i].topic);
            topic->partitions = &partitions[i];
        }
        topic->partitions_count++;
        partitions[i] = elections[i].partition;
    }
    return true;
}

static void take_election(struct pst_election *election, const struct elect_leaders_response *response)
{
    outcome_set(&election->outcome, PST_ERR_BAD_RESPONSE, NOT_IN_RESPONSE);
    for (int32_t i = 0; i < response->replica_election_results_count; i++) {
        const struct elect_leaders_response_replica_election_result *topic =
            &response->replica_election_results[i];

        if (!str_equal_text(topic->topic, election->topic))
            continue;
        for (int32_t k = 0; k < topic->partition_result_count; k++)
            if (topic->partition_result[k].partition_id == election->partition)
                outcome_set(&election->outcome, topic->partition_result[k].error_code,
                            topic->partition_result[k].error_message);
    }
}

static pst_err_t send_elections(struct pst_client *client, struct pst_election *elections, size_t count,
                                bool unclean, int64_t deadline_us, struct pst_error *error)
{
    const struct elect_leaders_response *response;
    struct elect_leaders_request request;
    struct arena *arena = arena_new(SIZE_MAX / 2);
    struct client_call call = {.target = CALL_ANY,
                               .api_key = API_ELECT_LEADERS,
                               .version_min = 1,
                               .version_max = 2,
                               .request = &request,
                               .deadline_us = deadline_us};
    struct reply reply;
    pst_err_t code;

    message_init(&elect_leaders_request_schema, &request);
    request.election_type = unclean;
    request.timeout_ms = controller_call_timeout_ms(client, deadline_us);
    if (arena == NULL || !fill_elections(arena, &request, elections, count)) {
        arena_free(arena);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    code = controller_call_send(client, &call, KAFKA_NOT_CONTROLLER, &reply, error);
    arena_free(arena);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    if (response->error_code != 0)
        code = error_set_code(error, response->error_code);
    for (size_t i = 0; i < count; i++)
        take_election(&elections[i], response);
    reply_free(&reply);
    return code;
}

pst_err_t pst_elect_leaders(struct pst_client *client, struct pst_election *elections, size_t count,
                            bool unclean, int64_t timeout_ms, struct pst_error *error)
{
    pst_err_t code = PST_ERR_NONE;
    int64_t deadline_us;

    if (client == NULL || (elections == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and elections must be given");
    for (size_t i = 0; i < count; i++)
        if (elections[i].topic == NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "election %zu has no topic", i);
    deadline_us = call_deadline_us(client, timeout_ms);
    for (size_t i = 0; i < count && code == PST_ERR_NONE; i += PARTITIONS_PER_REQUEST)
        code = send_elections(client, elections + i,
                              count - i < PARTITIONS_PER_REQUEST ? count - i : PARTITIONS_PER_REQUEST,
                              unclean, deadline_us, error);
    return code;
}
