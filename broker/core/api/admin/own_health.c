#include "broker/core/api/admin/own_health.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/replica_health.h"
#include "broker/core/request/env.h"
#include "broker/core/request/health.h"
#include "broker/core/service/store_health.h"
#include "protocol/error_codes.h"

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
    if (result->limit_bytes > 0) {
        result->history_from_ms = log_dir_limit(dir)->history_from_ms;
        result->limit_used_bytes = log_dir_limit(dir)->used_bytes;
        result->limit_other_bytes = log_dir_limit(dir)->other_bytes;
        result->limit_spared_bytes = log_dir_limit(dir)->spared_bytes;
    }
}

/* Returns false if out of memory. */
static bool fill_store_health(const struct api_env *api, struct arena *arena,
                              struct describe_log_dirs_response *response)
{
    struct store_health store;

    store_health_read(api, &store);
    response->has_backup = store.has_backup;
    response->backup_age_ms = store.backup_age_ms;
    response->backup_round_ms = store.backup_whole_ms;
    response->store_problems = arena_array(arena, STORE_CHECK_COUNT, sizeof *response->store_problems);
    if (response->store_problems == NULL)
        return false;
    for (unsigned i = 0; i < STORE_CHECK_COUNT; i++) {
        struct describe_log_dirs_response_store_problem *to;

        if (!store.checks[i].fails)
            continue;
        to = &response->store_problems[response->store_problems_count++];
        to->check = str_of(health_check_name(store.checks[i].check));
        to->detail = str_of(arena_str_dup(arena, str_of(store.checks[i].detail)));
        if (str_is_null(to->detail))
            return false;
    }
    return true;
}

/* Returns false if out of memory. */
static bool fill_node_health(const struct api_env *api, struct arena *arena,
                             struct describe_log_dirs_response *response)
{
    struct node_health node = {.arena = arena};
    const char *hint = node_hint(api, arena);

    if (hint != NULL)
        response->hint = str_of(hint);
    node_health_read(api, &node);
    response->stray_bytes = node.stray_bytes;
    response->node_problems = arena_array(arena, CHECK_COUNT, sizeof *response->node_problems);
    for (enum health_check check = 0; check < CHECK_COUNT && response->node_problems != NULL; check++) {
        if (node.details[check] != NULL)
            response->node_problems[response->node_problems_count++] =
                (struct describe_log_dirs_response_node_problem){.check = str_of(health_check_name(check)),
                                                                 .detail = str_of(node.details[check])};
    }
    return response->node_problems != NULL;
}

bool own_health_describe(const struct api_env *api, struct arena *arena,
                         struct describe_log_dirs_response *response)
{
    struct replica_problems found = {.arena = arena};

    replica_problems_find(&found, api->partition_table, api->node_id);
    response->replica_problems = arena_array(arena, found.count, sizeof *response->replica_problems);
    response->results_count = (int32_t)log_manager_dir_count(api->logs);
    response->results = arena_array(arena, (size_t)response->results_count, sizeof *response->results);
    if (found.is_incomplete || response->replica_problems == NULL || response->results == NULL)
        return false;
    for (int32_t i = 0; i < response->results_count; i++)
        fill_dir_state(log_manager_dir(api->logs, (unsigned)i), &response->results[i]);
    for (size_t i = 0; i < found.count; i++) {
        struct describe_log_dirs_response_problem *to = &response->replica_problems[i];

        to->check = str_of(health_check_name(found.at[i].check));
        to->topic = found.at[i].topic;
        to->partition_index = found.at[i].partition;
    }
    response->replica_problems_count = (int32_t)found.count;
    response->reports_health = true;
    response->is_cleanup_paused = OPTION_NOW(api->options, log_cleanup_paused);
    response->is_not_voting = api->health != NULL && api->health->voters.is_not_voting;
    response->has_controller = quorum_state_of(api->metadata).silence_us / 1000 <= HEALTH_SILENCE_MS / 2;
    return fill_store_health(api, arena, response) && fill_node_health(api, arena, response);
}
