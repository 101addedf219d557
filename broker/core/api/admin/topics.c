/* CreateTopics, CreatePartitions: turn the request into metadata operations and report their results.
 * Thread: control. */
#include "broker/core/api/admin/config_entries.h"
#include "broker/core/api/admin/derived_growth.h"
#include "broker/core/api/admin/extra_creation.h"
#include "broker/core/options/options.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/sliced.h"
#include "common/hashmap.h"
#include "common/repeated.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/create_partitions.h"
#include "msg/create_topics.h"

/* Charges the new partitions to the client's controller mutation quota, and sets an error if it is
 * exceeded. Clients know that error from version `strict_from` on. */
static void count_new_partitions(struct call *call, int32_t partitions, int16_t strict_from,
                                 enum kafka_error *error, const char **error_text)
{
    if (*error != KAFKA_NONE ||
        throttle_mutate(&call->throttle, (uint32_t)partitions, call->version >= strict_from))
        return;
    *error = KAFKA_THROTTLING_QUOTA_EXCEEDED;
    *error_text = NULL;
}

/* ---- CreateTopics ---- */

static bool copy_assignments(struct call *call, const struct create_topics_request_creatable_topic *want,
                             struct metadata_new_topic *topic)
{
    struct metadata_assignment *assignments =
        arena_array(call->arena, (size_t)want->assignments_count, sizeof *assignments);

    if (assignments == NULL)
        return false;
    for (int32_t i = 0; i < want->assignments_count; i++)
        assignments[i] = (struct metadata_assignment){.partition = want->assignments[i].partition_index,
                                                      .replicas = want->assignments[i].broker_ids,
                                                      .replica_count = want->assignments[i].broker_ids_count};
    topic->assignments = assignments;
    topic->assignment_count = want->assignments_count;
    return true;
}

static bool copy_configs(struct call *call, const struct create_topics_request_creatable_topic *want,
                         struct metadata_new_topic *topic)
{
    struct metadata_config *configs = arena_array(call->arena, (size_t)want->configs_count, sizeof *configs);

    if (configs == NULL)
        return false;
    topic->configs = configs;
    for (int32_t i = 0; i < want->configs_count; i++) {
        configs[i] = (struct metadata_config){.name = want->configs[i].name, .value = want->configs[i].value};
        if (str_is_null(want->configs[i].value)) {
            topic->error = KAFKA_INVALID_CONFIG;
            topic->error_text = arena_printf(call->arena, "Null value not supported for topic configs: %.*s",
                                             STR_FORMAT(want->configs[i].name));
        }
    }
    topic->config_count = want->configs_count;
    return true;
}

static bool describe_created(struct call *call, const struct create_topics_request_creatable_topic *want,
                             struct create_topics_response_creatable_topic_result *result);

static bool prepare_topic(struct call *call, enum acl_operation operation,
                          const struct create_topics_request_creatable_topic *want, bool repeated,
                          struct metadata_new_topic *topic)
{
    *topic = (struct metadata_new_topic){.name = want->name,
                                         .partition_count = want->num_partitions,
                                         .replication_factor = want->replication_factor};
    if (!copy_assignments(call, want, topic) || !copy_configs(call, want, topic))
        return false;
    if (repeated) {
        topic->error = KAFKA_INVALID_REQUEST;
        topic->error_text = "Duplicate topic name.";
    } else if (call_authorize(call, operation, ACL_TOPIC, want->name) != KAFKA_NONE) {
        topic->error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        topic->error_text = "Authorization failed.";
    }
    return true;
}

/* A name that occurs more than once gets one result, with an error. */
static struct repeated *repeated_topics(struct call *call)
{
    const struct create_topics_request *request = call->request;
    struct str *names = arena_array(call->arena, (size_t)request->topics_count, sizeof *names);

    for (int32_t i = 0; i < request->topics_count && names != NULL; i++)
        names[i] = request->topics[i].name;
    return names == NULL ? NULL : repeated_find(call->arena, names, (uint32_t)request->topics_count);
}

struct topic_creation {
    struct sliced sliced;
    const struct create_topics_request *request;
    const struct repeated *repeated;
    struct metadata_new_topic *topics;
    struct create_topics_response response;
    struct extra_creation *extras; /* NULL: the request has no extra setting */
};

static bool add_result(struct call *call, struct topic_creation *creation, uint32_t index)
{
    const struct metadata_new_topic *topic = &creation->topics[index];
    struct create_topics_response_creatable_topic_result *result =
        &creation->response.topics[creation->response.topics_count++];

    message_init(&create_topics_response_creatable_topic_result_schema, result);
    result->name = topic->name;
    result->error_code = topic->error;
    result->error_message = topic->error == KAFKA_NONE ? str_null() : str_of(topic->error_text);
    if (topic->error != KAFKA_NONE)
        return true;
    /* as in Kafka, although no topic has this id */
    result->topic_id = creation->request->validate_only ? uuid_random() : topic->id;
    if (!call_may(call, ACL_DESCRIBE_CONFIGS, ACL_TOPIC, topic->name)) {
        result->topic_config_error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        return true;
    }
    result->num_partitions = topic->ret_partition_count;
    result->replication_factor = topic->ret_replication_factor;
    return describe_created(call, &creation->request->topics[index], result);
}

static void check_creation(struct call *call, struct sliced *sliced)
{
    metadata_create_topics(call->env->metadata, CONTAINER_OF(sliced, struct topic_creation, sliced)->topics,
                           sliced->count, true, call->arena, &sliced->op);
}

static bool create_some(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to)
{
    struct topic_creation *creation = CONTAINER_OF(sliced, struct topic_creation, sliced);

    for (uint32_t i = from; i < to; i++) {
        struct metadata_new_topic *topic = &creation->topics[i];

        count_new_partitions(call, topic->ret_partition_count, 6, &topic->error, &topic->error_text);
    }
    if (creation->request->validate_only)
        return false;
    metadata_create_topics(call->env->metadata, &creation->topics[from], to - from, false, call->arena,
                           &sliced->op);
    return true;
}

static bool add_created(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to)
{
    struct topic_creation *creation = CONTAINER_OF(sliced, struct topic_creation, sliced);

    for (uint32_t i = from; i < to; i++) {
        if (creation->repeated[i].first == i && !add_result(call, creation, i))
            return false;
    }
    return true;
}

static void end_creation(struct call *call, struct sliced *sliced)
{
    struct topic_creation *creation = CONTAINER_OF(sliced, struct topic_creation, sliced);

    if (creation->extras != NULL)
        extra_creation_end(creation->extras, &creation->response);
    else
        call_respond(call, &creation->response);
}

static void create_topics_here(struct call *call, struct extra_creation *extras)
{
    const struct create_topics_request *request = call->request;
    uint32_t count = (uint32_t)request->topics_count;
    enum acl_operation operation = call_operation(call);
    struct topic_creation *creation = arena_alloc_zero(call->arena, sizeof *creation);

    if (creation == NULL)
        goto fail;
    message_init(&create_topics_response_schema, &creation->response);
    creation->sliced = (struct sliced){.check = check_creation,
                                       .change = create_some,
                                       .changed = add_created,
                                       .end = end_creation,
                                       .count = count};
    creation->request = request;
    creation->extras = extras;
    creation->repeated = repeated_topics(call);
    creation->topics = arena_array(call->arena, count, sizeof *creation->topics);
    creation->response.topics = arena_array(call->arena, count, sizeof *creation->response.topics);
    if (creation->repeated == NULL || creation->topics == NULL || creation->response.topics == NULL)
        goto fail;
    for (uint32_t i = 0; i < count; i++) {
        bool repeated = creation->repeated[creation->repeated[i].first].count > 1;

        if (!prepare_topic(call, operation, &request->topics[i], repeated, &creation->topics[i]))
            goto fail;
        if (extras != NULL && creation->topics[i].error == KAFKA_NONE &&
            !extra_creation_prepare(extras, i, &creation->topics[i]))
            goto fail;
    }
    sliced_begin(call, &creation->sliced);
    return;

fail:
    call_fail(call, "out of memory");
}

/* In a cluster, only a request with extra settings comes here. */
void api_handle_create_topics(struct call *call)
{
    if (extra_creation_is_needed(call))
        extra_creation_begin(call,
                             in_cluster(call->env->peers) ? extra_creation_forward : create_topics_here);
    else
        create_topics_here(call, NULL);
}

static struct str override_of(const struct create_topics_request_creatable_topic *want, struct str name)
{
    for (int32_t i = want->configs_count; i-- > 0;) { /* the last one wins */
        if (str_equal(want->configs[i].name, name))
            return want->configs[i].value;
    }
    return str_null();
}

/* Adds the new topic's settings, which the response lists from version 5 on. */
static bool describe_created(struct call *call, const struct create_topics_request_creatable_topic *want,
                             struct create_topics_response_creatable_topic_result *result)
{
    const struct metadata_image *image = call->version < 5 ? NULL : call_image(call);
    struct config_sources sources;

    if (call->version < 5)
        return true;
    result->configs =
        arena_array(call->arena, config_row_count(METADATA_RESOURCE_TOPIC), sizeof *result->configs);
    if (image == NULL || result->configs == NULL)
        return false;
    config_sources_init(&sources, call, image);
    result->configs_count = 0;
    for (const struct config_row *row = config_rows; row < config_rows + CONFIG_COUNT; row++) {
        struct str stored = override_of(want, str_of(row->name));
        config_entry entry;

        if (row->resource != METADATA_RESOURCE_TOPIC ||
            (row->storage != STORAGE_KAFKA && !row->is_in_kafka) || (row->is_hidden && str_is_null(stored)))
            continue;
        if (!config_entry_of_row(&sources, row, stored, &entry))
            return false;
        result->configs[result->configs_count].name = entry.name;
        result->configs[result->configs_count].value = entry.value;
        result->configs[result->configs_count++].config_source = entry.config_source;
    }
    return true;
}

/* ---- CreatePartitions ---- */

static bool prepare_more(struct call *call, const struct metadata_image *image,
                         const struct create_partitions_request_topic *want, bool repeated,
                         struct metadata_more_partitions *more)
{
    struct metadata_assignment *assignments;

    *more = (struct metadata_more_partitions){
        .name = want->name, .partition_count = want->count, .assignment_count = want->assignments_count};
    if (repeated) {
        more->error = KAFKA_INVALID_REQUEST;
        more->error_text = "Duplicate topic name.";
    } else {
        more->error = call_authorize(call, ACL_ALTER, ACL_TOPIC, want->name);
    }
    if (more->error == KAFKA_NONE) {
        more->error_text = derived_growth_fault(call, image, want->name, want->count);
        more->error = more->error_text == NULL ? KAFKA_NONE : derived_growth_error(more->error_text);
    }
    if (want->assignments_count < 0)
        return true;
    assignments = arena_array(call->arena, (size_t)want->assignments_count, sizeof *assignments);
    if (assignments == NULL)
        return false;
    for (int32_t i = 0; i < want->assignments_count; i++)
        assignments[i] = (struct metadata_assignment){.replicas = want->assignments[i].broker_ids,
                                                      .replica_count = want->assignments[i].broker_ids_count};
    more->assignments = assignments;
    return true;
}

struct partition_creation {
    struct sliced sliced;
    const struct metadata_image *image; /* from before the change */
    bool validate_only;
    const struct repeated *repeated;
    struct metadata_more_partitions *topics;
    struct create_partitions_response response;
};

static void check_growth(struct call *call, struct sliced *sliced)
{
    metadata_create_partitions(call->env->metadata,
                               CONTAINER_OF(sliced, struct partition_creation, sliced)->topics, sliced->count,
                               true, call->arena, &sliced->op);
}

static bool grow_some(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to)
{
    struct partition_creation *growth = CONTAINER_OF(sliced, struct partition_creation, sliced);

    for (uint32_t i = from; i < to; i++) {
        struct metadata_more_partitions *more = &growth->topics[i];
        const struct metadata_topic *topic = metadata_topic_find(growth->image, more->name);

        if (topic != NULL)
            count_new_partitions(call, more->partition_count - topic->partition_count, 3, &more->error,
                                 &more->error_text);
    }
    if (growth->validate_only)
        return false;
    metadata_create_partitions(call->env->metadata, &growth->topics[from], to - from, false, call->arena,
                               &sliced->op);
    return true;
}

static bool add_grown(struct call *call, struct sliced *sliced, uint32_t from, uint32_t to)
{
    struct partition_creation *growth = CONTAINER_OF(sliced, struct partition_creation, sliced);

    (void)call;
    for (uint32_t i = from; i < to; i++) {
        const struct metadata_more_partitions *topic = &growth->topics[i];
        struct create_partitions_response_topic_result *result =
            &growth->response.results[growth->response.results_count];

        if (growth->repeated[i].first != i)
            continue;
        growth->response.results_count++;
        result->name = topic->name;
        result->error_code = topic->error;
        result->error_message = topic->error == KAFKA_NONE ? str_null() : str_of(topic->error_text);
    }
    return true;
}

static void end_growth(struct call *call, struct sliced *sliced)
{
    call_respond(call, &CONTAINER_OF(sliced, struct partition_creation, sliced)->response);
}

static const struct repeated *repeated_growth(struct call *call)
{
    const struct create_partitions_request *request = call->request;
    struct str *names = arena_array(call->arena, (size_t)request->topics_count, sizeof *names);

    for (int32_t i = 0; i < request->topics_count && names != NULL; i++)
        names[i] = request->topics[i].name;
    return names == NULL ? NULL : repeated_find(call->arena, names, (uint32_t)request->topics_count);
}

static void create_partitions_here(struct call *call)
{
    const struct create_partitions_request *request = call->request;
    uint32_t count = (uint32_t)request->topics_count;
    struct partition_creation *growth = arena_alloc_zero(call->arena, sizeof *growth);

    if (growth == NULL)
        goto fail;
    message_init(&create_partitions_response_schema, &growth->response);
    growth->sliced = (struct sliced){
        .check = check_growth, .change = grow_some, .changed = add_grown, .end = end_growth, .count = count};
    growth->image = call_image(call);
    growth->validate_only = request->validate_only;
    growth->repeated = repeated_growth(call);
    growth->topics = arena_array(call->arena, count, sizeof *growth->topics);
    growth->response.results = arena_array(call->arena, count, sizeof *growth->response.results);
    if (growth->image == NULL || growth->repeated == NULL || growth->topics == NULL ||
        growth->response.results == NULL)
        goto fail;
    for (uint32_t i = 0; i < count; i++) {
        bool repeated = growth->repeated[growth->repeated[i].first].count > 1;

        if (!prepare_more(call, growth->image, &request->topics[i], repeated, &growth->topics[i]))
            goto fail;
    }
    sliced_begin(call, &growth->sliced);
    return;

fail:
    call_fail(call, "out of memory");
}

/* In a cluster, only a request that derived_growth.h refuses comes here. */
void api_handle_create_partitions(struct call *call)
{
    if (in_cluster(call->env->peers))
        derived_growth_forward(call);
    else
        create_partitions_here(call);
}
