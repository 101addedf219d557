/* DescribeGroups, ListGroups, DeleteGroups. Each request may involve several shards. */
#include "broker/core/api/group/share_change_run.h"
#include "broker/core/group/group_requests.h"
#include "broker/core/metadata/queue_guard.h"
#include "broker/core/request/call_access.h"
#include "broker/core/request/coordinator_call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/security/audit.h"
#include "common/os/logger.h"
#include "common/repeated.h"
#include "protocol/error_codes.h"

#include "msg/delete_groups.h"
#include "msg/describe_groups.h"
#include "msg/list_groups.h"

/* ---- DescribeGroups ---- */

typedef struct describe_groups_response_described_group described_group;

static void describe_groups_prepare(struct call_series *series)
{
    const struct describe_groups_request *request = series->call->request;

    series->request.run = group_describe;
    series->request.body = &request->groups[series->index];
    series->id = request->groups[series->index];
}

static void describe_groups_refused(struct call_series *series, enum kafka_error error)
{
    const struct describe_groups_request *request = series->call->request;
    struct describe_groups_response *response = series->response;
    described_group *group = &response->groups[series->index];

    message_init(&describe_groups_response_described_group_schema, group);
    group->error_code = error;
    group->group_id = request->groups[series->index];
}

static void on_describe_groups_response(struct call_series *series, const void *shard_response)
{
    const struct describe_groups_request *request = series->call->request;
    struct describe_groups_response *response = series->response;
    described_group *group = &response->groups[series->index];

    if (message_copy(&describe_groups_response_described_group_schema, series->call->version, shard_response,
                     series->call->arena, group) != PST_OK)
        describe_groups_refused(series, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (request->include_authorized_operations && group->error_code == KAFKA_NONE)
        group->authorized_operations = call_operations(series->call, ACL_GROUP, group->group_id);
}

static void respond_groups(struct call_series *series)
{
    call_respond(series->call, series->response);
}

void api_handle_describe_groups(struct call *call)
{
    static const struct call_series_kind kind = {.prepare = describe_groups_prepare,
                                                 .on_response = on_describe_groups_response,
                                                 .refused = describe_groups_refused,
                                                 .end = respond_groups};
    const struct describe_groups_request *request = call->request;
    struct describe_groups_response *response = arena_alloc(call->arena, sizeof *response);

    if (response != NULL) {
        message_init(&describe_groups_response_schema, response);
        response->groups = arena_array(call->arena, (size_t)request->groups_count, sizeof *response->groups);
        response->groups_count = request->groups_count;
    }
    if (response == NULL || response->groups == NULL)
        call_fail(call, "out of memory");
    else
        group_series_begin(call, &kind, request->groups_count, response);
}

/* ---- DeleteGroups ---- */

struct groups_deletion {
    struct call *call;
    struct delete_groups_response response;
    bool *is_share_group; /* by result; these are deleted after the others */
    int32_t index;        /* of the share group that is being deleted */
    struct share_change_run run;
};

static void delete_prepare(struct call_series *series)
{
    const struct delete_groups_request *request = series->call->request;
    struct groups_deletion *deletion = series->response;

    deletion->response.results[series->index].group_id = request->groups_names[series->index];
    series->request.run = group_delete;
    series->request.body = &request->groups_names[series->index];
    series->id = request->groups_names[series->index];
}

static void on_share_group_to_delete(struct call_series *series, const void *id)
{
    (void)id;
    ((struct groups_deletion *)series->response)->is_share_group[series->index] = true;
}

static void set_group_deletion_error(struct groups_deletion *deletion, int32_t index, enum kafka_error error)
{
    struct delete_groups_response_deletable_group_result *result = &deletion->response.results[index];

    result->error_code = error;
    if (error == KAFKA_POLICY_VIOLATION) {
        result->error_message = str_of(queue_guard_progress_refusal(result->group_id, deletion->call->arena));
        result->refusal = result->error_message; /* each version has only one of the two fields */
    }
}

/* A script that deletes all idle groups must succeed, but must not make a queue repeat its redriven jobs. The
 * client therefore gets no error, and only `refusal` shows that the group stays. */
static void report_kept_progress(struct delete_groups_response_deletable_group_result *result)
{
    result->error_code = KAFKA_NONE;
    result->refusal = STR_LITERAL("The queue keeps the progress of its redrives.");
    LOG_WARN(
        "queue.progress_kept",
        "group=\"%.*s\" effect=\"the group stays, so that redriven and discarded jobs do not run again\"",
        STR_FORMAT(result->group_id));
}

static void delete_refused(struct call_series *series, enum kafka_error error)
{
    struct groups_deletion *deletion = series->response;

    if (error == KAFKA_POLICY_VIOLATION)
        report_kept_progress(&deletion->response.results[series->index]);
    else
        set_group_deletion_error(deletion, series->index, error);
    deletion->is_share_group[series->index] = false;
}

static void share_group_deleted(struct share_change_run *run, enum kafka_error error);

static void delete_share_groups(struct groups_deletion *deletion)
{
    const struct delete_groups_response *response = &deletion->response;
    struct call *call = deletion->call;
    struct audit_text group;

    for (; deletion->index < response->results_count; deletion->index++) {
        enum kafka_error error;

        if (!deletion->is_share_group[deletion->index])
            continue;
        deletion->run =
            (struct share_change_run){.change = {.kind = SHARE_CHANGE_DELETE_GROUP,
                                                 .group_id = response->results[deletion->index].group_id},
                                      .env = call->env,
                                      .arena = call->arena,
                                      .done = share_group_deleted};
        error = share_change_start(&deletion->run);
        if (error == KAFKA_NONE)
            return;
        response->results[deletion->index].error_code = error;
    }
    for (int32_t i = 0; i < response->results_count; i++)
        if (response->results[i].error_code == KAFKA_NONE &&
            str_items(response->results[i].refusal).length == 0)
            audit_change(call->principal, "group.deleted", "group=\"%s\"",
                         audit_escape(response->results[i].group_id, &group));
    call_respond(call, response);
}

static void share_group_deleted(struct share_change_run *run, enum kafka_error error)
{
    struct groups_deletion *deletion = CONTAINER_OF(run, struct groups_deletion, run);

    set_group_deletion_error(deletion, deletion->index++, error);
    delete_share_groups(deletion);
}

static void delete_end(struct call_series *series)
{
    delete_share_groups(series->response);
}

/* Removes duplicates, so that a group named twice is deleted once and gets one result. Returns false if
 * memory runs out. */
static bool take_out_repeated(struct call *call)
{
    struct delete_groups_request *request = call->request;
    const struct repeated *repeated =
        repeated_find(call->arena, request->groups_names, (uint32_t)request->groups_names_count);
    int32_t kept = 0;

    for (int32_t i = 0; i < request->groups_names_count && repeated != NULL; i++)
        if (repeated[i].first == (uint32_t)i)
            request->groups_names[kept++] = request->groups_names[i];
    request->groups_names_count = kept;
    return repeated != NULL;
}

void api_handle_delete_groups(struct call *call)
{
    static const struct call_series_kind kind = {.prepare = delete_prepare,
                                                 .on_response = on_share_group_to_delete,
                                                 .refused = delete_refused,
                                                 .end = delete_end};
    const struct delete_groups_request *request = call->request;
    struct groups_deletion *deletion =
        take_out_repeated(call) ? arena_alloc_zero(call->arena, sizeof *deletion) : NULL;
    size_t count = (size_t)request->groups_names_count;

    if (deletion != NULL) {
        deletion->call = call;
        deletion->is_share_group = arena_array(call->arena, count, sizeof *deletion->is_share_group);
        message_init(&delete_groups_response_schema, &deletion->response);
        deletion->response.results = arena_array(call->arena, count, sizeof *deletion->response.results);
        deletion->response.results_count = request->groups_names_count;
    }
    if (deletion == NULL || deletion->is_share_group == NULL || deletion->response.results == NULL)
        call_fail(call, "out of memory");
    else
        group_series_begin(call, &kind, request->groups_names_count, deletion);
}

/* ---- ListGroups: queries every shard, then merges the lists ---- */

struct group_list_parts {
    struct list_groups_response *parts; /* one per shard */
    enum kafka_error error;
};

static void list_groups_prepare(struct call_series *series)
{
    series->request.run = group_list;
    series->partition = series->index;
}

static void list_groups_refused(struct call_series *series, enum kafka_error error)
{
    struct group_list_parts *list = series->response;

    if (error != KAFKA_NOT_COORDINATOR) /* other brokers list their own groups */
        list->error = error;
}

static void on_list_groups_response(struct call_series *series, const void *shard_response)
{
    struct group_list_parts *list = series->response;

    if (message_copy(&list_groups_response_schema, 5, shard_response, series->call->arena,
                     &list->parts[series->index]) != PST_OK)
        list->error = KAFKA_UNKNOWN_SERVER_ERROR;
}

static void list_groups_end(struct call_series *series)
{
    struct group_list_parts *list = series->response;
    struct call *call = series->call;
    enum acl_operation operation = call_operation(call);
    size_t count = 0;

    CALL_RESPONSE(list_groups_response, response);
    response.error_code = list->error;
    for (int32_t i = 0; i < series->count && list->error == KAFKA_NONE; i++)
        count += (size_t)list->parts[i].groups_count;
    response.groups = arena_array(call->arena, count, sizeof *response.groups);
    if (response.groups == NULL) {
        call_fail(call, "out of memory");
        return;
    }
    for (int32_t i = 0; i < series->count && list->error == KAFKA_NONE; i++) {
        const struct list_groups_response *part = &list->parts[i];

        for (int32_t k = 0; k < part->groups_count; k++)
            if (call_may(call, operation, ACL_GROUP, part->groups[k].group_id))
                response.groups[response.groups_count++] = part->groups[k];
    }
    call_respond(call, &response);
}

void api_handle_list_groups(struct call *call)
{
    static const struct call_series_kind kind = {.prepare = list_groups_prepare,
                                                 .on_response = on_list_groups_response,
                                                 .refused = list_groups_refused,
                                                 .end = list_groups_end};
    int32_t partitions = coordinator_partition_count(call->env->groups);
    struct group_list_parts *list = arena_alloc_zero(call->arena, sizeof *list);

    if (list != NULL)
        list->parts = arena_array(call->arena, (size_t)partitions, sizeof *list->parts);
    if (list == NULL || list->parts == NULL)
        call_fail(call, "out of memory");
    else
        group_series_begin(call, &kind, partitions, list);
}
