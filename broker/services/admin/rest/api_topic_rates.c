/* The rates come from the offsets at a row of timestamps. So the broker keeps no history for them, they
 * survive restarts, and every broker of a cluster gives the same answer. */
#include "broker/services/admin/rest/api_topic_rates.h"

#include "broker/core/request/env.h"
#include "broker/services/admin/rest/api_topics.h"
#include "broker/services/admin/stats/group_lag.h"
#include "broker/services/admin/stats/topic_facts.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "common/json/json_writer.h"
#include "common/minmax.h"

#include <math.h>

#define RATE_STEPS_MAX   60
#define RATE_LOOKUPS_MAX 2000 /* a topic with many partitions gets fewer steps */
#define RATE_MINUTES_MAX (31 * 24 * 60)
#define RATE_US_MAX      2000000 /* for reading local logs */
#define NO_LATER_RECORD  (-1)
#define UNKNOWN_OFFSET   (-2)

struct rate_grid {
    struct group_lag ranges; /* the start and end offsets of each partition */
    int64_t *offsets;        /* for each partition, the offsets at the steps + 1 boundaries */
    int steps;
    int64_t from_ms;
    int64_t step_ms;
};

static int64_t offset_for_rate(const struct api_env *env, const struct partition_lag *range, int64_t time_ms,
                               int64_t *wait_us)
{
    int64_t offset = topic_offset_at(env->partition_table, range->topic, range->partition, time_ms,
                                     range->offsets.end, wait_us);

    return offset < 0 ? UNKNOWN_OFFSET : offset;
}

static void look_up_rate_offsets(const struct http_call *call, struct rate_grid *grid)
{
    const struct api_env *env = call->admin->api;
    struct leader_offsets remote;
    int64_t wait_us = RATE_US_MAX;
    int64_t deadline_us;

    leader_offsets_begin(&remote, env, call->principal);
    group_lag_measure(&grid->ranges, &remote);
    leader_offsets_end(&remote);
    deadline_us = clock_monotonic_us(env->clock) + RATE_US_MAX;
    leader_offsets_begin(&remote, env, call->principal);
    for (int k = grid->steps; k >= 0; k--) { /* the newest first, in case time runs out */
        int64_t time_ms = grid->from_ms + k * grid->step_ms;

        for (int32_t i = 0; i < grid->ranges.count; i++) {
            const struct partition_lag *range = &grid->ranges.at[i];
            int64_t *offset = &grid->offsets[(size_t)i * (size_t)(grid->steps + 1) + (size_t)k];

            *offset = UNKNOWN_OFFSET;
            if (range->offsets.start < 0 || range->offsets.end < 0)
                continue;
            if (range->offsets.start == range->offsets.end)
                *offset = NO_LATER_RECORD;
            else if (!leader_offsets_want(&remote, range->topic, range->partition, time_ms, offset) &&
                     clock_monotonic_us(env->clock) < deadline_us)
                *offset = offset_for_rate(env, range, time_ms, &wait_us);
        }
    }
    leader_offsets_end(&remote);
}

/* Returns NAN if a partition has not answered, or if retention may have deleted records of this step. */
static double rate_of_step(const struct api_env *env, const struct rate_grid *grid, int step)
{
    int64_t records = 0;

    for (int32_t i = 0; i < grid->ranges.count; i++) {
        const struct consumer_offsets *range = &grid->ranges.at[i].offsets;
        const int64_t *at = &grid->offsets[(size_t)i * (size_t)(grid->steps + 1) + (size_t)step];
        int64_t first = at[0] == NO_LATER_RECORD ? range->end : at[0];
        int64_t next = at[1] == NO_LATER_RECORD ? range->end : at[1];

        if (first < 0 || next < 0 || (range->start > 0 && range->start < range->end && first <= range->start))
            return NAN;
        records += partition_lag_between(env, &grid->ranges.at[i], first, next);
    }
    return (double)records * 1000 / (double)grid->step_ms;
}

void handle_get_topic_rates(struct http_call *call)
{
    const struct metadata_topic *topic = api_topic(call);
    struct buf *to = &call->response_body;
    struct rate_grid grid = {0};
    int64_t minutes;

    if (topic == NULL || !api_number(call, "minutes", 60, 1, RATE_MINUTES_MAX, &minutes))
        return;
    grid.steps = RATE_LOOKUPS_MAX / (topic->partition_count > 0 ? topic->partition_count : 1);
    grid.steps = clamp_i64(grid.steps, 1, RATE_STEPS_MAX);
    grid.step_ms = minutes * 60 / grid.steps * 1000;
    grid.from_ms = clock_wall_ms(call->admin->api->clock) - grid.steps * grid.step_ms;
    grid.ranges.count = topic->partition_count;
    grid.ranges.at = arena_array(call->arena, (size_t)topic->partition_count, sizeof *grid.ranges.at);
    grid.offsets = arena_array(call->arena, (size_t)topic->partition_count * (size_t)(grid.steps + 1),
                               sizeof *grid.offsets);
    if (grid.ranges.at == NULL || grid.offsets == NULL) {
        api_no_memory(call);
        return;
    }
    for (int32_t i = 0; i < topic->partition_count; i++)
        grid.ranges.at[i] = (struct partition_lag){.topic = metadata_topic_name(topic), .partition = i};
    look_up_rate_offsets(call, &grid);
    json_open(to, NULL, '{');
    json_put_number(to, "from_ms", grid.from_ms);
    json_put_number(to, "step_s", grid.step_ms / 1000);
    json_open(to, "records_per_s", '[');
    for (int k = 0; k < grid.steps; k++)
        json_put_real(to, NULL, rate_of_step(call->admin->api, &grid, k));
    json_close(to, ']');
    json_close(to, '}');
    api_respond(call);
}
