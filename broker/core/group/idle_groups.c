#include "broker/core/group/idle_groups.h"

#include "broker/core/coordinator/for_each_shard.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/streams/streams.h"
#include "broker/core/group/streams/streams_group.h"
#include "broker/core/options/options.h"
#include "broker/core/security/audit.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/memory_budget.h"
#include "protocol/access/redrive_group.h"

#include <inttypes.h>
#include <stdlib.h>

#define NOT_IDLE           INT64_MAX
#define EMPTY_GROUP_BYTES  512 /* an estimate for a group without members and offsets */
#define IDLE_PART_OF_STATE 4   /* the idle groups may take a quarter as much as the limit for state */

struct idle_group {
    int64_t since_ms;
    int64_t bytes;
    int64_t streams_bytes;
};

struct idle_sweep {
    struct idle_group *found;
    size_t count, capacity;
    int64_t bytes; /* of all that were found */
    bool has_failed;
    /* The groups that were last used at this time or earlier are deleted. */
    int64_t any_until_ms, streams_until_ms;
};

bool idle_groups_may_make_room(const struct broker_options *options)
{
    return !OPTION_NOW(options, log_cleanup_paused) &&
           !options_is_set(options, options_find("offsets.retention.minutes"));
}

/* A group without offsets is left to the check for expired offsets, which deletes it. */
static struct idle_group measure_idle_group(const struct shard *shard, const struct group *group)
{
    struct idle_group idle = {INT64_MIN, EMPTY_GROUP_BYTES + 2 * (int64_t)group->id_length};

    if (!group->protocol->is_empty(group) || group->protocol->has_share_state ||
        offsets_is_empty(&group->offsets) || !list_is_empty(&group->txns) ||
        text_starts_with(group->id, REDRIVE_GROUP_PREFIX))
        return (struct idle_group){NOT_IDLE};
    for (uint32_t i = 0; i < group->offsets.count; i++) {
        const struct offsets_topic *topic = &group->offsets.topics[i];

        idle.bytes +=
            (int64_t)(sizeof *topic + topic->name.length + topic->capacity * sizeof *topic->partitions);
        for (const struct committed *it = topic->partitions; it < topic->partitions + topic->count; it++) {
            /* An operator may have reset the offsets after the last member left. */
            int64_t used_ms =
                max_i64(it->commit_ms, group->protocol->offset_idle_since_ms(group, it->commit_ms));

            idle.since_ms = max_i64(idle.since_ms, used_ms);
            idle.bytes += (int64_t)it->metadata.length;
        }
    }
    if (group->protocol == &streams_protocol)
        idle.streams_bytes = streams_charge_bytes(&group->streams->charge);
    return idle.since_ms < shard_now_ms(shard) - GROUP_IDLE_MS_MIN ? idle : (struct idle_group){NOT_IDLE};
}

static void find_idle_groups(void *arg, struct shard *shard)
{
    struct idle_sweep *sweep = arg;
    void *group;

    for (size_t cursor = 0; hashmap_next(group_table(shard)->groups, &cursor, NULL, &group);) {
        struct idle_group idle = measure_idle_group(shard, group);

        if (idle.since_ms == NOT_IDLE)
            continue;
        if (!ARRAY_RESERVE(sweep->found, sweep->capacity, sweep->count + 1)) {
            sweep->has_failed = true;
            return;
        }
        sweep->found[sweep->count++] = idle;
        sweep->bytes += idle.bytes;
    }
}

static int compare_idle_groups(const void *a, const void *b)
{
    const struct idle_group *left = a, *right = b;

    return (left->since_ms > right->since_ms) - (left->since_ms < right->since_ms);
}

/* Returns false if no group has to go. */
static bool choose_idle_groups(struct idle_sweep *sweep)
{
    int64_t excess = sweep->bytes - memory_state_limit() / IDLE_PART_OF_STATE;
    int64_t streams_excess = streams_memory_excess();

    if (sweep->has_failed || sweep->count == 0 || (excess <= 0 && streams_excess <= 0))
        return false;
    qsort(sweep->found, sweep->count, sizeof *sweep->found, compare_idle_groups);
    for (const struct idle_group *it = sweep->found; it < sweep->found + sweep->count; it++) {
        if (excess > 0)
            sweep->any_until_ms = it->since_ms;
        if (streams_excess > 0)
            sweep->streams_until_ms = it->since_ms;
        excess -= it->bytes;
        streams_excess -= it->streams_bytes;
    }
    return true;
}

/* Measures each group again, because a client may have used it meanwhile. */
static void delete_idle_groups(void *arg, struct shard *shard)
{
    const struct idle_sweep *sweep = arg;
    struct hashmap *all = group_table(shard)->groups;
    struct group **chosen =
        calloc(hashmap_count(all) + 1, sizeof(struct group *)); /* a deletion changes the map */
    size_t count = 0;
    void *group;

    for (size_t cursor = 0; chosen != NULL && hashmap_next(all, &cursor, NULL, &group);) {
        struct idle_group idle = measure_idle_group(shard, group);

        if (idle.since_ms <= sweep->any_until_ms ||
            (idle.streams_bytes > 0 && idle.since_ms <= sweep->streams_until_ms))
            chosen[count++] = group;
    }
    for (size_t i = 0; i < count && shard_is_writable(shard); i++) {
        struct audit_text name;

        LOG_WARN("group.evicted", "group=\"%s\" idle_days=%" PRId64, audit_escape(group_id(chosen[i]), &name),
                 (shard_now_ms(shard) - measure_idle_group(shard, chosen[i]).since_ms) / 86400000);
        group_delete_with_offsets(shard, chosen[i]);
    }
    free(chosen);
}

void idle_groups_make_room(struct coordinator *groups)
{
    struct idle_sweep sweep = {.any_until_ms = INT64_MIN, .streams_until_ms = INT64_MIN};

    coordinator_for_each_shard(groups, find_idle_groups, &sweep);
    if (choose_idle_groups(&sweep))
        coordinator_for_each_shard(groups, delete_idle_groups, &sweep);
    free(sweep.found);
}
