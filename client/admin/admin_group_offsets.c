/* Reads, sets and deletes a group's committed offsets without joining the group. */
#include "client/core/coordinator_call.h"
#include "client/core/offset_messages.h"
#include "client/core/partition_list.h"
#include "client/core/result.h"
#include "common/compare.h"
#include "msg/offset_delete.h"
#include "protocol/api.h"

#include <stdlib.h>

static pst_err_t check_group_id(const struct pst_client *client, const char *group_id,
                                struct pst_error *error)
{
    if (client == NULL || group_id == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and group_id must be given");
    return PST_ERR_NONE;
}

static struct group_identity non_member_identity(const char *group_id)
{
    return (struct group_identity){.group_id = group_id, .member_id = "", .generation = -1};
}

/* ---- reading ---- */

struct offset_fetch_call {
    struct offset_fetch_request request; /* must be first: shape_fetch casts it to this struct */
    struct arena *arena;
    const char *group_id;
    const struct pst_partition_name *partitions;
    size_t count;
};

static void shape_fetch(void *request, int16_t version)
{
    struct offset_fetch_call *it = request;
    struct group_identity identity = non_member_identity(it->group_id);

    message_init(&offset_fetch_request_schema, &it->request);
    if (!offset_fetch_fill(&it->request, version, it->arena, &identity, it->partitions, it->count, false))
        it->request.group_id = str_null(); /* out of memory: makes encoding fail */
}

static void ignore_offset(void *arg, const struct pst_group_offset *found, struct str topic,
                          struct str metadata)
{
    (void)arg;
    (void)found;
    (void)topic;
    (void)metadata;
}

static pst_err_t fetch_error(const void *response, int16_t version)
{
    return offset_fetch_each(response, version, ignore_offset, NULL);
}

struct offset_collector {
    struct arena *arena; /* owned by the result */
    struct pst_group_offset *offsets;
    size_t count;
    bool failed;
};

static void count_offset(void *arg, const struct pst_group_offset *found, struct str topic,
                         struct str metadata)
{
    ignore_offset(arg, found, topic, metadata);
    ((struct offset_collector *)arg)->count++;
}

static void copy_offset(void *arg, const struct pst_group_offset *found, struct str topic,
                        struct str metadata)
{
    struct offset_collector *to = arg;
    struct pst_group_offset *copy = &to->offsets[to->count++];

    *copy = *found;
    copy->topic = arena_str_dup(to->arena, topic);
    copy->metadata = arena_str_dup(to->arena, str_is_null(metadata) ? STR_LITERAL("") : metadata);
    to->failed |= copy->topic == NULL || copy->metadata == NULL;
}

static int compare_offsets(const void *a, const void *b)
{
    const struct pst_group_offset *left = a, *right = b;

    return compare_topic_partitions(left->topic, left->partition, right->topic, right->partition);
}

static struct pst_group_offsets *copy_offsets(const struct reply *reply)
{
    struct pst_group_offsets *result;
    struct offset_collector collector = {0};

    result = result_new(sizeof *result, &collector.arena);
    if (result == NULL)
        return NULL;
    offset_fetch_each(reply->message, reply->version, count_offset, &collector);
    collector.offsets = arena_array(collector.arena, collector.count, sizeof *collector.offsets);
    collector.count = 0;
    if (collector.offsets != NULL)
        offset_fetch_each(reply->message, reply->version, copy_offset, &collector);
    if (collector.offsets == NULL || collector.failed) {
        pst_result_free(result);
        return NULL;
    }
    if (collector.count > 0)
        qsort(collector.offsets, collector.count, sizeof *collector.offsets, compare_offsets);
    *result = (struct pst_group_offsets){collector.offsets, collector.count};
    return result;
}

pst_err_t pst_group_offsets(struct pst_client *client, const char *group_id,
                            const struct pst_partition_name *partitions, size_t count, int64_t timeout_ms,
                            const struct pst_group_offsets **ret, struct pst_error *error)
{
    struct offset_fetch_call fetching = {.group_id = group_id, .partitions = partitions, .count = count};
    struct coordinator_call call = {.call = {.api_key = API_OFFSET_FETCH,
                                             .version_min = partitions == NULL ? 2 : 1,
                                             .version_max = OFFSET_FETCH_VERSION_MAX,
                                             .request = &fetching,
                                             .shape = shape_fetch},
                                    .key = group_id,
                                    .error_of = fetch_error};
    struct reply reply;
    pst_err_t code = check_group_id(client, group_id, error);

    if (code != PST_ERR_NONE)
        return code;
    fetching.arena = arena_new(SIZE_MAX / 2);
    if (fetching.arena == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    code = coordinator_call_send(client, &call, call_deadline_us(client, timeout_ms), &reply, NULL, error);
    arena_free(fetching.arena);
    if (code != PST_ERR_NONE)
        return code;
    code = fetch_error(reply.message, reply.version);
    if (code != PST_ERR_NONE)
        error_set(error, code, "group %.100s: %s", group_id, pst_err_text(code));
    else if ((*ret = copy_offsets(&reply)) == NULL)
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    reply_free(&reply);
    return code;
}

/* ---- setting ---- */

static pst_err_t commit_error(const void *message, int16_t version)
{
    const struct offset_commit_response *response = message;

    (void)version;
    return response->topics_count > 0 && response->topics[0].partitions_count > 0
               ? response->topics[0].partitions[0].error_code
               : PST_ERR_NONE;
}

pst_err_t pst_alter_group_offsets(struct pst_client *client, const char *group_id, struct pst_commit *commits,
                                  size_t count, int64_t timeout_ms, struct pst_error *error)
{
    struct offset_commit_request request;
    struct group_identity identity = non_member_identity(group_id);
    struct coordinator_call call = {.call = {.api_key = API_OFFSET_COMMIT,
                                             .version_min = 2,
                                             .version_max = OFFSET_COMMIT_VERSION_MAX,
                                             .request = &request},
                                    .key = group_id,
                                    .error_of = commit_error};
    struct arena *arena;
    struct reply reply;
    pst_err_t code = check_group_id(client, group_id, error);

    if (code != PST_ERR_NONE)
        return code;
    if (commits == NULL && count > 0)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "commits must be given");
    for (size_t i = 0; i < count; i++)
        if (commits[i].topic == NULL || commits[i].partition < 0 || commits[i].offset < 0)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "commit %zu has an invalid topic, partition or offset", i);
    arena = arena_new(SIZE_MAX / 2);
    message_init(&offset_commit_request_schema, &request);
    if (arena == NULL || !offset_commit_fill(&request, arena, &identity, commits, count)) {
        arena_free(arena);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    for (int32_t t = 0, i = 0; t < request.topics_count; t++)
        for (int32_t p = 0; p < request.topics[t].partitions_count; p++)
            request.topics[t].partitions[p].committed_leader_epoch =
                cluster_commit_epoch(&client->cluster, &commits[i++]);
    code = coordinator_call_send(client, &call, call_deadline_us(client, timeout_ms), &reply, NULL, error);
    arena_free(arena);
    if (code != PST_ERR_NONE)
        return code;
    offset_commit_take(reply.message, commits, count);
    reply_free(&reply);
    return PST_ERR_NONE;
}

/* ---- deleting ---- */

static pst_err_t removal_error(const void *response, int16_t version)
{
    (void)version;
    return ((const struct offset_delete_response *)response)->error_code;
}

/* The broker handles each topic only once, so all partitions of a topic must be in one entry. */
static bool fill_removals(struct offset_delete_request *request, struct arena *arena, const char *group_id,
                          const struct partition_list *list)
{
    struct offset_delete_request_partition *partitions = arena_array(arena, list->count, sizeof *partitions);
    struct offset_delete_request_topic *topic = NULL;

    request->group_id = str_of(group_id);
    request->topics = arena_array(arena, list->count, sizeof *request->topics);
    if (partitions == NULL || request->topics == NULL)
        return false;
    for (size_t i = 0; i < list->count; i++) {
        if (topic == NULL || !str_equal_text(topic->name, list->items[i].topic)) {
            topic = &request->topics[request->topics_count++];
            message_init(&offset_delete_request_topic_schema, topic);
            topic->name = str_of(list->items[i].topic);
            topic->partitions = &partitions[i];
        }
        message_init(&offset_delete_request_partition_schema, &partitions[i]);
        partitions[i].partition_index = list->items[i].partition;
        topic->partitions_count++;
    }
    return true;
}

static void take_removals(const struct offset_delete_response *response, struct pst_offset_removal *removals,
                          size_t count)
{
    for (size_t i = 0; i < count; i++) {
        outcome_set(&removals[i].outcome, PST_ERR_BAD_RESPONSE,
                    STR_LITERAL("the response does not include this item"));
        for (int32_t t = 0; t < response->topics_count; t++)
            for (int32_t p = 0; p < response->topics[t].partitions_count; p++)
                if (response->topics[t].partitions[p].partition_index == removals[i].partition &&
                    str_equal_text(response->topics[t].name, removals[i].topic))
                    outcome_set(&removals[i].outcome, response->topics[t].partitions[p].error_code,
                                str_null());
    }
}

pst_err_t pst_delete_group_offsets(struct pst_client *client, const char *group_id,
                                   struct pst_offset_removal *removals, size_t count, int64_t timeout_ms,
                                   struct pst_error *error)
{
    struct offset_delete_request request;
    struct coordinator_call call = {.call = {.api_key = API_OFFSET_DELETE, .request = &request},
                                    .key = group_id,
                                    .error_of = removal_error};
    struct partition_list list = {0};
    struct arena *arena;
    struct reply reply;
    pst_err_t code = check_group_id(client, group_id, error);

    if (code != PST_ERR_NONE)
        return code;
    if (removals == NULL && count > 0)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "removals must be given");
    for (size_t i = 0; i < count; i++)
        if (removals[i].topic == NULL || removals[i].partition < 0)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "removal %zu has an invalid topic or partition",
                             i);
    arena = arena_new(SIZE_MAX / 2);
    message_init(&offset_delete_request_schema, &request);
    for (size_t i = 0; i < count && code == PST_ERR_NONE; i++)
        if (!partition_list_add(&list, removals[i].topic, removals[i].partition))
            code = PST_ERR_NO_MEMORY;
    partition_list_sort(&list);
    if (arena == NULL || code != PST_ERR_NONE || !fill_removals(&request, arena, group_id, &list))
        code = error_set_code(error, PST_ERR_NO_MEMORY);
    else
        code =
            coordinator_call_send(client, &call, call_deadline_us(client, timeout_ms), &reply, NULL, error);
    partition_list_free(&list);
    arena_free(arena);
    if (code != PST_ERR_NONE)
        return code;
    code = removal_error(reply.message, reply.version);
    if (code != PST_ERR_NONE)
        error_set(error, code, "group %.100s: %s", group_id, pst_err_text(code));
    else
        take_removals(reply.message, removals, count);
    reply_free(&reply);
    return code;
}
