#include "broker/admin/stats/lag_snapshot.h"

#include "broker/group/assigned.h"
#include "broker/group/core/group.h"
#include "broker/group/group_snapshot.h"
#include "broker/metadata/image/image.h"
#include "broker/metadata/metadata.h"
#include "broker/request/env.h"
#include "common/arena.h"
#include "common/os/logger.h"

#include <stdlib.h>

/* ---- copying: runs on the coordinator's threads, so it does nothing else ---- */

static bool copy_topic(struct arena *arena, const struct offsets_topic *topic, struct seen_group_topic *to)
{
    char *name = arena_str_dup(arena, topic->name);

    to->name = str_of_bytes(name, topic->name.length);
    to->advanced = topic->advanced;
    to->places.at = arena_array(arena, topic->count, sizeof *to->places.at);
    if (name == NULL || to->places.at == NULL)
        return false;
    for (uint32_t i = 0; i < topic->count; i++) {
        to->places.at[i].topic = to->name;
        to->places.at[i].partition = topic->partitions[i].partition;
        to->places.at[i].offsets.committed = topic->partitions[i].offset;
    }
    to->places.count = (int32_t)topic->count;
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

static struct seen_group *copy_group(const struct group_look *look, const struct group *group)
{
    struct arena *arena = look->arena;
    size_t topics_max = group->offsets.count;
    struct seen_group *seen = arena_alloc_zero(arena, sizeof *seen);
    char *id = arena_str_dup(arena, group_id(group));

    if (seen == NULL || id == NULL || !group_assigned_partitions(group, look->image, arena, &seen->assigned))
        return NULL;
    for (struct partition_set rest = seen->assigned; rest.count > 0; take_assigned_topic(&rest))
        topics_max++;
    seen->id = str_of_bytes(id, group->id_length);
    seen->state = group->protocol->state(group);
    seen->member_count = group->protocol->member_count(group);
    seen->rebalances = group->rebalances;
    seen->topics = arena_array(arena, topics_max, sizeof *seen->topics);
    if (seen->topics == NULL)
        return NULL;
    for (uint32_t i = 0; i < group->offsets.count; i++) {
        const struct offsets_topic *topic = &group->offsets.topics[i];

        if (group_has_left(group, topic->name))
            continue;
        if (!copy_topic(arena, topic, &seen->topics[seen->topic_count++]))
            return NULL;
    }
    return seen;
}

static void look_at_group_of_shard(void *arg, const struct group *group)
{
    struct group_look *look = arg;
    struct seen_group *seen = look->failed ? NULL : copy_group(look, group);

    look->failed = seen == NULL;
    if (seen == NULL)
        return;
    seen->next = look->first;
    look->first = seen;
}

/* ---- measuring: after the commits were read, so that no lag is negative ---- */

/* Returns false if out of memory. */
static bool add_assigned_topics(const struct group_look *look, struct seen_group *group)
{
    for (struct partition_set rest = group->assigned; rest.count > 0;) {
        struct partition_set set = take_assigned_topic(&rest);
        struct str name = metadata_topic_name(metadata_topic_find_by_id(look->image, &set.items[0].topic_id));
        uint32_t at = 0;

        while (at < group->topic_count && !str_equal(group->topics[at].name, name))
            at++;
        if (at == group->topic_count)
            group->topics[group->topic_count++] = (struct seen_group_topic){.name = name};
        if (!group_places_add_assigned(&group->topics[at].places, &set, look->image, look->arena))
            return false;
    }
    return true;
}

static void measure_groups(const struct group_look *look)
{
    struct leader_offsets offsets;
    int64_t deadline_us;

    leader_offsets_begin(&offsets, look->api);
    for (struct seen_group *group = look->first; group != NULL; group = group->next) {
        for (uint32_t i = 0; i < group->topic_count; i++)
            group_places_measure(&group->topics[i].places, &offsets);
    }
    leader_offsets_end(&offsets);
    deadline_us = clock_monotonic_us(look->api->clock) + AGES_US_MAX;
    for (struct seen_group *group = look->first; group != NULL; group = group->next) {
        for (uint32_t i = 0; i < group->topic_count; i++)
            group_places_sum(look->api, &group->topics[i].places, deadline_us);
    }
}

struct group_look *group_look_new(const struct api_env *api)
{
    struct group_look *look = calloc(1, sizeof *look);

    if (look == NULL)
        return NULL;
    look->api = api;
    look->image = metadata_acquire(api->metadata);
    look->arena = arena_new(GROUP_LOOK_BYTES_MAX);
    look->failed = look->arena == NULL;
    if (!look->failed)
        groups_survey_all(look->api->groups, look_at_group_of_shard, look);
    for (struct seen_group *group = look->first; group != NULL && !look->failed; group = group->next)
        look->failed = !add_assigned_topics(look, group);
    if (look->failed) {
        LOG_WARN("http.metrics.groups", "reason=\"not enough memory for a snapshot of all groups\"");
        group_look_free(look);
        return NULL;
    }
    measure_groups(look);
    return look;
}

void group_look_free(struct group_look *look)
{
    if (look == NULL)
        return;
    metadata_release(look->image);
    arena_free(look->arena);
    free(look);
}
