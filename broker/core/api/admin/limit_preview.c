#include "broker/core/api/admin/limit_preview.h"

#include "broker/core/log/manager/limit_plan.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/text/disk_limit.h"

#include <stdlib.h>

static int compare_planned_deletions(const void *a, const void *b)
{
    const struct describe_log_dirs_response_deletion *left = a, *right = b;

    if (left->size_bytes != right->size_bytes)
        return left->size_bytes > right->size_bytes ? -1 : 1;
    if (left->later_bytes != right->later_bytes)
        return left->later_bytes > right->later_bytes ? -1 : 1;
    return str_compare(left->topic, right->topic);
}

static bool sum_planned_deletions(const struct limit_plan *plan, struct arena *arena,
                                  struct describe_log_dirs_response_result *result)
{
    struct describe_log_dirs_response_deletion *sums = arena_array(arena, plan->count, sizeof *sums);
    struct hashmap *by_topic = hashmap_new();
    bool fits = sums != NULL && by_topic != NULL;

    result->planned_deletions = sums;
    for (size_t i = 0; fits && i < plan->count; i++) {
        const struct limit_choice *choice = &plan->choices[i];
        struct describe_log_dirs_response_deletion *sum = hashmap_get(by_topic, choice->topic);
        struct log_offsets offsets = log_offsets(choice->log);
        int64_t later_bytes =
            plan->spared_bytes > plan->limit_bytes
                ? max_i64(log_size_bytes(choice->log) -
                              log_bytes_above(choice->log, choice->bound.end_offset) - choice->chosen_bytes,
                          0)
                : 0;

        if (choice->chosen_bytes == 0 && later_bytes == 0)
            continue;
        if (sum == NULL) {
            sum = &sums[result->planned_deletions_count++];
            sum->topic = str_of(arena_str_dup(arena, choice->topic));
            sum->is_tiered = choice->is_tiered;
            fits = !str_is_null(sum->topic) && hashmap_put(by_topic, choice->topic, sum) == PST_OK;
        }
        sum->size_bytes += choice->chosen_bytes;
        sum->later_bytes += later_bytes;
        sum->loses_remote_part |= !choice->is_tiered && offsets.start < offsets.local_start;
    }
    hashmap_free(by_topic);
    if (fits)
        qsort(sums, (size_t)result->planned_deletions_count, sizeof *sums, compare_planned_deletions);
    return fits;
}

bool limit_preview_fill(struct log_manager *logs, unsigned dir, struct str value, struct arena *arena,
                        struct describe_log_dirs_response_result *result)
{
    struct limit_plan plan = {.manager = logs, .dir = dir, .is_preview = true};
    char obstacle[LIMIT_TEXT_BYTES];
    struct disk_limit limit;
    enum pst_status status;

    (void)disk_limit_parse(value, &limit);
    plan.limit_bytes = disk_limit_bytes(limit, log_dir_disk_bytes(log_manager_dir(logs, dir)));
    if (plan.limit_bytes == 0)
        return true;
    status = limit_plan_make(&plan);
    if (status == PST_OK) {
        limit_plan_explain(&plan, obstacle);
        result->planned_limit_bytes = plan.limit_bytes;
        result->planned_obstacle = str_of(arena_str_dup(arena, str_of(obstacle)));
        if (str_is_null(result->planned_obstacle) || !sum_planned_deletions(&plan, arena, result))
            status = PST_NOMEM;
    }
    limit_plan_free(&plan);
    return status != PST_NOMEM;
}
