/* DescribeLogDirs: the replicas in each log directory, its free space, and the broker's health.
 * Thread: a worker. */
#include "broker/core/api/admin/limit_preview.h"
#include "broker/core/api/admin/node_health.h"
#include "broker/core/api/admin/own_health.h"
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/partition/dir_moves.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/request/call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/service/store_health.h"
#include "common/array.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/describe_log_dirs.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

struct listed_replica {
    struct str topic; /* in the arena */
    int32_t partition;
    int64_t size_bytes;
    int64_t deleted_bytes;
    const struct log_dir *dir; /* NULL if the log is not open, and its folder has not been found */
    bool is_copy;              /* a future replica, being copied to this directory */
    bool is_mapped;
    int64_t end_offset;
    struct bucket_sizes bucket;
};

struct replica_list {
    struct call *call;
    struct listed_replica *replica; /* malloc'ed */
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

static void add_listed_replica(struct replica_list *list, const struct listed_replica *replica)
{
    const char *topic;

    if (list->failed || !is_log_wanted(list->call->request, replica->topic, replica->partition))
        return;
    if (!ARRAY_RESERVE(list->replica, list->capacity, list->count + 1)) {
        list->failed = true;
        return;
    }
    topic = arena_str_dup(list->call->arena, replica->topic);
    list->failed |= topic == NULL;
    list->replica[list->count] = *replica;
    list->replica[list->count++].topic = str_of(topic);
}

static void list_partition(struct partition *partition, void *arg)
{
    struct replica_list *list = arg;
    struct listed_replica replica = {.topic = partition_topic(partition), .partition = partition->index};
    struct log_summary log;

    if (!partition_summarize_log(partition, &log)) {
        add_listed_replica(list, &replica);
        return;
    }
    replica.size_bytes = log.size_bytes;
    replica.deleted_bytes = partition_deleted_bytes(partition);
    replica.end_offset = log.offsets.end;
    replica.dir = log.dir;
    replica.is_mapped = log.is_mapped;
    replica.bucket = bucket_sizes_of(list->call->env, partition);
    add_listed_replica(list, &replica);
}

/* While a move switches directories, the log is closed, and the move says where the replica is. */
static void drop_unopened_replica(struct replica_list *list, const struct dir_move_state *move)
{
    for (size_t i = 0; i < list->count; i++) {
        struct listed_replica *replica = &list->replica[i];

        if (replica->dir == NULL && replica->partition == move->partition &&
            str_equal(replica->topic, move->topic))
            *replica = list->replica[--list->count];
    }
}

/* Lists the future replica of a moving partition. Its lag is computed later, once both replicas are
 * listed. */
static void list_move(const struct dir_move_state *state, void *arg)
{
    struct listed_replica replica = {.topic = state->topic,
                                     .partition = state->partition,
                                     .size_bytes = state->copied_bytes,
                                     .end_offset = state->copied_offset,
                                     .dir = state->to,
                                     .is_copy = true};

    add_listed_replica(arg, &replica);
    if (!state->switching)
        return;
    drop_unopened_replica(arg, state);
    replica.dir = state->from;
    replica.is_copy = false;
    add_listed_replica(arg, &replica);
}

/* A log that could not be opened still takes space, and may be what fills the disk. */
static void measure_unopened_log(const struct log_manager *logs, struct listed_replica *replica)
{
    for (unsigned i = 0; i < log_manager_dir_count(logs) && replica->dir == NULL; i++) {
        const struct log_dir *dir = log_manager_dir(logs, i);
        struct segment_listing listing;
        char path[PATH_MAX];

        snprintf(path, sizeof path, "%s/%.*s-%" PRId32, log_dir_path(dir), STR_FORMAT(replica->topic),
                 replica->partition);
        if (log_dir_is_offline(dir) || log_dir_is_stalled(dir) || listing_read(path, &listing) != PST_OK)
            continue;
        replica->dir = dir;
        replica->size_bytes = listing_bytes_from(&listing, INT64_MIN);
        free(listing.segments);
    }
}

static int compare_listed_replicas(const void *a, const void *b)
{
    const struct listed_replica *left = a;
    const struct listed_replica *right = b;
    int order = str_compare(left->topic, right->topic);

    if (order == 0)
        order = (left->partition > right->partition) - (left->partition < right->partition);
    if (order == 0 && left->is_copy != right->is_copy)
        order = left->is_copy ? 1 : -1;
    return order;
}

static bool fill_dir_topics(const struct replica_list *list, const struct log_dir *dir,
                            struct describe_log_dirs_response_result *result)
{
    struct arena *arena = list->call->arena;
    struct describe_log_dirs_response_partition *partitions =
        arena_array(arena, list->count, sizeof *partitions);
    struct describe_log_dirs_response_topic *topic = NULL;

    result->topics = arena_array(arena, list->count, sizeof *result->topics);
    if (partitions == NULL || result->topics == NULL)
        return false;
    for (size_t i = 0; i < list->count; i++) {
        const struct listed_replica *replica = &list->replica[i];

        if (replica->dir != dir || (i > 0 && compare_listed_replicas(replica - 1, replica) == 0))
            continue;
        if (topic == NULL || !str_equal(topic->name, replica->topic)) {
            topic = &result->topics[result->topics_count++];
            topic->name = replica->topic;
            topic->partitions = partitions;
        }
        partitions->partition_index = replica->partition;
        partitions->partition_size = replica->size_bytes;
        partitions->deleted_bytes = replica->deleted_bytes;
        partitions->is_future_key = replica->is_copy;
        partitions->is_mapped = replica->is_mapped;
        partitions->remote_bytes = replica->bucket.remote_bytes;
        partitions->backlog_bytes = replica->bucket.backlog_bytes;
        if (replica->is_copy && i > 0 && replica[-1].partition == replica->partition &&
            str_equal(replica[-1].topic, replica->topic) && replica[-1].end_offset > replica->end_offset)
            partitions->offset_lag = replica[-1].end_offset - replica->end_offset;
        partitions++;
        topic->partitions_count++;
    }
    return true;
}

/* Returns a clause for the operator. */
static const char *loss_cause_text(enum loss_cause cause)
{
    switch (cause) {
    case LOSS_END_MISSING:
        return "the log had lost its end, as after a power cut";
    case LOSS_FOLDER_MISSING:
        return "no log directory had the partition's folder";
    case LOSS_START_MISSING:
        return "another program removed the oldest segments";
    case LOSS_SHARE_STATE:
        return "a queue or a share group had lost its progress and began again, so it may repeat finished "
               "records";
    case LOSS_NOT_COPIED:
        return "this filtered topic may lack records of its source; the log event relay.lost has their "
               "offsets and the reason";
    case LOSS_TRUNCATED:
        return "the replica gave up committed records that its leader lacks";
    case LOSS_JOURNAL_DAMAGED:
        return "the journal was damaged, so any partition of the directory may lack records from just before "
               "the crash";
    case LOSS_UNLISTED:
        return "there were more losses than the list holds; the broker has logged each as log.loss";
    case LOSS_LIST_DAMAGED:
        return "the list of losses was damaged, so earlier losses are unknown";
    case LOSS_OTHER:
    case LOSS_CAUSE_COUNT:
        break;
    }
    return "a later release has found this loss";
}

/* Returns false if out of memory. */
static bool fill_dir_losses(struct arena *arena, const struct log_dir *dir,
                            struct describe_log_dirs_response_result *result)
{
    const struct loss *losses;
    unsigned count;

    if (!node_list_losses(arena, dir, &losses, &count) ||
        !MESSAGE_ARRAY(arena, result->losses, (int32_t)count))
        return false;
    for (unsigned i = 0; i < count; i++)
        result->losses[i] =
            (struct describe_log_dirs_response_loss){.id = losses[i].id,
                                                     .time_ms = losses[i].time_ms,
                                                     .cause = str_of(loss_cause_name(losses[i].cause)),
                                                     .reason = str_of(loss_cause_text(losses[i].cause)),
                                                     .partition = str_of(losses[i].partition),
                                                     .first_offset = losses[i].first_offset,
                                                     .end_offset = losses[i].end_offset};
    return true;
}

void api_handle_describe_log_dirs(struct call *call)
{
    const struct describe_log_dirs_request *request = call->request;
    struct log_manager *logs = call->env->logs;
    struct replica_list list = {.call = call};
    unsigned count = log_manager_dir_count(logs);

    CALL_RESPONSE(describe_log_dirs_response, response);
    if (request->wants_mirror) {
        response.reports_mirror = true;
        if (call->env->hooks.describe_mirror != NULL)
            call->env->hooks.describe_mirror(call);
        else
            call_respond(call, &response);
        return;
    }
    if (request->topics_count != 0) /* the health checks ask for none */
        dir_moves_list(call->env->moves, list_partition, list_move, &list);
    if (list.failed || !own_health_describe(call->env, call->arena, &response))
        goto fail;
    for (size_t i = 0; i < list.count; i++)
        measure_unopened_log(logs, &list.replica[i]);
    if (list.count > 0)
        qsort(list.replica, list.count, sizeof *list.replica, compare_listed_replicas);
    for (unsigned i = 0; i < count; i++) {
        struct log_dir *dir = log_manager_dir(logs, i);
        struct describe_log_dirs_response_result *result = &response.results[i];

        if (!fill_dir_losses(call->arena, dir, result) ||
            !limit_preview_fill(logs, i, request->planned_limit, call->arena, result) ||
            (!log_dir_is_offline(dir) && !fill_dir_topics(&list, dir, result)))
            goto fail;
    }
    free(list.replica);
    call_respond(call, &response);
    return;

fail:
    free(list.replica);
    call_fail(call, "out of memory");
}
