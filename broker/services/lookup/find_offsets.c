/* The offsets reveal what records contain, so a lookup needs Read on the topic, and not only Describe.
 *
 * The limit and the time apply to the whole request. A partition that the response does not finish has a
 * FindNext below its Offset, and the client continues there. */
#include "broker/services/lookup/find_offsets.h"

#include "broker/core/log/lookup/lookup.h"
#include "broker/core/partition/chunk_wait.h"
#include "broker/core/request/call.h"
#include "broker/core/request/error_map.h"
#include "broker/core/request/lookup.h"
#include "broker/services/lookup/indexed_fields.h"
#include "broker/services/lookup/remote_lookup.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include "msg/list_offsets.h"

#define FOUND_MAX 1000
#define FIND_US   200000 /* the user's other requests wait for this worker */

/* Owner: the call. */
struct found_offsets {
    struct list_offsets_response response;
    bool awaits_download;
};

static enum pst_status find_in_either_tier(const struct call *call, struct partition *partition,
                                           const struct log_offsets *offsets, struct log_lookup *lookup)
{
    struct found_offsets *found = call->state;
    int64_t from = max_i64(lookup->offset, offsets->start);
    enum pst_status status;

    if (from >= offsets->local_start)
        return partition_lookup(partition, lookup);
    lookup->offset = from;
    status = remote_lookup(partition, call->env->clock, offsets->local_start, lookup);
    found->awaits_download |= status == PST_AGAIN && lookup->offset == from;
    return status == PST_AGAIN ? PST_OK : status;
}

/* Uses up a part of lookup->found and lookup->limit. */
static enum kafka_error find_in_log(const struct call *call, struct partition *partition,
                                    struct log_lookup *lookup,
                                    struct list_offsets_response_partition_response *ret)
{
    const struct list_offsets_request *request = call->request;
    struct log_offsets offsets;
    enum pst_status status = partition_leader_offsets(partition, &offsets);

    if (status != PST_OK)
        return status == PST_AGAIN ? KAFKA_OFFSET_NOT_AVAILABLE : KAFKA_KAFKA_STORAGE_ERROR;
    lookup->end_offset = request->isolation_level != 0 ? offsets.last_stable : offsets.high_watermark;
    status = find_in_either_tier(call, partition, &offsets, lookup);
    if (status != PST_OK)
        return status == PST_FULL ? KAFKA_MESSAGE_TOO_LARGE : error_of_status(status);
    ret->offset = lookup->end_offset;
    ret->is_find = true;
    ret->find_next = lookup->offset;
    ret->found_offsets = lookup->found;
    ret->found_offsets_count = lookup->count;
    lookup->found += lookup->count;
    lookup->limit -= lookup->count;
    if (clock_monotonic_us(call->env->clock) >= lookup->deadline_us)
        lookup->limit = 0;
    return KAFKA_NONE;
}

static enum kafka_error find_in_partition(const struct call *call, struct str topic,
                                          const struct list_offsets_request_partition *want,
                                          struct log_lookup *lookup,
                                          struct list_offsets_response_partition_response *ret)
{
    struct partition *partition;
    enum kafka_error error = call_partition(call, ACL_READ, topic, want->partition_index, &partition);

    if (error != KAFKA_NONE)
        return error;
    error = partition_check_leader(partition, want->current_leader_epoch);
    if (error == KAFKA_NONE && want->find_from < 0)
        error = KAFKA_INVALID_REQUEST;
    if (error == KAFKA_NONE && !str_list_has(lookup->fields, lookup->field))
        error = KAFKA_INVALID_CONFIG;
    if (error == KAFKA_NONE) {
        lookup->offset = want->find_from;
        error = find_in_log(call, partition, lookup, ret);
    }
    partition_unref(partition);
    return error;
}

static bool find_in_topic(const struct call *call, const struct list_offsets_request_topic *topic,
                          struct log_lookup *lookup, struct list_offsets_response_topic_response *ret)
{
    ret->name = topic->name;
    ret->partitions = arena_array(call->arena, (size_t)topic->partitions_count, sizeof *ret->partitions);
    for (int32_t i = 0; ret->partitions != NULL && i < topic->partitions_count; i++) {
        struct list_offsets_response_partition_response *one = &ret->partitions[ret->partitions_count++];

        message_init(&list_offsets_response_partition_response_schema, one);
        one->partition_index = topic->partitions[i].partition_index;
        one->error_code = find_in_partition(call, topic->name, &topic->partitions[i], lookup, one);
        if (one->error_code != KAFKA_NONE && clock_monotonic_us(call->env->clock) >= lookup->deadline_us)
            lookup->limit = 0;
    }
    return ret->partitions != NULL;
}

static void respond_with_found_offsets(struct call *call)
{
    const struct found_offsets *found = call->state;

    call_respond(call, &found->response);
}

void find_offsets_respond(struct call *call)
{
    const struct list_offsets_request *request = call->request;
    const struct metadata_image *image = call_image(call);
    struct log_lookup lookup = {.field = request->find_field,
                                .value = request->find_value,
                                .deadline_us = clock_monotonic_us(call->env->clock) + FIND_US,
                                .limit = request->find_limit < 1 || request->find_limit > FOUND_MAX
                                             ? FOUND_MAX
                                             : request->find_limit};
    struct found_offsets *found = arena_alloc_zero(call->arena, sizeof *found);
    char fields[INDEXED_FIELDS_BYTES];
    bool fits;

    CALL_RESPONSE(list_offsets_response, response);
    lookup.found = arena_array(call->arena, (size_t)lookup.limit, sizeof *lookup.found);
    response.topics = arena_array(call->arena, (size_t)request->topics_count, sizeof *response.topics);
    call->state = found;
    fits = image != NULL && found != NULL && lookup.found != NULL && response.topics != NULL;
    for (int32_t i = 0; fits && i < request->topics_count; i++) {
        lookup.fields = indexed_fields_of(image, request->topics[i].name, fields);
        fits = find_in_topic(call, &request->topics[i], &lookup, &response.topics[response.topics_count++]);
    }
    if (!fits) {
        call_fail(call, "out of memory");
        return;
    }
    found->response = response;
    if (found->awaits_download) /* the client asks again at once */
        call_on_user_worker_after(call, REMOTE_RETRY_MS, respond_with_found_offsets);
    else
        respond_with_found_offsets(call);
}
