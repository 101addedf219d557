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

#define NO_RESPONSE            KAFKA_NETWORK_EXCEPTION
#define NOT_TRIED              KAFKA_OPERATION_NOT_ATTEMPTED
#define LINK_ATTEMPTS          20
#define LINK_PAUSE_MS          100
/* A request stays short enough for its timeout. */
#define REQUEST_STEPS_MAX      1000
#define REQUEST_PARTITIONS_MAX 1000

enum { OPERATION_SET, OPERATION_DELETE }; /* Kafka's ConfigOperation */

/* The error of a response's only result. */
#define ERROR_OF_RESULT(target, results)                                                                     \
    (results##_count == 1                                                                                    \
         ? apply_target_note_error(target, (results)->error_code, (results)->error_message)                  \
         : apply_target_note_error(target, NO_RESPONSE, str_of("the response has no result")))

/* The changes that succeed or fail together, such as a new topic and its settings. */
struct apply_step {
    const struct apply_change *changes;
    size_t count;
    bool has_result;
    enum kafka_error error;
    struct str message; /* in target->arena; may be null */
};

/* The next functions send steps of one kind in one request, so that they share the cluster's syncs, and give
 * the steps their results. They return false if there is no response. */

static bool lack_apply_memory(struct apply_target *target)
{
    apply_target_note_error(target, NO_RESPONSE, str_of("out of memory"));
    return false;
}

static bool send_change_request(struct apply_target *target, int16_t api_key, int16_t version, void *request,
                                void *ret_response)
{
    if (apply_target_send(target, api_key, version, request, ret_response))
        return true;
    if (!target->validate_only)
        buf_append_text(&target->problem, "; the change may have been made anyway");
    return false;
}

static void set_step_result(struct apply_step *step, enum kafka_error error, struct str message)
{
    step->has_result = true;
    step->error = error;
    step->message = message;
}

/* Kafka's results are in any order. */
static void set_named_result(struct apply_step *steps, size_t count, struct str name, enum kafka_error error,
                             struct str message)
{
    for (size_t i = 0; i < count; i++)
        if (str_equal(steps[i].changes->item->topic, name))
            set_step_result(&steps[i], error, message);
}

/* A step is the topic and then its settings.  Requests about topics have versions that a quota delays and
 * never refuses. */
static bool send_topic_creations(struct apply_target *target, struct apply_step *steps, size_t count)
{
    struct create_topics_request request = {.timeout_ms = target->timeout_ms,
                                            .validate_only = target->validate_only};
    struct create_topics_response response;

    if (!MESSAGE_ARRAY(target->arena, request.topics, count))
        return lack_apply_memory(target);
    for (size_t i = 0; i < count; i++) {
        struct create_topics_request_creatable_topic *topic = &request.topics[i];
        const struct apply_change *changes = steps[i].changes;

        topic->name = changes[0].item->topic;
        topic->num_partitions = changes[0].item->partitions;
        topic->replication_factor = (int16_t)changes[0].item->replicas;
        if (!MESSAGE_ARRAY(target->arena, topic->configs, steps[i].count - 1))
            return lack_apply_memory(target);
        for (size_t k = 1; k < steps[i].count; k++) {
            topic->configs[k - 1].name = changes[k].item->key;
            topic->configs[k - 1].value = changes[k].item->value;
        }
    }
    if (!send_change_request(target, API_CREATE_TOPICS, 5, &request, &response))
        return false;
    for (int32_t i = 0; i < response.topics_count; i++)
        set_named_result(steps, count, response.topics[i].name, response.topics[i].error_code,
                         response.topics[i].error_message);
    return true;
}

/* The checks end at the first refusal, because each would wait anew for a cluster that does not respond. */
static bool send_topic_growth(struct apply_target *target, struct apply_step *steps, size_t count)
{
    struct create_partitions_request request = {.timeout_ms = target->timeout_ms,
                                                .validate_only = target->validate_only};
    struct create_partitions_response response;
    char problem[GROWTH_PROBLEM_BYTES];
    enum kafka_error error = KAFKA_NONE;

    if (!MESSAGE_ARRAY(target->arena, request.topics, count))
        return lack_apply_memory(target);
    request.topics_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct apply_item *item = steps[i].changes->item;

        error = error == KAFKA_NONE ? topic_growth_check(target->sender, &target->groups, item->topic,
                                                         item->partitions, problem)
                                    : NOT_TRIED;
        if (error != KAFKA_NONE)
            set_step_result(&steps[i], error, str_of(arena_printf(target->arena, "%s", problem)));
        else
            request.topics[request.topics_count++] = (struct create_partitions_request_topic){
                .name = item->topic, .count = item->partitions, .assignments_count = -1};
    }
    if (!target->validate_only)
        growth_groups_free(&target->groups);
    if (request.topics_count == 0)
        return true;
    if (!send_change_request(target, API_CREATE_PARTITIONS, 2, &request, &response))
        return false;
    for (int32_t i = 0; i < response.results_count; i++)
        set_named_result(steps, count, response.results[i].name, response.results[i].error_code,
                         response.results[i].error_message);
    return true;
}

static bool send_topic_deletions(struct apply_target *target, struct apply_step *steps, size_t count)
{
    struct delete_topics_request request = {.timeout_ms = target->timeout_ms};
    struct delete_topics_response response;

    if (!MESSAGE_ARRAY(target->arena, request.topic_names, count))
        return lack_apply_memory(target);
    for (size_t i = 0; i < count; i++)
        request.topic_names[i] = steps[i].changes->item->topic;
    if (!send_change_request(target, API_DELETE_TOPICS, 4, &request, &response))
        return false;
    for (int32_t i = 0; i < response.responses_count; i++)
        set_named_result(steps, count, response.responses[i].name, response.responses[i].error_code,
                         response.responses[i].error_message);
    return true;
}

static bool send_setting_changes(struct apply_target *target, struct apply_step *steps, size_t count)
{
    struct incremental_alter_configs_request request = {.validate_only = target->validate_only};
    struct incremental_alter_configs_response response;

    if (!MESSAGE_ARRAY(target->arena, request.resources, count))
        return lack_apply_memory(target);
    for (size_t i = 0; i < count; i++) {
        struct incremental_alter_configs_request_alter_configs_resource *resource = &request.resources[i];
        const struct apply_change *changes = steps[i].changes;

        resource->resource_type =
            changes->item->kind == APPLY_GROUP ? APPLY_GROUP_RESOURCE : APPLY_TOPIC_RESOURCE;
        resource->resource_name = changes->item->topic;
        if (!MESSAGE_ARRAY(target->arena, resource->configs, steps[i].count))
            return lack_apply_memory(target);
        for (size_t k = 0; k < steps[i].count; k++) {
            bool is_deletion = changes[k].action == APPLY_DELETE;

            resource->configs[k].name = changes[k].item->key;
            resource->configs[k].config_operation = is_deletion ? OPERATION_DELETE : OPERATION_SET;
            resource->configs[k].value = is_deletion ? str_null() : changes[k].item->value;
        }
    }
    if (!send_change_request(target, API_INCREMENTAL_ALTER_CONFIGS, 1, &request, &response))
        return false;
    for (int32_t i = 0; i < response.responses_count; i++)
        set_named_result(steps, count, response.responses[i].resource_name, response.responses[i].error_code,
                         response.responses[i].error_message);
    return true;
}

static bool send_acl_creations(struct apply_target *target, struct apply_step *steps, size_t count)
{
    struct create_acls_request request = {0};
    struct create_acls_response response;

    if (!MESSAGE_ARRAY(target->arena, request.creations, count))
        return lack_apply_memory(target);
    for (size_t i = 0; i < count; i++) {
        const struct acl *acl = &steps[i].changes->item->acl;

        request.creations[i] =
            (struct create_acls_request_acl_creation){.resource_type = acl->resource,
                                                      .resource_name = acl->name,
                                                      .resource_pattern_type = acl->pattern,
                                                      .principal = acl->principal,
                                                      .host = acl->host,
                                                      .operation = acl->operation,
                                                      .permission_type = acl->permission};
    }
    if (!send_change_request(target, API_CREATE_ACLS, 2, &request, &response))
        return false;
    for (size_t i = 0; i < count && response.results_count == request.creations_count; i++)
        set_step_result(&steps[i], response.results[i].error_code, response.results[i].error_message);
    return true;
}

static bool send_acl_deletions(struct apply_target *target, struct apply_step *steps, size_t count)
{
    struct delete_acls_request request = {0};
    struct delete_acls_response response;

    if (!MESSAGE_ARRAY(target->arena, request.filters, count))
        return lack_apply_memory(target);
    for (size_t i = 0; i < count; i++) {
        const struct acl *acl = &steps[i].changes->item->acl;

        request.filters[i] = (struct delete_acls_request_filter){.resource_type_filter = acl->resource,
                                                                 .resource_name_filter = acl->name,
                                                                 .pattern_type_filter = acl->pattern,
                                                                 .principal_filter = acl->principal,
                                                                 .host_filter = acl->host,
                                                                 .operation = acl->operation,
                                                                 .permission_type = acl->permission};
    }
    if (!send_change_request(target, API_DELETE_ACLS, 2, &request, &response))
        return false;
    for (size_t i = 0; i < count && response.filter_results_count == request.filters_count; i++) {
        const struct delete_acls_response_filter_result *result = &response.filter_results[i];

        if (result->error_code != KAFKA_NONE || result->matching_acls_count == 0)
            set_step_result(&steps[i], result->error_code, result->error_message);
        else if (result->matching_acls_count == 1)
            set_step_result(&steps[i], result->matching_acls->error_code,
                            result->matching_acls->error_message);
    }
    return true;
}

static struct str wire_name_of_entity(const struct apply_item *item, size_t part)
{
    return str_equal_text(item->entity[part], "*") ? str_null() : item->entity[part];
}

static bool is_result_of_quota(const struct alter_client_quotas_response_entry_data *result,
                               const struct apply_item *item)
{
    int32_t parts = 0, matches = 0;

    for (size_t i = 0; i < APPLY_ENTITY_PARTS; i++) {
        struct str name = wire_name_of_entity(item, i);

        if (str_is_null(item->entity[i]))
            continue;
        parts++;
        for (int32_t k = 0; k < result->entity_count; k++)
            matches += str_equal_text(result->entity[k].entity_type, apply_entity_types[i]) &&
                       str_is_null(result->entity[k].entity_name) == str_is_null(name) &&
                       str_equal(result->entity[k].entity_name, name);
    }
    return matches == parts && parts == result->entity_count;
}

/* A step has the quotas of one entity, because a request may name it only once. */
static bool send_quota_changes(struct apply_target *target, struct apply_step *steps, size_t count)
{
    struct alter_client_quotas_request request = {.validate_only = target->validate_only};
    struct alter_client_quotas_response response;

    if (!MESSAGE_ARRAY(target->arena, request.entries, count))
        return lack_apply_memory(target);
    for (size_t i = 0; i < count; i++) {
        struct alter_client_quotas_request_entry_data *entry = &request.entries[i];
        const struct apply_change *changes = steps[i].changes;

        if (!MESSAGE_ARRAY(target->arena, entry->entity, APPLY_ENTITY_PARTS) ||
            !MESSAGE_ARRAY(target->arena, entry->ops, steps[i].count))
            return lack_apply_memory(target);
        entry->entity_count = 0;
        for (size_t k = 0; k < APPLY_ENTITY_PARTS; k++)
            if (!str_is_null(changes->item->entity[k]))
                entry->entity[entry->entity_count++] = (struct alter_client_quotas_request_entity_data){
                    .entity_type = str_of(apply_entity_types[k]),
                    .entity_name = wire_name_of_entity(changes->item, k)};
        for (size_t k = 0; k < steps[i].count; k++)
            entry->ops[k] =
                (struct alter_client_quotas_request_op_data){.key = changes[k].item->key,
                                                             .value = changes[k].item->rate,
                                                             .remove = changes[k].action == APPLY_DELETE};
    }
    if (!send_change_request(target, API_ALTER_CLIENT_QUOTAS, 0, &request, &response))
        return false;
    for (int32_t k = 0; k < response.entries_count; k++)
        for (size_t i = 0; i < count; i++)
            if (is_result_of_quota(&response.entries[k], steps[i].changes->item))
                set_step_result(&steps[i], response.entries[k].error_code, response.entries[k].error_message);
    return true;
}

typedef bool step_sender(struct apply_target *target, struct apply_step *steps, size_t count);

/* Returns NULL for a queue, which takes several requests. */
static step_sender *sender_of_step(const struct apply_change *first)
{
    enum apply_kind kind = first->item->kind;

    if (kind == APPLY_QUEUE || kind == APPLY_RULE)
        return NULL;
    if (kind == APPLY_SETTING || kind == APPLY_GROUP)
        return send_setting_changes;
    if (kind == APPLY_ACL)
        return first->action == APPLY_DELETE ? send_acl_deletions : send_acl_creations;
    if (kind == APPLY_QUOTA)
        return send_quota_changes;
    if (first->action == APPLY_CREATE)
        return send_topic_creations;
    return first->action == APPLY_DELETE ? send_topic_deletions : send_topic_growth;
}

static enum kafka_error note_step_result(struct apply_target *target, const struct apply_step *step)
{
    buf_reset(&target->problem);
    return step->has_result
               ? apply_target_note_error(target, step->error, step->message)
               : apply_target_note_error(target, NO_RESPONSE, str_of("the response has no result"));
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
    struct apply_step step = {.changes = changes, .count = count};
    step_sender *send = sender_of_step(changes);

    arena_clear(target->arena);
    buf_reset(&target->problem);
    if (target->validate_only && is_deletion && (item->kind & (APPLY_TOPIC | APPLY_QUEUE)) != 0 &&
        are_deletions_disabled(target))
        return apply_target_note_error(target, KAFKA_TOPIC_DELETION_DISABLED,
                                       str_of("the cluster has delete.topic.enable=false"));
    if (target->validate_only && (item->kind == APPLY_ACL || (item->kind == APPLY_TOPIC && is_deletion)))
        return ask_for_permission(target, item);
    if (send == NULL)
        return apply_queue_change(target, changes, count);
    return send(target, &step, 1) ? note_step_result(target, &step) : NO_RESPONSE;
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

static bool is_same_quota_entity(const struct apply_change *a, const struct apply_change *b)
{
    bool is_same = b->item->kind == APPLY_QUOTA && (a->action == APPLY_DELETE) == (b->action == APPLY_DELETE);

    for (size_t i = 0; i < APPLY_ENTITY_PARTS; i++)
        is_same &= str_is_null(a->item->entity[i]) == str_is_null(b->item->entity[i]) &&
                   str_equal(a->item->entity[i], b->item->entity[i]);
    return is_same;
}

/* Returns how many of the `left` changes form the next step. */
static size_t count_joint_changes(const struct apply_change *changes, size_t left)
{
    enum apply_kind kind = kind_of_joint_items(changes[0].item->kind);
    size_t count = 1;

    if (changes[0].item->kind == APPLY_TOPIC && changes[0].action != APPLY_CREATE)
        return 1;
    while (count < left && (changes[0].item->kind == APPLY_QUOTA
                                ? is_same_quota_entity(changes, &changes[count])
                                : changes[count].item->kind == kind &&
                                      str_equal(changes[count].item->topic, changes[0].item->topic)))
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

        /* alone, a refused quota is reported with its own key */
        count = changes[0].item->kind == APPLY_QUOTA ? 1 : count_joint_changes(changes, plan->count - next);
        error = is_acl && has_seen_acl ? KAFKA_NONE : validate_joint_changes(target, plan, changes, count);
        has_seen_acl |= is_acl;
        if (error != KAFKA_NONE)
            target->report(target, changes, error);
    }
    growth_groups_free(&target->groups);
    target->validate_only = false;
}

/* Lists the steps of the next request, and returns their number. None of them depends on another. */
static size_t list_request_steps(const struct apply_change *changes, size_t left,
                                 struct apply_step ret[static REQUEST_STEPS_MAX])
{
    int64_t partitions = 0;
    size_t count = 0;

    for (size_t next = 0; next < left && count < REQUEST_STEPS_MAX; next += ret[count++].count) {
        const struct apply_change *first = &changes[next];

        partitions += first->item->partitions > 0 ? first->item->partitions : 0;
        if (count > 0 &&
            (sender_of_step(first) == NULL || sender_of_step(first) != sender_of_step(changes) ||
             !apply_changes_are_independent(changes, first) || partitions > REQUEST_PARTITIONS_MAX))
            break;
        ret[count] = (struct apply_step){.changes = first, .count = count_joint_changes(first, left - next)};
    }
    return count;
}

static void report_apply_step(struct apply_target *target, struct apply_step *step, enum kafka_error error)
{
    step->error = error;
    for (size_t i = 0; error != NOT_TRIED && i < (error == KAFKA_NONE ? step->count : 1); i++)
        target->report(target, &step->changes[i], error);
}

/* Topics with the default number of partitions can together exceed what a request may create. */
static bool may_exceed_request_limit(const struct apply_step *steps, size_t count)
{
    bool has_violation = false;

    for (const struct apply_step *step = steps; step < steps + count; step++) {
        if (step->error == KAFKA_NONE)
            return false;
        has_violation |= step->error == KAFKA_POLICY_VIOLATION;
    }
    return has_violation && sender_of_step(steps->changes) == send_topic_creations;
}

/* Reports the steps, and leaves the outcome in their `error`. Returns false if a response is missing. */
static bool make_steps(struct apply_target *target, struct apply_step *steps, size_t count)
{
    bool has_responses = true;

    arena_clear(target->arena);
    buf_reset(&target->problem);
    if (count > 1 && !sender_of_step(steps->changes)(target, steps, count)) {
        for (struct apply_step *step = steps; step < steps + count; step++)
            report_apply_step(target, step, step->has_result ? note_step_result(target, step) : NO_RESPONSE);
        return false;
    }
    if (count > 1 && may_exceed_request_limit(steps, count)) {
        for (size_t i = 0; i < count; i++)
            steps[i] = (struct apply_step){.changes = steps[i].changes, .count = steps[i].count};
        return make_steps(target, steps, count / 2) &&
               make_steps(target, steps + count / 2, count - count / 2);
    }
    for (struct apply_step *step = steps; count > 1 && step < steps + count; step++) {
        enum kafka_error error = note_step_result(target, step);

        step->has_result = !may_lack_other_topic(target, step->changes, error);
        if (step->has_result)
            report_apply_step(target, step, error);
        has_responses &= error != NO_RESPONSE;
    }
    for (struct apply_step *step = steps; has_responses && step < steps + count; step++) {
        if (!step->has_result)
            report_apply_step(target, step, send_until_linked(target, step->changes, step->count));
        has_responses = step->error != NO_RESPONSE;
    }
    return has_responses;
}

bool apply_target_change(struct apply_target *target, const struct apply_plan *plan)
{
    struct apply_step steps[REQUEST_STEPS_MAX];
    bool has_failed = false;

    for (size_t next = plan->conflict_count; next < plan->count;) {
        const struct apply_change *first = &plan->changes[next];
        size_t count = list_request_steps(first, plan->count - next, steps);

        if (has_failed && first->action == APPLY_DELETE && first->item->kind != APPLY_SETTING)
            return false;
        for (size_t i = 0; i < count; i++)
            next += steps[i].count;
        /* A source must not grow without its filtered topic, and an allow must not come without its deny. */
        if (has_failed && first->action == APPLY_CHANGE && first->item->kind == APPLY_TOPIC)
            continue;
        if (!make_steps(target, steps, count))
            return false;
        for (size_t i = 0; i < count; i++) {
            if (steps[i].error != KAFKA_NONE && first->item->kind == APPLY_ACL)
                return false;
            has_failed |= steps[i].error != KAFKA_NONE;
        }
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
