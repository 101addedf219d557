#include "broker/core/group/idle_groups.h"

#include "broker/core/coordinator/for_each_shard.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/share/share_group.h"
#include "broker/core/group/streams/streams.h"
#include "broker/core/group/streams/streams_group.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/options/options.h"
#include "broker/core/security/audit.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/memory_budget.h"
#include "protocol/access/redrive_group.h"

#include <inttypes.h>
#include <stdlib.h>

#define DAY_MS                INT64_C(86400000)
#define EMPTY_GROUP_BYTES     512 /* an estimate for a group without members and offsets */
#define SHARE_PARTITION_BYTES 512 /* an estimate for the state that a share coordinator holds */
#define IDLE_PART_OF_STATE    4   /* the idle groups may take a quarter as much as the limit for state */

struct idle_group {
    int64_t since_ms;
    int64_t bytes;
    int64_t streams_bytes;
};

struct idle_sweep {
    int64_t cutoff_ms;
    struct idle_group *found;
    size_t count, capacity;
    int64_t bytes; /* of all that were found */
    bool has_failed;
    /* The groups that were last used at this time or earlier are evicted. */
    int64_t any_until_ms, streams_until_ms;
    struct group_eviction evictions[GROUP_EVICTIONS_MAX]; /* their ids are from malloc */
    size_t eviction_count;
};

struct eviction_list {
    struct group_eviction *at;
    size_t count;
};

int64_t idle_groups_cutoff_ms(const struct broker_options *options, int64_t now_ms)
{
    if (OPTION_NOW(options, log_cleanup_paused))
        return INT64_MIN;
    if (!options_is_set(options, options_find("offsets.retention.minutes")))
        return now_ms - GROUP_IDLE_MS_MIN;
    return now_ms - max_i64(GROUP_IDLE_MS_MIN, OPTION_NOW(options, offsets_retention_minutes) * 60000);
}

static struct idle_group measure_share_group(const struct metadata_image *image, const struct group *group)
{
    const struct share_group *share = group->share;
    int64_t id_bytes = 2 * (int64_t)group->id_length;
    int64_t partitions = (int64_t)(share->initialized.count + share->initializing.count);

    if (share->change != NULL || share->epoch_record_ms <= 0 || image == NULL ||
        topic_is_of_queue(image, group_id(group), QUEUE_JOBS))
        return (struct idle_group){GROUP_NOT_IDLE};
    return (struct idle_group){share->epoch_record_ms, EMPTY_GROUP_BYTES + id_bytes +
                                                           partitions * (SHARE_PARTITION_BYTES + id_bytes)};
}

static struct idle_group measure_idle_group(const struct metadata_image *image, const struct group *group)
{
    struct idle_group idle = {INT64_MIN, EMPTY_GROUP_BYTES + 2 * (int64_t)group->id_length};

    if (!group->protocol->is_empty(group))
        return (struct idle_group){GROUP_NOT_IDLE};
    if (group->protocol->has_share_state)
        return measure_share_group(image, group);
    /* A group without offsets is left to the check for expired offsets, which deletes it. */
    if (offsets_is_empty(&group->offsets) || !list_is_empty(&group->txns) ||
        text_starts_with(group->id, REDRIVE_GROUP_PREFIX))
        return (struct idle_group){GROUP_NOT_IDLE};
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
    return idle;
}

int64_t group_idle_since_ms(const struct metadata_image *image, const struct group *group)
{
    return measure_idle_group(image, group).since_ms;
}

/* ---- evicting ---- */

/* Measures each group again, because a client may have used it meanwhile. */
static void evict_groups_of_shard(void *arg, struct shard *shard)
{
    const struct eviction_list *list = arg;

    for (struct group_eviction *it = list->at; it < list->at + list->count && shard_is_writable(shard);
         it++) {
        struct group *group = group_find(shard, it->id);

        if (group == NULL || group_idle_since_ms(shard->image, group) != it->idle_since_ms)
            continue;
        it->is_share_group = group->protocol->has_share_state;
        if (!it->is_share_group) {
            group_delete_with_offsets(shard, group);
            it->is_done = true;
        }
    }
}

void idle_groups_evict(const struct idle_groups_env *env, struct group_eviction *evictions, size_t count,
                       int64_t now_ms)
{
    struct audit_text name;

    if (count == 0)
        return;
    coordinator_for_each_shard(env->groups, evict_groups_of_shard, &(struct eviction_list){evictions, count});
    env->evict_share_groups(env->api, evictions, count);
    for (const struct group_eviction *it = evictions; it < evictions + count; it++) {
        if (it->is_done)
            LOG_WARN("group.evicted", "group=\"%s\" idle_days=%" PRId64, audit_escape(it->id, &name),
                     (now_ms - it->idle_since_ms) / DAY_MS);
    }
}

/* ---- room in memory ---- */

static void find_idle_groups(void *arg, struct shard *shard)
{
    struct idle_sweep *sweep = arg;
    void *group;

    for (size_t cursor = 0; hashmap_next(group_table(shard)->groups, &cursor, NULL, &group);) {
        struct idle_group idle = measure_idle_group(shard->image, group);

        if (idle.since_ms >= sweep->cutoff_ms)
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

static void list_chosen_groups(void *arg, struct shard *shard)
{
    struct idle_sweep *sweep = arg;
    void *group;

    for (size_t cursor = 0; sweep->eviction_count < GROUP_EVICTIONS_MAX &&
                            hashmap_next(group_table(shard)->groups, &cursor, NULL, &group);) {
        struct idle_group idle = measure_idle_group(shard->image, group);
        struct group_eviction eviction = {.idle_since_ms = idle.since_ms};

        if ((idle.since_ms <= sweep->any_until_ms ||
             (idle.streams_bytes > 0 && idle.since_ms <= sweep->streams_until_ms)) &&
            group_set_text(&eviction.id, group_id(group)) == PST_OK)
            sweep->evictions[sweep->eviction_count++] = eviction;
    }
}

bool idle_groups_make_room(const struct idle_groups_env *env, int64_t cutoff_ms, int64_t now_ms)
{
    struct idle_sweep *sweep = calloc(1, sizeof *sweep);
    bool has_evicted = false, has_more;

    if (sweep == NULL)
        return false;
    sweep->cutoff_ms = cutoff_ms;
    sweep->any_until_ms = sweep->streams_until_ms = INT64_MIN;
    coordinator_for_each_shard(env->groups, find_idle_groups, sweep);
    if (choose_idle_groups(sweep))
        coordinator_for_each_shard(env->groups, list_chosen_groups, sweep);
    idle_groups_evict(env, sweep->evictions, sweep->eviction_count, now_ms);
    for (size_t i = 0; i < sweep->eviction_count; i++) {
        has_evicted |= sweep->evictions[i].is_done;
        free((void *)sweep->evictions[i].id.at);
    }
    has_more = has_evicted && sweep->eviction_count == GROUP_EVICTIONS_MAX;
    free(sweep->found);
    free(sweep);
    return has_more;
}
