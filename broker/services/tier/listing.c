/* Decides which of a partition's objects count, compares them with the store's listing, and lets local
 * retention delete what they hold.
 *
 * An object's entry (enum entry_state) changes as follows:
 *
 *   UNDECIDED  It COUNTS once the object fits the log, and is STRAY once the log contradicts the object.
 *   COUNTS     It is MISSING if a listing lacks the object, and UNDECIDED if the catalog is invalidated.
 *   STRAY      It COUNTS if the object fits after all, and no other has replaced it.
 *   MISSING    It is judged anew if a listing has the object, and UNDECIDED if the object no longer fits. */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/metadata/metadata.h"
#include "common/array.h"
#include "common/minmax.h"

#include <inttypes.h>
#include <stdlib.h>

#define WHOLE_LISTING_US    INT64_C(3600000000) /* how long local retention trusts that older objects exist */
#define GAP_LISTING_TICKS   20
#define FUTILE_LISTINGS_MAX 5 /* a follower doubles its pause that many times */

struct object_listing {
    struct catalog_entries found;
    int64_t above_offset;
    int64_t generation;
    struct start_marker marker;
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
    enum entry_state state;

    if (entry->state == ENTRY_MISSING)
        return partition_object_fits(round->partition, &entry->object, false) ? ENTRY_MISSING
                                                                              : ENTRY_UNDECIDED;
    state = judge_listed_object(round, &entry->object);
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

/* A topic may have been compacted and then tiered without the tier seeing it, or without a manifest in
 * between. Its earlier objects may have values whose tombstones are gone. The replicas of a cluster compact
 * on their own, so only a single node can tell that from its segments. */
static bool predates_compaction(const struct tier_round *round, const struct tier_object *object)
{
    return metadata_is_standalone(round->tier->env.metadata) &&
           partition_has_compacted_object(round->partition, object);
}

static void drop_compacted_objects(const struct tier_round *round)
{
    size_t first = catalog_first_above(round->objects, round->offsets.local_start);

    if (partition_cleaned_offset(round->partition) <= round->offsets.local_start)
        return;
    for (size_t i = round->objects->count; i > first; i--)
        if (predates_compaction(round, &round->objects->at[i - 1].object))
            remote_log_remove(&round->task->remote, i - 1, 1);
}

/* ---- listing ---- */

/* A partition whose listing has failed misses the first manifest after an upgrade. */
static bool trusts_listing(const struct tier_round *round)
{
    return round->tier->trusts_listings || round->task->owes_listing;
}

static void add_listed_object(struct object_listing *listing, const struct tier_object *object,
                              int64_t stored_ms)
{
    struct catalog_entries *found = &listing->found;
    size_t index = catalog_first_above(found, object->next_offset);

    if (!ARRAY_RESERVE(found->at, found->capacity, found->count + 1)) {
        listing->lacks_memory = true;
        return;
    }
    memmove(found->at + index + 1, found->at + index, (found->count - index) * sizeof *found->at);
    found->at[index] = (struct catalog_entry){.object = *object, .arrived_ms = stored_ms};
    found->count++;
}

static void note_stray_flag(const struct object_listing *listing, const struct tier_object *object)
{
    struct catalog_entry *entry = catalog_find_object(&listing->found, object);

    if (entry != NULL)
        entry->state = ENTRY_STRAY;
}

/* The flag objects of earlier releases sort after the segments. An object of the wrong size counts as
 * missing. */
static void visit_partition_key(void *arg, struct str name, const struct store_entry *entry)
{
    struct object_listing *listing = arg;
    struct start_marker marker;
    struct tier_object object;

    if (tier_object_parse(name, &object)) {
        if (object.next_offset > listing->above_offset && entry->size_bytes == object.size_bytes)
            add_listed_object(listing, &object, entry->modified_ms);
    } else if (tier_parse_start(name, &marker) && marker.generation == listing->generation) {
        listing->marker = marker;
    } else if (str_take_prefix(&name, TIER_STRAY_PREFIX) && tier_object_parse(name, &object)) {
        note_stray_flag(listing, &object);
    }
}

static void mark_missing_objects(const struct tier_round *round, const struct object_listing *listing)
{
    struct remote_log *remote = &round->task->remote;
    size_t first = catalog_first_above(round->objects, listing->above_offset);

    for (size_t i = round->objects->count; i > first; i--) {
        const struct catalog_entry *entry = &round->objects->at[i - 1];

        if (catalog_find_object(&listing->found, &entry->object) != NULL) {
            if (entry->state == ENTRY_MISSING)
                remote_log_set_state(remote, i - 1, judge_listed_object(round, &entry->object));
        } else if (entry->state == ENTRY_COUNTS) {
            remote_log_set_state(remote, i - 1, ENTRY_MISSING);
        } else if (entry->state != ENTRY_MISSING) {
            remote_log_remove(remote, i - 1, 1);
        }
    }
}

/* A clone's object may fit the log as well as the right one. So where manifests are to be had, a listed
 * object only fills a gap of which they know nothing. */
static bool may_adopt_object(const struct tier_round *round, const struct tier_object *object)
{
    int64_t from = max_i64(object->first_offset, round->offsets.start);

    if (object->next_offset <= from || round->task->drops_objects ||
        catalog_find_object(round->objects, object) != NULL ||
        partition_has_compacted_object(round->partition, object))
        return false;
    if (from < partition_cleaned_offset(round->partition) &&
        catalog_named_end(round->objects, from) >= object->next_offset)
        return false; /* it may be from before the compaction */
    if (from >= round->offsets.local_start && !metadata_is_standalone(round->tier->env.metadata) &&
        partition_object_fits(round->partition, object, true) &&
        !partition_has_bytes_of_object(round->partition, object))
        return false; /* likewise, of one that this replica has not seen */
    return trusts_listing(round) || (catalog_named_end(round->objects, from) <
                                         min_i64(object->next_offset, round->offsets.local_start) &&
                                     partition_object_fits(round->partition, object, true));
}

static enum pst_status adopt_listing(struct tier_round *round, const struct object_listing *listing)
{
    struct tier_task *task = round->task;
    bool shows_later_run = listing->marker.leader_epoch > task->opened_epoch;

    if (listing->lacks_memory)
        return tier_lack_memory(&round->error);
    if (!partition_offsets(round->partition, &round->offsets))
        return store_fail(&round->error, PST_OFFLINE, "check the broker's log directories",
                          "the log of %s-%d has gone offline", round->partition->topic,
                          round->partition->index);
    mark_missing_objects(round, listing);
    for (size_t i = 0; i < listing->found.count; i++) {
        const struct catalog_entry *entry = &listing->found.at[i];
        enum entry_state state = ENTRY_STRAY;

        if (!may_adopt_object(round, &entry->object))
            continue;
        if (entry->state != ENTRY_STRAY) {
            state = judge_listed_object(round, &entry->object);
            shows_later_run |= state != ENTRY_COUNTS || entry->object.uploader_epoch > task->opened_epoch;
        }
        if (!remote_log_add(&task->remote, &entry->object, state))
            return tier_lack_memory(&round->error);
    }
    for (size_t i = 0; i < listing->found.count; i++)
        remote_log_note_arrival(&task->remote, &listing->found.at[i].object, listing->found.at[i].arrived_ms);
    if (shows_later_run && !task->is_compared && trusts_listing(round))
        tier_pause_cleanup(
            round->tier,
            tier_key_of("topic=%s partition=%d", round->partition->topic, round->partition->index).text);
    task->flagged_start = listing->marker.offset;
    judge_remaining_objects(round);
    return PST_OK;
}

static enum pst_status list_objects_above(struct tier_round *round, int64_t offset)
{
    struct object_listing listing = {.above_offset = offset, .generation = round->tier->generation};
    struct tier_key after = tier_key_of("%020" PRId64, offset);
    enum pst_status status = tier_list_names(round->tier, round->task->remote.prefix, after.text,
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

    if (status == PST_OK)
        task->listed_us = tier_now_us();
    task->owes_listing = status != PST_OK && trusts_listing(round);
    remote_log_end_listing(&task->remote, status == PST_OK);
    return status;
}

static bool needs_whole_listing(const struct tier_round *round, bool is_ready)
{
    struct tier_task *task = round->task;
    bool has_gap = catalog_covered_end(round->objects, round->offsets.start) < round->offsets.local_start;

    if (remote_log_wants_listing(&task->remote) || (has_gap && !is_ready) || tier_lacks_arrival_time(round))
        return true;
    if ((has_gap || task->listed.stray_bytes > 0) &&
        tier_now_us() - task->listed_us >= GAP_LISTING_TICKS * round->tier->interval_us)
        return true;
    /* In a later epoch, a log may be empty because its disk or folder was lost. */
    if (!trusts_listing(round) || (round->leader_epoch <= 0 && round->offsets.end == 0))
        return false;
    return !is_ready || (round->leader_epoch >= 0 && task->listed_epoch != round->leader_epoch);
}

/* Returns whether lookups see the catalog. */
static bool judge_catalog(const struct tier_round *round)
{
    struct tier_task *task = round->task;
    bool is_discarded = task->drops_objects && round->offsets.start == round->offsets.local_start;
    size_t unneeded = catalog_first_above(round->objects, is_discarded ? INT64_MAX : round->offsets.start);
    bool is_ready;

    remote_log_remove(&task->remote, 0, unneeded);
    drop_compacted_objects(round);
    if (unneeded > 0 && (is_discarded || !round->tier->env.options->tier_backup))
        round->tier->wishes |= TIER_WANTS_MANIFEST;
    if (has_history_changed(round))
        remote_log_invalidate(&task->remote);
    is_ready = remote_log_is_listed(&task->remote);
    for (size_t i = 0; !is_ready && i < round->objects->count; i++)
        if (round->objects->at[i].state == ENTRY_COUNTS)
            remote_log_set_state(&task->remote, i, ENTRY_UNDECIDED);
    judge_remaining_objects(round);
    pthread_mutex_lock(&task->remote.lock);
    task->has_unjudged_news &= task->remote.news.count > 0;
    pthread_mutex_unlock(&task->remote.lock);
    return is_ready;
}

enum pst_status tier_update_catalog(struct tier_round *round)
{
    struct tier_task *task = round->task;
    enum pst_status status = PST_OK;
    bool is_ready;

    if (!remote_log_take_news(&task->remote))
        return tier_lack_memory(&round->error);
    is_ready = judge_catalog(round);
    if (needs_whole_listing(round, is_ready))
        status = list_all_objects(round);
    else if (!is_ready)
        remote_log_show(&task->remote);
    if (status != PST_OK)
        return status;
    task->listed_epoch = round->leader_epoch;
    task->awaited_survey = 0;
    if (round->leader_epoch >= 0)
        task->is_compared = true;
    return PST_OK;
}

int64_t tier_expired_end(const struct tier_task *task)
{
    return max_i64(task->offered_start, task->flagged_start);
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

static int64_t published_end_of(const struct tier_round *round)
{
    return min_i64(gapless_end_of(round), catalog_published_end(round->objects, round->offsets.start));
}

/* Asks for what local retention lacks, and returns whether a listing can help it now. */
static bool prepare_release(const struct tier_round *round)
{
    const struct tier_task *task = round->task;
    int64_t wanted = partition_local_retention_end(round->partition, round->offsets.last_stable);
    int64_t released = max_i64(task->deletable_end, round->offsets.local_start);
    int64_t uploaded = gapless_end_of(round), published = published_end_of(round);
    bool awaits_leader =
        round->leader_epoch < 0 && wanted > max_i64(uploaded, released) && tier_now_us() >= task->confirm_us;

    if (min_i64(wanted, uploaded) > max_i64(published, released))
        round->tier->wishes |= TIER_WANTS_MANIFEST;
    if (awaits_leader)
        round->tier->wishes |= TIER_WANTS_SURVEY;
    return min_i64(wanted, published) > released || (awaits_leader && round->tier->trusts_listings);
}

/* A lifecycle rule or an operator may have removed an object since it was uploaded. So may a sweep that began
 * before this broker's manifest named it. */
static enum pst_status confirm_objects(struct tier_round *round)
{
    struct tier_task *task = round->task;
    bool is_recent = task->listed_us != 0 && tier_now_us() - task->listed_us < WHOLE_LISTING_US;
    enum pst_status status = tier_check_store(round->tier, &round->error);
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
    task->deletable_end = min_i64(end, published_end_of(round));
    return PST_OK;
}

enum pst_status tier_release_segments(struct tier_round *round)
{
    struct tier_task *task = round->task;
    enum pst_status status = PST_OK;

    /* Under a disk limit, the follower of a backed-up log also has to learn what its leader has uploaded. */
    if ((round->config.is_tiered || round->leader_epoch < 0) && prepare_release(round))
        status = confirm_objects(round);
    if (!round->config.is_tiered)
        task->deletable_end = 0;
    task->deletable_end = min_i64(task->deletable_end, gapless_end_of(round));
    partition_set_tiered_end(round->partition, last_tiered_object(round), task->deletable_end);
    return status;
}
