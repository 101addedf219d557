/* Each function that sends a request returns Kafka's error code, and leaves its text in target->problem. */
#include "protocol/ops/apply/target.h"

#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/error_texts.h"
#include "protocol/link_entry.h"
#include "protocol/message_array.h"
#include "protocol/ops/growth/growth.h"

#include "msg/alter_client_quotas.h"
#include "msg/create_acls.h"
#include "msg/create_partitions.h"
#include "msg/create_topics.h"
#include "msg/delete_acls.h"
#include "msg/delete_topics.h"
#include "msg/describe_acls.h"
#include "msg/describe_configs.h"
#include "msg/incremental_alter_configs.h"
#include "msg/metadata.h"

#include <poll.h>
#include <stdlib.h>

#define NO_RESPONSE   KAFKA_NETWORK_EXCEPTION
#define LINK_ATTEMPTS 20
#define LINK_PAUSE_MS 100

enum { OPERATION_SET, OPERATION_DELETE }; /* Kafka's ConfigOperation */

/* The error of a response's only result. */
#define ERROR_OF_RESULT(target, results)                                                                     \
    (results##_count == 1                                                                                    \
         ? apply_target_note_error(target, (results)->error_code, (results)->error_message)                  \
         : apply_target_note_error(target, NO_RESPONSE, str_of("the response has no result")))

/* The changes are the topic and then its settings.  Requests about topics have versions that a quota delays
 * and never refuses. */
static enum kafka_error send_topic_creation(struct apply_target *target, const struct apply_change *changes,
                                            size_t count)
{
    const struct apply_item *item = changes[0].item;
    struct create_topics_request_creatable_topic topic = {.name = item->topic,
                                                          .num_partitions = item->partitions,
                                                          .replication_factor = (int16_t)item->replicas};
    struct create_topics_request request = {.topics = &topic,
                                            .topics_count = 1,
                                            .timeout_ms = target->timeout_ms,
                                            .validate_only = target->validate_only};
    struct create_topics_response response;

    if (!MESSAGE_ARRAY(target->arena, topic.configs, count - 1))
        return apply_target_note_error(target, NO_RESPONSE, str_of("out of memory"));
    for (size_t i = 1; i < count; i++) {
        topic.configs[i - 1].name = changes[i].item->key;
        topic.configs[i - 1].value = changes[i].item->value;
    }
    if (!apply_target_send(target, API_CREATE_TOPICS, 5, &request, &response))
        return NO_RESPONSE;
    return ERROR_OF_RESULT(target, response.topics);
}

static enum kafka_error send_topic_growth(struct apply_target *target, const struct apply_item *item)
{
    struct create_partitions_request_topic topic = {
        .name = item->topic, .count = item->partitions, .assignments_count = -1};
    struct create_partitions_request request = {.topics = &topic,
                                                .topics_count = 1,
                                                .timeout_ms = target->timeout_ms,
                                                .validate_only = target->validate_only};
    struct create_partitions_response response;
    char problem[GROWTH_PROBLEM_BYTES];
    enum kafka_error error = topic_growth_check(target->sender, item->topic, item->partitions, problem);

    if (error != KAFKA_NONE)
        return apply_target_note_error(target, error, str_of(problem));
    if (!apply_target_send(target, API_CREATE_PARTITIONS, 2, &request, &response))
        return NO_RESPONSE;
    return ERROR_OF_RESULT(target, response.results);
}

static enum kafka_error send_topic_deletion(struct apply_target *target, struct str name)
{
    struct delete_topics_request request = {
        .topic_names = &name, .topic_names_count = 1, .timeout_ms = target->timeout_ms};
    struct delete_topics_response response;

    if (!apply_target_send(target, API_DELETE_TOPICS, 4, &request, &response))
        return NO_RESPONSE;
    return ERROR_OF_RESULT(target, response.responses);
}

static enum kafka_error send_setting_changes(struct apply_target *target, const struct apply_change *changes,
                                             size_t count)
{
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = changes[0].item->kind == APPLY_GROUP ? APPLY_GROUP_RESOURCE : APPLY_TOPIC_RESOURCE,
        .resource_name = changes[0].item->topic};
    struct incremental_alter_configs_request request = {
        .resources = &resource, .resources_count = 1, .validate_only = target->validate_only};
    struct incremental_alter_configs_response response;

    if (!MESSAGE_ARRAY(target->arena, resource.configs, count))
        return apply_target_note_error(target, NO_RESPONSE, str_of("out of memory"));
    for (size_t i = 0; i < count; i++) {
        bool is_deletion = changes[i].action == APPLY_DELETE;

        resource.configs[i].name = changes[i].item->key;
        resource.configs[i].config_operation = is_deletion ? OPERATION_DELETE : OPERATION_SET;
        resource.configs[i].value = is_deletion ? str_null() : changes[i].item->value;
    }
    if (!apply_target_send(target, API_INCREMENTAL_ALTER_CONFIGS, 1, &request, &response))
        return NO_RESPONSE;
    return ERROR_OF_RESULT(target, response.responses);
}

static enum kafka_error send_acl_creation(struct apply_target *target, const struct acl *acl)
{
    struct create_acls_request_acl_creation creation = {.resource_type = acl->resource,
                                                        .resource_name = acl->name,
                                                        .resource_pattern_type = acl->pattern,
                                                        .principal = acl->principal,
                                                        .host = acl->host,
                                                        .operation = acl->operation,
                                                        .permission_type = acl->permission};
    struct create_acls_request request = {.creations = &creation, .creations_count = 1};
    struct create_acls_response response;

    if (!apply_target_send(target, API_CREATE_ACLS, 2, &request, &response))
        return NO_RESPONSE;
    return ERROR_OF_RESULT(target, response.results);
}

static enum kafka_error send_acl_deletion(struct apply_target *target, const struct acl *acl)
{
    struct delete_acls_request_filter filter = {.resource_type_filter = acl->resource,
                                                .resource_name_filter = acl->name,
                                                .pattern_type_filter = acl->pattern,
                                                .principal_filter = acl->principal,
                                                .host_filter = acl->host,
                                                .operation = acl->operation,
                                                .permission_type = acl->permission};
    struct delete_acls_request request = {.filters = &filter, .filters_count = 1};
    struct delete_acls_response response;
    enum kafka_error error;

    if (!apply_target_send(target, API_DELETE_ACLS, 2, &request, &response))
        return NO_RESPONSE;
    error = ERROR_OF_RESULT(target, response.filter_results);
    if (error != KAFKA_NONE || response.filter_results->matching_acls_count == 0)
        return error;
    return ERROR_OF_RESULT(target, response.filter_results->matching_acls);
}

static enum kafka_error send_quota_change(struct apply_target *target, const struct apply_item *item,
                                          bool is_deletion)
{
    struct alter_client_quotas_request_entity_data parts[APPLY_ENTITY_PARTS];
    struct alter_client_quotas_request_op_data op = {
        .key = item->key, .value = item->rate, .remove = is_deletion};
    struct alter_client_quotas_request_entry_data entry = {.entity = parts, .ops = &op, .ops_count = 1};
    struct alter_client_quotas_request request = {
        .entries = &entry, .entries_count = 1, .validate_only = target->validate_only};
    struct alter_client_quotas_response response;

    for (size_t i = 0; i < APPLY_ENTITY_PARTS; i++)
        if (!str_is_null(item->entity[i]))
            parts[entry.entity_count++] = (struct alter_client_quotas_request_entity_data){
                .entity_type = str_of(apply_entity_types[i]),
                .entity_name = str_equal_text(item->entity[i], "*") ? str_null() : item->entity[i]};
    if (!apply_target_send(target, API_ALTER_CLIENT_QUOTAS, 0, &request, &response))
        return NO_RESPONSE;
    return ERROR_OF_RESULT(target, response.entries);
}

/* Delete for the cluster also deletes any topic, but brokers do not list it among a user's operations.  It
 * comes with all the others, or from an ACL of its own, which the user may then describe. */
static bool might_delete_any_topic(struct apply_target *target, uint32_t on_cluster)
{
    struct describe_acls_request request = {.resource_type_filter = ACL_CLUSTER,
                                            .pattern_type_filter = ACL_ANY,
                                            .operation = ACL_DELETE,
                                            .permission_type = ACL_ALLOW};
    struct describe_acls_response response;

    if ((on_cluster & ACL_BIT(ACL_CLUSTER_ACTION)) != 0)
        return true;
    return (on_cluster & ACL_BIT(ACL_DESCRIBE)) != 0 &&
           apply_target_send(target, API_DESCRIBE_ACLS, 2, &request, &response) &&
           response.resources_count > 0;
}

/* The requests that change ACLs and delete topics cannot be validated, so this asks for the permission. */
static enum kafka_error ask_for_permission(struct apply_target *target, const struct apply_item *item)
{
    bool is_acl = item->kind == APPLY_ACL;
    struct metadata_request_topic topic = {.name = item->topic};
    struct metadata_request request = {.topics = &topic,
                                       .topics_count = is_acl ? 0 : 1,
                                       .include_cluster_authorized_operations = true,
                                       .include_topic_authorized_operations = true};
    struct metadata_response response;
    uint32_t allowed;

    if (!apply_target_send(target, API_METADATA, 9, &request, &response))
        return NO_RESPONSE;
    allowed = (uint32_t)response.cluster_authorized_operations;
    if (!is_acl && response.topics_count == 1)
        allowed |= (uint32_t)response.topics->topic_authorized_operations;
    if ((allowed & ACL_BIT(is_acl ? ACL_ALTER : ACL_DELETE)) != 0 ||
        (!is_acl && might_delete_any_topic(target, (uint32_t)response.cluster_authorized_operations)))
        return KAFKA_NONE;
    return apply_target_note_error(
        target, is_acl ? KAFKA_CLUSTER_AUTHORIZATION_FAILED : KAFKA_TOPIC_AUTHORIZATION_FAILED, str_null());
}

/* A broker checks delete.topic.enable first. If that allows deletions, it refuses the repeated name. */
static bool are_deletions_disabled(struct apply_target *target)
{
    struct str names[] = {STR_LITERAL(""), STR_LITERAL("")};
    struct delete_topics_request request = {
        .topic_names = names, .topic_names_count = 2, .timeout_ms = target->timeout_ms};
    struct delete_topics_response response;

    return apply_target_send(target, API_DELETE_TOPICS, 4, &request, &response) &&
           response.responses_count > 0 && response.responses->error_code == KAFKA_TOPIC_DELETION_DISABLED;
}

static enum kafka_error send_planned_changes(struct apply_target *target, const struct apply_change *changes,
                                             size_t count)
{
    const struct apply_item *item = changes[0].item;
    bool is_deletion = changes[0].action == APPLY_DELETE;

    arena_clear(target->arena);
    buf_reset(&target->problem);
    if (target->validate_only && is_deletion && (item->kind & (APPLY_TOPIC | APPLY_QUEUE)) != 0 &&
        are_deletions_disabled(target))
        return apply_target_note_error(target, KAFKA_TOPIC_DELETION_DISABLED,
                                       str_of("the cluster has delete.topic.enable=false"));
    if (target->validate_only && (item->kind == APPLY_ACL || (item->kind == APPLY_TOPIC && is_deletion)))
        return ask_for_permission(target, item);
    if (item->kind == APPLY_QUEUE || item->kind == APPLY_RULE)
        return apply_queue_change(target, changes, count);
    if (item->kind == APPLY_SETTING || item->kind == APPLY_GROUP)
        return send_setting_changes(target, changes, count);
    if (item->kind == APPLY_ACL)
        return is_deletion ? send_acl_deletion(target, &item->acl) : send_acl_creation(target, &item->acl);
    if (item->kind == APPLY_QUOTA)
        return send_quota_change(target, item, is_deletion);
    if (changes[0].action == APPLY_CREATE)
        return send_topic_creation(target, changes, count);
    return is_deletion ? send_topic_deletion(target, item->topic) : send_topic_growth(target, item);
}

/* The error code does not tell this refusal from that of a wrong value. */
static bool names_missing_topic(const struct apply_target *target, enum kafka_error error)
{
    return error == KAFKA_INVALID_CONFIG && target->problem.length > 0 &&
           memmem(target->problem.at, target->problem.length, MISSING_TOPIC_TEXT,
                  strlen(MISSING_TOPIC_TEXT)) != NULL;
}

/* A group's dead letter topic may also lack its setting so far. */
static bool may_lack_other_topic(const struct apply_target *target, const struct apply_change *change,
                                 enum kafka_error error)
{
    return names_missing_topic(target, error) ||
           (error == KAFKA_INVALID_CONFIG && change->item->kind == APPLY_GROUP);
}

static void pause_before_repeat(void)
{
    poll(NULL, 0, LINK_PAUSE_MS);
}

/* A broker refuses a link to a topic that is so new that it has not heard of it. */
static enum kafka_error send_until_linked(struct apply_target *target, const struct apply_change *changes,
                                          size_t count)
{
    enum kafka_error error = send_planned_changes(target, changes, count);

    for (int i = 1; i < LINK_ATTEMPTS && may_lack_other_topic(target, changes, error); i++) {
        pause_before_repeat();
        error = send_planned_changes(target, changes, count);
    }
    return error;
}

static enum apply_kind kind_of_joint_items(enum apply_kind first)
{
    if (first == APPLY_QUEUE || first == APPLY_RULE)
        return APPLY_RULE;
    return first == APPLY_GROUP ? APPLY_GROUP : APPLY_SETTING;
}

/* Returns how many of the `left` changes go into the next request. */
static size_t count_joint_changes(const struct apply_change *changes, size_t left)
{
    enum apply_kind kind = kind_of_joint_items(changes[0].item->kind);
    size_t count = 1;

    if (changes[0].item->kind == APPLY_TOPIC && changes[0].action != APPLY_CREATE)
        return 1;
    while (count < left && changes[count].item->kind == kind &&
           str_equal(changes[count].item->topic, changes[0].item->topic))
        count++;
    return count;
}

/* Returns whether the change sets a topic's name that the plan creates before `first`. */
static bool refers_to_planned_topic(const struct apply_plan *plan, const struct apply_change *first,
                                    const struct apply_change *change)
{
    bool is_link = false;

    for (size_t i = 0; i < APPLY_LINK_KEYS; i++)
        is_link |= str_equal_text(change->item->key, apply_link_keys[i]);
    for (const struct apply_change *other = plan->changes; is_link && other < first; other++)
        if (other->action == APPLY_CREATE && other->item->kind == APPLY_TOPIC &&
            str_equal(other->item->topic, change->item->value))
            return true;
    return false;
}

/* A broker checks Penstock's own settings first, and stops at a topic that the plan has yet to create.  A
 * second request without that setting, and without the filter that depends on it, checks the rest. */
static enum kafka_error validate_joint_changes(struct apply_target *target, const struct apply_plan *plan,
                                               const struct apply_change *changes, size_t count)
{
    enum kafka_error error = send_planned_changes(target, changes, count);
    struct apply_change *rest =
        may_lack_other_topic(target, changes, error) || error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION
            ? calloc(count, sizeof *rest)
            : NULL;
    size_t kept = 0;

    if (rest == NULL)
        return error;
    for (size_t i = 0; i < count; i++)
        if (!apply_awaits_planned_queue(plan, &changes[i]) &&
            !refers_to_planned_topic(plan, changes, &changes[i]) &&
            !str_equal_text(changes[i].item->key, "penstock.copy.filter"))
            rest[kept++] = changes[i];
    error = kept == 0 ? KAFKA_NONE : send_planned_changes(target, rest, kept);
    free(rest);
    return error;
}

void apply_target_validate(struct apply_target *target, const struct apply_plan *plan)
{
    enum kafka_error error = KAFKA_NONE;
    bool has_seen_acl = false; /* one permission covers all */

    target->validate_only = true;
    for (size_t next = plan->conflict_count, count; next < plan->count && error != NO_RESPONSE;
         next += count) {
        const struct apply_change *changes = &plan->changes[next];
        bool is_acl = changes[0].item->kind == APPLY_ACL;

        count = count_joint_changes(changes, plan->count - next);
        error = is_acl && has_seen_acl ? KAFKA_NONE : validate_joint_changes(target, plan, changes, count);
        has_seen_acl |= is_acl;
        if (error != KAFKA_NONE)
            target->report(target, changes, error);
    }
    target->validate_only = false;
}

bool apply_target_change(struct apply_target *target, const struct apply_plan *plan)
{
    bool has_failed = false;

    for (size_t next = plan->conflict_count; next < plan->count;) {
        const struct apply_change *changes = &plan->changes[next];
        size_t count = count_joint_changes(changes, plan->count - next);
        enum kafka_error error;

        if (has_failed && changes[0].action == APPLY_DELETE && changes[0].item->kind != APPLY_SETTING)
            return false;
        next += count;
        /* A source must not grow without its filtered topic, and an allow must not come without its deny. */
        if (has_failed && changes[0].action == APPLY_CHANGE && changes[0].item->kind == APPLY_TOPIC)
            continue;
        error = send_until_linked(target, changes, count);
        for (size_t i = 0; i < (error == KAFKA_NONE ? count : 1); i++)
            target->report(target, &changes[i], error);
        if (error == NO_RESPONSE || (error != KAFKA_NONE && changes[0].item->kind == APPLY_ACL))
            return false;
        has_failed |= error != KAFKA_NONE;
    }
    return !has_failed;
}

/* The broker that responds may learn of a confirmation later than the one that has made the change. */
static bool await_topic_filter(struct apply_target *target, struct str topic)
{
    struct str key = STR_LITERAL(LINK_UNCONFIRMED_KEY);
    struct describe_configs_request_resource resource = {.resource_type = APPLY_TOPIC_RESOURCE,
                                                         .resource_name = topic,
                                                         .configuration_keys = &key,
                                                         .configuration_keys_count = 1};
    struct describe_configs_request request = {.resources = &resource, .resources_count = 1};
    struct describe_configs_response response;

    for (int i = 0; i < LINK_ATTEMPTS; i++) {
        arena_clear(target->arena);
        if (!apply_target_send(target, API_DESCRIBE_CONFIGS, 3, &request, &response) ||
            ERROR_OF_RESULT(target, response.results) != KAFKA_NONE)
            return false;
        if (response.results->configs_count == 0)
            return true;
        pause_before_repeat();
    }
    buf_printf(
        &target->problem,
        "not all partitions have confirmed the filter of %.*s, so the old one may still decide new records. "
        "Repeat the command until it succeeds; penstock topics describe shows what stops a partition",
        STR_FORMAT(topic));
    return false;
}

bool apply_target_await_filters(struct apply_target *target, const struct apply_items *wanted,
                                const struct apply_items *found)
{
    buf_reset(&target->problem);
    for (size_t i = 0; i < wanted->count; i++) {
        const struct apply_item *item = &wanted->at[i];

        if (item->kind == APPLY_TOPIC &&
            apply_items_find_setting(found, item->topic, "penstock.copy.of") != NULL &&
            !await_topic_filter(target, item->topic))
            return false;
    }
    return true;
}
