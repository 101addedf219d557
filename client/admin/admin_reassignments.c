/* Lists the partition reassignments in progress. */
#include "client/core/call.h"
#include "client/core/result.h"
#include "common/compare.h"
#include "msg/list_partition_reassignments.h"
#include "protocol/api.h"

#include <stdlib.h>
#include <string.h>

/* Returns NULL if memory runs out. */
static const int32_t *copy_moved_ids(struct arena *arena, const int32_t *from, int32_t count,
                                     size_t *ret_count)
{
    int32_t *to;

    *ret_count = count < 0 ? 0 : (size_t)count;
    to = arena_array(arena, *ret_count, sizeof *to);
    for (size_t i = 0; to != NULL && i < *ret_count; i++)
        to[i] = from[i];
    return to;
}

static bool
copy_topic_reassignments(struct arena *arena,
                         const struct list_partition_reassignments_response_ongoing_topic_reassignment *from,
                         struct pst_reassignment *to)
{
    const char *topic = arena_str_dup(arena, from->name);

    for (int32_t i = 0; i < from->partitions_count; i++) {
        const struct list_partition_reassignments_response_ongoing_partition_reassignment *partition =
            &from->partitions[i];

        to[i].topic = topic;
        to[i].partition = partition->partition_index;
        to[i].adding = copy_moved_ids(arena, partition->adding_replicas, partition->adding_replicas_count,
                                      &to[i].adding_count);
        to[i].removing = copy_moved_ids(arena, partition->removing_replicas,
                                        partition->removing_replicas_count, &to[i].removing_count);
        if (to[i].adding == NULL || to[i].removing == NULL)
            return false;
    }
    return topic != NULL;
}

static int compare_reassignments(const void *a, const void *b)
{
    const struct pst_reassignment *left = a, *right = b;

    return compare_topic_partitions(left->topic, left->partition, right->topic, right->partition);
}

static pst_err_t copy_reassignments(const struct list_partition_reassignments_response *response,
                                    const struct pst_reassignments **ret, struct pst_error *error)
{
    struct pst_reassignments *result;
    struct pst_reassignment *items;
    struct arena *arena;
    size_t count = 0;
    bool copied;

    if (response->error_code != 0)
        return error_set_message(error, response->error_code, response->error_message);
    result = result_new(sizeof *result, &arena);
    if (result == NULL)
        return error_set_code(error, PST_ERR_NO_MEMORY);
    for (int32_t i = 0; i < response->topics_count; i++)
        count += response->topics[i].partitions_count < 0 ? 0 : (size_t)response->topics[i].partitions_count;
    items = arena_array(arena, count, sizeof *items);
    copied = items != NULL;
    for (int32_t i = 0; copied && i < response->topics_count; i++) {
        copied = copy_topic_reassignments(arena, &response->topics[i], items + result->count);
        result->count +=
            response->topics[i].partitions_count < 0 ? 0 : (size_t)response->topics[i].partitions_count;
    }
    if (!copied) {
        pst_result_free(result);
        return error_set_code(error, PST_ERR_NO_MEMORY);
    }
    if (count > 0)
        qsort(items, count, sizeof *items, compare_reassignments);
    result->items = items;
    *ret = result;
    return PST_ERR_NONE;
}

pst_err_t pst_list_reassignments(struct pst_client *client, int64_t timeout_ms,
                                 const struct pst_reassignments **ret, struct pst_error *error)
{
    struct list_partition_reassignments_request request;
    struct client_call call = {
        .target = CALL_ANY,
        .api_key = API_LIST_PARTITION_REASSIGNMENTS,
        .version_min = message_version_min(&list_partition_reassignments_request_schema),
        .version_max = message_version_max(&list_partition_reassignments_request_schema),
        .request = &request};
    struct reply reply;
    pst_err_t code;

    if (client == NULL || ret == NULL)
        return error_set(error, PST_ERR_INVALID_ARGUMENT, "client and ret must be given");
    call.deadline_us = call_deadline_us(client, timeout_ms);
    message_init(&list_partition_reassignments_request_schema, &request);
    code = call_send(client, &call, &reply, error);
    if (code != PST_ERR_NONE)
        return code;
    code = copy_reassignments(reply.message, ret, error);
    reply_free(&reply);
    return code;
}
