#include "broker/core/share/share_stats.h"

#include "broker/core/share/share_partition.h"
#include "common/os/completion.h"

#include <stdlib.h>

struct stats_call {
    struct mail mail;
    struct shares *shares;
    struct arena *arena;
    struct share_stats *stats;
    bool is_complete;
    struct completion done;
};

static bool add_group_stats(struct stats_call *call, const struct served_group *group)
{
    const char *id = arena_str_dup(call->arena, group->id);
    size_t cursor = 0;
    void *value;

    call->stats->drops[call->stats->group_count++] =
        (struct share_group_drops){str_of_bytes(id, group->id.length), group->dropped_count};
    while (id != NULL && hashmap_next(group->partitions, &cursor, NULL, &value)) {
        const struct share_partition *share = value;
        const char *topic = arena_str_dup(call->arena, str_of(share->topic));

        if (topic == NULL)
            return false;
        if (share->phase != SHARE_READY)
            continue;
        call->stats->partitions[call->stats->partition_count++] = (struct share_partition_stats){
            .group_id = str_of_bytes(id, group->id.length),
            .topic = str_of(topic),
            .partition = share->key.index,
            .start_offset = share->flight.start,
            .acquired = share->flight.by_state[RECORD_ACQUIRED],
            .delayed = share->flight.delayed,
            .behind_keys = in_flight_behind_keys(&share->flight),
            .archiving = share->flight.by_state[RECORD_ARCHIVING],
            .dead_letter_error = share->dead_letter_error,
            .blocked_ms = share->is_blocked ? shares_time_ms(call->shares) - share->blocked_since_ms : 0};
    }
    return id != NULL;
}

static void collect_share_stats(struct mail *mail)
{
    struct stats_call *call = CONTAINER_OF(mail, struct stats_call, mail);
    const struct shares *shares = call->shares;
    size_t cursor = 0;
    size_t count = 0;
    void *group;

    while (hashmap_next(shares->groups, &cursor, NULL, &group))
        count += hashmap_count(((const struct served_group *)group)->partitions);
    call->stats->session_count = shares->session_count;
    call->stats->counts = shares->counts;
    call->stats->partitions = arena_array(call->arena, count, sizeof *call->stats->partitions);
    call->stats->drops = arena_array(call->arena, hashmap_count(shares->groups), sizeof *call->stats->drops);
    call->is_complete = call->stats->partitions != NULL && call->stats->drops != NULL;
    for (cursor = 0; call->is_complete && hashmap_next(shares->groups, &cursor, NULL, &group);)
        call->is_complete = add_group_stats(call, group);
    completion_signal(&call->done);
}

static int compare_share_stats(const void *a, const void *b)
{
    const struct share_partition_stats *left = a;
    const struct share_partition_stats *right = b;
    int order = str_compare(left->group_id, right->group_id);

    order = order != 0 ? order : str_compare(left->topic, right->topic);
    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

bool share_stats_get(struct shares *shares, struct arena *arena, struct share_stats *ret)
{
    struct stats_call call = {
        .mail.deliver = collect_share_stats, .shares = shares, .arena = arena, .stats = ret};

    *ret = (struct share_stats){.is_used = atomic_load(&shares->is_used)};
    if (!ret->is_used)
        return true;
    completion_init(&call.done);
    if (shares_post(shares, &call.mail))
        completion_wait(&call.done);
    if (call.is_complete)
        qsort(ret->partitions, ret->partition_count, sizeof *ret->partitions, compare_share_stats);
    return call.is_complete;
}
