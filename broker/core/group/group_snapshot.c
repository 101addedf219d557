#include "broker/core/group/group_snapshot.h"

#include "broker/core/coordinator/for_each_shard.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/core/table.h"
#include "broker/core/group/streams/streams.h"
#include "broker/core/group/streams/streams_group.h"

struct all_groups_snapshot {
    void (*fn)(void *arg, const struct group *group);
    void *arg;
};

static void snapshot_shard_groups(void *arg, struct shard *shard)
{
    const struct all_groups_snapshot *snapshot = arg;
    size_t cursor = 0;
    void *value;

    while (hashmap_next(group_table(shard)->groups, &cursor, NULL, &value))
        snapshot->fn(snapshot->arg, value);
}

void group_snapshot_all(struct coordinator *groups, void (*fn)(void *arg, const struct group *group),
                        void *arg)
{
    struct all_groups_snapshot snapshot = {fn, arg};

    coordinator_for_each_shard(groups, snapshot_shard_groups, &snapshot);
}

struct named_groups_snapshot {
    const struct str *ids;
    int32_t count;
    void (*fn)(void *arg, int32_t index, const struct group *group);
    void *arg;
};

static void snapshot_shard_named_groups(void *arg, struct shard *shard)
{
    const struct named_groups_snapshot *snapshot = arg;

    for (int32_t i = 0; i < snapshot->count; i++) {
        const struct group *group = hashmap_get(group_table(shard)->groups, snapshot->ids[i]);

        if (group != NULL)
            snapshot->fn(snapshot->arg, i, group);
    }
}

void group_snapshot_named(struct coordinator *groups, const struct str *ids, int32_t count,
                          void (*fn)(void *arg, int32_t index, const struct group *group), void *arg)
{
    struct named_groups_snapshot snapshot = {ids, count, fn, arg};

    coordinator_for_each_shard(groups, snapshot_shard_named_groups, &snapshot);
}

bool group_has_unsubscribed(const struct group *group, struct str topic)
{
    struct str type = group->protocol->protocol_type(group);

    return str_equal_text(str_of(group->protocol->state(group)), "Stable") &&
           (str_equal_text(type, "consumer") || group->protocol == &streams_protocol) &&
           !group->protocol->is_subscribed(group, topic);
}

bool group_count_tasks(const struct group *group, struct assigned_tasks *ret)
{
    *ret = (struct assigned_tasks){0};
    if (!str_equal_text(STR_LITERAL("streams"), group->protocol->type))
        return false;
    LIST_FOR_EACH (link, &group->streams->members) {
        ret->active += (uint32_t)STREAMS_MEMBER(link)->assigned.of[TASK_ACTIVE].count;
        ret->standby += (uint32_t)STREAMS_MEMBER(link)->assigned.of[TASK_STANDBY].count;
    }
    return true;
}
