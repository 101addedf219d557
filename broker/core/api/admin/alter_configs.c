/* AlterConfigs, IncrementalAlterConfigs.  Thread: control. */
#include "broker/core/api/admin/alter_request.h"
#include "broker/core/api/admin/broker_loggers.h"
#include "broker/core/api/admin/config_resource.h"
#include "broker/core/api/admin/extra_changes.h"
#include "broker/core/api/admin/filter_wait.h"
#include "broker/core/reconfig/broker_config_rules.h"
#include "broker/core/reconfig/dynamic_options.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/change_log.h"
#include "broker/core/request/forward.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/lookup.h"
#include "broker/core/request/sliced.h"
#include "common/repeated.h"
#include "protocol/api.h"
#include "protocol/drain_settings.h"
#include "protocol/error_codes.h"

#include "broker/core/peers/in_cluster.h"
#include "msg/alter_configs.h"
#include "msg/incremental_alter_configs.h"

#include <stdlib.h>

#define REASON_BYTES_MAX 4096

/* Only a broker itself can check new values of its settings. But a drained node has stopped by the time that
 * it is removed, so any broker of the cluster passes the end of its cordon on to the controllers. */
static bool only_ends_cordon(const struct call *call, const struct metadata_altered_resource *resource)
{
    for (int32_t i = 0; i < resource->change_count; i++) {
        const struct metadata_config_change *change = &resource->changes[i];

        if (change->op != METADATA_CONFIG_DELETE ||
            !(str_equal_text(change->name, CORDON_KEY) || str_equal_text(change->name, DRAINED_KEY)))
            return false;
    }
    return resource->change_count > 0 && in_cluster(call->env->peers);
}

/* Returns an error message, or NULL if the name is valid: this broker's id or, except for loggers, the
 * empty name that stands for all brokers. */
static const char *broker_name_fault(const struct call *call,
                                     const struct metadata_altered_resource *resource)
{
    bool logger = resource->type == METADATA_RESOURCE_BROKER_LOGGER;
    int64_t id;

    if (config_resource_is_here(call, resource->name) || (resource->name.length == 0 && !logger))
        return NULL;
    if (!str_parse_i64(resource->name, &id))
        return arena_printf(call->arena, "Node id must be an integer, but it is: %.*s",
                            STR_FORMAT(resource->name));
    if (!logger && only_ends_cordon(call, resource))
        return NULL;
    return arena_printf(call->arena,
                        logger ? "Unexpected node id. Expected %d, but received %.*s"
                               : "Unexpected broker id, expected %d, but received %.*s",
                        call->env->node_id, STR_FORMAT(resource->name));
}

/* Validates a broker's settings. As in Kafka, this happens before authorization. */
static enum kafka_error check_broker_values(const struct call *call,
                                            const struct metadata_altered_resource *resource,
                                            const char **ret_text)
{
    enum kafka_error error = metadata_changes_fault(resource, call->arena, ret_text);
    struct metadata_config *configs;
    struct buf reason;
    unsigned count = 0;

    configs = arena_array(call->arena, (size_t)resource->change_count, sizeof *configs);
    if (error != KAFKA_NONE || configs == NULL)
        return error;
    for (int32_t i = 0; i < resource->change_count; i++) {
        if (resource->changes[i].op == METADATA_CONFIG_SET ||
            resource->changes[i].op == METADATA_CONFIG_APPEND)
            configs[count++] = (struct metadata_config){.name = resource->changes[i].name,
                                                        .value = resource->changes[i].value};
    }
    buf_init(&reason, REASON_BYTES_MAX);
    error =
        broker_config_check_values(call->env->options, resource->name.length == 0, configs, count, &reason);
    if (error == KAFKA_NONE && call_may(call, ACL_ALTER_CONFIGS, ACL_CLUSTER, ACL_CLUSTER_NAME)) {
        const struct metadata_image *image = metadata_acquire(call->env->metadata);

        if (dynamic_options_check_limits(call->env->file_options, image, resource, &reason) != PST_OK)
            error = KAFKA_INVALID_REQUEST;
        metadata_release(image);
    }
    if (error != KAFKA_NONE)
        *ret_text = arena_str_dup(call->arena, buf_view(&reason));
    buf_free(&reason);
    return error;
}

/* Returns NULL if memory runs out. */
static const struct repeated *
find_repeated_resources(struct call *call, const struct metadata_altered_resource *resources, size_t count)
{
    struct str *keys = arena_array(call->arena, count, sizeof *keys);

    for (size_t i = 0; i < count && keys != NULL; i++)
        keys[i] = str_of(
            arena_printf(call->arena, "%d %.*s", (int)resources[i].type, STR_FORMAT(resources[i].name)));
    return keys == NULL ? NULL : repeated_find(call->arena, keys, (uint32_t)count);
}

/* Runs the checks that do not need the metadata, for both APIs. */
static void check_altered_resource(struct call *call, struct metadata_altered_resource *resource,
                                   bool is_repeated)
{
    const char *fault = NULL;

    if (is_repeated)
        fault = "Each resource must appear at most once.";
    else if (resource->type == METADATA_RESOURCE_BROKER || resource->type == METADATA_RESOURCE_BROKER_LOGGER)
        fault = broker_name_fault(call, resource);
    else if (resource->type != METADATA_RESOURCE_TOPIC && resource->type != METADATA_RESOURCE_GROUP &&
             resource->type != METADATA_RESOURCE_CLIENT_METRICS)
        fault = arena_printf(call->arena, "Unknown resource type %d", (int)resource->type);
    resource->error = fault != NULL ? KAFKA_INVALID_REQUEST : KAFKA_NONE;
    if (fault == NULL && resource->type == METADATA_RESOURCE_BROKER)
        resource->error = check_broker_values(call, resource, &fault);
    else if (fault == NULL && in_cluster(call->env->peers)) /* the controller would accept such changes */
        resource->error = metadata_changes_fault(resource, call->arena, &fault);
    if (resource->error == KAFKA_NONE &&
        (!in_cluster(call->env->peers) || resource->type == METADATA_RESOURCE_BROKER_LOGGER))
        resource->error = config_resource_authorize(call, (int)resource->type, resource->name, &fault);
    resource->error_text = fault;
}

/* ---- the two APIs: only this section knows their structs ---- */

static bool is_incremental(const struct call *call)
{
    return call->row->key == API_INCREMENTAL_ALTER_CONFIGS;
}

/* A request in progress, until the metadata or the controller has responded. */
struct alteration {
    struct stepped checks;
    struct sliced changes; /* of a standalone broker */
    struct call *call;
    struct metadata_altered_resource *resources;
    const struct repeated *repeated;
    size_t count;
    bool validate_only;
    void *results; /* the response's results, allocated before anything is changed */
    struct forwarding forwarding;
    struct metadata_altered_resource **awaited; /* those that were forwarded, sorted by type and name */
    size_t awaited_count;
    struct extra_changes extras;
    struct filter_wait filters;
};

typedef struct incremental_alter_configs_response_alter_configs_resource_response incremental_result;

/* Fills resources[index] from the request. Returns false if memory runs out. */
static bool read_altered_resource(struct alteration *alteration, size_t index)
{
    struct call *call = alteration->call;
    const struct incremental_alter_configs_request *incremental = is_incremental(call) ? call->request : NULL;
    const struct alter_configs_request *whole = call->request;
    struct metadata_altered_resource *resource = &alteration->resources[index];
    struct metadata_config_change *changes;

    if (incremental != NULL)
        *resource = (struct metadata_altered_resource){
            .type = (enum metadata_resource)incremental->resources[index].resource_type,
            .name = incremental->resources[index].resource_name,
            .change_count = incremental->resources[index].configs_count};
    else
        *resource = (struct metadata_altered_resource){
            .type = (enum metadata_resource)whole->resources[index].resource_type,
            .name = whole->resources[index].resource_name,
            .change_count = whole->resources[index].configs_count,
            .replace = true};
    resource->changes = changes = arena_array(call->arena, (size_t)resource->change_count, sizeof *changes);
    for (int32_t k = 0; k < resource->change_count && changes != NULL; k++) {
        if (incremental != NULL) {
            const struct incremental_alter_configs_request_alterable_config *config =
                &incremental->resources[index].configs[k];

            changes[k] = (struct metadata_config_change){
                .name = config->name, .value = config->value, .op = config->config_operation};
        } else {
            changes[k] = (struct metadata_config_change){.name = whole->resources[index].configs[k].name,
                                                         .value = whole->resources[index].configs[k].value,
                                                         .op = METADATA_CONFIG_SET};
        }
    }
    return changes != NULL;
}

/* Returns NULL if memory runs out. */
static struct alteration *read_alteration(struct call *call)
{
    struct alteration *alteration = arena_alloc_zero(call->arena, sizeof *alteration);
    size_t result_bytes;

    if (alteration == NULL)
        return NULL;
    if (is_incremental(call)) {
        const struct incremental_alter_configs_request *request = call->request;

        alteration->count = (size_t)request->resources_count;
        alteration->validate_only = request->validate_only;
        result_bytes = sizeof(incremental_result);
    } else {
        const struct alter_configs_request *request = call->request;

        alteration->count = (size_t)request->resources_count;
        alteration->validate_only = request->validate_only;
        result_bytes = sizeof(struct alter_configs_response_resource_response);
    }
    alteration->call = call;
    alteration->resources = arena_array(call->arena, alteration->count, sizeof *alteration->resources);
    alteration->results = arena_array(call->arena, alteration->count, result_bytes);
    if (alteration->resources == NULL || alteration->results == NULL)
        return NULL;
    for (size_t i = 0; i < alteration->count; i++) {
        if (!read_altered_resource(alteration, i))
            return NULL;
    }
    alteration->repeated = find_repeated_resources(call, alteration->resources, alteration->count);
    return alteration->repeated == NULL ? NULL : alteration;
}

static void respond_to_alteration(struct extra_changes *extras)
{
    const struct alteration *alteration = CONTAINER_OF(extras, struct alteration, extras);
    struct call *call = alteration->call;

    CALL_RESPONSE(incremental_alter_configs_response, incremental);
    CALL_RESPONSE(alter_configs_response, whole);
    incremental.responses = alteration->results;
    whole.responses = alteration->results;
    incremental.responses_count = whole.responses_count = (int32_t)alteration->count;
    for (size_t i = 0; i < alteration->count; i++) {
        const struct metadata_altered_resource *resource = &alteration->resources[i];
        struct str message = resource->error == KAFKA_NONE ? str_null() : str_of(resource->error_text);

        if (is_incremental(call))
            incremental.responses[i] =
                (incremental_result){resource->error, message, (int8_t)resource->type, resource->name};
        else
            whole.responses[i] = (struct alter_configs_response_resource_response){
                resource->error, message, (int8_t)resource->type, resource->name};
    }
    call_respond(call, is_incremental(call) ? (const void *)&incremental : (const void *)&whole);
}

static void await_altered_filters(struct extra_changes *extras)
{
    filter_wait_begin(&CONTAINER_OF(extras, struct alteration, extras)->filters, extras,
                      respond_to_alteration);
}

static void store_altered_extras(struct call *call)
{
    extra_changes_store(&((struct alteration *)call->state)->extras);
}

static void log_altered_resources(const struct alteration *alteration, size_t from, size_t to)
{
    for (size_t i = from; i < to && !alteration->validate_only; i++) {
        if (alteration->resources[i].error == KAFKA_NONE)
            change_log_configs(alteration->call, &alteration->resources[i]);
    }
}

/* Runs on the control thread, or on the peers' thread. */
static void end_alteration(struct alteration *alteration)
{
    alteration->call->state = alteration;
    if (alteration->validate_only || alteration->extras.first == NULL)
        respond_to_alteration(&alteration->extras);
    else if (!in_cluster(alteration->call->env->peers))
        store_altered_extras(alteration->call);
    else
        call_on_control(alteration->call, store_altered_extras);
}

static bool is_resource_settled(const struct metadata_altered_resource *resource)
{
    return resource->done || resource->error != KAFKA_NONE;
}

static int compare_awaited_resources(const void *a, const void *b)
{
    const struct metadata_altered_resource *first = *(struct metadata_altered_resource *const *)a;
    const struct metadata_altered_resource *second = *(struct metadata_altered_resource *const *)b;

    return first->type != second->type ? (int)first->type - (int)second->type
                                       : str_compare(first->name, second->name);
}

static void settle_resource(struct alteration *alteration, int8_t type, struct str name,
                            enum kafka_error error, struct str message)
{
    const struct metadata_altered_resource named = {.type = (enum metadata_resource)type, .name = name};
    const struct metadata_altered_resource *key = &named;
    struct metadata_altered_resource **found = bsearch(&key, alteration->awaited, alteration->awaited_count,
                                                       sizeof(void *), compare_awaited_resources);

    if (found == NULL || is_resource_settled(*found))
        return;
    (*found)->error = error;
    (*found)->error_text = arena_str_dup(alteration->call->arena, message);
    (*found)->done = true;
}

static void read_controller_response(struct alteration *alteration, const void *response)
{
    const struct incremental_alter_configs_response *incremental = response;
    const struct alter_configs_response *whole = response;

    if (alteration->forwarding.api_key == API_INCREMENTAL_ALTER_CONFIGS) {
        for (int32_t i = 0; i < incremental->responses_count; i++)
            settle_resource(alteration, incremental->responses[i].resource_type,
                            incremental->responses[i].resource_name, incremental->responses[i].error_code,
                            incremental->responses[i].error_message);
    } else {
        for (int32_t i = 0; i < whole->responses_count; i++)
            settle_resource(alteration, whole->responses[i].resource_type, whole->responses[i].resource_name,
                            whole->responses[i].error_code, whole->responses[i].error_message);
    }
}

/* Loggers are not part of the metadata. They are altered here, and the metadata operation skips them. */
static void alter_loggers(struct alteration *alteration, size_t index)
{
    struct call *call = alteration->call;
    const struct incremental_alter_configs_request *request = call->request;
    struct metadata_altered_resource *resource = &alteration->resources[index];

    if (!is_incremental(call) || resource->type != METADATA_RESOURCE_BROKER_LOGGER ||
        resource->error != KAFKA_NONE)
        return;
    resource->error = metadata_changes_fault(resource, call->arena, &resource->error_text);
    if (resource->error == KAFKA_NONE)
        resource->error = broker_loggers_alter(call, &request->resources[index], request->validate_only,
                                               &resource->error_text);
    if (resource->error == KAFKA_NONE)
        resource->done = true;
}

/* ---- serving either API ---- */

/* A resource that is missing from the controller's response counts as failed. */
static void alteration_forwarded(struct forwarding *forwarding, enum kafka_error error, const void *response)
{
    struct alteration *alteration = CONTAINER_OF(forwarding, struct alteration, forwarding);

    if (error == KAFKA_UNSUPPORTED_VERSION) {
        forward_close(alteration->call);
        return;
    }
    if (error == KAFKA_NONE)
        read_controller_response(alteration, response);
    for (size_t i = 0; i < alteration->count; i++) {
        struct metadata_altered_resource *resource = &alteration->resources[i];

        if (is_resource_settled(resource))
            continue;
        resource->error = error == KAFKA_NONE ? KAFKA_UNKNOWN_SERVER_ERROR : error;
        resource->error_text = kafka_error_text(resource->error);
    }
    log_altered_resources(alteration, 0, alteration->count);
    end_alteration(alteration);
}

/* Returns false if memory runs out. */
static bool list_awaited_resources(struct alteration *alteration)
{
    alteration->awaited = arena_array(alteration->call->arena, alteration->count, sizeof(void *));
    if (alteration->awaited == NULL)
        return false;
    for (size_t i = 0; i < alteration->count; i++) {
        if (!is_resource_settled(&alteration->resources[i]))
            alteration->awaited[alteration->awaited_count++] = &alteration->resources[i];
    }
    qsort(alteration->awaited, alteration->awaited_count, sizeof(void *), compare_awaited_resources);
    return true;
}

static void forward_alteration(struct call *call, struct stepped *checks)
{
    struct alteration *alteration = CONTAINER_OF(checks, struct alteration, checks);
    struct forwarding *forwarding = &alteration->forwarding;
    bool has_memory = list_awaited_resources(alteration);

    *forwarding = (struct forwarding){
        .call = call, .timeout_ms = FORWARD_TIMEOUT_MS, .on_response = alteration_forwarded};
    if (has_memory && alteration->awaited_count == 0) {
        log_altered_resources(alteration, 0, alteration->count);
        end_alteration(alteration);
    } else if (has_memory && alter_request_fill(forwarding, alteration->resources, alteration->count,
                                                alteration->validate_only)) {
        forward_request(forwarding);
    } else {
        call_fail(call, "out of memory");
    }
}

static bool alter_some(struct call *call, struct sliced *changes, uint32_t from, uint32_t to)
{
    struct alteration *alteration = CONTAINER_OF(changes, struct alteration, changes);

    metadata_alter_configs(call->env->metadata, &alteration->resources[from], to - from,
                           alteration->validate_only, call->arena, &changes->op);
    return true;
}

static bool log_some_altered(struct call *call, struct sliced *changes, uint32_t from, uint32_t to)
{
    (void)call;
    log_altered_resources(CONTAINER_OF(changes, struct alteration, changes), from, to);
    return true;
}

static void end_local_alteration(struct call *call, struct sliced *changes)
{
    (void)call;
    end_alteration(CONTAINER_OF(changes, struct alteration, changes));
}

static void alter_here(struct call *call, struct stepped *checks)
{
    struct alteration *alteration = CONTAINER_OF(checks, struct alteration, checks);

    alteration->changes = (struct sliced){.change = alter_some,
                                          .changed = log_some_altered,
                                          .end = end_local_alteration,
                                          .count = checks->count};
    sliced_begin(call, &alteration->changes);
}

static bool admit_altered_resource(struct call *call, struct stepped *checks, uint32_t index)
{
    struct alteration *alteration = CONTAINER_OF(checks, struct alteration, checks);
    const struct repeated *repeated = alteration->repeated;

    check_altered_resource(call, &alteration->resources[index], repeated[repeated[index].first].count > 1);
    alter_loggers(alteration, index);
    extra_changes_take(&alteration->extras, &alteration->resources[index], false);
    return true;
}

void api_handle_alter_configs(struct call *call)
{
    struct alteration *alteration = read_alteration(call);

    if (alteration == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    alteration->extras = (struct extra_changes){
        .call = call, .stored = await_altered_filters, .is_check = alteration->validate_only};
    alteration->checks =
        (struct stepped){.visit = admit_altered_resource,
                         .end = in_cluster(call->env->peers) ? forward_alteration : alter_here,
                         .count = (uint32_t)alteration->count};
    stepped_begin(call, &alteration->checks);
}
