/* The ten messages have the same shape, topics with partitions, but different types. So the loops over them
 * are macros, whose last argument is a statement about one partition: `entry` is its struct in the message,
 * and `item` its struct share_state_item. */
#include "broker/core/share/state_messages.h"

#include "broker/core/share/spans/state_batch.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/delete_share_group_state.h"
#include "msg/initialize_share_group_state.h"
#include "msg/read_share_group_state.h"
#include "msg/read_share_group_state_summary.h"
#include "msg/write_share_group_state.h"

#include <stdlib.h>

static const int16_t state_api_keys[] = {
    [SHARE_STATE_INITIALIZE] = API_INITIALIZE_SHARE_GROUP_STATE,
    [SHARE_STATE_DELETE] = API_DELETE_SHARE_GROUP_STATE,
    [SHARE_STATE_SUMMARIZE] = API_READ_SHARE_GROUP_STATE_SUMMARY,
    [SHARE_STATE_READ] = API_READ_SHARE_GROUP_STATE,
    [SHARE_STATE_WRITE] = API_WRITE_SHARE_GROUP_STATE,
};

int16_t share_state_api_key(enum share_state_operation operation)
{
    return state_api_keys[operation];
}

/* Allocates `message` and fills its array `list` from the call's items. Consecutive items of a topic share an
 * element. Returns NULL from the calling function if out of memory. */
#define BUILD_MESSAGE(message, list, ...)                                                                    \
    do {                                                                                                     \
        __typeof__((message)->list) topic = NULL;                                                            \
        __typeof__(topic->partitions) entry = arena_array(arena, call->item_count, sizeof *entry);           \
                                                                                                             \
        (message) = arena_alloc_zero(arena, sizeof *(message));                                              \
        if ((message) == NULL || entry == NULL ||                                                            \
            ((message)->list = arena_array(arena, call->item_count, sizeof *topic)) == NULL)                 \
            return NULL;                                                                                     \
        for (uint32_t i = 0; i < call->item_count; i++, entry++) {                                           \
            struct share_state_item *item = &call->items[i];                                                 \
                                                                                                             \
            if (topic == NULL || !uuid_equal(&topic->topic_id, &item->topic_id)) {                           \
                topic = &(message)->list[(message)->list##_count++];                                         \
                topic->topic_id = item->topic_id;                                                            \
                topic->partitions = entry;                                                                   \
            }                                                                                                \
            topic->partitions_count++;                                                                       \
            entry->partition = item->partition;                                                              \
            __VA_ARGS__;                                                                                     \
        }                                                                                                    \
    } while (0)

#define BUILD_REQUEST(type, ...)                                                                             \
    do {                                                                                                     \
        struct type *request;                                                                                \
                                                                                                             \
        BUILD_MESSAGE(request, topics, __VA_ARGS__);                                                         \
        request->group_id = call->group_id;                                                                  \
        return request;                                                                                      \
    } while (0)

#define BUILD_RESPONSE(type, ...)                                                                            \
    do {                                                                                                     \
        struct type *response;                                                                               \
                                                                                                             \
        BUILD_MESSAGE(response, results, entry->error_code = item->error; __VA_ARGS__);                      \
        return response;                                                                                     \
    } while (0)

#define PUT_STATE_BATCHES()                                                                                  \
    entry->state_batches = arena_array(arena, item->batch_count, sizeof *entry->state_batches);              \
    if (entry->state_batches == NULL)                                                                        \
        return NULL;                                                                                         \
    entry->unaccepted = item->unaccepted.bounds;                                                             \
    entry->unaccepted_count = item->unaccepted.count;                                                        \
    entry->state_batches_count = (int32_t)item->batch_count;                                                 \
    STATE_BATCHES_COPY(entry->state_batches, item->batches, item->batch_count)

#define FOR_EACH_ENTRY(message, list)                                                                        \
    for (__typeof__((message)->list + 0) topic = (message)->list;                                            \
         topic - (message)->list < (message)->list##_count; topic++)                                         \
        for (__typeof__(topic->partitions + 0) entry = topic->partitions;                                    \
             entry - topic->partitions < topic->partitions_count; entry++)

#define READ_REQUEST(type, ...)                                                                              \
    do {                                                                                                     \
        struct type *request = (void *)(uintptr_t)body;                                                      \
        struct share_state_item *item;                                                                       \
                                                                                                             \
        FOR_EACH_ENTRY(request, topics)                                                                      \
        call->item_count++;                                                                                  \
        call->group_id = request->group_id;                                                                  \
        item = call->items = arena_array(arena, call->item_count, sizeof *item);                             \
        if (item == NULL)                                                                                    \
            return false;                                                                                    \
        FOR_EACH_ENTRY(request, topics)                                                                      \
        {                                                                                                    \
            item->topic_id = topic->topic_id;                                                                \
            item->partition = entry->partition;                                                              \
            __VA_ARGS__;                                                                                     \
            item++;                                                                                          \
        }                                                                                                    \
        return true;                                                                                         \
    } while (0)

#define READ_RESPONSE(type, ...)                                                                             \
    do {                                                                                                     \
        struct type *response = (void *)(uintptr_t)body;                                                     \
                                                                                                             \
        FOR_EACH_ENTRY(response, results)                                                                    \
        {                                                                                                    \
            struct share_state_item *item = find_open_item(call, &topic->topic_id, entry->partition);        \
                                                                                                             \
            if (item != NULL && (item->error = entry->error_code) == KAFKA_NONE) {                           \
                __VA_ARGS__;                                                                                 \
            }                                                                                                \
        }                                                                                                    \
        return;                                                                                              \
    } while (0)

const void *share_state_request_of(const struct share_state_call *call, struct arena *arena)
{
    switch (call->operation) {
    case SHARE_STATE_INITIALIZE:
        BUILD_REQUEST(initialize_share_group_state_request, {
            entry->state_epoch = item->state_epoch;
            entry->start_offset = item->start_offset;
        });
    case SHARE_STATE_DELETE:
        BUILD_REQUEST(delete_share_group_state_request, {});
    case SHARE_STATE_SUMMARIZE:
        BUILD_REQUEST(read_share_group_state_summary_request, {});
    case SHARE_STATE_READ:
        BUILD_REQUEST(read_share_group_state_request, { entry->leader_epoch = item->leader_epoch; });
    default:
        BUILD_REQUEST(write_share_group_state_request, {
            entry->state_epoch = item->state_epoch;
            entry->leader_epoch = item->leader_epoch;
            entry->start_offset = item->start_offset;
            entry->delivery_complete_count = item->delivery_complete_count;
            PUT_STATE_BATCHES()
        });
    }
}

const void *share_state_response_of(const struct share_state_call *call, struct arena *arena)
{
    switch (call->operation) {
    case SHARE_STATE_INITIALIZE:
        BUILD_RESPONSE(initialize_share_group_state_response, {});
    case SHARE_STATE_DELETE:
        BUILD_RESPONSE(delete_share_group_state_response, {});
    case SHARE_STATE_SUMMARIZE:
        BUILD_RESPONSE(read_share_group_state_summary_response, {
            entry->state_epoch = item->state_epoch;
            entry->leader_epoch = item->leader_epoch;
            entry->start_offset = item->start_offset;
            entry->delivery_complete_count = item->error == KAFKA_NONE ? item->delivery_complete_count : -1;
        });
    case SHARE_STATE_READ:
        BUILD_RESPONSE(read_share_group_state_response, {
            entry->state_epoch = item->state_epoch;
            entry->start_offset = item->start_offset;
            entry->writer_epoch = item->error == KAFKA_NONE ? item->writer_epoch : -1;
            PUT_STATE_BATCHES()
        });
    default:
        BUILD_RESPONSE(write_share_group_state_response, {});
    }
}

bool share_state_read_request(int16_t api_key, const void *body, struct arena *arena,
                              struct share_state_call *call)
{
    while (call->operation < SHARE_STATE_WRITE && state_api_keys[call->operation] != api_key)
        call->operation++;
    switch (call->operation) {
    case SHARE_STATE_INITIALIZE:
        READ_REQUEST(initialize_share_group_state_request, {
            item->state_epoch = entry->state_epoch;
            item->start_offset = entry->start_offset;
        });
    case SHARE_STATE_DELETE:
        READ_REQUEST(delete_share_group_state_request, {});
    case SHARE_STATE_SUMMARIZE:
        READ_REQUEST(read_share_group_state_summary_request, {});
    case SHARE_STATE_READ:
        READ_REQUEST(read_share_group_state_request, { item->leader_epoch = entry->leader_epoch; });
    default:
        READ_REQUEST(write_share_group_state_request, {
            item->state_epoch = entry->state_epoch;
            item->leader_epoch = entry->leader_epoch;
            item->start_offset = entry->start_offset;
            item->delivery_complete_count = entry->delivery_complete_count;
            item->unaccepted = unaccepted_of(entry->unaccepted, entry->unaccepted_count);
            item->batch_count = (uint32_t)entry->state_batches_count;
            item->batches = arena_array(arena, item->batch_count, sizeof *item->batches);
            if (item->batches == NULL)
                return false;
            STATE_BATCHES_COPY(item->batches, entry->state_batches, item->batch_count)
        });
    }
}

static struct share_state_item *find_open_item(const struct share_state_call *call,
                                               const struct uuid *topic_id, int32_t partition)
{
    for (uint32_t i = 0; i < call->item_count; i++) {
        struct share_state_item *item = &call->items[i];

        if (item->partition == partition && item->error != KAFKA_NONE &&
            uuid_equal(&item->topic_id, topic_id))
            return item;
    }
    return NULL;
}

static enum kafka_error
read_stored_batches(const struct read_share_group_state_response_partition_result *entry,
                    struct share_state_item *item)
{
    struct state_batches list = {.count = (uint32_t)entry->state_batches_count,
                                 .capacity = (size_t)entry->state_batches_count + 1};

    list.at = malloc(list.capacity * sizeof *list.at);
    if (list.at == NULL)
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    STATE_BATCHES_COPY(list.at, entry->state_batches, list.count)
    item->batches = list.at;
    item->batch_count = list.count;
    return KAFKA_NONE;
}

void share_state_read_response(struct share_state_call *call, const void *body)
{
    for (uint32_t i = 0; i < call->item_count; i++)
        call->items[i].error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    switch (call->operation) {
    case SHARE_STATE_INITIALIZE:
        READ_RESPONSE(initialize_share_group_state_response, {});
    case SHARE_STATE_DELETE:
        READ_RESPONSE(delete_share_group_state_response, {});
    case SHARE_STATE_SUMMARIZE:
        READ_RESPONSE(read_share_group_state_summary_response, {
            item->state_epoch = entry->state_epoch;
            item->leader_epoch = entry->leader_epoch;
            item->start_offset = entry->start_offset;
            item->delivery_complete_count = entry->delivery_complete_count;
        });
    case SHARE_STATE_READ:
        READ_RESPONSE(read_share_group_state_response, {
            item->state_epoch = entry->state_epoch;
            item->start_offset = entry->start_offset;
            item->writer_epoch = entry->writer_epoch;
            item->unaccepted = unaccepted_of(entry->unaccepted, entry->unaccepted_count);
            item->error = read_stored_batches(entry, item);
        });
    default:
        READ_RESPONSE(write_share_group_state_response, {});
    }
}
