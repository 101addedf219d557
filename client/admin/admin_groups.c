/* Lists, describes and deletes groups, and removes their members. */
#include "client/admin/admin_groups.h"

#include "client/assignor/consumer_protocol.h"
#include "client/core/coordinator_call.h"
#include "client/core/partition_list.h"
#include "client/core/result.h"
#include "common/array.h"
#include "msg/consumer_group_describe.h"
#include "msg/delete_groups.h"
#include "msg/describe_groups.h"
#include "msg/leave_group.h"
#include "msg/list_groups.h"
#include "msg/share_group_describe.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

static const char *copy(struct arena *arena, struct str text)
{
    const char *copied = arena_str_dup(arena, str_is_null(text) ? STR_LITERAL("") : text);

    return copied == NULL ? "" : copied;
}

/* ---- list ---- */

struct group_collector {
    struct arena *arena; /* owned by the result */
    struct pst_group_listing *groups;
    size_t count;
    size_t capacity;
};

static bool take_list(struct group_collector *collector, const struct list_groups_response *response)
{
    for (int32_t i = 0; i < response->groups_count; i++) {
        const struct list_groups_response_listed_group *from = &response->groups[i];

        if (!ARRAY_RESERVE(collector->groups, collector->capacity, collector->count + 1))
            return false;
        collector->groups[collector->count++] =
            (struct pst_group_listing){.group_id = copy(collector->arena, from->group_id),
                                       .protocol_type = copy(collector->arena, from->protocol_type),
                                       .state = copy(collector->arena, from->group_state),
                                       .type = copy(collector->arena, from->group_type)};
    }
    return true;
}

static int compare_groups(const void *a, const void *b)
{
    return strcmp(((const struct pst_group_listing *)a)->group_id,
                  ((const struct pst_group_listing *)b)->group_id);
}

/* Lists the groups that one broker coordinates. */
static pst_err_t list_of(struct pst_client *client, int32_t broker, int64_t deadline_us,
                         struct group_collector *collector, struct pst_error *error)
{
    struct list_groups_request request;
    struct client_call call = {.target = CALL_BROKER,
                               .broker = broker,
                               .api_key = API_LIST_GROUPS,
                               .version_max = 5,
                               .request = &request,
                               .deadline_us = deadline_us};

    message_init(&list_groups_request_schema, &request);
    for (unsigned attempt = 0;; attempt++) {
        const struct list_groups_response *response;
        struct reply reply;
        pst_err_t code = call_send(client, &call, &reply, error);

        if (code != PST_ERR_NONE)
            return code;
        response = reply.message;
        code = response->error_code;
        if (code == PST_ERR_NONE && !take_list(collector, response))
            code = PST_ERR_NO_MEMORY;
        reply_free(&reply);
        if (error_action(code) != ERROR_RETRY)
            return code == PST_ERR_NONE ? code : error_set_code(error, code);
        code = call_pause(client, attempt, deadline_us, pst_err_text(code), error);
        if (code != PST_ERR_NONE)
            return code;
    }
}

pst_err_t pst_list_groups(struct pst_client *client, int64_t timeout_ms, const struct pst_group_list **ret,
                          struct pst_error *error)
{
    const struct pst_cluster *cluster;
    struct pst_group_listing *groups;
    struct pst_group_list *result;
    struct group_collector collector = {0};
    int64_t deadline_us;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    deadline_us = call_deadline_us(client, timeout_ms);
    code = pst_describe_cluster(client, timeout_ms, &cluster, error);
    if (code != PST_ERR_NONE)
        return code;
    result = result_new(sizeof *result, &collector.arena);
    if (result == NULL)
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; code == PST_ERR_NONE && i < cluster->broker_count; i++)
        code = list_of(client, cluster->brokers[i].id, deadline_us, &collector, error);
    pst_result_free(cluster);
    groups = code == PST_ERR_NONE ? arena_array(collector.arena, collector.count, sizeof *groups) : NULL;
    if (code == PST_ERR_NONE && groups == NULL)
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    if (code == PST_ERR_NONE && collector.count > 0) {
        memcpy(groups, collector.groups, collector.count * sizeof *groups);
        qsort(groups, collector.count, sizeof *groups, compare_groups);
    }
    free(collector.groups);
    if (code != PST_ERR_NONE) {
        pst_result_free(result);
        return code;
    }
    *result = (struct pst_group_list){groups, collector.count};
    *ret = result;
    return PST_ERR_NONE;
}

/* ---- describe ---- */

static int compare_group_members(const void *a, const void *b)
{
    return strcmp(((const struct pst_group_member *)a)->member_id,
                  ((const struct pst_group_member *)b)->member_id);
}

void group_info_set_members(struct pst_group_info *to, struct pst_group_member *members, size_t count)
{
    to->members = members;
    to->member_count = members == NULL ? 0 : count;
    if (to->member_count > 0)
        qsort(members, count, sizeof *members, compare_group_members);
}

/* Appends one topic's partitions to the member's list.  The caller has allocated enough space. */
static void add_assigned(struct arena *arena, struct pst_partition_name *partitions, size_t *count,
                         struct str topic, const int32_t *numbers, int32_t number_count)
{
    const char *name = copy(arena, topic);

    for (int32_t i = 0; i < number_count; i++)
        partitions[(*count)++] = (struct pst_partition_name){name, numbers[i]};
}

void group_member_set_partitions(struct pst_group_member *member, struct pst_partition_name *partitions,
                                 size_t count)
{
    if (count > 0)
        qsort(partitions, count, sizeof *partitions, compare_partition_names);
    member->partitions = partitions;
    member->partition_count = count;
}

/* Decodes a classic member's assignment.  The format is known only for the protocol type "consumer". */
static void read_classic_assignment(struct arena *arena, struct str bytes, struct pst_group_member *member)
{
    struct consumer_protocol_assignment assignment;
    struct pst_partition_name *partitions;
    size_t count = 0;

    if (assignment_decode(bytes, arena, &assignment) != PST_OK)
        return;
    for (int32_t i = 0; i < assignment.assigned_partitions_count; i++)
        count += (size_t)assignment.assigned_partitions[i].partitions_count;
    partitions = arena_array(arena, count, sizeof *partitions);
    count = 0;
    for (int32_t i = 0; partitions != NULL && i < assignment.assigned_partitions_count; i++)
        add_assigned(arena, partitions, &count, assignment.assigned_partitions[i].topic,
                     assignment.assigned_partitions[i].partitions,
                     assignment.assigned_partitions[i].partitions_count);
    group_member_set_partitions(member, partitions, count);
}

static void take_classic(const struct describe_groups_response_described_group *from, struct arena *arena,
                         struct pst_group_info *to)
{
    size_t count = from->members_count < 0 ? 0 : (size_t)from->members_count;
    struct pst_group_member *members = arena_array(arena, count, sizeof *members);
    bool is_consumer = str_equal_text(from->protocol_type, CONSUMER_PROTOCOL_TYPE);

    to->code = from->error_code;
    to->text =
        str_is_null(from->error_message) ? pst_err_text(from->error_code) : copy(arena, from->error_message);
    to->type = "classic";
    to->state = from->error_code == KAFKA_GROUP_ID_NOT_FOUND ? "Dead" : copy(arena, from->group_state);
    to->assignor = copy(arena, from->protocol_data);
    to->epoch = -1;
    for (size_t i = 0; members != NULL && i < count; i++) {
        const struct describe_groups_response_described_group_member *member = &from->members[i];

        members[i] = (struct pst_group_member){.member_id = copy(arena, member->member_id),
                                               .instance_id = arena_str_dup(arena, member->group_instance_id),
                                               .client_id = copy(arena, member->client_id),
                                               .host = copy(arena, member->client_host)};
        if (is_consumer)
            read_classic_assignment(arena, member->member_assignment, &members[i]);
    }
    group_info_set_members(to, members, count);
}

static void take_848(const struct consumer_group_describe_response_described_group *from, struct arena *arena,
                     struct pst_group_info *to)
{
    size_t count = from->members_count < 0 ? 0 : (size_t)from->members_count;
    struct pst_group_member *members = arena_array(arena, count, sizeof *members);

    to->type = "consumer";
    to->state = copy(arena, from->group_state);
    to->assignor = copy(arena, from->assignor_name);
    to->epoch = from->group_epoch;
    to->text = "";
    for (size_t i = 0; members != NULL && i < count; i++) {
        const struct consumer_group_describe_response_member *member = &from->members[i];
        const struct consumer_group_describe_response_assignment *assignment = &member->assignment;
        struct pst_partition_name *partitions;
        size_t total = 0;

        members[i] = (struct pst_group_member){.member_id = copy(arena, member->member_id),
                                               .instance_id = arena_str_dup(arena, member->instance_id),
                                               .client_id = copy(arena, member->client_id),
                                               .host = copy(arena, member->client_host)};
        for (int32_t t = 0; t < assignment->topic_partitions_count; t++)
            total += (size_t)assignment->topic_partitions[t].partitions_count;
        partitions = arena_array(arena, total, sizeof *partitions);
        total = 0;
        for (int32_t t = 0; partitions != NULL && t < assignment->topic_partitions_count; t++)
            add_assigned(arena, partitions, &total, assignment->topic_partitions[t].topic_name,
                         assignment->topic_partitions[t].partitions,
                         assignment->topic_partitions[t].partitions_count);
        group_member_set_partitions(&members[i], partitions, total);
    }
    group_info_set_members(to, members, count);
}

static pst_err_t error_of_848(const void *message, int16_t version)
{
    const struct consumer_group_describe_response *response = message;

    (void)version;
    return response->groups_count == 1 ? response->groups[0].error_code : PST_ERR_BAD_RESPONSE;
}

static pst_err_t error_of_classic(const void *message, int16_t version)
{
    const struct describe_groups_response *response = message;

    (void)version;
    return response->groups_count == 1 ? response->groups[0].error_code : PST_ERR_BAD_RESPONSE;
}

/* Returns false if the group is not a KIP-848 group, the broker does not support such groups, or the
 * request fails. */
static bool describe_848(struct pst_client *client, const char *group_id, int64_t deadline_us,
                         struct arena *arena, struct pst_group_info *to)
{
    struct str name = str_of(group_id);
    struct consumer_group_describe_request request;
    struct coordinator_call call = {
        .call = {.api_key = API_CONSUMER_GROUP_DESCRIBE, .version_max = 1, .request = &request},
        .key = group_id,
        .error_of = error_of_848};
    struct reply reply;
    bool found;

    message_init(&consumer_group_describe_request_schema, &request);
    request.group_ids = &name;
    request.group_ids_count = 1;
    if (coordinator_call_send(client, &call, deadline_us, &reply, &to->coordinator, NULL) != PST_ERR_NONE)
        return false;
    found = error_of_848(reply.message, reply.version) == PST_ERR_NONE;
    if (found)
        take_848(((const struct consumer_group_describe_response *)reply.message)->groups, arena, to);
    reply_free(&reply);
    return found;
}

static void take_share_group(const struct share_group_describe_response_described_group *from,
                             struct arena *arena, struct pst_group_info *to)
{
    size_t count = from->members_count < 0 ? 0 : (size_t)from->members_count;
    struct pst_group_member *members = arena_array(arena, count, sizeof *members);

    to->code = from->error_code;
    to->text = from->error_code == KAFKA_NONE ? "" : pst_err_text(from->error_code);
    to->type = "share";
    to->state = copy(arena, from->group_state);
    to->assignor = copy(arena, from->assignor_name);
    to->epoch = from->group_epoch;
    for (size_t i = 0; members != NULL && i < count; i++) {
        const struct share_group_describe_response_member *member = &from->members[i];
        const struct share_group_describe_response_topic_partitions *topics =
            member->assignment.topic_partitions;
        struct pst_partition_name *partitions;
        size_t total = 0;

        members[i] = (struct pst_group_member){.member_id = copy(arena, member->member_id),
                                               .client_id = copy(arena, member->client_id),
                                               .host = copy(arena, member->client_host)};
        for (int32_t t = 0; t < member->assignment.topic_partitions_count; t++)
            total += (size_t)topics[t].partitions_count;
        partitions = arena_array(arena, total, sizeof *partitions);
        total = 0;
        for (int32_t t = 0; partitions != NULL && t < member->assignment.topic_partitions_count; t++)
            add_assigned(arena, partitions, &total, topics[t].topic_name, topics[t].partitions,
                         topics[t].partitions_count);
        group_member_set_partitions(&members[i], partitions, total);
    }
    group_info_set_members(to, members, count);
}

static pst_err_t error_of_share_group(const void *message, int16_t version)
{
    const struct share_group_describe_response *response = message;

    (void)version;
    return response->groups_count == 1 ? response->groups[0].error_code : PST_ERR_BAD_RESPONSE;
}

/* Leaves *to unchanged unless the group is a share group. */
static void describe_if_share_group(struct pst_client *client, const char *group_id, int64_t deadline_us,
                                    struct arena *arena, struct pst_group_info *to)
{
    struct str name = str_of(group_id);
    struct share_group_describe_request request = {.group_ids = &name, .group_ids_count = 1};
    struct coordinator_call call = {.call = {.api_key = API_SHARE_GROUP_DESCRIBE,
                                             .version_min = 1,
                                             .version_max = 1,
                                             .request = &request},
                                    .key = group_id,
                                    .error_of = error_of_share_group};
    struct reply reply;
    pst_err_t code;

    if (coordinator_call_send(client, &call, deadline_us, &reply, NULL, NULL) != PST_ERR_NONE)
        return;
    code = error_of_share_group(reply.message, reply.version);
    if (code == KAFKA_NONE || code == KAFKA_TOPIC_AUTHORIZATION_FAILED)
        take_share_group(((const struct share_group_describe_response *)reply.message)->groups, arena, to);
    reply_free(&reply);
}

static pst_err_t describe_any_group(struct pst_client *client, const char *group_id, int64_t deadline_us,
                                    struct arena *arena, struct pst_group_info *to, struct pst_error *error)
{
    struct str name = str_of(group_id);
    struct describe_groups_request request;
    struct coordinator_call call = {
        .call = {.api_key = API_DESCRIBE_GROUPS, .version_max = 6, .request = &request},
        .key = group_id,
        .error_of = error_of_classic};
    struct reply reply;
    pst_err_t code;

    to->group_id = copy(arena, name);
    if (describe_848(client, group_id, deadline_us, arena, to))
        return PST_ERR_NONE;
    message_init(&describe_groups_request_schema, &request);
    request.groups = &name;
    request.groups_count = 1;
    code = coordinator_call_send(client, &call, deadline_us, &reply, &to->coordinator, error);
    if (code != PST_ERR_NONE)
        return code;
    if (error_of_classic(reply.message, reply.version) == PST_ERR_BAD_RESPONSE)
        code = error_set_code(error, PST_ERR_BAD_RESPONSE);
    else
        take_classic(((const struct describe_groups_response *)reply.message)->groups, arena, to);
    reply_free(&reply);
    if (code == PST_ERR_NONE && strcmp(to->state, "Dead") == 0)
        describe_if_share_group(client, group_id, deadline_us, arena, to);
    if (code == PST_ERR_NONE && strcmp(to->state, "Dead") == 0)
        code = describe_if_streams_group(client, deadline_us, arena, to, error);
    return code;
}

pst_err_t pst_describe_groups(struct pst_client *client, const char *const *group_ids, size_t count,
                              int64_t timeout_ms, const struct pst_group_infos **ret, struct pst_error *error)
{
    struct pst_group_infos *result;
    struct pst_group_info *groups;
    struct arena *arena;
    pst_err_t code = PST_ERR_NONE;

    if (client == NULL || ret == NULL || (group_ids == NULL && count > 0))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, group_ids and ret must be given");
    result = result_new(sizeof *result, &arena);
    groups = result == NULL ? NULL : arena_array(arena, count, sizeof *groups);
    if (groups == NULL)
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; code == PST_ERR_NONE && i < count; i++)
        code = describe_any_group(client, group_ids[i], call_deadline_us(client, timeout_ms), arena,
                                  &groups[i], error);
    if (code != PST_ERR_NONE) {
        pst_result_free(result);
        return code;
    }
    *result = (struct pst_group_infos){groups, count};
    *ret = result;
    return PST_ERR_NONE;
}

/* ---- delete ---- */

static pst_err_t error_of_deletion(const void *message, int16_t version)
{
    const struct delete_groups_response *response = message;

    (void)version;
    return response->results_count == 1 ? response->results[0].error_code : PST_ERR_BAD_RESPONSE;
}

static struct str refusal_of_group_deletion(const struct delete_groups_response *response)
{
    const struct delete_groups_response_deletable_group_result *result = response->results;

    if (response->results_count != 1)
        return str_null();
    return str_items(str_is_null(result->refusal) ? result->error_message : result->refusal);
}

pst_err_t pst_delete_groups(struct pst_client *client, struct pst_group_removal *groups, size_t count,
                            int64_t timeout_ms, struct pst_error *error)
{
    int64_t deadline_us;

    if (client == NULL || (groups == NULL && count > 0))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and groups must be given");
    for (size_t i = 0; i < count; i++)
        if (groups[i].group_id == NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "group %zu has no name", i);
    deadline_us = call_deadline_us(client, timeout_ms);
    for (size_t i = 0; i < count; i++) {
        struct str name = str_of(groups[i].group_id);
        struct delete_groups_request request;
        struct coordinator_call call = {
            .call = {.api_key = API_DELETE_GROUPS, .version_max = 3, .request = &request},
            .key = groups[i].group_id,
            .error_of = error_of_deletion};
        struct reply reply;
        pst_err_t code;

        message_init(&delete_groups_request_schema, &request);
        request.groups_names = &name;
        request.groups_names_count = 1;
        code = coordinator_call_send(client, &call, deadline_us, &reply, NULL, error);
        if (code != PST_ERR_NONE)
            return code;
        outcome_set(&groups[i].outcome, error_of_deletion(reply.message, reply.version),
                    refusal_of_group_deletion(reply.message));
        reply_free(&reply);
    }
    return PST_ERR_NONE;
}

/* ---- members ---- */

static pst_err_t error_of_leave(const void *response, int16_t version)
{
    (void)version;
    return ((const struct leave_group_response *)response)->error_code;
}

pst_err_t pst_remove_group_members(struct pst_client *client, const char *group_id,
                                   struct pst_member_removal *members, size_t count, int64_t timeout_ms,
                                   struct pst_error *error)
{
    struct leave_group_request request;
    const struct leave_group_response *response;
    struct coordinator_call call = {
        .call = {.api_key = API_LEAVE_GROUP, .version_min = 3, .version_max = 5, .request = &request},
        .key = group_id,
        .error_of = error_of_leave};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || group_id == NULL || (members == NULL && count > 0))
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, group_id and members must be given");
    for (size_t i = 0; i < count; i++)
        if (members[i].member_id == NULL && members[i].instance_id == NULL)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "member %zu has neither a member id nor an instance id", i);
    message_init(&leave_group_request_schema, &request);
    request.group_id = str_of(group_id);
    request.members = calloc(count + 1, sizeof *request.members);
    if (request.members == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++) {
        message_init(&leave_group_request_member_identity_schema, &request.members[i]);
        request.members[i].member_id = str_of(members[i].member_id != NULL ? members[i].member_id : "");
        request.members[i].group_instance_id = str_of(members[i].instance_id);
    }
    request.members_count = (int32_t)count;
    code = coordinator_call_send(client, &call, call_deadline_us(client, timeout_ms), &reply, NULL, error);
    free(request.members);
    if (code != PST_ERR_NONE)
        return code;
    response = reply.message;
    code = response->error_code;
    if (code != PST_ERR_NONE)
        error_set(error, code, "group %.100s: %s", group_id, pst_err_text(code));
    for (size_t i = 0; i < count && code == PST_ERR_NONE; i++) { /* the response has the request's order */
        bool has_response = (int32_t)i < response->members_count;

        outcome_set(&members[i].outcome,
                    has_response ? response->members[i].error_code : PST_ERR_BAD_RESPONSE, str_null());
    }
    reply_free(&reply);
    return code;
}
