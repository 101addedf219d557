/* DescribeLogDirs: the replicas in each log directory, and its free space. Thread: a worker. */
#include "broker/log/files/log_dir.h"
#include "broker/log/manager/log_manager.h"
#include "broker/partition/dir_moves.h"
#include "broker/request/call.h"
#include "broker/request/handlers.h"
#include "protocol/error_codes.h"

#include "msg/describe_log_dirs.h"

#include <stdlib.h>

struct placed {
    struct str topic; /* in the arena */
    int32_t partition;
    int64_t size_bytes;
    const struct log_dir *dir;
    bool is_copy; /* a future replica, being copied to this directory */
    bool is_mapped;
    int64_t end_offset;
};

struct listing {
    struct call *call;
    struct placed *placed; /* malloc'ed */
    size_t count;
    size_t capacity;
    bool failed;
};

static bool is_log_wanted(const struct describe_log_dirs_request *request, struct str topic,
                          int32_t partition)
{
    if (request->topics_count < 0)
        return true;
    for (int32_t i = 0; i < request->topics_count; i++) {
        if (!str_equal(request->topics[i].topic, topic))
            continue;
        for (int32_t k = 0; k < request->topics[i].partitions_count; k++) {
            if (request->topics[i].partitions[k] == partition)
                return true;
        }
    }
    return false;
}

static void add_placed(struct listing *listing, const struct placed *placed)
{
    const char *topic;

    if (listing->failed || !is_log_wanted(listing->call->request, placed->topic, placed->partition))
        return;
    if (listing->count == listing->capacity) {
        size_t capacity = listing->capacity == 0 ? 64 : listing->capacity * 2;
        struct placed *grown = realloc(listing->placed, capacity * sizeof *grown);

        if (grown == NULL) {
            listing->failed = true;
            return;
        }
        listing->placed = grown;
        listing->capacity = capacity;
    }
    topic = arena_str_dup(listing->call->arena, placed->topic);
    listing->failed |= topic == NULL;
    listing->placed[listing->count] = *placed;
    listing->placed[listing->count++].topic = str_of(topic);
}

static void list_partition(struct partition *partition, void *arg)
{
    struct placed placed = {.topic = partition_topic(partition), .partition = partition->index};
    unsigned visit;
    const struct log *log = partition_enter_any(partition, &visit);

    if (log == NULL)
        return;
    placed.size_bytes = log_size_bytes(log);
    placed.end_offset = log_offsets(log).end;
    placed.dir = log_dir_of(log);
    placed.is_mapped = log_is_mapped(log);
    partition_leave(partition, visit);
    add_placed(arg, &placed);
}

/* Lists the future replica of a moving partition. Its lag is computed later, once both replicas are
 * listed. */
static void list_move(const struct replica_move_state *state, void *arg)
{
    struct placed placed = {.topic = state->topic,
                            .partition = state->partition,
                            .size_bytes = state->copied_bytes,
                            .end_offset = state->copied_offset,
                            .dir = state->to,
                            .is_copy = true};

    add_placed(arg, &placed);
    if (!state->switching)
        return;
    placed.dir = state->from;
    placed.is_copy = false;
    add_placed(arg, &placed);
}

static int by_place(const void *a, const void *b)
{
    const struct placed *left = a;
    const struct placed *right = b;
    int order = str_compare(left->topic, right->topic);

    if (order == 0)
        order = (left->partition > right->partition) - (left->partition < right->partition);
    return order != 0 ? order : left->is_copy - right->is_copy;
}

static bool fill_dir_topics(const struct listing *listing, const struct log_dir *dir,
                            struct describe_log_dirs_response_result *result)
{
    struct arena *arena = listing->call->arena;
    struct describe_log_dirs_response_partition *partitions =
        arena_array(arena, listing->count, sizeof *partitions);
    struct describe_log_dirs_response_topic *topic = NULL;

    result->topics = arena_array(arena, listing->count, sizeof *result->topics);
    if (partitions == NULL || result->topics == NULL)
        return false;
    for (size_t i = 0; i < listing->count; i++) {
        const struct placed *placed = &listing->placed[i];

        if (placed->dir != dir || (i > 0 && by_place(placed - 1, placed) == 0))
            continue;
        if (topic == NULL || !str_equal(topic->name, placed->topic)) {
            topic = &result->topics[result->topics_count++];
            topic->name = placed->topic;
            topic->partitions = partitions;
        }
        partitions->partition_index = placed->partition;
        partitions->partition_size = placed->size_bytes;
        partitions->is_future_key = placed->is_copy;
        partitions->is_mapped = placed->is_mapped;
        if (placed->is_copy && i > 0 && placed[-1].partition == placed->partition &&
            str_equal(placed[-1].topic, placed->topic) && placed[-1].end_offset > placed->end_offset)
            partitions->offset_lag = placed[-1].end_offset - placed->end_offset;
        partitions++;
        topic->partitions_count++;
    }
    return true;
}

void api_handle_describe_log_dirs(struct call *call)
{
    struct log_manager *logs = call->env->logs;
    struct listing listing = {.call = call};
    unsigned count = log_manager_dir_count(logs);

    CALL_RESPONSE(describe_log_dirs_response, response);
    response.results = arena_array(call->arena, count, sizeof *response.results);
    replica_moves_list(call->env->moves, list_partition, list_move, &listing);
    if (response.results == NULL || listing.failed)
        goto fail;
    if (listing.count > 0)
        qsort(listing.placed, listing.count, sizeof *listing.placed, by_place);
    response.results_count = (int32_t)count;
    for (unsigned i = 0; i < count; i++) {
        const struct log_dir *dir = log_manager_dir(logs, i);
        struct describe_log_dirs_response_result *result = &response.results[i];

        message_init(&describe_log_dirs_response_result_schema, result);
        result->log_dir = str_of(log_dir_path(dir));
        if (log_dir_is_offline(dir)) {
            result->error_code = KAFKA_KAFKA_STORAGE_ERROR;
            continue;
        }
        if (log_dir_space(dir, &result->total_bytes, &result->usable_bytes) != PST_OK)
            result->error_code = KAFKA_KAFKA_STORAGE_ERROR;
        result->is_cordoned = log_dir_is_cordoned(dir);
        if (!fill_dir_topics(&listing, dir, result))
            goto fail;
    }
    free(listing.placed);
    call_respond(call, &response);
    return;

fail:
    free(listing.placed);
    call_fail(call, "out of memory");
}
