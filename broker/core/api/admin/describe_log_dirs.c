/* DescribeLogDirs: the replicas in each log directory, its free space, and the broker's health.
 * Thread: a worker. */
#include "broker/core/api/admin/limit_preview.h"
#include "broker/core/api/admin/node_health.h"
#include "broker/core/log/files/listing.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/partition/dir_moves.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/replica_health.h"
#include "broker/core/request/call.h"
#include "broker/core/request/handlers.h"
#include "broker/core/request/health.h"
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

static void fill_dir_state(struct log_dir *dir, struct describe_log_dirs_response_result *result)
{
    struct disk_facts disk = disk_facts_of(dir);

    message_init(&describe_log_dirs_response_result_schema, result);
    result->log_dir = str_of(log_dir_path(dir));
    if (disk.has_failed || (disk.total_bytes < 0 && !disk.is_stalled))
        result->error_code = KAFKA_KAFKA_STORAGE_ERROR;
    result->total_bytes = disk.total_bytes;
    result->usable_bytes = disk.free_bytes;
    result->is_cordoned = !disk.has_failed && log_dir_is_cordoned(dir);
    result->is_full = disk.is_full;
    result->is_stalled = disk.is_stalled;
    result->set_aside_bytes = disk.set_aside_bytes;
    result->limit_bytes = log_dir_limit(dir)->bytes;
    result->history_from_ms = result->limit_bytes > 0 ? log_dir_limit(dir)->history_from_ms : 0;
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

/* Returns false if out of memory. */
static bool fill_store_health(const struct call *call, struct describe_log_dirs_response *response)
{
    struct store_health store;

    store_health_read(call->env, &store);
    response->has_backup = store.has_backup;
    response->backup_age_ms = store.backup_age_ms;
    response->backup_round_ms = store.backup_whole_ms;
    response->store_problems = arena_array(call->arena, STORE_CHECK_COUNT, sizeof *response->store_problems);
    if (response->store_problems == NULL)
        return false;
    for (unsigned i = 0; i < STORE_CHECK_COUNT; i++) {
        struct describe_log_dirs_response_store_problem *to;

        if (!store.checks[i].fails)
            continue;
        to = &response->store_problems[response->store_problems_count++];
        to->check = str_of(health_check_name(store.checks[i].check));
        to->detail = str_of(arena_str_dup(call->arena, str_of(store.checks[i].detail)));
        if (str_is_null(to->detail))
            return false;
    }
    return true;
}

/* Returns false if out of memory. */
static bool fill_node_health(const struct call *call, struct describe_log_dirs_response *response)
{
    struct node_health node = {.arena = call->arena};
    const char *hint = node_hint(call->env, call->arena);

    if (hint != NULL)
        response->hint = str_of(hint);
    node_health_read(call->env, &node);
    response->stray_bytes = node.stray_bytes;
    response->node_problems = arena_array(call->arena, CHECK_COUNT, sizeof *response->node_problems);
    for (enum health_check check = 0; check < CHECK_COUNT && response->node_problems != NULL; check++) {
        if (node.details[check] != NULL)
            response->node_problems[response->node_problems_count++] =
                (struct describe_log_dirs_response_node_problem){.check = str_of(health_check_name(check)),
                                                                 .detail = str_of(node.details[check])};
    }
    return response->node_problems != NULL;
}

/* Returns false if out of memory. */
static bool fill_broker_health(const struct call *call, struct describe_log_dirs_response *response)
{
    struct replica_problems found = {.arena = call->arena};

    replica_problems_find(&found, call->env->partition_table, call->env->node_id);
    response->replica_problems = arena_array(call->arena, found.count, sizeof *response->replica_problems);
    if (found.is_incomplete || response->replica_problems == NULL)
        return false;
    for (size_t i = 0; i < found.count; i++) {
        struct describe_log_dirs_response_problem *to = &response->replica_problems[i];

        to->check = str_of(health_check_name(found.at[i].check));
        to->topic = found.at[i].topic;
        to->partition_index = found.at[i].partition;
    }
    response->replica_problems_count = (int32_t)found.count;
    response->reports_health = true;
    response->is_cleanup_paused = OPTION_NOW(call->env->options, log_cleanup_paused);
    response->is_not_voting = call->env->health != NULL && call->env->health->voters.is_not_voting;
    response->has_controller =
        quorum_state_of(call->env->metadata).silence_us / 1000 <= HEALTH_SILENCE_MS / 2;
    return fill_store_health(call, response) && fill_node_health(call, response);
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
    response.results = arena_array(call->arena, count, sizeof *response.results);
    if (request->topics_count != 0) /* the health checks ask for none */
        dir_moves_list(call->env->moves, list_partition, list_move, &list);
    if (response.results == NULL || list.failed || !fill_broker_health(call, &response))
        goto fail;
    for (size_t i = 0; i < list.count; i++)
        measure_unopened_log(logs, &list.replica[i]);
    if (list.count > 0)
        qsort(list.replica, list.count, sizeof *list.replica, compare_listed_replicas);
    response.results_count = (int32_t)count;
    for (unsigned i = 0; i < count; i++) {
        struct log_dir *dir = log_manager_dir(logs, i);
        struct describe_log_dirs_response_result *result = &response.results[i];

        fill_dir_state(dir, result);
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
