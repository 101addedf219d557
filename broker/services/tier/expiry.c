/* Applies retention to the part of a log that is only in the store. The leader merely raises the log start,
 * so this goes on while the store is down. The sweep deletes the objects once no manifest needs them. */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/log/lost_end.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/server/retention/old_records.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>

/* An election may have come while the round waited for a listing. */
static bool still_leads_round(const struct tier_round *round)
{
    return partition_check_leader(round->partition, round->leader_epoch) == KAFKA_NONE &&
           !round->partition->deleted && !quorum_may_be_stale(round->tier->env.metadata);
}

static bool retention_applies(const struct log_config *config)
{
    return config->delete_expired && !config->cleanup_paused && config->floor != LOG_FLOOR_MOVES;
}

static bool is_older_than_retention(const struct tier_round *round, int64_t time_ms)
{
    const struct log_config *config = &round->config;

    return retention_applies(config) && config->retention_ms >= 0 &&
           clock_wall_ms(round->tier->env.clock) - time_ms > config->retention_ms;
}

static bool is_past_retention(const struct tier_round *round, const struct catalog_entry *entry)
{
    return is_older_than_retention(round, entry->object.max_timestamp_ms) &&
           (!round->config.counts_from_arrival ||
            (entry->arrived_ms != 0 && is_older_than_retention(round, entry->arrived_ms)));
}

/* A walk through the part of the log that is only in the store. A gap expires with the next object. */
struct remote_walk {
    size_t index;
    int64_t offset; /* where the current object's share ends */
    int64_t bytes;  /* of that share; estimated if other objects or local segments overlap it */
};

static const struct catalog_entry *walk_remote_part(const struct tier_round *round, struct remote_walk *walk)
{
    while (walk->index < round->objects->count && walk->offset < round->offsets.local_start) {
        const struct catalog_entry *entry = &round->objects->at[walk->index++];
        const struct tier_object *object = &entry->object;
        int64_t from = max_i64(object->first_offset, walk->offset);
        int64_t to = min_i64(object->next_offset, round->offsets.local_start);
        double share = (double)max_i64(to - from, 0) / (double)(object->next_offset - object->first_offset);

        if (entry->state != ENTRY_COUNTS || to <= walk->offset)
            continue;
        walk->offset = to;
        walk->bytes = (int64_t)(share * (double)object->log_bytes);
        return entry;
    }
    return NULL;
}

bool tier_lacks_arrival_time(const struct tier_round *round)
{
    struct remote_walk walk = {.offset = round->offsets.start};
    const struct catalog_entry *first = walk_remote_part(round, &walk);

    return round->leader_epoch >= 0 && round->config.counts_from_arrival && first != NULL &&
           first->arrived_ms == 0 && is_older_than_retention(round, first->object.max_timestamp_ms);
}

/* Returns a negative number if the log is within retention.bytes. */
static int64_t bytes_over_retention(struct tier_round *round)
{
    struct remote_walk walk = {.offset = round->offsets.start};
    struct log_summary local;
    int64_t bytes;

    if (!retention_applies(&round->config) || round->config.retention_bytes < 0 ||
        !partition_summarize_log(round->partition, &local))
        return -1;
    bytes = local.size_bytes;
    while (walk_remote_part(round, &walk) != NULL)
        bytes += walk.bytes;
    return bytes - round->config.retention_bytes;
}

static int64_t first_retained_offset(struct tier_round *round)
{
    int64_t excess_bytes = bytes_over_retention(round);
    int64_t start = round->offsets.start;
    int64_t kept_from =
        round->config.floor != LOG_FLOOR_NONE ? partition_kept_from(round->partition) : INT64_MAX;
    struct remote_walk walk = {.offset = start};
    const struct catalog_entry *entry;

    while ((entry = walk_remote_part(round, &walk)) != NULL && walk.offset <= kept_from) {
        const struct tier_object *object = &entry->object;

        if (excess_bytes < walk.bytes && !is_past_retention(round, entry))
            break;
        excess_bytes = max_i64(excess_bytes, 0) - max_i64(walk.bytes, 1);
        /* Unless more objects follow, a gap that stayed in the store would keep the local segments
         * for ever. */
        if (!round->config.is_tiered || round->config.copy_disabled ||
            !log_is_bare_gap(object->first_offset, object->next_offset, object->log_bytes))
            start = walk.offset;
    }
    return start;
}

/* An old copy of the data, or a replica that was behind, may begin with objects that have expired. */
static int64_t start_after_deleted_objects(const struct tier_round *round)
{
    int64_t published = min_i64(tier_expired_end(round->task), round->offsets.local_start);

    if (published <= round->offsets.start)
        return 0;
    return catalog_covered_end(round->objects, round->offsets.start) < published ? published : 0;
}

static bool may_expire_objects(const struct tier_round *round)
{
    struct remote_walk walk = {.offset = round->offsets.start};
    const struct catalog_entry *first = walk_remote_part(round, &walk);

    return tier_may_expire(round->tier) &&
           (first == NULL || round->tier->env.api == NULL ||
            old_records_may_expire(round->tier->env.api, round->partition, first->object.max_timestamp_ms));
}

void tier_apply_retention(struct tier_round *round)
{
    int64_t before = round->offsets.start;
    bool may_expire = may_expire_objects(round);
    int64_t start;

    if (!partition_log_config(round->partition, &round->config)) /* it may have changed during a listing */
        return;
    start = max_i64(may_expire ? first_retained_offset(round) : before, start_after_deleted_objects(round));
    if (start <= before || !still_leads_round(round) ||
        partition_raise_start(round->partition, start, &start) != PST_OK)
        return;
    round->offsets.start = start;
    round->offsets.local_start = max_i64(round->offsets.local_start, start);
    LOG_INFO("tier.expired", "topic=%s partition=%d from_offset=%" PRId64 " before_offset=%" PRId64,
             round->partition->topic, round->partition->index, before, start);
}
