#include "protocol/ops/apply/target.h"

#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/describe_acls.h"
#include "msg/describe_client_quotas.h"
#include "msg/describe_configs.h"
#include "msg/metadata.h"

#define TOPICS_PER_REQUEST 100
#define SOURCE_IS_TOPIC    1 /* Kafka's ConfigSource */
#define TYPE_IS_STRING     2 /* Kafka's ConfigType */

static bool send_in_versions(struct apply_target *target, int16_t api_key, int16_t version_min,
                             int16_t version, void *request, void *ret_response)
{
    const struct outgoing_request outgoing = {.broker = TO_CONTROLLER,
                                              .api_key = api_key,
                                              .version = version,
                                              .version_min = version_min,
                                              .request = request,
                                              .response = ret_response,
                                              .arena = target->arena};
    enum kafka_error error = target->sender->send(target->sender, &outgoing);

    if (error != KAFKA_NONE)
        buf_append_text(&target->problem,
                        target->sender->problem != NULL ? target->sender->problem : kafka_error_text(error));
    return error == KAFKA_NONE;
}

bool apply_target_send(struct apply_target *target, int16_t api_key, int16_t version, void *request,
                       void *ret_response)
{
    return send_in_versions(target, api_key, version, version, request, ret_response);
}

enum kafka_error apply_target_note_error(struct apply_target *target, enum kafka_error error,
                                         struct str message)
{
    if (message.length == 0)
        message = str_of(kafka_error_text(error));
    if (error != KAFKA_NONE)
        buf_printf(&target->problem, "%.*s (%s)", STR_FORMAT(message), kafka_error_name(error));
    return error;
}

bool apply_target_omits(struct apply_target *target, enum apply_kind kind, enum kafka_error error)
{
    if ((target->optional_kinds & kind) == 0 ||
        (error != KAFKA_TOPIC_AUTHORIZATION_FAILED && error != KAFKA_GROUP_AUTHORIZATION_FAILED &&
         error != KAFKA_CLUSTER_AUTHORIZATION_FAILED))
        return false;
    target->omitted_kinds |= kind;
    return true;
}

static bool was_readable(struct apply_target *target, struct str what, enum kafka_error error,
                         struct str message)
{
    if (error != KAFKA_NONE)
        buf_printf(&target->problem, "cannot describe %.*s: ", STR_FORMAT(what));
    return apply_target_note_error(target, error, message) == KAFKA_NONE;
}

/* A single node has no choice of replicas, so its export leaves them to the cluster that gets the file. */
static bool read_target_topics(struct apply_target *target, bool is_export, struct apply_items *items)
{
    struct metadata_request request = {.topics_count = -1};
    struct metadata_response response;

    if (!apply_target_send(target, API_METADATA, 9, &request, &response))
        return false;
    for (int32_t i = 0; i < response.topics_count; i++) {
        const struct metadata_response_topic *topic = &response.topics[i];
        struct apply_item item = {APPLY_TOPIC, .topic = topic->name, .partitions = topic->partitions_count};

        for (int32_t k = 0; k < topic->partitions_count; k++) /* a partition that moves has more replicas */
            if (k == 0 || topic->partitions[k].replica_nodes_count < item.replicas)
                item.replicas = topic->partitions[k].replica_nodes_count;
        if (is_export && response.brokers_count == 1 && item.replicas == 1)
            item.replicas = -1;
        if (!was_readable(target, topic->name, topic->error_code, str_null()) ||
            !apply_items_add(items, item, &target->problem))
            return false;
    }
    return true;
}

static bool add_own_settings(struct apply_target *target,
                             const struct describe_configs_response_result *result, struct apply_items *items)
{
    for (int32_t i = 0; i < result->configs_count; i++) {
        const struct describe_configs_response_resource_result *config = &result->configs[i];
        struct apply_item item = {APPLY_SETTING, .topic = result->resource_name, .key = config->name,
                                  .value = config->value, .is_text = config->config_type == TYPE_IS_STRING};

        if (config->config_source == SOURCE_IS_TOPIC && !str_is_null(item.value) &&
            !apply_items_add(items, item, &target->problem))
            return false;
    }
    return was_readable(target, result->resource_name, result->error_code, result->error_message);
}

static void hide_unread_topic(struct apply_item *first, const struct apply_item *end, struct str name)
{
    for (struct apply_item *topic = first; topic < end; topic++)
        topic->is_hidden |= str_equal(topic->topic, name);
}

/* `items` has only topics so far. */
static bool read_target_settings(struct apply_target *target, const struct apply_items *wanted,
                                 struct apply_items *items)
{
    for (size_t next = 0, topic_count = items->count; next < topic_count;) {
        struct describe_configs_request_resource resources[TOPICS_PER_REQUEST];
        struct describe_configs_request request = {.resources = resources, .only_own = true};
        struct describe_configs_response response = {0};
        size_t first = next;

        for (; next < topic_count && request.resources_count < TOPICS_PER_REQUEST; next++) {
            const struct apply_item *topic = &items->at[next];

            if (wanted != NULL ? apply_items_find(wanted, topic) != NULL : !apply_item_is_internal(topic))
                resources[request.resources_count++] =
                    (struct describe_configs_request_resource){.resource_type = APPLY_TOPIC_RESOURCE,
                                                               .resource_name = topic->topic,
                                                               .configuration_keys_count = -1};
        }
        arena_clear(target->arena);
        if (request.resources_count > 0 &&
            !send_in_versions(target, API_DESCRIBE_CONFIGS, 3, 4, &request, &response))
            return false;
        for (int32_t i = 0; i < response.results_count; i++) {
            if (apply_target_omits(target, APPLY_TOPIC, response.results[i].error_code))
                hide_unread_topic(items->at + first, items->at + next, response.results[i].resource_name);
            else if (!add_own_settings(target, &response.results[i], items))
                return false;
        }
    }
    return true;
}

static bool read_target_acls(struct apply_target *target, struct apply_items *items)
{
    struct describe_acls_request request = {.resource_type_filter = ACL_ANY,
                                            .pattern_type_filter = ACL_ANY,
                                            .operation = ACL_ANY,
                                            .permission_type = ACL_ANY};
    struct describe_acls_response response;

    if (!apply_target_send(target, API_DESCRIBE_ACLS, 2, &request, &response))
        return false;
    if (response.error_code == KAFKA_SECURITY_DISABLED ||
        apply_target_omits(target, APPLY_ACL, response.error_code)) {
        items->kinds &= ~(unsigned)APPLY_ACL;
        return true;
    }
    for (int32_t i = 0; i < response.resources_count; i++) {
        const struct describe_acls_response_resource *resource = &response.resources[i];

        for (int32_t k = 0; k < resource->acls_count; k++) {
            const struct describe_acls_response_acl_description *entry = &resource->acls[k];
            const struct acl acl = {.resource = resource->resource_type,
                                    .pattern = resource->pattern_type,
                                    .operation = entry->operation,
                                    .permission = entry->permission_type,
                                    .name = resource->resource_name,
                                    .principal = entry->principal,
                                    .host = entry->host};

            if (!apply_items_add(items, (struct apply_item){APPLY_ACL, .acl = acl}, &target->problem))
                return false;
        }
    }
    return was_readable(target, str_of("the ACLs"), response.error_code, response.error_message);
}

/* Skips an entity whose name is a star, because the file would turn it into the default. */
static bool add_entity_quotas(struct apply_target *target,
                              const struct describe_client_quotas_response_entry_data *entry,
                              struct apply_items *items)
{
    struct apply_item item = {APPLY_QUOTA};

    for (int32_t i = 0; i < entry->entity_count; i++) {
        struct str name = entry->entity[i].entity_name;

        if (str_equal_text(name, "*"))
            return true;
        for (size_t k = 0; k < APPLY_ENTITY_PARTS; k++)
            if (str_equal_text(entry->entity[i].entity_type, apply_entity_types[k]))
                item.entity[k] = str_is_null(name) ? STR_LITERAL("*") : name;
    }
    for (int32_t i = 0; i < entry->values_count; i++) {
        item.key = entry->values[i].key;
        item.rate = entry->values[i].value;
        if (!apply_items_add(items, item, &target->problem))
            return false;
    }
    return true;
}

static bool read_target_quotas(struct apply_target *target, struct apply_items *items)
{
    struct describe_client_quotas_request request = {0};
    struct describe_client_quotas_response response;

    if (!apply_target_send(target, API_DESCRIBE_CLIENT_QUOTAS, 0, &request, &response))
        return false;
    if (apply_target_omits(target, APPLY_QUOTA, response.error_code)) {
        items->kinds &= ~(unsigned)APPLY_QUOTA;
        return true;
    }
    for (int32_t i = 0; i < response.entries_count; i++)
        if (!add_entity_quotas(target, &response.entries[i], items))
            return false;
    return was_readable(target, str_of("the quotas"), response.error_code, response.error_message);
}

bool apply_target_read(struct apply_target *target, unsigned kinds, const struct apply_items *wanted,
                       struct apply_items *ret)
{
    ret->kinds = kinds;
    buf_reset(&target->problem);
    arena_clear(target->arena);
    if ((kinds & APPLY_TOPIC) != 0 && !read_target_topics(target, wanted == NULL, ret))
        return false;
    if ((kinds & APPLY_SETTING) != 0 && !read_target_settings(target, wanted, ret))
        return false;
    apply_items_sort(ret);
    if (!apply_queues_read(target, wanted, ret) ||
        ((kinds & APPLY_GROUP) != 0 && !apply_groups_read(target, wanted, ret)))
        return false;
    if ((kinds & APPLY_ACL) != 0 && !read_target_acls(target, ret))
        return false;
    if ((kinds & APPLY_QUOTA) != 0 && !read_target_quotas(target, ret))
        return false;
    apply_items_sort(ret);
    return true;
}
