#include "broker/core/request/change_log.h"

#include "broker/core/acl/acl_audit.h"
#include "broker/core/options/options.h"
#include "broker/core/security/audit.h"
#include "common/auth/scram.h"
#include "common/hashmap.h"
#include "common/os/logger.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/add_raft_voter.h"
#include "msg/alter_client_quotas.h"
#include "msg/alter_partition_reassignments.h"
#include "msg/alter_user_scram_credentials.h"
#include "msg/create_acls.h"
#include "msg/create_partitions.h"
#include "msg/create_topics.h"
#include "msg/delete_acls.h"
#include "msg/delete_topics.h"
#include "msg/elect_leaders.h"
#include "msg/remove_raft_voter.h"
#include "msg/unregister_broker.h"
#include "msg/unregister_controller.h"
#include "msg/update_features.h"

#include <stdio.h>

/* Longer than an audit line shows, so that a truncated list ends with "...". */
#define LIST_BYTES_MAX (2 * AUDIT_TEXT_BYTES_MAX)

/* The items of a request that succeeded, by key, because controllers list their results in any order. */
struct successes {
    struct hashmap *keys;
    bool incomplete; /* out of memory */
};

static void add_success(struct successes *successes, struct str key, enum kafka_error error)
{
    if (error != KAFKA_NONE)
        return;
    if (successes->keys == NULL)
        successes->keys = hashmap_new();
    if (successes->keys == NULL || str_is_null(key) ||
        (hashmap_get(successes->keys, key) == NULL && hashmap_put(successes->keys, key, successes) != PST_OK))
        successes->incomplete = true;
}

static bool has_succeeded(const struct successes *successes, struct str key)
{
    return successes->keys != NULL && !str_is_null(key) && hashmap_get(successes->keys, key) != NULL;
}

/* ---- topics ---- */

static void log_created_topic(const struct call *call,
                              const struct create_topics_request_creatable_topic *topic)
{
    struct audit_text name, settings;
    char list[LIST_BYTES_MAX] = "";
    size_t length = 0;

    for (int32_t k = 0; k < topic->configs_count && length < sizeof list; k++)
        length += (size_t)snprintf(list + length, sizeof list - length, "%s%.*s=%.*s", k == 0 ? "" : " ",
                                   STR_FORMAT(topic->configs[k].name), STR_FORMAT(topic->configs[k].value));
    audit_change(call->principal, "topic.created",
                 "topic=\"%s\" reason=request partitions=%d settings=\"%s\"",
                 audit_escape(topic->name, &name),
                 topic->assignments_count > 0 ? topic->assignments_count : topic->num_partitions,
                 audit_escape(str_of(list), &settings));
}

static void log_refused_topic(const struct call *call,
                              const struct create_topics_response_creatable_topic_result *result)
{
    struct audit_text user, name, reason;

    LOG_WARN("api.topic.not_created", "peer=%s user=\"%s\" topic=\"%s\" error=%s reason=\"%s\"", call->peer,
             audit_escape(call->principal->name, &user), audit_escape(result->name, &name),
             kafka_error_name(result->error_code), audit_escape(result->error_message, &reason));
}

static void log_created_topics(const struct call *call, const struct create_topics_response *response,
                               struct successes *successes)
{
    const struct create_topics_request *request = call->request;

    if (request->validate_only)
        return;
    for (int32_t i = 0; i < response->topics_count; i++) {
        enum kafka_error error = response->topics[i].error_code;

        add_success(successes, response->topics[i].name, error);
        if (error != KAFKA_NONE && error != KAFKA_TOPIC_ALREADY_EXISTS)
            log_refused_topic(call, &response->topics[i]);
    }
    for (int32_t i = 0; i < request->topics_count; i++) {
        if (has_succeeded(successes, request->topics[i].name))
            log_created_topic(call, &request->topics[i]);
    }
}

void change_log_auto_created(const struct call *call, struct str topic)
{
    struct audit_text name;

    audit_change(call->principal, "topic.created", "topic=\"%s\" reason=auto.create.topics.enable",
                 audit_escape(topic, &name));
}

static void log_deleted_topics(const struct call *call, const struct delete_topics_response *response)
{
    struct audit_text name;

    for (int32_t i = 0; i < response->responses_count; i++) {
        if (response->responses[i].error_code == KAFKA_NONE)
            audit_change(call->principal, "topic.deleted", "topic=\"%s\"",
                         audit_escape(response->responses[i].name, &name));
    }
}

/* ---- partitions ---- */

static void log_added_partitions(const struct call *call, const struct create_partitions_response *response,
                                 struct successes *successes)
{
    const struct create_partitions_request *request = call->request;
    struct audit_text name;

    for (int32_t i = 0; i < response->results_count && !request->validate_only; i++)
        add_success(successes, response->results[i].name, response->results[i].error_code);
    for (int32_t i = 0; i < request->topics_count; i++) {
        if (has_succeeded(successes, request->topics[i].name))
            audit_change(call->principal, "topic.partitions.added", "topic=\"%s\" partitions=%d",
                         audit_escape(request->topics[i].name, &name), request->topics[i].count);
    }
}

static struct str partition_key(const struct call *call, struct str topic, int32_t partition)
{
    return str_of(arena_printf(call->arena, "%d %.*s", partition, STR_FORMAT(topic)));
}

static void
log_reassignment(const struct call *call, struct str topic,
                 const struct alter_partition_reassignments_request_reassignable_partition *partition)
{
    struct audit_text name, replicas;
    char list[LIST_BYTES_MAX] = "";
    size_t length = 0;

    for (int32_t i = 0; i < partition->replicas_count && length < sizeof list; i++)
        length += (size_t)snprintf(list + length, sizeof list - length, "%s%d", i == 0 ? "" : ",",
                                   partition->replicas[i]);
    audit_change(call->principal, "partition.reassigned", "topic=\"%s\" partition=%d replicas=\"%s\"",
                 audit_escape(topic, &name), partition->partition_index,
                 partition->replicas_count < 0 ? "cancelled" : audit_escape(str_of(list), &replicas));
}

static void log_reassignments(const struct call *call,
                              const struct alter_partition_reassignments_response *response,
                              struct successes *successes)
{
    const struct alter_partition_reassignments_request *request = call->request;

    for (int32_t i = 0; i < response->responses_count; i++) {
        const struct alter_partition_reassignments_response_reassignable_topic_response *topic =
            &response->responses[i];

        for (int32_t k = 0; k < topic->partitions_count; k++)
            add_success(successes, partition_key(call, topic->name, topic->partitions[k].partition_index),
                        topic->partitions[k].error_code);
    }
    for (int32_t i = 0; i < request->topics_count; i++) {
        const struct alter_partition_reassignments_request_reassignable_topic *topic = &request->topics[i];

        for (int32_t k = 0; k < topic->partitions_count; k++) {
            if (has_succeeded(successes,
                              partition_key(call, topic->name, topic->partitions[k].partition_index)))
                log_reassignment(call, topic->name, &topic->partitions[k]);
        }
    }
}

static void log_elections(const struct call *call, const struct elect_leaders_response *response)
{
    const struct elect_leaders_request *request = call->request;
    struct audit_text name;

    for (int32_t i = 0; i < response->replica_election_results_count; i++) {
        const struct elect_leaders_response_replica_election_result *topic =
            &response->replica_election_results[i];

        for (int32_t k = 0; k < topic->partition_result_count; k++) {
            if (topic->partition_result[k].error_code == KAFKA_NONE)
                audit_change(call->principal, "partition.leader.elected",
                             "topic=\"%s\" partition=%d election=%s", audit_escape(topic->topic, &name),
                             topic->partition_result[k].partition_id,
                             request->election_type == 0 ? "preferred" : "unclean");
        }
    }
}

/* ---- settings ---- */

static const char *resource_type_name(enum metadata_resource type)
{
    switch (type) {
    case METADATA_RESOURCE_TOPIC:
        return "topic";
    case METADATA_RESOURCE_BROKER:
        return "broker";
    case METADATA_RESOURCE_BROKER_LOGGER:
        return "logger";
    case METADATA_RESOURCE_GROUP:
        return "group";
    default:
        return "client-metrics";
    }
}

/* An unknown broker setting may be a secret, and a URL may contain a password before its "@". */
static bool is_sensitive_change(const struct call *call, enum metadata_resource type,
                                const struct metadata_config_change *change)
{
    const struct option_row *row;
    const char *key;

    if (type != METADATA_RESOURCE_BROKER || change->value.length == 0)
        return false;
    key = arena_str_dup(call->arena, change->name);
    row = key == NULL ? NULL : options_find_base(key);
    return row == NULL || (row->flags & SECRET) != 0 ||
           memchr(change->value.at, '@', change->value.length) != NULL;
}

void change_log_configs(const struct call *call, const struct metadata_altered_resource *resource)
{
    static const char *const operations[] = {[METADATA_CONFIG_SET] = "set",
                                             [METADATA_CONFIG_DELETE] = "delete",
                                             [METADATA_CONFIG_APPEND] = "append",
                                             [METADATA_CONFIG_SUBTRACT] = "subtract"};
    const char *type = resource_type_name(resource->type);
    struct audit_text name, setting, value;

    audit_escape(resource->name, &name);
    if (resource->replace)
        audit_change(call->principal, "config.replaced", "resource=%s name=\"%s\" settings=%d", type,
                     name.text, resource->change_count);
    for (int32_t i = 0; i < resource->change_count; i++) {
        const struct metadata_config_change *change = &resource->changes[i];

        audit_change(call->principal, "config.changed",
                     "resource=%s name=\"%s\" operation=%s setting=\"%s\" value=\"%s\"", type, name.text,
                     change->op >= 0 && change->op <= METADATA_CONFIG_SUBTRACT ? operations[change->op]
                                                                               : "unknown",
                     audit_escape(change->name, &setting),
                     is_sensitive_change(call, resource->type, change) ? "[hidden]"
                                                                       : audit_escape(change->value, &value));
    }
}

/* ---- users, ACLs, quotas ---- */

static void log_password(const struct call *call, const char *event, struct str user, int8_t mechanism)
{
    struct audit_text name;

    audit_change(call->principal, event, "user=\"%s\" mechanism=%s", audit_escape(user, &name),
                 mechanism == SCRAM_SHA_256 || mechanism == SCRAM_SHA_512
                     ? scram_mechanism_name((enum scram_mechanism)mechanism)
                     : "unknown");
}

static void log_passwords(const struct call *call,
                          const struct alter_user_scram_credentials_response *response,
                          struct successes *successes)
{
    const struct alter_user_scram_credentials_request *request = call->request;

    for (int32_t i = 0; i < response->results_count; i++)
        add_success(successes, response->results[i].user, response->results[i].error_code);
    for (int32_t i = 0; i < request->deletions_count; i++) {
        if (has_succeeded(successes, request->deletions[i].name))
            log_password(call, "user.password.deleted", request->deletions[i].name,
                         request->deletions[i].mechanism);
    }
    for (int32_t i = 0; i < request->upsertions_count; i++) {
        if (has_succeeded(successes, request->upsertions[i].name))
            log_password(call, "user.password.set", request->upsertions[i].name,
                         request->upsertions[i].mechanism);
    }
}

static void log_created_acls(const struct call *call, const struct create_acls_response *response)
{
    const struct create_acls_request *request = call->request;

    for (int32_t i = 0; i < response->results_count && i < request->creations_count; i++) {
        const struct create_acls_request_acl_creation *creation = &request->creations[i];
        struct acl acl = {.resource = creation->resource_type,
                          .pattern = creation->resource_pattern_type,
                          .operation = creation->operation,
                          .permission = creation->permission_type,
                          .name = creation->resource_name,
                          .principal = creation->principal,
                          .host = creation->host};

        if (response->results[i].error_code == KAFKA_NONE)
            acl_audit_entry(call->principal, true, &acl);
    }
}

static void log_deleted_acls(const struct call *call, const struct delete_acls_response *response)
{
    for (int32_t i = 0; i < response->filter_results_count; i++) {
        for (int32_t k = 0; k < response->filter_results[i].matching_acls_count; k++) {
            const struct delete_acls_response_matching_acl *match =
                &response->filter_results[i].matching_acls[k];
            struct acl acl = {.resource = match->resource_type,
                              .pattern = match->pattern_type,
                              .operation = match->operation,
                              .permission = match->permission_type,
                              .name = match->resource_name,
                              .principal = match->principal,
                              .host = match->host};

            if (match->error_code == KAFKA_NONE)
                acl_audit_entry(call->principal, false, &acl);
        }
    }
}

static struct str quota_part_text(const struct call *call, struct str type, struct str name)
{
    struct str shown = str_is_null(name) ? STR_LITERAL("<default>") : name;

    return str_of(arena_printf(call->arena, "%.*s=%.*s", STR_FORMAT(type), STR_FORMAT(shown)));
}

/* Returns "client-id=app user=alice", regardless of the order of the parts. */
static struct str join_quota_parts(const struct call *call, struct str first, struct str second)
{
    bool swap = str_compare(first, second) > 0;
    struct str left = swap ? second : first;
    struct str right = swap ? first : second;

    return str_of(arena_printf(call->arena, "%.*s %.*s", STR_FORMAT(left), STR_FORMAT(right)));
}

/* Macros, because requests and responses have different structs for the parts. A valid entity has one or
 * two parts. */
#define QUOTA_PART(call, entry, i)                                                                           \
    quota_part_text(call, (entry)->entity[i].entity_type, (entry)->entity[i].entity_name)
#define QUOTA_ENTITY(call, entry)                                                                            \
    ((entry)->entity_count == 1 ? QUOTA_PART(call, entry, 0)                                                 \
     : (entry)->entity_count == 2                                                                            \
         ? join_quota_parts(call, QUOTA_PART(call, entry, 0), QUOTA_PART(call, entry, 1))                    \
         : STR_LITERAL(""))

static void log_quotas(const struct call *call, const struct alter_client_quotas_response *response,
                       struct successes *successes)
{
    const struct alter_client_quotas_request *request = call->request;
    struct audit_text name, key;

    for (int32_t i = 0; i < response->entries_count && !request->validate_only; i++)
        add_success(successes, QUOTA_ENTITY(call, &response->entries[i]), response->entries[i].error_code);
    for (int32_t i = 0; i < request->entries_count; i++) {
        const struct alter_client_quotas_request_entry_data *entry = &request->entries[i];
        struct str entity = QUOTA_ENTITY(call, entry);

        if (!has_succeeded(successes, entity))
            continue;
        audit_escape(entity, &name);
        for (int32_t k = 0; k < entry->ops_count; k++) {
            audit_escape(entry->ops[k].key, &key);
            if (entry->ops[k].remove)
                audit_change(call->principal, "quota.deleted", "entity=\"%s\" quota=\"%s\"", name.text,
                             key.text);
            else
                audit_change(call->principal, "quota.set", "entity=\"%s\" quota=\"%s\" value=%.15g",
                             name.text, key.text, entry->ops[k].value);
        }
    }
}

/* ---- the cluster ---- */

static void log_features(const struct call *call, const struct update_features_response *response,
                         struct successes *successes)
{
    const struct update_features_request *request = call->request;
    struct audit_text name;

    if (response->error_code != KAFKA_NONE || request->validate_only)
        return;
    for (int32_t i = 0; i < response->results_count; i++)
        add_success(successes, response->results[i].feature, response->results[i].error_code);
    for (int32_t i = 0; i < request->feature_updates_count; i++) {
        if (response->results_count == 0 || has_succeeded(successes, request->feature_updates[i].feature))
            audit_change(call->principal, "cluster.feature.set", "feature=\"%s\" level=%d",
                         audit_escape(request->feature_updates[i].feature, &name),
                         request->feature_updates[i].max_version_level);
    }
}

static void log_node(const struct call *call, const char *event, int32_t node_id, enum kafka_error error)
{
    if (error == KAFKA_NONE)
        audit_change(call->principal, event, "node=%d", node_id);
}

void change_log_response(const struct call *call, const void *response)
{
    struct successes successes = {0};

    switch (call->row->key) {
    case API_CREATE_TOPICS:
        log_created_topics(call, response, &successes);
        break;
    case API_DELETE_TOPICS:
        log_deleted_topics(call, response);
        break;
    case API_CREATE_PARTITIONS:
        log_added_partitions(call, response, &successes);
        break;
    case API_ALTER_PARTITION_REASSIGNMENTS:
        log_reassignments(call, response, &successes);
        break;
    case API_ELECT_LEADERS:
        log_elections(call, response);
        break;
    case API_ALTER_USER_SCRAM_CREDENTIALS:
        log_passwords(call, response, &successes);
        break;
    case API_CREATE_ACLS:
        log_created_acls(call, response);
        break;
    case API_DELETE_ACLS:
        log_deleted_acls(call, response);
        break;
    case API_ALTER_CLIENT_QUOTAS:
        log_quotas(call, response, &successes);
        break;
    case API_UPDATE_FEATURES:
        log_features(call, response, &successes);
        break;
    case API_UNREGISTER_BROKER:
        log_node(call, "cluster.broker.unregistered",
                 ((const struct unregister_broker_request *)call->request)->broker_id,
                 ((const struct unregister_broker_response *)response)->error_code);
        break;
    case API_UNREGISTER_CONTROLLER:
        log_node(call, "cluster.controller.unregistered",
                 ((const struct unregister_controller_request *)call->request)->controller_id,
                 ((const struct unregister_controller_response *)response)->error_code);
        break;
    case API_ADD_RAFT_VOTER:
        log_node(call, "cluster.voter.added",
                 ((const struct add_raft_voter_request *)call->request)->voter_id,
                 ((const struct add_raft_voter_response *)response)->error_code);
        break;
    case API_REMOVE_RAFT_VOTER:
        log_node(call, "cluster.voter.removed",
                 ((const struct remove_raft_voter_request *)call->request)->voter_id,
                 ((const struct remove_raft_voter_response *)response)->error_code);
        break;
    default:
        break;
    }
    if (successes.incomplete)
        audit_change(call->principal, "audit.incomplete", "api=%s reason=\"out of memory\"",
                     api_find(call->row->key)->name);
    hashmap_free(successes.keys);
}
