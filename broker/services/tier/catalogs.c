/* Exchanges the catalogs with the service that publishes manifests (tier_catalogs.h). */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/partition_table.h"
#include "common/array.h"
#include "common/minmax.h"

#include <stdlib.h>

#define SURVEY_WAIT_US 5000000 /* a long round delays a survey, and must not delay an election's uploads */

/* ---- surveys ---- */

unsigned tier_take_wishes(struct tier *tier)
{
    return atomic_exchange(&tier->wishes, 0);
}

void tier_begin_survey(struct tier *tier)
{
    tier->begun_surveys++;
}

static void wake_after_survey(struct partition *partition, void *arg)
{
    struct tier_task *task = tier_task_of(partition);
    const bool *is_first = arg;

    if (task->is_in_use && (*is_first || task->awaited_survey != 0))
        (void)tier_queue_round(task);
}

void tier_end_survey(struct tier *tier, bool has_succeeded, bool trusts_listings)
{
    bool is_first = !tier->has_surveyed;

    if (has_succeeded) {
        tier->trusts_listings = trusts_listings;
        tier->has_surveyed = true;
    }
    tier->ended_surveys = tier->begun_surveys;
    partition_table_each(tier->env.partition_table, wake_after_survey, &is_first);
}

/* A new leader would otherwise upload what its predecessor has, and a new replica would have to trust a
 * listing. */
bool tier_awaits_survey(const struct tier_round *round)
{
    struct tier_task *task = round->task;
    struct tier *tier = round->tier;
    bool is_new_leader = round->leader_epoch > 0 && task->listed_epoch != round->leader_epoch;
    bool is_new_replica =
        !remote_log_is_listed(&task->remote) && round->offsets.start < round->offsets.local_start;

    if (metadata_is_standalone(tier->env.metadata) || (!is_new_leader && !is_new_replica)) {
        task->awaited_survey = 0;
        return false;
    }
    if (task->awaited_survey == 0) {
        task->awaited_survey = tier->begun_surveys + 1;
        task->survey_deadline_us = tier_now_us() + SURVEY_WAIT_US;
        tier->wishes |= TIER_WANTS_SURVEY;
    }
    return tier->ended_surveys < task->awaited_survey && tier_now_us() < task->survey_deadline_us;
}

/* ---- news for a catalog's writer ---- */

/* The caller holds the catalog's lock. */
static bool post_catalog_news(struct remote_log *remote, const struct tier_object *object, bool is_published)
{
    const struct catalog_entry *known = catalog_find_object(&remote->objects, object);
    struct catalog_entries *news = &remote->news;

    if (is_published ? known == NULL || known->is_published : known != NULL)
        return true;
    if (!ARRAY_RESERVE(news->at, news->capacity, news->count + 1))
        return false;
    news->at[news->count++] = (struct catalog_entry){.object = *object, .is_published = is_published};
    return true;
}

bool tier_follows_manifest(struct partition *partition, int32_t node_id, int64_t metadata_offset)
{
    const struct tier_task *task = tier_task_of(partition);

    return node_id == partition_leader(partition) &&
           metadata_offset >= max_i64(task->dropped_offset, task->watched_offset);
}

/* A peer that was stopped or cut off from the store still names the objects from before a compaction, and a
 * new replica cannot know that there was one. ../backup/README.md has these rules as a table. */
bool tier_distrusts_peer_object(struct partition *partition, const struct tier_object *object,
                                int32_t node_id, int64_t metadata_offset)
{
    struct tier_task *task = tier_task_of(partition);
    bool is_leaders = node_id == partition_leader(partition), is_known;
    struct log_offsets offsets;
    int64_t first, named_end;

    if (metadata_offset < task->dropped_offset || !partition_offsets(partition, &offsets))
        return true;
    if (tier_follows_manifest(partition, node_id, metadata_offset))
        return false;
    first = max_i64(object->first_offset, offsets.start);
    pthread_mutex_lock(&task->remote.lock);
    is_known = catalog_find_object(&task->remote.objects, object) != NULL;
    named_end = first < offsets.local_start ? catalog_named_end(&task->remote.objects, first) : first;
    pthread_mutex_unlock(&task->remote.lock);
    if (is_known || object->next_offset <= first)
        return false;
    if (first < offsets.local_start)
        return !is_leaders && (named_end >= min_i64(object->next_offset, offsets.local_start) ||
                               object->first_offset < partition_cleaned_offset(partition));
    if (partition_is_led(partition) && object->next_offset > offsets.end)
        return false; /* it will be reported as a stray */
    return !(is_leaders || partition_is_led(partition)) || !partition_has_bytes_of_object(partition, object);
}

bool tier_withdraw_object(struct partition *partition, const struct tier_object *object)
{
    struct remote_log *remote = &tier_task_of(partition)->remote;
    struct catalog_entries *news = &remote->news;
    struct log_offsets offsets;
    bool fits;

    if (!partition_offsets(partition, &offsets) ||
        max_i64(object->first_offset, offsets.start) < offsets.local_start)
        return true;
    pthread_mutex_lock(&remote->lock);
    fits = ARRAY_RESERVE(news->at, news->capacity, news->count + 1);
    if (fits)
        news->at[news->count++] = (struct catalog_entry){.object = *object, .is_withdrawn = true};
    pthread_mutex_unlock(&remote->lock);
    return fits;
}

bool tier_offer_objects(struct partition *partition, const struct tier_object *objects, size_t count,
                        int64_t start_offset)
{
    struct tier_task *task = tier_task_of(partition);
    struct log_offsets offsets;
    bool fits = true, has_news;

    if (!partition_offsets(partition, &offsets))
        return true;
    pthread_mutex_lock(&task->remote.lock);
    task->offered_start = max_i64(task->offered_start, start_offset);
    for (size_t i = 0; i < count && fits && !task->drops_objects; i++)
        fits =
            objects[i].next_offset <= offsets.start || post_catalog_news(&task->remote, &objects[i], false);
    has_news = task->remote.news.count > 0;
    task->has_unjudged_news |= has_news;
    if (has_news)
        task->is_in_use = true;
    pthread_mutex_unlock(&task->remote.lock);
    if (has_news)
        (void)tier_queue_round(task);
    return fits;
}

void tier_note_published(struct partition *partition, const struct catalog_view *view, bool claims_offsets)
{
    struct tier_task *task = tier_task_of(partition);
    bool has_news = view != NULL && view->has_news;
    bool may_upload = claims_offsets && (view == NULL || !view->is_discarded);

    pthread_mutex_lock(&task->remote.lock);
    for (size_t i = 0; has_news && i < view->count;
         i++) /* after a failure, the round asks for another manifest */
        (void)post_catalog_news(&task->remote, &view->objects[i], true);
    pthread_mutex_unlock(&task->remote.lock);
    if ((atomic_exchange(&task->may_upload, may_upload) != may_upload || has_news) && task->is_in_use)
        (void)tier_queue_round(task);
}

/* ---- views ---- */

/* A lost object stays in the manifests, so that no clone's object takes its place, and it can be put back. */
static bool belongs_in_manifest(const struct catalog_entries *objects, const struct catalog_entry *entry,
                                const struct log_offsets *offsets)
{
    int64_t from = max_i64(entry->object.first_offset, offsets->start);

    if (entry->state != ENTRY_MISSING)
        return entry->state == ENTRY_COUNTS;
    return catalog_covered_end(objects, from) < min_i64(entry->object.next_offset, offsets->local_start);
}

/* The caller holds the catalog's lock. */
static enum pst_status fill_catalog_view(const struct tier_task *task, const struct log_offsets *offsets,
                                         struct catalog_view *view)
{
    const struct catalog_entries *objects = &task->remote.objects;
    bool is_blank = objects->count == 0 && offsets->start == offsets->local_start &&
                    (offsets->end == 0 || !task->is_in_use || !task->tier->trusts_listings);

    if (!task->remote.is_listed && !is_blank)
        return task->remote.has_listing_failed ? PST_IO : PST_AGAIN;
    if (task->has_unjudged_news || (task->remote.is_listing_wanted && !task->remote.has_listing_failed))
        return task->round_failed_us != 0 ? PST_IO : PST_AGAIN;
    view->objects = calloc(objects->count + 1, sizeof *view->objects);
    if (view->objects == NULL)
        return PST_NOMEM;
    for (size_t i = catalog_first_above(objects, offsets->start); i < objects->count; i++) {
        if (!belongs_in_manifest(objects, &objects->at[i], offsets))
            continue;
        view->objects[view->count++] = objects->at[i].object;
        view->has_news |= !objects->at[i].is_published;
    }
    view->uploaded_end = catalog_covered_end(objects, offsets->local_start);
    view->is_discarded = task->drops_objects && objects->count == 0 && offsets->start == offsets->local_start;
    return PST_OK;
}

enum pst_status tier_view_catalog(struct partition *partition, struct catalog_view *ret)
{
    struct tier_task *task = tier_task_of(partition);
    struct log_offsets offsets, after;
    enum pst_status status;

    *ret = (struct catalog_view){0};
    if (!partition_offsets(partition, &offsets))
        return PST_IO;
    pthread_mutex_lock(&task->remote.lock);
    status = fill_catalog_view(task, &offsets, ret);
    ret->has_gap = catalog_covered_end(&task->remote.objects, max_i64(offsets.start, task->offered_start)) <
                   offsets.local_start;
    pthread_mutex_unlock(&task->remote.lock);
    if (!partition_offsets(partition, &after))
        return PST_IO;
    /* Since the partition's last round, a truncation may have changed the history. And that round may have
     * dropped objects below a start that rose after `offsets` was read. */
    if (status == PST_OK && ret->count > 0 && ret->objects[ret->count - 1].next_offset > after.start &&
        !partition_object_fits(partition, &ret->objects[ret->count - 1], false))
        status = PST_AGAIN;
    ret->has_gap &= after.start == offsets.start;
    if (status == PST_AGAIN)
        (void)tier_queue_round(task);
    return status;
}
