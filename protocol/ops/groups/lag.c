#include "protocol/ops/groups/lag.h"

#include "common/minmax.h"
#include "common/os/clock.h"
#include "protocol/access/redrive_group.h"
#include "protocol/ops/groups/ranges.h"

#define NEXT_ROWS_AT_ONCE 1000
#define NEXT_ARENA_BYTES  (64u << 20)
#define NEXT_US_MAX       2000000

/* For a topic of which no partition is assigned. */
static bool has_left_topic(const struct group_state *group, struct str topic)
{
    bool reads_others = false;

    for (int32_t m = 0; m < group->member_count; m++) {
        const struct group_reader *member = &group->members[m];

        reads_others |= member->partition_count > 0 || member->topic_count > 0;
        for (int32_t i = 0; i < member->topic_count; i++)
            if (str_equal(member->topics[i], topic))
                return false;
    }
    return reads_others && !group_is_share(group) && str_equal_text(group->state, "Stable");
}

/* Completes the rows of one topic, which begin at *next, and moves *next past them. */
static bool complete_topic_rows(struct group_client *client, struct group_state *group,
                                const struct ranges *ranges, int32_t *next)
{
    struct group_lag *lags = &group->lags;
    const struct topic_ranges *topic = ranges_topic(ranges, lags->at[*next].topic);
    bool is_assigned = false, is_left;

    for (int32_t i = *next; i < lags->count && str_equal(lags->at[i].topic, topic->name); i++)
        is_assigned |= lags->at[i].member != NULL;
    is_left = (!is_assigned && has_left_topic(group, topic->name)) ||
              str_starts_with(group->name, REDRIVE_GROUP_PREFIX);
    for (int32_t p = 0; !is_left && !is_assigned && !group_is_share(group) && p < topic->count; p++)
        if (group_lag_add(lags, client->arena, topic->name, p) == NULL)
            return group_lacks_memory(client);
    for (; *next < lags->count && str_equal(lags->at[*next].topic, topic->name); ++*next) {
        struct partition_lag *row = &lags->at[*next];

        row->is_left = is_left;
        ranges_want(ranges, row->topic, row->partition, row->offsets.committed);
    }
    return true;
}

static void count_held_records(struct arena *arena, struct group_state *group, struct partition_lag *row,
                               const struct record_range *range)
{
    int64_t first;

    if (range == NULL || range->error != KAFKA_NONE || range->listed->stable_offset < 0 || row->is_left)
        return;
    first = max_i64(range->listed->stable_offset, consumer_first_unread(row->offsets));
    row->held = max_i64(row->offsets.end - first, 0);
    if (partition_lag_records(row) >= 0) /* a purge finishes the jobs of a share group even there */
        row->held = min_i64(row->held, partition_lag_records(row));
    if (row->held == 0 || range->listed->holder_producer_id < 0)
        return;
    if (group->holder == NULL)
        group->holder = arena_alloc_zero(arena, sizeof *group->holder);
    if (group->holder != NULL)
        holder_take_older(group->holder, range);
}

/* An assignment may name partitions that do not exist, or that are hidden from the user. */
static void measure_group_rows(struct arena *arena, struct group_state *group, const struct ranges *ranges)
{
    int32_t kept = 0;

    for (int32_t i = 0; i < group->lags.count; i++) {
        struct partition_lag *row = &group->lags.at[i];
        const struct record_range *range = ranges_find(ranges, row->topic, row->partition);

        range_apply(range, &row->offsets);
        row->leader = range != NULL ? range->leader : -1;
        count_held_records(arena, group, row, range);
        if (row->offsets.committed >= 0 ||
            (range != NULL && (row->member != NULL || group_is_share(group) || row->offsets.end < 0 ||
                               row->offsets.end > row->offsets.start)))
            group->lags.at[kept++] = *row;
        else if (row->member != NULL && ranges_topic(ranges, row->topic)->count > 0)
            group->members[row->member - group->members].partition_count--;
    }
    group->lags.count = kept;
    group_lag_total(&group->lags);
}

/* The commits are read before the ends of the logs, so that no commit lies beyond its end. */
bool groups_read_lag(struct group_client *client, struct group_state *groups, size_t count)
{
    struct ranges ranges = {0};
    bool ok = groups_read(client, groups, count);

    for (size_t i = 0; i < count; i++)
        for (int32_t k = 0; ok && k < groups[i].lags.count; k++)
            ok = ranges_add_topic(client, &ranges, groups[i].lags.at[k].topic);
    ok = ok && ranges_describe(client, &ranges);
    for (size_t i = 0; ok && i < count; i++)
        for (int32_t next = 0; ok && next < groups[i].lags.count;)
            ok = complete_topic_rows(client, &groups[i], &ranges, &next);
    if (ok)
        ranges_measure(client, &ranges, -1);
    for (size_t i = 0; ok && i < count; i++)
        measure_group_rows(client->arena, &groups[i], &ranges);
    return ok;
}

/* The requests get an arena of their own, because a list may have a million rows. */
static void read_next_of_rows(const struct group_client *client, struct partition_lag **rows, size_t count)
{
    struct arena *arena = count == 0 ? NULL : arena_new(NEXT_ARENA_BYTES);
    struct record_range *ranges = arena == NULL ? NULL : arena_array(arena, count, sizeof *ranges);

    for (size_t i = 0; ranges != NULL && i < count; i++)
        ranges[i] = (struct record_range){rows[i]->topic, rows[i]->partition, rows[i]->leader, -1,
                                          .gaps_from = consumer_first_unread(rows[i]->offsets)};
    if (ranges != NULL)
        ranges_ask(&(struct records_client){client->sender, arena}, STEP_UNREAD, ranges, count);
    for (size_t i = 0; ranges != NULL && i < count; i++)
        if (ranges[i].error == KAFKA_NONE && ranges[i].listed->unread_offset >= 0)
            partition_lag_set_next(rows[i], (struct next_record){.offset = ranges[i].listed->unread_offset,
                                                                 .age_ms = ranges[i].listed->unread_age_ms});
    arena_free(arena);
}

void groups_read_next(struct group_client *client, struct group_state *groups, size_t count, int64_t lag_max)
{
    int64_t deadline_us = clock_monotonic_us(&real_clock) + NEXT_US_MAX;
    struct partition_lag *rows[NEXT_ROWS_AT_ONCE];
    size_t row_count = 0;

    for (size_t i = 0; i < count; i++) {
        for (int32_t k = 0; k < groups[i].lags.count; k++) {
            if (partition_lag_lacks_next(&groups[i].lags.at[k], lag_max))
                rows[row_count++] = &groups[i].lags.at[k];
            if (row_count < NEXT_ROWS_AT_ONCE)
                continue;
            if (clock_monotonic_us(&real_clock) < deadline_us)
                read_next_of_rows(client, rows, row_count);
            row_count = 0;
        }
    }
    if (clock_monotonic_us(&real_clock) < deadline_us)
        read_next_of_rows(client, rows, row_count);
    for (size_t i = 0; i < count; i++)
        group_lag_total(&groups[i].lags);
}

int64_t group_task_lag(const struct group_state *group, const struct described_task *task)
{
    int64_t sum = -1;

    for (int32_t i = 0; task->role == DESCRIBED_ACTIVE && i < task->topic_count; i++) {
        const struct partition_lag *input = group_lag_find(&group->lags, task->topics[i], task->partition);
        int64_t records = input == NULL ? -1 : partition_lag_records(input);

        if (records >= 0)
            sum = sum < 0 ? records : sum + records;
        else if (input != NULL && (input->offsets.end < 0 || input->offsets.end > input->offsets.start))
            return -1;
    }
    return sum;
}
