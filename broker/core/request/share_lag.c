#include "broker/core/request/share_lag.h"

#include "broker/core/metadata/image/image.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "protocol/error_codes.h"

#include <stdatomic.h>

bool share_lag_init(struct share_lag *ret, struct str group_id, size_t capacity, struct arena *arena)
{
    *ret = (struct share_lag){.state = {.operation = SHARE_STATE_SUMMARIZE,
                                        .group_id = group_id,
                                        .items = arena_array(arena, capacity, sizeof *ret->state.items)},
                              .ranges = arena_array(arena, capacity, sizeof *ret->ranges)};
    return ret->state.items != NULL && ret->ranges != NULL;
}

void share_lag_add(struct share_lag *lag, const struct uuid *topic_id, int32_t partition)
{
    lag->ranges[lag->state.item_count] = (struct share_log_range){.start = -1, .end = -1};
    lag->state.items[lag->state.item_count++] = (struct share_state_item){
        .topic_id = *topic_id, .partition = partition, .start_offset = -1, .delivery_complete_count = -1};
}

static bool has_share_position(const struct share_state_item *item)
{
    return item->error == KAFKA_NONE && item->start_offset >= 0 && item->delivery_complete_count >= 0;
}

static void want_share_log_range(struct share_lag_query *query, const struct share_state_item *item,
                                 struct share_log_range *ret)
{
    struct str topic = metadata_topic_name(metadata_topic_find_by_id(query->image, &item->topic_id));
    struct partition *partition;
    struct log_summary log;

    if (leader_offsets_want(&query->offsets, topic, item->partition, TIME_EARLIEST, &ret->start) &&
        leader_offsets_want(&query->offsets, topic, item->partition, TIME_LATEST, &ret->end))
        return;
    if (partition_table_find_by_id(query->env->partition_table, &item->topic_id, item->partition,
                                   &partition) != PST_OK)
        return;
    if (partition_check_leader(partition, -1) == KAFKA_NONE && partition_summarize_log(partition, &log))
        *ret = (struct share_log_range){.start = log.offsets.start, .end = log.offsets.high_watermark};
    partition_unref(partition);
}

static void share_ranges_listed(void *arg)
{
    struct share_lag_query *query = arg;

    query->done(query);
}

/* The ends are read after the start offsets, so that no lag is too small. */
static void end_share_summary(struct share_lag_query *query)
{
    if (atomic_fetch_sub(&query->under_way, 1) > 1)
        return;
    leader_offsets_begin(&query->offsets, query->env, NULL);
    for (const struct share_lag *lag = query->groups; lag < query->groups + query->count; lag++)
        for (uint32_t i = 0; i < lag->state.item_count; i++)
            if (has_share_position(&lag->state.items[i]))
                want_share_log_range(query, &lag->state.items[i], &lag->ranges[i]);
    leader_offsets_send(&query->offsets, share_ranges_listed, query);
}

static void share_state_summarized(struct share_state_call *state)
{
    end_share_summary(CONTAINER_OF(state, struct share_lag, state)->query);
}

void share_lag_measure(struct share_lag_query *query)
{
    /* Without the topic there is no state, and a look at it must not create the topic. */
    bool has_state = metadata_topic_find(query->image, STR_LITERAL(SHARE_STATE_TOPIC)) != NULL;

    query->under_way = 1; /* this function */
    for (uint32_t i = 0; i < query->count && has_state; i++) {
        struct share_lag *lag = &query->groups[i];

        if (lag->state.item_count == 0)
            continue;
        lag->query = query;
        lag->state.timeout_ms = query->timeout_ms;
        lag->state.done = share_state_summarized;
        query->under_way++;
        share_state_submit(query->env->shares, &lag->state);
    }
    end_share_summary(query);
}

int64_t share_lag_of(const struct share_lag *lag, uint32_t index)
{
    const struct share_state_item *item = &lag->state.items[index];
    const struct share_log_range *range = &lag->ranges[index];
    int64_t left;

    if (!has_share_position(item) || range->end < 0)
        return -1;
    if (item->start_offset >= range->end)
        return 0;
    left = range->end - item->start_offset - item->delivery_complete_count;
    if (range->start >= 0 && left > range->end - range->start) /* retention has deleted unfinished records */
        left = range->end - range->start;
    return left < 0 ? 0 : left;
}
