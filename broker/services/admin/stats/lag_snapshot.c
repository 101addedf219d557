#include "broker/services/admin/stats/lag_snapshot.h"

#include "broker/core/group/assigned.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/group_snapshot.h"
#include "broker/core/group/idle_groups.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/request/env.h"
#include "broker/core/request/share_lag.h"
#include "common/arena.h"
#include "common/minmax.h"
#include "common/os/completion.h"
#include "common/os/logger.h"
#include "protocol/access/redrive_group.h"

#include <stdlib.h>

/* ---- copying: runs on the coordinator's threads, so it does nothing else ---- */

static bool copy_topic(struct arena *arena, const struct offsets_topic *topic, struct seen_group_topic *to)
{
    char *name = arena_str_dup(arena, topic->name);

    to->name = str_of_bytes(name, topic->name.length);
    to->advanced = topic->advanced;
    to->lags.at = arena_array(arena, topic->count, sizeof *to->lags.at);
    if (name == NULL || to->lags.at == NULL)
        return false;
    for (uint32_t i = 0; i < topic->count; i++) {
        to->lags.at[i].topic = to->name;
        to->lags.at[i].partition = topic->partitions[i].partition;
        to->lags.at[i].offsets.committed = topic->partitions[i].offset;
    }
    to->lags.count = (int32_t)topic->count;
    return true;
}

/* Removes the first topic's partitions from the set and returns them. */
static struct partition_set take_assigned_topic(struct partition_set *set)
{
    struct partition_set first = {.items = set->items, .count = 1};

    while (first.count < set->count && uuid_equal(&set->items[first.count].topic_id, &set->items[0].topic_id))
        first.count++;
    set->items += first.count;
    set->count -= first.count;
    return first;
}

static struct seen_group *copy_group(const struct lag_snapshot *snapshot, const struct group *group)
{
    struct arena *arena = snapshot->arena;
    size_t topics_max = group->offsets.count;
    struct seen_group *seen = arena_alloc_zero(arena, sizeof *seen);
    char *id = arena_str_dup(arena, group_id(group));

    if (seen == NULL || id == NULL ||
        !group_assigned_partitions(group, snapshot->image, arena, &seen->assigned))
        return NULL;
    for (struct partition_set rest = seen->assigned; rest.count > 0; take_assigned_topic(&rest))
        topics_max++;
    seen->id = str_of_bytes(id, group->id_length);
    seen->state = group->protocol->state(group);
    seen->is_share = group->protocol->has_share_state;
    seen->is_streams = group_count_tasks(group, &seen->tasks);
    seen->member_count = group->protocol->member_count(group);
    seen->rebalances = group->rebalances;
    seen->used_ms = min_i64(group_idle_since_ms(snapshot->image, group), clock_wall_ms(snapshot->api->clock));
    seen->topics = arena_array(arena, topics_max, sizeof *seen->topics);
    if (seen->topics == NULL)
        return NULL;
    /* The offsets of a redrive's group are no lag: they do not tell how many dead letters wait. */
    for (uint32_t i = 0; i < group->offsets.count && !str_starts_with(seen->id, REDRIVE_GROUP_PREFIX); i++) {
        const struct offsets_topic *topic = &group->offsets.topics[i];

        if (group_has_unsubscribed(group, topic->name))
            continue;
        if (!copy_topic(arena, topic, &seen->topics[seen->topic_count++]))
            return NULL;
    }
    return seen;
}

static void snapshot_group(void *arg, const struct group *group)
{
    struct lag_snapshot *snapshot = arg;
    struct seen_group *seen = snapshot->failed ? NULL : copy_group(snapshot, group);

    snapshot->failed = seen == NULL;
    if (seen == NULL)
        return;
    seen->next = snapshot->first;
    snapshot->first = seen;
}

/* ---- measuring: after the commits were read, so that no lag is negative ---- */

/* Returns false if out of memory. */
static bool add_assigned_topics(const struct lag_snapshot *snapshot, struct seen_group *group)
{
    for (struct partition_set rest = group->assigned; rest.count > 0;) {
        struct partition_set set = take_assigned_topic(&rest);
        struct str name =
            metadata_topic_name(metadata_topic_find_by_id(snapshot->image, &set.items[0].topic_id));
        uint32_t at = 0;

        while (at < group->topic_count && !str_equal(group->topics[at].name, name))
            at++;
        if (at == group->topic_count)
            group->topics[group->topic_count++] = (struct seen_group_topic){.name = name};
        for (size_t i = 0; i < set.count; i++)
            if (group_lag_add(&group->topics[at].lags, snapshot->arena, name, set.items[i].partition) == NULL)
                return false;
    }
    return true;
}

/* Without an assignment, the group counts as a reader of all partitions of the topics that it has commits
 * for. Returns false if out of memory. */
static bool add_uncommitted_partitions(const struct lag_snapshot *snapshot, struct seen_group *group)
{
    for (struct seen_group_topic *topic = group->topics; topic < group->topics + group->topic_count;
         topic++) {
        const struct metadata_topic *known = metadata_topic_find(snapshot->image, topic->name);

        for (int32_t i = 0; known != NULL && i < known->partition_count; i++)
            if (group_lag_add(&topic->lags, snapshot->arena, topic->name, i) == NULL)
                return false;
    }
    return true;
}

struct awaited_share_lags {
    struct share_lag_query query;
    struct completion done;
};

static void wake_share_lags_waiter(struct share_lag_query *query)
{
    completion_signal(&CONTAINER_OF(query, struct awaited_share_lags, query)->done);
}

/* The group's topics and their partitions are in the order of `assigned`, as are the items. */
static void take_share_lags(struct seen_group *group, const struct share_lag *lag)
{
    uint32_t next = 0;

    for (struct seen_group_topic *topic = group->topics; topic < group->topics + group->topic_count;
         topic++) {
        for (int32_t i = 0; i < topic->lags.count && next < lag->state.item_count; i++, next++) {
            struct partition_lag *entry = &topic->lags.at[i];

            partition_lag_set_share(entry, lag->state.items[next].error, lag->state.items[next].start_offset,
                                    share_lag_of(lag, next));
            topic->advanced += entry->offsets.committed > 0 ? (uint64_t)entry->offsets.committed : 0;
        }
    }
}

/* Returns false if out of memory. */
static bool read_share_positions(const struct lag_snapshot *snapshot)
{
    struct awaited_share_lags awaited = {.query = {.env = snapshot->api,
                                                   .image = snapshot->image,
                                                   .timeout_ms = PEER_CALL_MS,
                                                   .done = wake_share_lags_waiter}};
    struct share_lag *lag;

    for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next)
        awaited.query.count += group->is_share;
    if (awaited.query.count == 0)
        return true;
    lag = awaited.query.groups = arena_array(snapshot->arena, awaited.query.count, sizeof *lag);
    for (const struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        if (!group->is_share)
            continue;
        if (lag == NULL || !share_lag_init(lag, group->id, group->assigned.count, snapshot->arena))
            return false;
        for (size_t i = 0; i < group->assigned.count; i++)
            share_lag_add(lag, &group->assigned.items[i].topic_id, group->assigned.items[i].partition);
        lag++;
    }
    completion_init(&awaited.done);
    share_lag_measure(&awaited.query);
    completion_wait(&awaited.done);
    lag = awaited.query.groups;
    for (struct seen_group *group = snapshot->first; group != NULL; group = group->next)
        if (group->is_share)
            take_share_lags(group, lag++);
    return true;
}

static void measure_groups(const struct lag_snapshot *snapshot)
{
    struct leader_offsets offsets;
    int64_t deadline_us;

    leader_offsets_begin(&offsets, snapshot->api, NULL);
    for (struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        for (uint32_t i = 0; i < group->topic_count; i++)
            group_lag_measure(&group->topics[i].lags, &offsets);
    }
    leader_offsets_end(&offsets);
    deadline_us = clock_monotonic_us(snapshot->api->clock) + AGES_US_MAX;
    for (struct seen_group *group = snapshot->first; group != NULL; group = group->next) {
        for (uint32_t i = 0; i < group->topic_count; i++)
            group_lag_read_next(snapshot->api, &group->topics[i].lags, MARKERS_SKIPPED_MAX, deadline_us);
    }
}

struct lag_snapshot *lag_snapshot_new(const struct api_env *api)
{
    struct lag_snapshot *snapshot = calloc(1, sizeof *snapshot);

    if (snapshot == NULL)
        return NULL;
    snapshot->api = api;
    snapshot->image = metadata_acquire(api->metadata);
    snapshot->arena = arena_new(LAG_SNAPSHOT_BYTES_MAX);
    snapshot->failed = snapshot->arena == NULL;
    if (!snapshot->failed)
        group_snapshot_all(snapshot->api->groups, snapshot_group, snapshot);
    for (struct seen_group *group = snapshot->first; group != NULL && !snapshot->failed; group = group->next)
        snapshot->failed =
            !(group->assigned.count > 0 ? add_assigned_topics : add_uncommitted_partitions)(snapshot, group);
    if (snapshot->failed || !read_share_positions(snapshot)) {
        LOG_WARN("http.metrics.groups", "reason=\"not enough memory for a snapshot of all groups\"");
        lag_snapshot_free(snapshot);
        return NULL;
    }
    measure_groups(snapshot);
    return snapshot;
}

void lag_snapshot_free(struct lag_snapshot *snapshot)
{
    if (snapshot == NULL)
        return;
    metadata_release(snapshot->image);
    arena_free(snapshot->arena);
    free(snapshot);
}
