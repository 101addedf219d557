#include "client/admin/admin_groups.h"

#include "client/core/result.h"
#include "common/minmax.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/groups/streams_tasks.h"

#include <stdlib.h>

/* A described group, from which a result is built. */
struct streams_description {
    struct reply reply;
    const struct streams_group_describe_response_described_group *group;
    const struct described_task *tasks;
    size_t task_count;
    const struct pst_topics *topics; /* those that the tasks read; NULL if there are none */
    struct arena *arena;             /* the result's */
    bool lacks_memory;
};

static const char *keep_described_text(struct streams_description *from, struct str text)
{
    const char *kept = arena_str_dup(from->arena, text);

    from->lacks_memory |= kept == NULL;
    return kept == NULL ? "" : kept;
}

/* ---- requests ---- */

static pst_err_t error_of_streams_group(const void *message, int16_t version)
{
    const struct streams_group_describe_response *response = message;

    (void)version;
    return response->groups_count == 1 ? response->groups[0].error_code : PST_ERR_BAD_RESPONSE;
}

static bool starts_subtopology(const struct streams_description *from, size_t task)
{
    return task == 0 || from->tasks[task].topics != from->tasks[task - 1].topics;
}

/* The inputs of a subtopology may differ in their numbers of partitions, which only the metadata has. */
static pst_err_t describe_task_topics(struct pst_client *client, int64_t deadline_us,
                                      struct streams_description *from, struct pst_error *error)
{
    const char **names;
    size_t count = 0;

    for (size_t i = 0; i < from->task_count; i++)
        count += starts_subtopology(from, i) ? (size_t)from->tasks[i].topic_count : 0;
    if (count == 0)
        return PST_ERR_NONE;
    names = arena_array(from->arena, count, sizeof *names);
    if (names == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    count = 0;
    for (size_t i = 0; i < from->task_count; i++)
        for (int32_t k = 0; starts_subtopology(from, i) && k < from->tasks[i].topic_count; k++)
            names[count++] = keep_described_text(from, from->tasks[i].topics[k]);
    return pst_describe_topics(client, names, count, max_i64(1, (deadline_us - client_now_us(client)) / 1000),
                               &from->topics, error);
}

/* The caller sets to->arena first, and calls end_streams_description even after an error. */
static pst_err_t read_streams_description(struct pst_client *client, const char *group_id,
                                          int64_t deadline_us, struct streams_description *to,
                                          struct pst_error *error)
{
    struct str name = str_of(group_id);
    struct streams_group_describe_request request = {.group_ids = &name, .group_ids_count = 1};
    struct coordinator_call call = {.call = {.api_key = API_STREAMS_GROUP_DESCRIBE, .request = &request},
                                    .key = group_id,
                                    .error_of = error_of_streams_group};
    pst_err_t code = coordinator_call_send(client, &call, deadline_us, &to->reply, NULL, error);

    if (code != PST_ERR_NONE)
        return code;
    code = error_of_streams_group(to->reply.message, to->reply.version);
    if (code != PST_ERR_NONE) {
        reply_free(&to->reply);
        return error_set(error, code, "group %.100s: %s", group_id, pst_err_text(code));
    }
    to->group = ((const struct streams_group_describe_response *)to->reply.message)->groups;
    to->tasks = described_tasks(to->group, to->arena, &to->task_count);
    if (to->tasks == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    return describe_task_topics(client, deadline_us, to, error);
}

static void end_streams_description(struct streams_description *description)
{
    pst_result_free(description->topics);
    if (description->group != NULL)
        reply_free(&description->reply);
}

/* ---- the partitions of tasks ---- */

static int compare_name_with_topic(const void *name, const void *topic)
{
    const char *other = ((const struct pst_topic_info *)topic)->name;

    return str_compare(*(const struct str *)name, str_of(other == NULL ? "" : other));
}

/* `to` has room for task->topic_count more. */
static void add_task_partitions(struct streams_description *from, const struct described_task *task,
                                struct pst_partition_name *to, size_t *count)
{
    for (int32_t i = 0; i < task->topic_count && from->topics->count > 0; i++) {
        const struct pst_topic_info *topic =
            bsearch(&task->topics[i], from->topics->topics, from->topics->count, sizeof *topic,
                    compare_name_with_topic);

        if (topic != NULL && (size_t)task->partition < topic->partition_count)
            to[(*count)++] =
                (struct pst_partition_name){keep_described_text(from, task->topics[i]), task->partition};
    }
}

/* ---- members ---- */

static bool take_streams_members(struct streams_description *from, struct pst_group_info *to)
{
    size_t count = (size_t)from->group->members_count;
    struct pst_group_member *members = arena_array(from->arena, count, sizeof *members);
    struct {
        struct pst_partition_name *at;
        size_t room;
        size_t count;
    } *owned = arena_array(from->arena, count, sizeof *owned);

    if (members == NULL || owned == NULL)
        return false;
    for (size_t i = 0; i < from->task_count; i++)
        owned[from->tasks[i].member].room += (size_t)from->tasks[i].topic_count;
    for (size_t i = 0; i < count; i++) {
        owned[i].at = arena_array(from->arena, owned[i].room, sizeof *owned[i].at);
        if (owned[i].at == NULL)
            return false;
    }
    for (const struct described_task *task = from->tasks; task < from->tasks + from->task_count; task++)
        if (task->role == DESCRIBED_ACTIVE)
            add_task_partitions(from, task, owned[task->member].at, &owned[task->member].count);
    for (size_t i = 0; i < count; i++) {
        const struct streams_group_describe_response_member *member = &from->group->members[i];

        members[i] = (struct pst_group_member){.member_id = keep_described_text(from, member->member_id),
                                               .instance_id = arena_str_dup(from->arena, member->instance_id),
                                               .client_id = keep_described_text(from, member->client_id),
                                               .host = keep_described_text(from, member->client_host)};
        group_member_set_partitions(&members[i], owned[i].at, owned[i].count);
    }
    group_info_set_members(to, members, count);
    return !from->lacks_memory;
}

pst_err_t describe_if_streams_group(struct pst_client *client, int64_t deadline_us, struct arena *arena,
                                    struct pst_group_info *to, struct pst_error *error)
{
    struct streams_description from = {.arena = arena};
    struct pst_error failure;
    pst_err_t code = read_streams_description(client, to->group_id, deadline_us, &from, &failure);

    if (code == PST_ERR_NONE || code == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        to->code = code;
        to->text = code == PST_ERR_NONE ? "" : pst_err_text(code);
        to->type = "streams";
        to->state = "";
    }
    if (from.group == NULL)
        return PST_ERR_NONE;
    to->state = keep_described_text(&from, from.group->group_state);
    to->epoch = from.group->group_epoch;
    if (code != PST_ERR_NONE)
        error_set(error, code, "%s", failure.text);
    else if (!take_streams_members(&from, to))
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    end_streams_description(&from);
    return code;
}

/* ---- tasks ---- */

static bool take_streams_tasks(struct streams_description *from, struct pst_streams_tasks *to)
{
    struct pst_streams_task *tasks = arena_array(from->arena, from->task_count, sizeof *tasks);

    for (size_t i = 0; tasks != NULL && i < from->task_count; i++) {
        const struct described_task *task = &from->tasks[i];
        const struct streams_group_describe_response_member *member = &from->group->members[task->member];
        struct pst_partition_name *partitions =
            arena_array(from->arena, (size_t)task->topic_count, sizeof *partitions);

        tasks[i] = (struct pst_streams_task){.id = described_task_id(task, from->arena),
                                             .role = described_role_name(task->role),
                                             .member_id = keep_described_text(from, member->member_id),
                                             .process_id = keep_described_text(from, member->process_id),
                                             .partitions = partitions};
        if (partitions == NULL || tasks[i].id == NULL)
            return false;
        add_task_partitions(from, task, partitions, &tasks[i].partition_count);
    }
    *to = (struct pst_streams_tasks){tasks, from->task_count};
    return tasks != NULL && !from->lacks_memory;
}

pst_err_t pst_streams_group_tasks(struct pst_client *client, const char *group_id, int64_t timeout_ms,
                                  const struct pst_streams_tasks **ret, struct pst_error *error)
{
    struct streams_description from = {0};
    struct pst_streams_tasks *result;
    pst_err_t code;

    if (client == NULL || group_id == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, group_id and ret must be given");
    result = result_new(sizeof *result, &from.arena);
    if (result == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    code = read_streams_description(client, group_id, call_deadline_us(client, timeout_ms), &from, error);
    if (code == PST_ERR_NONE && !take_streams_tasks(&from, result))
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    end_streams_description(&from);
    if (code == PST_ERR_NONE)
        *ret = result;
    else
        pst_result_free(result);
    return code;
}
