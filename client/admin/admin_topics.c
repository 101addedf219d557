/* Creates, deletes and describes topics, adds partitions, and describes the cluster. */
#include "client/admin/controller_call.h"
#include "client/core/result.h"
#include "msg/api_versions.h"
#include "msg/create_partitions.h"
#include "msg/create_topics.h"
#include "msg/delete_topics.h"
#include "msg/metadata.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>
#include <unistd.h>

static pst_err_t check_items(struct pst_client *client, const void *items, size_t count,
                             struct pst_error *error)
{
    if (client == NULL || (items == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and items must be given");
    return PST_ERR_NONE;
}

/* ---- waiting until a change is visible ---- */

#define VISIBLE_WITHIN_US 2000000 /* the longest wait for a broker that is slow or down */
#define POLL_INTERVAL_US  5000

static struct client_call metadata_call(struct metadata_request *request, int64_t deadline_us)
{
    request->allow_auto_topic_creation = false;
    return (struct client_call){.target = CALL_ANY,
                                .api_key = API_METADATA,
                                .version_min = 4, /* older versions auto-create the topic */
                                .version_max = 12,
                                .request = request,
                                .deadline_us = deadline_us};
}

/* Returns true if the broker does not show the change yet.  `partitions` is as for await_topic_on_brokers.
 * Errors other than an unknown topic end the wait. */
static bool lacks_change(const struct metadata_response *response, int32_t partitions)
{
    const struct metadata_response_topic *topic = response->topics;

    if (response->topics_count != 1)
        return false;
    if (topic->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return partitions > 0;
    return topic->error_code == KAFKA_NONE && (partitions == 0 || topic->partitions_count < partitions);
}

static void await_broker(struct pst_client *client, const struct client_call *call, int32_t partitions)
{
    struct reply reply;

    while (client_now_us(client) < call->deadline_us &&
           call_send(client, call, &reply, NULL) == PST_ERR_NONE) {
        bool waits = lacks_change(reply.message, partitions);

        reply_free(&reply);
        if (!waits)
            return;
        usleep(POLL_INTERVAL_US);
    }
}

void await_topic_on_brokers(struct pst_client *client, const char *name, int32_t partitions,
                            int64_t deadline_us)
{
    int64_t limit_us = client_now_us(client) + VISIBLE_WITHIN_US;
    const struct metadata_response *cluster;
    struct metadata_request_topic topic;
    struct metadata_request request;
    struct reply reply;
    struct client_call call;

    message_init(&metadata_request_schema, &request);
    message_init(&metadata_request_topic_schema, &topic);
    topic.name = str_of(name);
    request.topics = &topic;
    request.topics_count = 1;
    call = metadata_call(&request, limit_us < deadline_us ? limit_us : deadline_us);
    if (call_send(client, &call, &reply, NULL) != PST_ERR_NONE)
        return;
    cluster = reply.message;
    call.target = CALL_BROKER;
    for (int32_t i = 0; i < cluster->brokers_count; i++) {
        call.broker = cluster->brokers[i].node_id;
        if (call.broker != reply.broker || lacks_change(cluster, partitions))
            await_broker(client, &call, partitions);
    }
    reply_free(&reply);
}

/* ---- create topics ---- */

static bool fill_create(struct arena *arena, struct create_topics_request *request,
                        const struct pst_new_topic *topics, size_t count)
{
    request->topics = arena_array(arena, count, sizeof *request->topics);
    if (request->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        struct create_topics_request_creatable_topic *to = &request->topics[i];

        message_init(&create_topics_request_creatable_topic_schema, to);
        to->name = str_of(topics[i].name);
        to->num_partitions = topics[i].partitions;
        to->replication_factor = topics[i].replication_factor;
        to->configs = arena_array(arena, topics[i].setting_count, sizeof *to->configs);
        if (to->configs == NULL)
            return false;
        to->configs_count = (int32_t)topics[i].setting_count;
        for (size_t k = 0; k < topics[i].setting_count; k++) {
            message_init(&create_topics_request_creatable_topic_config_schema, &to->configs[k]);
            to->configs[k].name = str_of(topics[i].settings[k].name);
            to->configs[k].value = str_of(topics[i].settings[k].value);
        }
    }
    request->topics_count = (int32_t)count;
    return true;
}

static void take_create(struct pst_new_topic *topics, size_t count,
                        const struct create_topics_response *response)
{
    for (size_t i = 0; i < count; i++) {
        outcome_set(&topics[i].outcome, PST_ERR_BAD_RESPONSE,
                    STR_LITERAL("the response does not include this item"));
        memset(topics[i].topic_id, 0, sizeof topics[i].topic_id);
        for (int32_t k = 0; k < response->topics_count; k++) {
            const struct create_topics_response_creatable_topic_result *from = &response->topics[k];

            if (!str_equal_text(from->name, topics[i].name))
                continue;
            outcome_set(&topics[i].outcome, from->error_code, from->error_message);
            memcpy(topics[i].topic_id, from->topic_id.bytes, sizeof topics[i].topic_id);
        }
    }
}

pst_err_t pst_create_topics(struct pst_client *client, struct pst_new_topic *topics, size_t count,
                            bool validate_only, int64_t timeout_ms, struct pst_error *error)
{
    struct create_topics_request request;
    struct arena *arena;
    struct reply reply;
    struct client_call call = {.target = CALL_CONTROLLER,
                               .api_key = API_CREATE_TOPICS,
                               .version_min = 1,
                               .version_max = 7,
                               .request = &request};
    pst_err_t code = check_items(client, topics, count, error);

    if (code != PST_ERR_NONE)
        return code;
    arena = arena_new(SIZE_MAX / 2);
    message_init(&create_topics_request_schema, &request);
    if (arena == NULL || !fill_create(arena, &request, topics, count)) {
        arena_free(arena);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    call.deadline_us = call_deadline_us(client, timeout_ms);
    request.timeout_ms = controller_call_timeout_ms(client, call.deadline_us);
    request.validate_only = validate_only;
    code = controller_call_send(client, &call, KAFKA_NOT_CONTROLLER, &reply, error);
    if (code == PST_ERR_NONE) {
        take_create(topics, count, reply.message);
        reply_free(&reply);
    }
    for (size_t i = count; code == PST_ERR_NONE && !validate_only && i > 0; i--) {
        if (topics[i - 1].outcome.code == PST_ERR_NONE) {
            await_topic_on_brokers(client, topics[i - 1].name, 1, call.deadline_us);
            break;
        }
    }
    arena_free(arena);
    return code;
}

/* ---- delete topics ---- */

/* From version 6 on, the topic names are in a different field. */
static void shape_delete(void *request, int16_t version)
{
    struct delete_topics_request *it = request;

    if (version >= 6) {
        it->topics_count = it->topics_count > 0 ? it->topics_count : it->topic_names_count;
        it->topic_names_count = 0;
    } else {
        it->topic_names_count = it->topic_names_count > 0 ? it->topic_names_count : it->topics_count;
        it->topics_count = 0;
    }
}

static void take_delete(struct pst_topic_removal *topics, size_t count,
                        const struct delete_topics_response *response)
{
    for (size_t i = 0; i < count; i++) {
        outcome_set(&topics[i].outcome, PST_ERR_BAD_RESPONSE,
                    STR_LITERAL("the response does not include this item"));
        for (int32_t k = 0; k < response->responses_count; k++)
            if (str_equal_text(response->responses[k].name, topics[i].name))
                outcome_set(&topics[i].outcome, response->responses[k].error_code,
                            response->responses[k].error_message);
    }
}

pst_err_t pst_delete_topics(struct pst_client *client, struct pst_topic_removal *topics, size_t count,
                            int64_t timeout_ms, struct pst_error *error)
{
    struct delete_topics_request request;
    struct arena *arena;
    struct reply reply;
    struct client_call call = {.target = CALL_CONTROLLER,
                               .api_key = API_DELETE_TOPICS,
                               .version_min = 1,
                               .version_max = 6,
                               .request = &request,
                               .shape = shape_delete};
    pst_err_t code = check_items(client, topics, count, error);

    if (code != PST_ERR_NONE)
        return code;
    for (size_t i = 0; i < count; i++)
        if (topics[i].name == NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "topic %zu has no name", i);
    arena = arena_new(SIZE_MAX / 2);
    message_init(&delete_topics_request_schema, &request);
    request.topics = arena == NULL ? NULL : arena_array(arena, count, sizeof *request.topics);
    request.topic_names = arena == NULL ? NULL : arena_array(arena, count, sizeof *request.topic_names);
    if (request.topics == NULL || request.topic_names == NULL) {
        arena_free(arena);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    for (size_t i = 0; i < count; i++) {
        message_init(&delete_topics_request_delete_topic_state_schema, &request.topics[i]);
        request.topics[i].name = str_of(topics[i].name);
        request.topic_names[i] = request.topics[i].name;
    }
    request.topics_count = (int32_t)count;
    request.topic_names_count = (int32_t)count;
    call.deadline_us = call_deadline_us(client, timeout_ms);
    request.timeout_ms = controller_call_timeout_ms(client, call.deadline_us);
    code = controller_call_send(client, &call, KAFKA_NOT_CONTROLLER, &reply, error);
    if (code == PST_ERR_NONE) {
        take_delete(topics, count, reply.message);
        reply_free(&reply);
    }
    for (size_t i = count; code == PST_ERR_NONE && i > 0; i--) {
        if (topics[i - 1].outcome.code == PST_ERR_NONE) {
            await_topic_on_brokers(client, topics[i - 1].name, 0, call.deadline_us);
            break;
        }
    }
    arena_free(arena);
    return code;
}

/* ---- more partitions ---- */

pst_err_t pst_create_partitions(struct pst_client *client, struct pst_more_partitions *topics, size_t count,
                                bool validate_only, int64_t timeout_ms, struct pst_error *error)
{
    struct create_partitions_request request;
    const struct create_partitions_response *response;
    struct reply reply;
    struct client_call call = {
        .target = CALL_CONTROLLER, .api_key = API_CREATE_PARTITIONS, .version_max = 3, .request = &request};
    pst_err_t code = check_items(client, topics, count, error);

    if (code != PST_ERR_NONE)
        return code;
    message_init(&create_partitions_request_schema, &request);
    request.topics = calloc(count + 1, sizeof *request.topics);
    if (request.topics == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++) {
        message_init(&create_partitions_request_topic_schema, &request.topics[i]);
        request.topics[i].name = str_of(topics[i].topic);
        request.topics[i].count = topics[i].partitions;
        request.topics[i].assignments = NULL;
        request.topics[i].assignments_count = -1;
    }
    request.topics_count = (int32_t)count;
    request.validate_only = validate_only;
    call.deadline_us = call_deadline_us(client, timeout_ms);
    request.timeout_ms = controller_call_timeout_ms(client, call.deadline_us);
    code = controller_call_send(client, &call, KAFKA_NOT_CONTROLLER, &reply, error);
    free(request.topics);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    for (size_t i = 0; i < count; i++) {
        outcome_set(&topics[i].outcome, PST_ERR_BAD_RESPONSE,
                    STR_LITERAL("the response does not include this item"));
        for (int32_t k = 0; k < response->results_count; k++)
            if (str_equal_text(response->results[k].name, topics[i].topic))
                outcome_set(&topics[i].outcome, response->results[k].error_code,
                            response->results[k].error_message);
    }
    reply_free(&reply);
    for (size_t i = count; !validate_only && i > 0; i--) {
        if (topics[i - 1].outcome.code == PST_ERR_NONE) {
            await_topic_on_brokers(client, topics[i - 1].topic, topics[i - 1].partitions, call.deadline_us);
            break;
        }
    }
    cluster_refresh(&client->cluster);
    return PST_ERR_NONE;
}

/* ---- describe ---- */

static int compare_topic_infos(const void *a, const void *b)
{
    const struct pst_topic_info *left = a, *right = b;

    if (left->name == NULL || right->name == NULL)
        return (left->name != NULL) - (right->name != NULL);
    return strcmp(left->name, right->name);
}

static int compare_partition_infos(const void *a, const void *b)
{
    const struct pst_partition_info *left = a, *right = b;

    return (left->partition > right->partition) - (left->partition < right->partition);
}

static const int32_t *copy_node_ids(struct arena *arena, const int32_t *ids, int32_t count, size_t *ret_count)
{
    int32_t *copy = count <= 0 ? NULL : arena_array(arena, (size_t)count, sizeof *copy);

    *ret_count = copy == NULL ? 0 : (size_t)count;
    if (copy != NULL)
        memcpy(copy, ids, (size_t)count * sizeof *copy);
    return copy;
}

static bool copy_partitions(struct arena *arena, struct pst_topic_info *to,
                            const struct metadata_response_topic *from)
{
    size_t count = from->partitions_count < 0 ? 0 : (size_t)from->partitions_count;
    struct pst_partition_info *partitions = arena_array(arena, count, sizeof *partitions);

    if (partitions == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct metadata_response_partition *source = &from->partitions[i];
        struct pst_partition_info *partition = &partitions[i];

        partition->code = source->error_code;
        partition->partition = source->partition_index;
        partition->leader = source->leader_id;
        partition->leader_epoch = source->leader_epoch;
        partition->replicas = copy_node_ids(arena, source->replica_nodes, source->replica_nodes_count,
                                            &partition->replica_count);
        partition->in_sync =
            copy_node_ids(arena, source->isr_nodes, source->isr_nodes_count, &partition->in_sync_count);
        partition->offline = copy_node_ids(arena, source->offline_replicas, source->offline_replicas_count,
                                           &partition->offline_count);
    }
    qsort(partitions, count, sizeof *partitions, compare_partition_infos);
    to->partitions = partitions;
    to->partition_count = count;
    return true;
}

static pst_err_t copy_topics(const struct metadata_response *response, const struct pst_topics **ret,
                             struct pst_error *error)
{
    size_t count = response->topics_count < 0 ? 0 : (size_t)response->topics_count;
    struct pst_topic_info *topics;
    struct arena *arena;
    struct pst_topics *result = result_new(sizeof *result, &arena);

    if (result == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    topics = arena_array(arena, count, sizeof *topics);
    for (size_t i = 0; topics != NULL && i < count; i++) {
        const struct metadata_response_topic *from = &response->topics[i];

        topics[i].code = from->error_code;
        topics[i].name = arena_str_dup(arena, from->name);
        memcpy(topics[i].topic_id, from->topic_id.bytes, sizeof topics[i].topic_id);
        topics[i].internal = from->is_internal;
        if (!copy_partitions(arena, &topics[i], from))
            topics = NULL;
    }
    if (topics == NULL) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    qsort(topics, count, sizeof *topics, compare_topic_infos);
    result->topics = topics;
    result->count = count;
    *ret = result;
    return PST_ERR_NONE;
}

static pst_err_t request_metadata(struct pst_client *client, struct metadata_request *request,
                                  int64_t timeout_ms, struct reply *ret, struct pst_error *error)
{
    struct client_call call = metadata_call(request, call_deadline_us(client, timeout_ms));

    return call_send(client, &call, ret, error);
}

pst_err_t pst_describe_topics(struct pst_client *client, const char *const *names, size_t count,
                              int64_t timeout_ms, const struct pst_topics **ret, struct pst_error *error)
{
    struct metadata_request request;
    struct reply reply;
    pst_err_t code = check_items(client, names, count, error);

    if (code != PST_ERR_NONE)
        return code;
    message_init(&metadata_request_schema, &request);
    request.topics = calloc(count + 1, sizeof *request.topics);
    if (request.topics == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++) {
        message_init(&metadata_request_topic_schema, &request.topics[i]);
        request.topics[i].name = str_of(names[i]);
    }
    request.topics_count = count == 0 ? -1 : (int32_t)count; /* a null array requests all topics */
    code = request_metadata(client, &request, timeout_ms, &reply, error);
    free(request.topics);
    if (code != PST_ERR_NONE)
        return code;
    code = copy_topics(reply.message, ret, error);
    reply_free(&reply);
    return code;
}

static int compare_brokers(const void *a, const void *b)
{
    const struct pst_broker_info *left = a, *right = b;

    return (left->id > right->id) - (left->id < right->id);
}

pst_err_t pst_describe_cluster(struct pst_client *client, int64_t timeout_ms, const struct pst_cluster **ret,
                               struct pst_error *error)
{
    static struct metadata_request_topic none;
    const struct metadata_response *response;
    struct metadata_request request;
    struct pst_broker_info *brokers;
    struct pst_cluster *result;
    struct arena *arena;
    struct reply reply;
    pst_err_t code = check_items(client, NULL, 0, error);

    if (code != PST_ERR_NONE)
        return code;
    message_init(&metadata_request_schema, &request);
    request.topics = &none; /* an empty array requests no topics; null would request all */
    request.topics_count = 0;
    code = request_metadata(client, &request, timeout_ms, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    result = result_new(sizeof *result, &arena);
    brokers = result == NULL ? NULL : arena_array(arena, (size_t)response->brokers_count, sizeof *brokers);
    if (brokers == NULL) {
        pst_result_free(result);
        reply_free(&reply);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    for (int32_t i = 0; i < response->brokers_count; i++) {
        brokers[i].id = response->brokers[i].node_id;
        brokers[i].host = arena_str_dup(arena, response->brokers[i].host);
        brokers[i].port = response->brokers[i].port;
        brokers[i].rack = arena_str_dup(arena, response->brokers[i].rack);
    }
    qsort(brokers, (size_t)response->brokers_count, sizeof *brokers, compare_brokers);
    result->cluster_id = arena_str_dup(arena, response->cluster_id);
    result->controller = response->controller_id;
    result->brokers = brokers;
    result->broker_count = (size_t)response->brokers_count;
    reply_free(&reply);
    *ret = result;
    return PST_ERR_NONE;
}

/* ---- versions ---- */

static int compare_apis(const void *a, const void *b)
{
    const struct pst_api_range *left = a, *right = b;

    return (left->key > right->key) - (left->key < right->key);
}

static pst_err_t copy_versions(const struct reply *reply, const struct pst_api_versions **ret,
                               struct pst_error *error)
{
    const struct api_versions_response *response = reply->message;
    size_t count = response->api_keys_count < 0 ? 0 : (size_t)response->api_keys_count;
    struct arena *arena;
    struct pst_api_versions *result = result_new(sizeof *result, &arena);
    struct pst_api_range *ranges = result == NULL ? NULL : arena_array(arena, count, sizeof *ranges);

    if (ranges == NULL) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    for (size_t i = 0; i < count; i++) {
        const struct api *api = api_find(response->api_keys[i].api_key);

        ranges[i] = (struct pst_api_range){.key = response->api_keys[i].api_key,
                                           .version_min = response->api_keys[i].min_version,
                                           .version_max = response->api_keys[i].max_version,
                                           .name = api == NULL ? NULL : api->name};
    }
    qsort(ranges, count, sizeof *ranges, compare_apis);
    result->broker = reply->broker;
    result->address = arena_str_dup(arena, str_of(reply->address));
    result->round_trip_us = reply->round_trip_us;
    result->apis = ranges;
    result->count = count;
    *ret = result;
    return PST_ERR_NONE;
}

pst_err_t pst_api_versions(struct pst_client *client, int32_t broker, int64_t timeout_ms,
                           const struct pst_api_versions **ret, struct pst_error *error)
{
    struct api_versions_request request;
    struct reply reply;
    struct client_call call = {.target = broker < 0 ? CALL_ANY : CALL_BROKER,
                               .broker = broker,
                               .api_key = API_API_VERSIONS,
                               .version_max = 4,
                               .request = &request};
    pst_err_t code = check_items(client, NULL, 0, error);

    if (code != PST_ERR_NONE)
        return code;
    message_init(&api_versions_request_schema, &request);
    request.client_software_name = STR_LITERAL("penstock");
    request.client_software_version = STR_LITERAL(PENSTOCK_VERSION);
    call.deadline_us = call_deadline_us(client, timeout_ms);
    code = call_send(client, &call, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    code = copy_versions(&reply, ret, error);
    reply_free(&reply);
    return code;
}
