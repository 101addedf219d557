/* Reads, sets and deletes the start offsets of a share group. */
#include "client/core/coordinator_call.h"
#include "client/core/result.h"
#include "common/compare.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/alter_share_group_offsets.h"
#include "msg/delete_share_group_offsets.h"
#include "msg/describe_share_group_offsets.h"

#include <stdlib.h>

/* On success the caller must free the reply. An error for the whole group becomes the call's error. */
/* Returns the reason that a broker gives for protecting the progress of a queue, or the code's usual text. */
static struct str reason_of_share_error(const struct coordinator_call *call, const void *response,
                                        pst_err_t code)
{
    struct str reason = str_null();

    if (code == KAFKA_POLICY_VIOLATION && call->call.api_key == API_ALTER_SHARE_GROUP_OFFSETS)
        reason = ((const struct alter_share_group_offsets_response *)response)->error_message;
    else if (code == KAFKA_POLICY_VIOLATION && call->call.api_key == API_DELETE_SHARE_GROUP_OFFSETS)
        reason = ((const struct delete_share_group_offsets_response *)response)->error_message;
    return reason.length > 0 ? reason : str_of(pst_err_text(code));
}

static pst_err_t call_share_group(struct pst_client *client, struct coordinator_call *call,
                                  int64_t timeout_ms, struct reply *ret, struct pst_error *error)
{
    pst_err_t code =
        coordinator_call_send(client, call, call_deadline_us(client, timeout_ms), ret, NULL, error);
    struct str reason;

    if (code != PST_ERR_NONE)
        return code;
    code = call->error_of(ret->message, ret->version);
    if (code == PST_ERR_NONE)
        return code;
    reason = reason_of_share_error(call, ret->message, code);
    error_set(error, code, "share group %.100s: %.*s", call->key, STR_FORMAT(reason));
    reply_free(ret);
    return code;
}

/* ---- reading ---- */

static pst_err_t error_of_share_offsets(const void *message, int16_t version)
{
    const struct describe_share_group_offsets_response *response = message;

    (void)version;
    return response->groups_count == 1 ? response->groups[0].error_code : PST_ERR_BAD_RESPONSE;
}

static int compare_share_offsets(const void *a, const void *b)
{
    const struct pst_share_offset *left = a, *right = b;

    return compare_topic_partitions(left->topic, left->partition, right->topic, right->partition);
}

/* Returns NULL if memory runs out. */
static struct pst_share_offsets *
copy_share_offsets(const struct describe_share_group_offsets_response_group *group)
{
    struct arena *arena;
    struct pst_share_offsets *result = result_new(sizeof *result, &arena);
    struct pst_share_offset *offsets;
    size_t total = 0;

    for (int32_t i = 0; i < group->topics_count; i++)
        total += (size_t)group->topics[i].partitions_count;
    offsets = result == NULL ? NULL : arena_array(arena, total, sizeof *offsets);
    for (int32_t i = 0; i < group->topics_count && offsets != NULL; i++) {
        const struct describe_share_group_offsets_response_partition *from = group->topics[i].partitions;
        const char *topic = arena_str_dup(arena, group->topics[i].topic_name);

        if (topic == NULL)
            offsets = NULL;
        for (int32_t k = 0; k < group->topics[i].partitions_count && offsets != NULL; k++)
            offsets[result->count++] = (struct pst_share_offset){
                .topic = topic,
                .partition = from[k].partition_index,
                .code = from[k].error_code,
                .start_offset = from[k].error_code == 0 ? from[k].start_offset : -1,
                .lag = from[k].error_code == 0 && from[k].lag >= 0 ? from[k].lag : -1};
    }
    if (offsets == NULL) {
        pst_result_free(result);
        return NULL;
    }
    qsort(offsets, total, sizeof *offsets, compare_share_offsets);
    result->offsets = offsets;
    return result;
}

pst_err_t pst_share_group_offsets(struct pst_client *client, const char *group_id, int64_t timeout_ms,
                                  const struct pst_share_offsets **ret, struct pst_error *error)
{
    struct describe_share_group_offsets_request_group group = {.group_id = str_of(group_id),
                                                               .topics_count = -1};
    struct describe_share_group_offsets_request request = {.groups = &group, .groups_count = 1};
    struct coordinator_call call = {
        .call = {.api_key = API_DESCRIBE_SHARE_GROUP_OFFSETS, .version_max = 1, .request = &request},
        .key = group_id,
        .error_of = error_of_share_offsets};
    const struct pst_share_offsets *result;
    struct reply reply;
    pst_err_t code;

    if (client == NULL || group_id == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, group_id and ret must be given");
    code = call_share_group(client, &call, timeout_ms, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    result =
        copy_share_offsets(((const struct describe_share_group_offsets_response *)reply.message)->groups);
    reply_free(&reply);
    if (result == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    *ret = result;
    return PST_ERR_NONE;
}

/* ---- setting ---- */

static pst_err_t error_of_share_reset(const void *message, int16_t version)
{
    (void)version;
    return ((const struct alter_share_group_offsets_response *)message)->error_code;
}

static int compare_share_resets(const void *a, const void *b)
{
    const struct pst_commit *left = *(struct pst_commit *const *)a, *right = *(struct pst_commit *const *)b;

    return compare_topic_partitions(left->topic, left->partition, right->topic, right->partition);
}

/* Kafka takes each topic only once, so the request is built from `sorted`. */
static bool fill_share_reset(struct alter_share_group_offsets_request *request, struct pst_commit **sorted,
                             size_t count, struct arena *arena)
{
    struct alter_share_group_offsets_request_partition *partitions =
        arena_array(arena, count, sizeof *partitions);

    request->topics = arena_array(arena, count, sizeof *request->topics);
    if (partitions == NULL || request->topics == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || strcmp(sorted[i]->topic, sorted[i - 1]->topic) != 0)
            request->topics[request->topics_count++] =
                (struct alter_share_group_offsets_request_topic){str_of(sorted[i]->topic), &partitions[i], 0};
        request->topics[request->topics_count - 1].partitions_count++;
        partitions[i] =
            (struct alter_share_group_offsets_request_partition){sorted[i]->partition, sorted[i]->offset};
        outcome_set(&sorted[i]->outcome, PST_ERR_BAD_RESPONSE, str_null());
    }
    return true;
}

static void take_share_reset(const struct alter_share_group_offsets_response *response,
                             struct pst_commit **sorted, size_t count, struct arena *arena)
{
    for (int32_t i = 0; i < response->responses_count; i++) {
        const struct alter_share_group_offsets_response_topic *topic = &response->responses[i];
        struct pst_commit wanted = {.topic = arena_str_dup(arena, topic->topic_name)}, *key = &wanted;

        for (int32_t k = 0; k < topic->partitions_count && wanted.topic != NULL; k++) {
            struct pst_commit **found;

            wanted.partition = topic->partitions[k].partition_index;
            found = bsearch(&key, sorted, count, sizeof(struct pst_commit *), compare_share_resets);
            if (found != NULL)
                outcome_set(&(*found)->outcome, topic->partitions[k].error_code,
                            topic->partitions[k].error_message);
        }
    }
}

static pst_err_t reset_share_offsets(struct pst_client *client, const char *group_id,
                                     struct pst_commit *offsets, size_t count, int64_t timeout_ms,
                                     struct arena *arena, struct pst_error *error)
{
    struct alter_share_group_offsets_request request = {.group_id = str_of(group_id)};
    struct coordinator_call call = {.call = {.api_key = API_ALTER_SHARE_GROUP_OFFSETS, .request = &request},
                                    .key = group_id,
                                    .error_of = error_of_share_reset};
    struct pst_commit **sorted = arena_array(arena, count, sizeof(struct pst_commit *));
    struct reply reply;
    pst_err_t code;

    if (sorted == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (size_t i = 0; i < count; i++)
        sorted[i] = &offsets[i];
    qsort(sorted, count, sizeof(struct pst_commit *), compare_share_resets);
    for (size_t i = 1; i < count; i++)
        if (compare_share_resets(&sorted[i - 1], &sorted[i]) == 0)
            return error_set(error, PST_ERR_INVALID_ARGUMENT, "%.100s-%d is given twice", sorted[i]->topic,
                             sorted[i]->partition);
    if (!fill_share_reset(&request, sorted, count, arena))
        return error_set_code(error, PST_ERR_NO_MEMORY);
    code = call_share_group(client, &call, timeout_ms, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    take_share_reset(reply.message, sorted, count, arena);
    reply_free(&reply);
    return PST_ERR_NONE;
}

pst_err_t pst_alter_share_group_offsets(struct pst_client *client, const char *group_id,
                                        struct pst_commit *offsets, size_t count, int64_t timeout_ms,
                                        struct pst_error *error)
{
    struct arena *arena;
    pst_err_t code;

    if (client == NULL || group_id == NULL || (offsets == NULL && count > 0) || count > ITEMS_MAX)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, group_id and offsets must be given");
    for (size_t i = 0; i < count; i++)
        if (offsets[i].topic == NULL || offsets[i].partition < 0 || offsets[i].offset < 0)
            return error_set(error, PST_ERR_INVALID_ARGUMENT,
                             "item %zu has an invalid topic, partition or offset", i);
    arena = arena_new(SIZE_MAX / 2);
    code = arena == NULL ? error_set_code(error, PST_ERR_NO_MEMORY)
                         : reset_share_offsets(client, group_id, offsets, count, timeout_ms, arena, error);
    arena_free(arena);
    return code;
}

/* ---- deleting ---- */

static pst_err_t error_of_share_removal(const void *message, int16_t version)
{
    const struct delete_share_group_offsets_response *response = message;

    (void)version;
    if (response->error_code != 0)
        return response->error_code;
    return response->responses_count == 1 ? response->responses[0].error_code : PST_ERR_BAD_RESPONSE;
}

pst_err_t pst_delete_share_group_offsets(struct pst_client *client, const char *group_id, const char *topic,
                                         int64_t timeout_ms, struct pst_error *error)
{
    struct delete_share_group_offsets_request_topic wanted = {str_of(topic)};
    struct delete_share_group_offsets_request request = {str_of(group_id), &wanted, 1};
    struct coordinator_call call = {.call = {.api_key = API_DELETE_SHARE_GROUP_OFFSETS, .request = &request},
                                    .key = group_id,
                                    .error_of = error_of_share_removal};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || group_id == NULL || topic == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client, group_id and topic must be given");
    code = call_share_group(client, &call, timeout_ms, &reply, error);
    if (code == PST_ERR_NONE)
        reply_free(&reply);
    return code;
}
