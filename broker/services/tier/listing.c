/* Lists a partition's objects, decides which of them count, and lets local retention delete what they hold.
 */
#include "broker/services/tier/tier_internal.h"

#include "common/array.h"
#include "common/minmax.h"

#include <inttypes.h>
#include <stdlib.h>

#define WHOLE_LISTING_US    INT64_C(3600000000) /* how long local retention trusts that older objects exist */
#define IDLE_LISTING_MS     (6 * 3600000) /* how long a leader trusts that, if nothing else makes it list */
#define GAP_LISTING_TICKS   20
#define FUTILE_LISTINGS_MAX 5 /* a follower doubles its pause that many times */

struct object_listing {
    struct catalog_entries found;
    int64_t above_offset;
    int64_t generation;
    struct start_marker marker;
    struct start_marker old_marker;
    bool lacks_memory;
};

/* ---- which objects count ---- */

static enum entry_state judge_listed_object(const struct tier_round *round, const struct tier_object *object)
{
    struct log_offsets now;

    if (partition_object_fits(round->partition, object, true))
        return ENTRY_COUNTS;
    if (!partition_offsets(round->partition, &now) || object->next_offset <= now.start)
        return ENTRY_UNDECIDED;
    /* A leader's log has all that it and earlier leaders have committed. */
    if (object->next_offset > now.end && object->uploader_epoch <= round->leader_epoch)
        return ENTRY_STRAY;
    return object->next_offset > round->offsets.high_watermark ? ENTRY_UNDECIDED : ENTRY_STRAY;
}

/* Below the local start, the batch that showed an object to be a stray is gone. Such an object counts again
 * only if the log has no other, as after a second unclean election. */
static bool is_stray_replaced(const struct tier_round *round, const struct tier_object *object)
{
    int64_t first = max_i64(object->first_offset, round->offsets.start);
    struct log_offsets now;

    if (!partition_offsets(round->partition, &now))
        return true;
    return object->next_offset <= now.local_start &&
           catalog_covered_end(round->objects, first) >= object->next_offset;
}

static enum entry_state revised_state(const struct tier_round *round, const struct catalog_entry *entry)
{
    enum entry_state state = judge_listed_object(round, &entry->object);

    if (entry->state != ENTRY_STRAY)
        return state;
    return state == ENTRY_COUNTS && !is_stray_replaced(round, &entry->object) ? ENTRY_COUNTS : ENTRY_STRAY;
}

static void judge_remaining_objects(const struct tier_round *round)
{
    for (size_t i = catalog_first_above(round->objects, round->offsets.start); i < round->objects->count;
         i++) {
        if (round->objects->at[i].state != ENTRY_COUNTS)
            remote_log_set_state(&round->task->remote, i, revised_state(round, &round->objects->at[i]));
    }
}

/* Two logs that agree at one offset agree on all before it, so the last object stands for the others. */
static bool has_history_changed(const struct tier_round *round)
{
    for (size_t i = round->objects->count; i > 0; i--) {
        const struct catalog_entry *entry = &round->objects->at[i - 1];

        if (entry->object.next_offset <= round->offsets.start)
            break;
        if (entry->state == ENTRY_COUNTS)
            return !partition_object_fits(round->partition, &entry->object, false);
    }
    return false;
}

/* ---- listing ---- */

static void add_listed_object(struct object_listing *listing, const struct tier_object *object)
{
    struct catalog_entries *found = &listing->found;
    size_t index = catalog_first_above(found, object->next_offset);

    if (!ARRAY_RESERVE(found->at, found->capacity, found->count + 1)) {
        listing->lacks_memory = true;
        return;
    }
    memmove(found->at + index + 1, found->at + index, (found->count - index) * sizeof *found->at);
    found->at[index] = (struct catalog_entry){.object = *object};
    found->count++;
}

static void note_stray_marker(const struct object_listing *listing, const struct tier_object *object)
{
    struct catalog_entry *entry = catalog_find_object(&listing->found, object);

    if (entry == NULL)
        return;
    entry->state = ENTRY_STRAY;
    entry->has_stray_marker = true;
}

/* The markers sort after the segments. An object of the wrong size counts as missing. */
static bool visit_partition_key(void *arg, struct str name, int64_t size_bytes)
{
    struct object_listing *listing = arg;
    struct start_marker marker;
    struct tier_object object;

    if (tier_object_parse(name, &object)) {
        if (object.next_offset > listing->above_offset && size_bytes == object.size_bytes)
            add_listed_object(listing, &object);
    } else if (tier_parse_start(name, &marker) && marker.generation <= listing->generation) {
        listing->old_marker = listing->marker;
        listing->marker = marker;
    } else if (str_take_prefix(&name, TIER_STRAY_PREFIX) && tier_object_parse(name, &object)) {
        note_stray_marker(listing, &object);
    }
    return !listing->lacks_memory;
}

static enum pst_status adopt_listing(struct tier_round *round, struct object_listing *listing)
{
    struct tier_task *task = round->task;
    bool is_trusted = remote_log_is_listed(&task->remote);

    if (!partition_offsets(round->partition, &round->offsets))
        return PST_CLOSED;
    for (size_t i = 0; i < listing->found.count; i++) {
        struct catalog_entry *entry = &listing->found.at[i];
        const struct catalog_entry *known = catalog_find_object(round->objects, &entry->object);

        if (is_trusted && known != NULL)
            entry->state = known->state;
        else if (!entry->has_stray_marker)
            entry->state = (uint8_t)judge_listed_object(round, &entry->object);
    }
    if (listing->lacks_memory || !remote_log_replace(&task->remote, listing->above_offset, &listing->found))
        return tier_lack_memory(&round->error);
    task->marker = listing->marker;
    task->old_marker = listing->old_marker;
    judge_remaining_objects(round);
    return PST_OK;
}

static enum pst_status list_objects_above(struct tier_round *round, int64_t offset)
{
    struct object_listing listing = {.above_offset = offset, .generation = round->tier->generation};
    struct tier_key after = tier_key_of("%020" PRId64, offset);
    enum pst_status status = bucket_list(round->tier, round->task->remote.prefix, after.text,
                                         visit_partition_key, &listing, &round->error);

    if (status == PST_OK)
        status = adopt_listing(round, &listing);
    free(listing.found.at);
    return status;
}

static enum pst_status list_all_objects(struct tier_round *round)
{
    struct tier_task *task = round->task;
    enum pst_status status = list_objects_above(round, 0);

    if (status == PST_OK) {
        if (task->listed_epoch != round->leader_epoch)
            task->strays_due_us = tier_now_us() + round->tier->env.options->tier_delete_delay_ms * 1000;
        task->listed_epoch = round->leader_epoch;
        task->listed_us = tier_now_us();
        task->listed_ms = clock_wall_ms(round->tier->env.clock);
    }
    remote_log_end_listing(&task->remote, status == PST_OK);
    return status;
}

static bool needs_whole_listing(const struct tier_round *round)
{
    struct tier_task *task = round->task;

    if (remote_log_wants_listing(&task->remote))
        return true;
    if (task->listed.has_gap &&
        tier_now_us() - task->listed_us >= GAP_LISTING_TICKS * round->tier->interval_us)
        return true;
    /* In a later epoch, a log may be empty because its disk or folder was lost. */
    if (round->leader_epoch < 0 || (round->leader_epoch == 0 && round->offsets.end == 0))
        return false;
    if (round->objects->count > 0 &&
        llabs(clock_wall_ms(round->tier->env.clock) - task->listed_ms) >= IDLE_LISTING_MS)
        return true;
    return task->listed_epoch != round->leader_epoch || !remote_log_is_listed(&task->remote);
}

enum pst_status tier_update_catalog(struct tier_round *round)
{
    struct tier_task *task = round->task;

    if (round->leader_epoch < 0) { /* the leader deletes these objects */
        int64_t end = task->is_turned_off && !round->config.uploads ? INT64_MAX : round->offsets.start;

        remote_log_remove(&task->remote, 0, catalog_first_above(round->objects, end));
    }
    if (has_history_changed(round))
        remote_log_invalidate(&task->remote);
    if (needs_whole_listing(round))
        return list_all_objects(round);
    judge_remaining_objects(round);
    return PST_OK;
}

/* ---- local retention ---- */

/* Returns the object after which a new replica begins, or NULL. An older gap does not matter for that. */
static const struct tier_object *last_tiered_object(const struct tier_round *round)
{
    const struct tier_object *last;

    if (!remote_log_is_listed(&round->task->remote))
        return NULL;
    last = catalog_last_adjoining(round->objects, round->offsets.local_start);
    return last != NULL ? last : catalog_last_adjoining(round->objects, round->offsets.local_start - 1);
}

static int64_t gapless_end_of(const struct tier_round *round)
{
    if (!remote_log_is_listed(&round->task->remote))
        return 0;
    return catalog_covered_end(round->objects, round->offsets.start);
}

/* Only a leader knows without a request how far the uploads have come. */
static bool has_segments_to_release(const struct tier_round *round)
{
    const struct tier_task *task = round->task;
    bool leads = round->leader_epoch >= 0;
    int64_t limit = leads ? gapless_end_of(round) : round->offsets.last_stable;

    if (!leads && tier_now_us() < task->confirm_us)
        return false;
    return partition_local_retention_end(round->partition, limit) >
           max_i64(task->deletable_end, round->offsets.local_start);
}

/* A lifecycle rule or an operator may have removed an object since it was uploaded or listed. */
static enum pst_status confirm_objects(struct tier_round *round)
{
    struct tier_task *task = round->task;
    bool is_recent =
        remote_log_is_listed(&task->remote) && tier_now_us() - task->listed_us < WHOLE_LISTING_US;
    enum pst_status status = tier_check_owner(round->tier, &round->error);
    int64_t end;

    if (status == PST_OK)
        status = is_recent ? list_objects_above(round, max_i64(round->offsets.local_start - 1, 0))
                           : list_all_objects(round);
    if (status == PST_OK)
        status = store_sync(round->tier->env.store, task->remote.prefix, &round->error);
    if (status != PST_OK)
        return status;
    end = partition_local_retention_end(round->partition, gapless_end_of(round));
    if (end > max_i64(task->deletable_end, round->offsets.local_start))
        task->futile_listings = 0;
    else if (task->futile_listings < FUTILE_LISTINGS_MAX)
        task->futile_listings++;
    task->confirm_us = tier_now_us() + (round->tier->interval_us << task->futile_listings) / 2;
    task->deletable_end = end;
    return PST_OK;
}

enum pst_status tier_release_segments(struct tier_round *round)
{
    struct tier_task *task = round->task;
    enum pst_status status = PST_OK;

    if (!round->config.is_tiered || round->tier->is_superseded)
        task->deletable_end = 0;
    else if (has_segments_to_release(round))
        status = confirm_objects(round);
    task->deletable_end = min_i64(task->deletable_end, gapless_end_of(round));
    partition_set_tiered_end(round->partition, last_tiered_object(round), task->deletable_end);
    return status;
}
