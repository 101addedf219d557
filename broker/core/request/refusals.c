#include "broker/core/request/refusals.h"

#include "broker/core/security/audit.h"
#include "broker/core/share/state_messages.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/alter_client_quotas.h"
#include "msg/alter_partition_reassignments.h"
#include "msg/alter_replica_log_dirs.h"
#include "msg/alter_user_scram_credentials.h"
#include "msg/create_acls.h"
#include "msg/create_partitions.h"
#include "msg/create_topics.h"
#include "msg/delete_acls.h"
#include "msg/delete_topics.h"
#include "msg/describe_client_quotas.h"
#include "msg/describe_log_dirs.h"
#include "msg/describe_user_scram_credentials.h"
#include "msg/elect_leaders.h"
#include "msg/txn_offset_commit.h"
#include "msg/write_txn_markers.h"

#include <stdlib.h>

/* Sets `error` in every error field of the response. Returns false if memory runs out. */
typedef bool (*fill_refusal)(struct call *call, enum kafka_error error, void *response);

static struct str refusal_message(enum kafka_error error)
{
    return str_of(error == KAFKA_BROKER_NOT_AVAILABLE ? AUDIT_BLOCKED_TEXT : kafka_error_text(error));
}

/* ---- topics and settings ---- */

static bool refuse_topic_creations(struct call *call, enum kafka_error error, void *to)
{
    const struct create_topics_request *request = call->request;
    struct create_topics_response *response = to;

    if (!MESSAGE_ARRAY(call->arena, response->topics, request->topics_count))
        return false;
    for (int32_t i = 0; i < request->topics_count; i++) {
        struct create_topics_response_creatable_topic_result *result = &response->topics[i];

        message_init(&create_topics_response_creatable_topic_result_schema, result);
        result->name = request->topics[i].name;
        result->error_code = error;
        result->error_message = refusal_message(error);
    }
    return true;
}

/* Before version 6 the request has only names. */
static bool refuse_topic_deletions(struct call *call, enum kafka_error error, void *to)
{
    const struct delete_topics_request *request = call->request;
    struct delete_topics_response *response = to;
    bool has_ids = call->version >= 6;
    int32_t count = has_ids ? request->topics_count : request->topic_names_count;

    if (!MESSAGE_ARRAY(call->arena, response->responses, count))
        return false;
    for (int32_t i = 0; i < count; i++)
        response->responses[i] = (struct delete_topics_response_deletable_topic_result){
            .name = has_ids ? request->topics[i].name : request->topic_names[i],
            .topic_id = has_ids ? request->topics[i].topic_id : (struct uuid){{0}},
            .error_code = error,
            .error_message = error == KAFKA_BROKER_NOT_AVAILABLE ? refusal_message(error) : str_null()};
    return true;
}

static bool refuse_partition_creations(struct call *call, enum kafka_error error, void *to)
{
    const struct create_partitions_request *request = call->request;
    struct create_partitions_response *response = to;

    if (!MESSAGE_ARRAY(call->arena, response->results, request->topics_count))
        return false;
    for (int32_t i = 0; i < request->topics_count; i++)
        response->results[i] = (struct create_partitions_response_topic_result){
            request->topics[i].name, error, refusal_message(error)};
    return true;
}

/* ---- partitions ---- */

static bool refuse_replica_moves(struct call *call, enum kafka_error error, void *to)
{
    const struct alter_replica_log_dirs_request *request = call->request;
    struct alter_replica_log_dirs_response *response = to;
    size_t count = 0;

    for (int32_t d = 0; d < request->dirs_count; d++)
        count += (size_t)request->dirs[d].topics_count;
    response->results = arena_array(call->arena, count, sizeof *response->results);
    for (int32_t d = 0; d < request->dirs_count && response->results != NULL; d++) {
        for (int32_t i = 0; i < request->dirs[d].topics_count; i++) {
            const struct alter_replica_log_dirs_request_alter_replica_log_dir_topic *topic =
                &request->dirs[d].topics[i];
            struct alter_replica_log_dirs_response_alter_replica_log_dir_topic_result *result =
                &response->results[response->results_count++];

            result->topic_name = topic->name;
            if (!MESSAGE_ARRAY(call->arena, result->partitions, topic->partitions_count))
                return false;
            for (int32_t k = 0; k < topic->partitions_count; k++)
                result->partitions[k] =
                    (struct alter_replica_log_dirs_response_alter_replica_log_dir_partition_result){
                        topic->partitions[k], error};
        }
    }
    return response->results != NULL;
}

static bool refuse_elections(struct call *call, enum kafka_error error, void *to)
{
    const struct elect_leaders_request *request = call->request;
    struct elect_leaders_response *response = to;
    size_t count = request->topic_partitions_count < 0 ? 0 : (size_t)request->topic_partitions_count;

    response->error_code = call->version >= 1 ? error : KAFKA_NONE;
    response->replica_election_results =
        arena_array(call->arena, count, sizeof *response->replica_election_results);
    for (size_t i = 0; i < count && response->replica_election_results != NULL; i++) {
        const struct elect_leaders_request_topic_partitions *topic = &request->topic_partitions[i];
        struct elect_leaders_response_replica_election_result *result =
            &response->replica_election_results[response->replica_election_results_count++];

        result->topic = topic->topic;
        if (!MESSAGE_ARRAY(call->arena, result->partition_result, topic->partitions_count))
            return false;
        for (int32_t k = 0; k < topic->partitions_count; k++)
            result->partition_result[k] = (struct elect_leaders_response_partition_result){
                topic->partitions[k], error, refusal_message(error)};
    }
    return response->replica_election_results != NULL;
}

static bool refuse_reassignments(struct call *call, enum kafka_error error, void *to)
{
    const struct alter_partition_reassignments_request *request = call->request;
    struct alter_partition_reassignments_response *response = to;

    response->error_code = error;
    response->error_message = refusal_message(error);
    if (!MESSAGE_ARRAY(call->arena, response->responses, request->topics_count))
        return false;
    for (int32_t i = 0; i < request->topics_count; i++) {
        const struct alter_partition_reassignments_request_reassignable_topic *topic = &request->topics[i];
        struct alter_partition_reassignments_response_reassignable_topic_response *result =
            &response->responses[i];

        result->name = topic->name;
        if (!MESSAGE_ARRAY(call->arena, result->partitions, topic->partitions_count))
            return false;
        for (int32_t k = 0; k < topic->partitions_count; k++)
            result->partitions[k] =
                (struct alter_partition_reassignments_response_reassignable_partition_response){
                    topic->partitions[k].partition_index, error, refusal_message(error)};
    }
    return true;
}

/* Before version 3 the result is an empty response without an error code. */
static bool refuse_log_dirs(struct call *call, enum kafka_error error, void *to)
{
    struct describe_log_dirs_response *response = to;

    (void)call;
    response->error_code = error;
    return true;
}

static bool refuse_marker(struct call *call,
                          const struct write_txn_markers_request_writable_txn_marker *marker,
                          enum kafka_error error,
                          struct write_txn_markers_response_writable_txn_marker_result *ret)
{
    ret->producer_id = marker->producer_id;
    if (!MESSAGE_ARRAY(call->arena, ret->topics, marker->topics_count))
        return false;
    for (int32_t i = 0; i < marker->topics_count; i++) {
        const struct write_txn_markers_request_writable_txn_marker_topic *topic = &marker->topics[i];
        struct write_txn_markers_response_writable_txn_marker_topic_result *result = &ret->topics[i];

        result->name = topic->name;
        if (!MESSAGE_ARRAY(call->arena, result->partitions, topic->partition_indexes_count))
            return false;
        for (int32_t k = 0; k < topic->partition_indexes_count; k++)
            result->partitions[k] = (struct write_txn_markers_response_writable_txn_marker_partition_result){
                topic->partition_indexes[k], error};
    }
    return true;
}

static bool refuse_markers(struct call *call, enum kafka_error error, void *to)
{
    const struct write_txn_markers_request *request = call->request;
    struct write_txn_markers_response *response = to;

    if (!MESSAGE_ARRAY(call->arena, response->markers, request->markers_count))
        return false;
    for (int32_t i = 0; i < request->markers_count; i++)
        if (!refuse_marker(call, &request->markers[i], error, &response->markers[i]))
            return false;
    return true;
}

static bool refuse_txn_offsets(struct call *call, enum kafka_error error, void *to)
{
    const struct txn_offset_commit_request *request = call->request;
    struct txn_offset_commit_response *response = to;

    if (!MESSAGE_ARRAY(call->arena, response->topics, request->topics_count))
        return false;
    for (int32_t i = 0; i < request->topics_count; i++) {
        const struct txn_offset_commit_request_topic *topic = &request->topics[i];
        struct txn_offset_commit_response_topic *result = &response->topics[i];

        result->name = topic->name;
        result->topic_id = topic->topic_id;
        if (!MESSAGE_ARRAY(call->arena, result->partitions, topic->partitions_count))
            return false;
        for (int32_t k = 0; k < topic->partitions_count; k++)
            result->partitions[k] =
                (struct txn_offset_commit_response_partition){topic->partitions[k].partition_index, error};
    }
    return true;
}

/* ---- ACLs, quotas, credentials ---- */

static bool refuse_acl_creations(struct call *call, enum kafka_error error, void *to)
{
    const struct create_acls_request *request = call->request;
    struct create_acls_response *response = to;

    if (!MESSAGE_ARRAY(call->arena, response->results, request->creations_count))
        return false;
    for (int32_t i = 0; i < request->creations_count; i++)
        response->results[i] =
            (struct create_acls_response_acl_creation_result){error, refusal_message(error)};
    return true;
}

static bool refuse_acl_deletions(struct call *call, enum kafka_error error, void *to)
{
    const struct delete_acls_request *request = call->request;
    struct delete_acls_response *response = to;

    if (!MESSAGE_ARRAY(call->arena, response->filter_results, request->filters_count))
        return false;
    for (int32_t i = 0; i < request->filters_count; i++)
        response->filter_results[i] = (struct delete_acls_response_filter_result){
            .error_code = error, .error_message = refusal_message(error)};
    return true;
}

/* The entries are null, not an empty list. */
static bool refuse_quota_description(struct call *call, enum kafka_error error, void *to)
{
    struct describe_client_quotas_response *response = to;

    (void)call;
    response->error_code = error;
    response->error_message = refusal_message(error);
    response->entries_count = -1;
    return true;
}

static bool refuse_quotas(struct call *call, enum kafka_error error, void *to)
{
    const struct alter_client_quotas_request *request = call->request;
    struct alter_client_quotas_response *response = to;

    if (!MESSAGE_ARRAY(call->arena, response->entries, request->entries_count))
        return false;
    for (int32_t i = 0; i < request->entries_count; i++) {
        const struct alter_client_quotas_request_entry_data *entry = &request->entries[i];
        struct alter_client_quotas_response_entry_data *result = &response->entries[i];

        result->error_code = error;
        result->error_message = refusal_message(error);
        if (!MESSAGE_ARRAY(call->arena, result->entity, entry->entity_count))
            return false;
        for (int32_t k = 0; k < entry->entity_count; k++)
            result->entity[k] = (struct alter_client_quotas_response_entity_data){
                .entity_type = entry->entity[k].entity_type, .entity_name = entry->entity[k].entity_name};
    }
    return true;
}

/* The response has one result per requested user, with an empty name. */
static bool refuse_credential_description(struct call *call, enum kafka_error error, void *to)
{
    const struct describe_user_scram_credentials_request *request = call->request;
    struct describe_user_scram_credentials_response *response = to;

    response->error_code = error;
    response->error_message = refusal_message(error);
    if (request->users_count <= 0)
        return true;
    if (!MESSAGE_ARRAY(call->arena, response->results, request->users_count))
        return false;
    for (int32_t i = 0; i < request->users_count; i++)
        response->results[i] = (struct describe_user_scram_credentials_response_result){
            .user = STR_LITERAL(""), .error_code = error, .error_message = refusal_message(error)};
    return true;
}

/* The response lists each user once, sorted by name. */
static bool refuse_credentials(struct call *call, enum kafka_error error, void *to)
{
    const struct alter_user_scram_credentials_request *request = call->request;
    struct alter_user_scram_credentials_response *response = to;
    int32_t count = request->deletions_count + request->upsertions_count;

    response->results = arena_array(call->arena, (size_t)count, sizeof *response->results);
    if (response->results == NULL)
        return false;
    for (int32_t i = 0; i < count; i++)
        response->results[i] = (struct alter_user_scram_credentials_response_result){
            i < request->deletions_count ? request->deletions[i].name
                                         : request->upsertions[i - request->deletions_count].name,
            error, refusal_message(error)};
    if (count > 1)
        qsort(response->results, (size_t)count, sizeof *response->results, str_compare_elements);
    for (int32_t i = 0; i < count; i++)
        if (i == 0 || str_compare_elements(&response->results[i], &response->results[i - 1]) != 0)
            response->results[response->results_count++] = response->results[i];
    return true;
}

/* ---- the share coordinator ---- */

static bool refuse_share_states(struct call *call, enum kafka_error error, void *to)
{
    struct share_state_call state = {0};
    const void *response;

    if (!share_state_read_request(call->row->key, call->request, call->arena, &state))
        return false;
    for (uint32_t i = 0; i < state.item_count; i++)
        state.items[i].error = error;
    response = share_state_response_of(&state, call->arena);
    if (response != NULL)
        memcpy(to, response, message_struct_size(api_find(call->row->key)->response));
    return response != NULL;
}

/* ---- the request ---- */

static fill_refusal find_refusal(int16_t key)
{
    switch (key) {
    case API_ALTER_CLIENT_QUOTAS:
        return refuse_quotas;
    case API_ALTER_PARTITION_REASSIGNMENTS:
        return refuse_reassignments;
    case API_ALTER_REPLICA_LOG_DIRS:
        return refuse_replica_moves;
    case API_ALTER_USER_SCRAM_CREDENTIALS:
        return refuse_credentials;
    case API_CREATE_TOPICS:
        return refuse_topic_creations;
    case API_DELETE_TOPICS:
        return refuse_topic_deletions;
    case API_CREATE_PARTITIONS:
        return refuse_partition_creations;
    case API_CREATE_ACLS:
        return refuse_acl_creations;
    case API_DELETE_ACLS:
        return refuse_acl_deletions;
    case API_DESCRIBE_CLIENT_QUOTAS:
        return refuse_quota_description;
    case API_DESCRIBE_LOG_DIRS:
        return refuse_log_dirs;
    case API_DESCRIBE_USER_SCRAM_CREDENTIALS:
        return refuse_credential_description;
    case API_ELECT_LEADERS:
        return refuse_elections;
    case API_INITIALIZE_SHARE_GROUP_STATE:
    case API_READ_SHARE_GROUP_STATE:
    case API_WRITE_SHARE_GROUP_STATE:
    case API_DELETE_SHARE_GROUP_STATE:
    case API_READ_SHARE_GROUP_STATE_SUMMARY:
        return refuse_share_states;
    case API_TXN_OFFSET_COMMIT:
        return refuse_txn_offsets;
    case API_WRITE_TXN_MARKERS:
        return refuse_markers;
    default:
        return NULL;
    }
}

void refuse_request(struct call *call, enum kafka_error error)
{
    const struct message_schema *schema = api_find(call->row->key)->response;
    fill_refusal fill = find_refusal(call->row->key);
    void *response = fill == NULL ? NULL : arena_alloc(call->arena, message_struct_size(schema));

    if (response != NULL)
        message_init(schema, response);
    if (response != NULL && fill(call, error, response))
        call_respond(call, response);
    else
        call_refuse(call, error);
}
