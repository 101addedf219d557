/* Expires a partition's objects. The leader raises the log start, publishes it in the bucket, and deletes the
 * objects below it after a delay, in which readers, followers and restores finish with them. */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/metadata/quorum_state.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>

/* A request to the store may have taken long, so each change checks this again. */
static bool still_leads_round(const struct tier_round *round)
{
    return partition_check_leader(round->partition, round->leader_epoch) == KAFKA_NONE &&
           !round->partition->deleted && !quorum_may_be_stale(round->tier->env.metadata);
}

/* ---- the log start ---- */

static bool retention_applies(const struct log_config *config)
{
    return config->delete_expired && !config->cleanup_paused && !config->schedules;
}

static bool is_past_retention(const struct tier_round *round, const struct tier_object *object)
{
    const struct log_config *config = &round->config;

    if (!retention_applies(config) || config->retention_ms < 0)
        return false;
    return clock_wall_ms(round->tier->env.clock) - object->max_timestamp_ms > config->retention_ms;
}

/* A walk through the part of the log that is only in the store. A gap expires with the next object. */
struct remote_walk {
    size_t index;
    int64_t offset; /* where the current object's share ends */
    int64_t bytes;  /* of that share; estimated if other objects or local segments overlap it */
};

static const struct tier_object *walk_remote_part(const struct tier_round *round, struct remote_walk *walk)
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
        return object;
    }
    return NULL;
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
    struct remote_walk walk = {.offset = start};
    const struct tier_object *object;

    while ((object = walk_remote_part(round, &walk)) != NULL) {
        if (excess_bytes < walk.bytes && !is_past_retention(round, object))
            break;
        excess_bytes = max_i64(excess_bytes, 0) - max_i64(walk.bytes, 1);
        start = walk.offset;
    }
    return start;
}

/* An old copy of the data, or a replica that was behind, may begin with objects that have expired. */
static int64_t start_after_deleted_objects(const struct tier_round *round)
{
    int64_t published = min_i64(round->task->marker.offset, round->offsets.local_start);

    if (round->task->marker.generation != round->tier->generation || published <= round->offsets.start)
        return 0;
    return catalog_covered_end(round->objects, round->offsets.start) < published ? published : 0;
}

void tier_apply_retention(struct tier_round *round)
{
    int64_t before = round->offsets.start;
    bool may_expire = tier_may_expire(round->tier);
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

/* ---- markers ---- */

static bool needs_start_marker(const struct tier_round *round, const struct start_marker *own)
{
    const struct start_marker *last = &round->task->marker;

    if (!round->config.uploads && round->objects->count == 0)
        return false;
    if (last->generation < own->generation) /* a restored broker outranks its predecessor's late writes */
        return own->offset > 0 || own->generation > TIER_FIRST_GENERATION;
    if (last->leader_epoch == own->leader_epoch)
        return last->offset < own->offset;
    return last->leader_epoch < own->leader_epoch && last->offset != own->offset;
}

enum pst_status tier_publish_start(struct tier_round *round)
{
    const struct start_marker own = {round->tier->generation, round->leader_epoch, round->offsets.start};
    struct tier_task *task = round->task;
    enum pst_status status;

    if (!needs_start_marker(round, &own) || !still_leads_round(round))
        return PST_OK;
    status = bucket_put_marker(round->tier, tier_start_key(task->remote.prefix, &own), &round->error);
    if (status != PST_OK)
        return status;
    task->old_marker = task->marker;
    task->marker = own;
    return PST_OK;
}

static enum pst_status delete_old_start_marker(struct tier_round *round)
{
    struct tier_task *task = round->task;
    enum pst_status status;

    if (task->old_marker.generation == 0)
        return PST_OK;
    status =
        bucket_delete(round->tier, tier_start_key(task->remote.prefix, &task->old_marker), &round->error);
    if (status == PST_OK)
        task->old_marker = (struct start_marker){0};
    return status;
}

static struct tier_key stray_marker_key(const struct tier_round *round, const struct tier_object *object)
{
    char name[TIER_OBJECT_NAME_BYTES];

    tier_object_format(object, name);
    return tier_key_of("%s" TIER_STRAY_PREFIX "%s", round->task->remote.prefix, name);
}

/* Below its start a log has no history, so a later leader would take a stray object for an expired one. */
static enum pst_status mark_stray_object(struct tier_round *round, struct catalog_entry *entry)
{
    enum pst_status status =
        bucket_put_marker(round->tier, stray_marker_key(round, &entry->object), &round->error);

    entry->has_stray_marker = status == PST_OK;
    return status;
}

/* ---- deleting ---- */

static int64_t end_of_unneeded_objects(const struct tier_round *round)
{
    if (round->task->is_turned_off && !round->config.uploads &&
        round->offsets.start == round->offsets.local_start)
        return round->offsets.end;
    return min_i64(round->offsets.start, round->task->marker.offset);
}

static bool has_objects_up_to(const struct catalog_entries *objects, int64_t offset)
{
    for (size_t i = catalog_first_above(objects, offset); i > 0; i--) {
        if (objects->at[i - 1].state != ENTRY_STRAY)
            return true;
    }
    return false;
}

/* Returns the offset up to which the delay is over. One set of objects waits at a time. */
static int64_t end_of_due_objects(const struct tier_round *round)
{
    struct tier_task *task = round->task;
    int64_t unneeded_end = end_of_unneeded_objects(round);

    if (task->doomed_end > unneeded_end || !has_objects_up_to(round->objects, task->doomed_end)) {
        task->doomed_end = unneeded_end;
        task->doomed_us = tier_now_us() + round->tier->env.options->tier_delete_delay_ms * 1000;
    }
    return tier_now_us() >= task->doomed_us ? task->doomed_end : 0;
}

static bool is_object_due(const struct tier_round *round, const struct catalog_entry *entry, int64_t due_end)
{
    if (entry->state != ENTRY_STRAY)
        return entry->object.next_offset <= due_end;
    return tier_now_us() >= round->task->strays_due_us &&
           entry->object.uploader_epoch < round->leader_epoch && is_past_retention(round, &entry->object);
}

static enum pst_status delete_listed_object(struct tier_round *round, size_t index)
{
    const struct catalog_entry *entry = &round->objects->at[index];
    struct remote_log *remote = &round->task->remote;
    enum pst_status status = PST_OK;

    if (entry->has_stray_marker)
        status = bucket_delete(round->tier, stray_marker_key(round, &entry->object), &round->error);
    if (status == PST_OK)
        status = bucket_delete(round->tier, remote_log_key(remote, &entry->object), &round->error);
    if (status == PST_OK)
        remote_log_remove(remote, index, 1);
    return status;
}

enum pst_status tier_delete_expired(struct tier_round *round)
{
    int64_t due_end = end_of_due_objects(round);
    enum pst_status status = delete_old_start_marker(round);
    unsigned requests = 0;

    if (tier_is_pause_pending(round->tier)) /* after a crash, only strays without markers cause the pause */
        return status;
    for (size_t i = 0; status == PST_OK && i < round->objects->count;) {
        struct catalog_entry *entry = &round->objects->at[i];
        bool is_due = is_object_due(round, entry, due_end) && tier_may_expire(round->tier);

        if (!is_due && (entry->state != ENTRY_STRAY || entry->has_stray_marker)) {
            i++;
            continue;
        }
        if (!still_leads_round(round))
            break;
        if (requests++ == TIER_DELETIONS_PER_STEP) {
            (void)tier_queue_round(round->task);
            break;
        }
        status = is_due ? delete_listed_object(round, i) : mark_stray_object(round, entry);
    }
    return status;
}
