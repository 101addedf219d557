/* A sweep reads the manifests, deletes the expired ones, lists all other objects, reads the manifests again,
 * and deletes what neither reading needs. The first matching row decides. The rules are those of README.md.
 *
 *   A series that ...                          goes when                                              rule
 *   is kept, or is from a later release        never                                                  6
 *   the sweeper has inherited                  at the earliest after the sweeper's first round        11
 *   was written by `penstock bucket forget`    all that it has forgotten is gone                      5
 *   opens a run, and no round has followed     the period and at least a week have passed, and the    2, 11
 *                                              sweeper is another run that has published a round
 *   is a head                                  never                                                  5
 *   was replaced                               the period has passed since then, and its run has      5
 *                                              been silent for three intervals if it is the last one
 *
 *   An object that is ...                      goes when                                              rule
 *   a pack                                     no manifest names it, and no series precedes it        2, 7
 *   a segment, while an old layout lasts       never                                                  9
 *   a segment of a dropped topic               no manifest has the topic                              8
 *   a segment of an erased topic               no broker that may be running has the topic            13
 *   a segment from before a compaction         it is older than the period, and every log names       8
 *                                              other segments for its offsets
 *   a segment that a restore has abandoned     it is older than the period, no manifest names it,     12
 *                                              and every log has its own records for its offsets
 *   another segment                            some log begins after it, and no log overlaps it       8
 *   a deleted topic's recorded state           no manifest has the topic, and the topic is dropped    8
 *                                              or the object is older than the period
 *   a flag in dropped/ or erased/              its topic has no manifest and no object                8
 *   a claim on a segment's key                 it is older than the period and a day
 *   anything else                              old_layout.c says so                                   9 */
#include "broker/services/backup/sweep.h"

#include "broker/services/backup/bucket_note.h"
#include "broker/services/backup/old_layout.h"
#include "common/array.h"
#include "common/bug.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define FIRST_ROUND_MS  (7 * 86400000) /* for so long, a run may work on its first round */
#define LATE_UPLOAD_MS  86400000       /* for so long, an upload may still arrive */
#define GAPS_PER_PERIOD 4              /* a period needs at least so many gaps between manifests */

/* All times are by the store's clock. */
struct sweep {
    const struct bucket_sweeper *sweeper;
    struct manifest_index *index;
    struct store_error *error;
    int64_t anchor_ms; /* when the sweeper's anchor was stored */
    int64_t now_ms;
    int64_t period_ms;  /* the longest of the sweeper and the heads */
    int64_t horizon_ms; /* that period has passed for what happened up to this time */
    struct run_id
        inherited; /* the base of the series from which the sweeper has begun; zeroed after a round */
    struct bucket_needs needs;
    struct hashmap *counted;    /* the last manifests of the series that are in `needs` */
    struct hashmap *flagged;    /* the topics for which this sweep has written an object in dropped/ */
    struct key_list candidates; /* the objects that were unneeded when they were listed */
    struct key_list abandoned;  /* the segments that may be abandoned, by the first manifest of each series */
    int64_t abandoned_ms;       /* when the newest of those was stored */
    int64_t settled_ms;         /* see find_settled_time */
    struct hashmap *erased;     /* the topics with an object in erased/ */
    struct hashmap *in_use;     /* the topics of the brokers that may be running */
    struct old_layout old_layout;
    bool has_read_again;
    struct store_error
        refusal;      /* of the last deletion that the store has refused; its status is PST_OK without one */
    bool lacks_space; /* some expired series stay until their deleted topics have no segments */
};

/* ---- time ---- */

/* Only a manifest shows the store's time, and a full store takes none. So the sweep adds the monotonic time
 * for which it has known its run's last manifest, or the newest head if the run has none. */
static bool find_store_time(struct sweep *sweep, struct bucket_sweeper *sweeper)
{
    const struct manifest_index *index = sweep->index;
    const struct manifest_series *own = manifest_index_last_of_run(index, sweeper->run), *anchor = own;
    int64_t now_us = clock_monotonic_us(sweeper->clock);

    for (size_t i = 0; own == NULL && i < index->series_count; i++)
        if (manifest_series_is_head(&index->series[i]) &&
            (anchor == NULL || index->series[i].last->stored_ms > anchor->last->stored_ms))
            anchor = &index->series[i];
    if (anchor == NULL)
        return false;
    if (!run_id_equal(sweeper->anchor, anchor->last->name.id))
        sweeper->anchor_us = now_us;
    sweeper->anchor = anchor->last->name.id;
    sweep->anchor_ms = anchor->last->stored_ms;
    sweep->now_ms = sweep->anchor_ms + (now_us - sweeper->anchor_us) / 1000;
    return true;
}

static int compare_latest_first(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;

    return (a < b) - (a > b);
}

/* Brokers publish at regular intervals, so a long gap between two manifests means that no broker was running,
 * or that the store's clock has jumped. The sweep cannot tell which, and counts only a part of such a gap.
 *
 * The longest period that a head names applies to all series. So a raised period keeps the earlier rounds,
 * and a clone with a short one takes nothing from its original. */
static enum pst_status find_horizon(struct sweep *sweep)
{
    const struct manifest_index *index = sweep->index;
    int64_t *times_ms = calloc(index->count, sizeof *times_ms);
    int64_t left_ms = sweep->sweeper->period_ms, gap_max_ms = 0, at_ms = sweep->anchor_ms;

    if (times_ms == NULL)
        return manifests_lack_memory(sweep->error);
    for (size_t i = 0; i < index->series_count; i++) {
        if (manifest_series_is_head(&index->series[i]))
            left_ms = max_i64(left_ms, index->series[i].header.period_ms);
        gap_max_ms = max_i64(gap_max_ms, index->series[i].header.silence_ms);
    }
    sweep->period_ms = left_ms;
    gap_max_ms = max_i64(gap_max_ms, left_ms / GAPS_PER_PERIOD);
    left_ms -= sweep->now_ms - sweep->anchor_ms;
    for (size_t i = 0; i < index->count; i++)
        times_ms[i] = min_i64(index->manifests[i].stored_ms, at_ms);
    qsort(times_ms, index->count, sizeof *times_ms, compare_latest_first);
    for (size_t i = 0; i < index->count && left_ms > min_i64(at_ms - times_ms[i], gap_max_ms); i++) {
        left_ms -= min_i64(at_ms - times_ms[i], gap_max_ms);
        at_ms = times_ms[i];
    }
    sweep->horizon_ms = left_ms <= gap_max_ms ? at_ms - left_ms : INT64_MIN;
    free(times_ms);
    return PST_OK;
}

/* A series from before the operator lowered the period still has its own. The rounds after it expire sooner
 * and leave a gap, so the difference between the two periods is counted in plain time. */
static bool has_period_passed(const struct sweep *sweep, const struct manifest_series *series,
                              int64_t since_ms)
{
    return since_ms <= sweep->horizon_ms &&
           sweep->horizon_ms - since_ms >= series->header.period_ms - sweep->period_ms;
}

/* ---- manifests ---- */

/* A lock or a policy may protect single objects. The sweep goes on with the others, and fails at its end. */
static enum pst_status defer_refusal(struct sweep *sweep, enum pst_status status)
{
    if (status != PST_DENIED)
        return status;
    sweep->refusal = *sweep->error;
    return PST_OK;
}

/* A clone replaces its original's last manifest while the original may still be running. With a short period,
 * that manifest would expire before the original's next one is due. */
static bool is_successor_awaited(const struct sweep *sweep, const struct manifest_series *series)
{
    return manifest_index_last_of_run(sweep->index, series->base.run) == series &&
           llabs(sweep->now_ms - series->last->stored_ms) < series->header.silence_ms;
}

/* A series must have been replaced for the present period, and be older than its own. The second condition
 * also covers a store whose clock was behind for a while, where a series seems to have been replaced before
 * it was written. A manifest from the future shows a wrong clock, and is ignored. */
static bool is_series_overdue(const struct sweep *sweep, const struct manifest_series *series)
{
    if (series->replaced_ms > sweep->horizon_ms || is_successor_awaited(sweep, series))
        return false;
    for (const struct listed_manifest *listed = series->first; listed <= series->last; listed++)
        if (!has_period_passed(sweep, series, listed->stored_ms) && listed->stored_ms <= sweep->now_ms)
            return false;
    return true;
}

static bool is_series_expired(const struct sweep *sweep, const struct manifest_series *series)
{
    const struct run_ids *ancestors = &series->header.ancestors;

    if (series->is_kept || series->status == PST_UNSUPPORTED || run_id_equal(series->base, sweep->inherited))
        return false;
    if (!series->header.is_empty)
        return is_series_overdue(sweep, series);
    /* Each start publishes an empty manifest. If a clone is discarded before its first round, no manifest
     * replaces that one, so it expires by age. Should the broker still be running, check_manifest_sources
     * finds the manifest missing, and the broker uploads again. Until the sweeper has published a round, such
     * a manifest may be the only one with its topics. */
    if (ancestors->count == 0)
        return is_series_overdue(sweep, series) ||
               (sweep->sweeper->has_published && series->base.run != sweep->sweeper->run &&
                sweep->now_ms - series->first->stored_ms >= FIRST_ROUND_MS &&
                has_period_passed(sweep, series, series->first->stored_ms));
    /* The operator has forgotten these ancestors. Without this manifest, they would be heads again. */
    for (size_t i = 0; i < ancestors->count; i++)
        if (manifest_index_series_before(sweep->index, ancestors->at[i]) != NULL)
            return false;
    return true;
}

/* A broker uploads segments between its manifests, and names them only in the next one. So the logs of a run
 * that may still be going on count as endless. */
static bool may_still_upload(const struct sweep *sweep, const struct manifest_series *series)
{
    return manifest_index_last_of_run(sweep->index, series->base.run) == series &&
           (series->base.run == sweep->sweeper->run || is_successor_awaited(sweep, series) ||
            !has_period_passed(sweep, series, series->last->stored_ms));
}

/* Within a series logs only advance (rule 4), so its first and its last manifest show all that it needs. */
static enum pst_status count_series(struct sweep *sweep, const struct manifest_series *series)
{
    struct bucket_manifest first, last = {0};
    enum pst_status status = manifest_index_get(sweep->index, series->base, &first, sweep->error);
    const struct bucket_manifest *end = may_still_upload(sweep, series) ? NULL : &first;

    if (status == PST_OK && end != NULL && series->last != series->first) {
        status = manifest_index_get(sweep->index, series->last->name.id, &last, sweep->error);
        end = &last;
    }
    if (sweep->lacks_space && is_series_expired(sweep, series))
        first.topic_count = 0;
    if (status == PST_OK && !bucket_needs_add(&sweep->needs, &first, end))
        status = manifests_lack_memory(sweep->error);
    if (series->replaced_ms == MANIFEST_NOT_REPLACED || series->is_kept ||
        is_successor_awaited(sweep, series))
        for (size_t i = 0; i < first.topic_count && status == PST_OK; i++)
            if (!topic_set_add(sweep->in_use, &first.topics[i]))
                status = manifests_lack_memory(sweep->error);
    bucket_manifest_free(&first);
    bucket_manifest_free(&last);
    if (status == PST_NOT_FOUND)
        return series->first->name.id.number == series->base.number ? PST_AGAIN : PST_CORRUPT;
    return status;
}

static enum pst_status count_needs(struct sweep *sweep, bool counts_expired)
{
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < sweep->index->series_count && status == PST_OK; i++) {
        const struct manifest_series *series = &sweep->index->series[i];
        struct str last = str_of_bytes(&series->last->name.id, sizeof(struct run_id));

        if (hashmap_get(sweep->counted, last) != NULL ||
            (!counts_expired && is_series_expired(sweep, series)))
            continue;
        status = count_series(sweep, series);
        if (status == PST_OK && hashmap_put(sweep->counted, last, sweep) != PST_OK)
            status = manifests_lack_memory(sweep->error);
    }
    return status;
}

/* Until its first round, no head says what the sweeper itself needs. A restored broker or an old copy begins
 * from a replaced round, which may be about to expire. Returns false if the data directory does not show what
 * the broker has begun from, as after an upgrade. The sweep then deletes nothing. */
static bool count_inherited_needs(struct sweep *sweep)
{
    struct bucket_manifest restored;
    struct bucket_note note;
    bool is_counted;

    if (bucket_note_load(sweep->sweeper->dir, &note) == PST_OK && note.checked.id.run != 0) {
        sweep->inherited = note.base.id;
        return manifest_index_find(sweep->index, note.base.id) != NULL;
    }
    is_counted = bucket_restored_load(sweep->sweeper->dir, &restored) == PST_OK &&
                 bucket_needs_add(&sweep->needs, &restored, NULL);
    for (size_t i = 0; i < restored.log_count && is_counted; i++) /* a restore lists only the logs */
        is_counted = topic_set_add(sweep->needs.topics, &restored.logs[i].topic_id);
    bucket_manifest_free(&restored);
    return is_counted;
}

/* The sweep spares a topic that no manifest knows, because an earlier release may be writing it. So before a
 * deleted topic's last manifest goes, a flag object records the deletion for later sweeps. A full store may
 * refuse even that object. The result is then PST_NOSPACE, until this sweep has deleted the
 * topic's segments. */
static enum pst_status mark_dropped_topics(struct sweep *sweep, const struct manifest_series *series)
{
    struct bucket_manifest full;
    enum pst_status status = manifest_index_get(sweep->index, series->base, &full, sweep->error);
    bool lacks_flag = false;

    for (size_t i = 0; i < full.topic_count && status == PST_OK; i++) {
        const struct uuid *id = &full.topics[i];

        if (topic_set_has(sweep->needs.topics, id) || topic_set_has(sweep->flagged, id) ||
            (sweep->has_read_again && topic_set_has(sweep->needs.dropped, id)))
            continue;
        status = bucket_flag_topic(sweep->index, DROPPED_FOLDER, id, sweep->error);
        if (status == PST_DENIED) /* Backblaze B2 reports its cap with 403 */
            status = PST_NOSPACE;
        lacks_flag |= status == PST_NOSPACE;
        if (status == PST_OK && !topic_set_add(sweep->flagged, id))
            status = manifests_lack_memory(sweep->error);
        if (status == PST_NOSPACE)
            status = sweep->has_read_again || topic_set_add(sweep->needs.dropped, id)
                         ? PST_OK
                         : manifests_lack_memory(sweep->error);
    }
    bucket_manifest_free(&full);
    if (status == PST_OK && lacks_flag)
        return PST_NOSPACE;
    return status == PST_NOT_FOUND || status == PST_CORRUPT ? PST_OK : status;
}

/* The other manifests of a series are compressed against its base. The base goes last, so that an interrupted
 * sweep leaves only readable manifests. */
static enum pst_status delete_series(struct sweep *sweep, const struct manifest_series *series)
{
    enum pst_status status = mark_dropped_topics(sweep, series);

    BUG_ON(manifest_series_is_head(series));              /* rule 5 */
    BUG_ON(series->is_kept);                              /* rule 6 */
    BUG_ON(run_id_equal(series->base, sweep->inherited)); /* rule 11 */
    for (const struct listed_manifest *after = series->last + 1; after > series->first && status == PST_OK;
         after--)
        status =
            store_delete(sweep->index->store,
                         bucket_manifest_key(sweep->index->cluster_id, &after[-1].name).text, sweep->error);
    return status;
}

static enum pst_status delete_expired_manifests(struct sweep *sweep)
{
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < sweep->index->series_count && status == PST_OK; i++) {
        if (is_series_expired(sweep, &sweep->index->series[i]))
            status = defer_refusal(sweep, delete_series(sweep, &sweep->index->series[i]));
        sweep->lacks_space |= status == PST_NOSPACE;
        status = status == PST_NOSPACE ? PST_OK : status;
    }
    return status;
}

/* ---- the other objects ---- */

struct swept_object {
    enum {
        SWEPT_OTHER,
        SWEPT_PACK,
        SWEPT_SEGMENT,
        SWEPT_DELETION,
        SWEPT_DROPPED,
        SWEPT_ERASED,
        SWEPT_CLAIM
    } kind;
    struct str key;
    struct partition_key place; /* a topic's flag has only the id */
    struct run_id pack;
    struct tier_object segment;
};

static struct swept_object swept_object_of(const struct sweep *sweep, struct str key)
{
    struct swept_object object = {.key = key};

    if (backup_split_key(key, &object.place)) {
        if (!object.place.is_of_copy && tier_object_parse(object.place.name, &object.segment))
            object.kind = SWEPT_SEGMENT;
    } else if (backup_split_deletion_key(key, &object.place)) {
        object.kind = SWEPT_DELETION;
    } else if (str_take_prefix(&key, sweep->index->cluster_id)) {
        if (str_take_prefix(&key, "/" PACKS_FOLDER) && run_id_parse(key, &object.pack))
            object.kind = SWEPT_PACK;
        else if (str_take_prefix(&key, "/" DROPPED_FOLDER) && uuid_parse(key, &object.place.id))
            object.kind = SWEPT_DROPPED;
        else if (str_take_prefix(&key, "/" ERASED_FOLDER) && uuid_parse(key, &object.place.id))
            object.kind = SWEPT_ERASED;
        else if (str_starts_with(key, "/" TIER_CLAIMS_FOLDER))
            object.kind = SWEPT_CLAIM;
    }
    return object;
}

/* A pack is uploaded before the manifest that names it, so a series also protects the packs that its run
 * numbers after it. A kept series would do so for ever, and therefore stops when it would have expired. */
static bool is_pack_needed(const struct sweep *sweep, struct run_id pack)
{
    const struct manifest_series *series = manifest_index_series_before(sweep->index, pack);

    if (series != NULL &&
        (pack.number < series->last->name.id.number || !series->is_kept || !is_series_overdue(sweep, series)))
        return true;
    return bucket_needs_pack(&sweep->needs, pack);
}

/* A store may complete an upload after its request has failed, and so after the topic's erasure. But a broker
 * on an old copy of its disk may have brought the topic back. */
static bool is_topic_erased(const struct sweep *sweep, const struct uuid *id)
{
    return sweep->sweeper->has_published && topic_set_has(sweep->erased, id) &&
           !topic_set_has(sweep->in_use, id);
}

static bool is_object_garbage(const struct sweep *sweep, const struct swept_object *object)
{
    const struct bucket_needs *needs = &sweep->needs;

    if (object->kind == SWEPT_PACK)
        return !is_pack_needed(sweep, object->pack);
    if (object->kind == SWEPT_CLAIM)
        return true;
    if (needs->has_every_segment)
        return false;
    if (object->kind == SWEPT_DELETION)
        return !topic_set_has(needs->topics, &object->place.id);
    if (object->kind != SWEPT_SEGMENT)
        return bucket_needs_no_trace_of(needs, &object->place.id);
    if (!topic_set_has(needs->topics, &object->place.id))
        return bucket_needs_is_dropped(needs, &object->place.id);
    if (is_topic_erased(sweep, &object->place.id))
        return true;
    return (!bucket_needs_object(needs, &object->place, &object->segment) ||
            bucket_needs_is_superseded(needs, &object->place, &object->segment)) &&
           hashmap_get(needs->keys, object->key) == NULL;
}

/* While the sweep lists the manifests, a broker may publish one, and another sweep may delete its
 * predecessor. The listing can then miss both. So an object goes only if the readings before and after the
 * listing of the objects agree, and a pack that is newer than the first reading always stays. */
static bool is_spared_by_first_reading(const struct sweep *sweep, const struct swept_object *object,
                                       int64_t stored_ms)
{
    const struct manifest_series *series = manifest_index_series_before(sweep->index, object->pack);

    if (object->kind == SWEPT_PACK)
        return (stored_ms >= sweep->anchor_ms && stored_ms < sweep->now_ms + LATE_UPLOAD_MS) ||
               (series != NULL && !is_series_expired(sweep, series) && is_pack_needed(sweep, object->pack));
    if (object->kind == SWEPT_CLAIM)
        return stored_ms >= min_i64(sweep->horizon_ms, sweep->now_ms - LATE_UPLOAD_MS);
    if (object->kind == SWEPT_DELETION)
        return stored_ms >= min_i64(sweep->horizon_ms, sweep->anchor_ms) &&
               !topic_set_has(sweep->needs.dropped, &object->place.id);
    if (object->kind == SWEPT_SEGMENT) /* a recent one may replace a lost one in the next manifest */
        return topic_set_has(sweep->needs.topics, &object->place.id) &&
               !is_topic_erased(sweep, &object->place.id) &&
               (!is_object_garbage(sweep, object) ||
                (stored_ms >= min_i64(sweep->horizon_ms, sweep->anchor_ms) &&
                 bucket_needs_object(&sweep->needs, &object->place, &object->segment)));
    return object->kind == SWEPT_DROPPED && llabs(sweep->now_ms - stored_ms) < LATE_UPLOAD_MS;
}

/* A broker names a segment only in the round after its upload. Returns a time after which the period has
 * passed and every run has published for three intervals, or INT64_MIN if the bucket was never restored. */
static int64_t find_settled_time(const struct sweep *sweep)
{
    int64_t settled_ms = sweep->horizon_ms;
    bool was_restored = false;

    for (size_t i = 0; i < sweep->index->series_count; i++) {
        const struct manifest_series *series = &sweep->index->series[i];

        was_restored |= series->header.generation > TIER_FIRST_GENERATION;
        if (manifest_index_last_of_run(sweep->index, series->base.run) == series)
            settled_ms = min_i64(settled_ms, series->last->stored_ms - series->header.silence_ms);
    }
    return was_restored && sweep->sweeper->has_published ? settled_ms : INT64_MIN;
}

static enum pst_status visit_swept_key(void *context, const struct store_entry *entry)
{
    struct sweep *sweep = context;
    struct swept_object object = swept_object_of(sweep, entry->key);

    if (object.kind == SWEPT_OTHER)
        return old_layout_note(&sweep->old_layout, entry) ? PST_OK : PST_NOMEM;
    if ((object.kind == SWEPT_DROPPED && !topic_set_add(sweep->needs.dropped, &object.place.id)) ||
        (object.kind == SWEPT_ERASED && !topic_set_add(sweep->erased, &object.place.id)) ||
        (object.kind == SWEPT_SEGMENT && !topic_set_add(sweep->needs.stored, &object.place.id)))
        return PST_NOMEM;
    if (!is_spared_by_first_reading(sweep, &object, entry->modified_ms))
        return key_list_add(&sweep->candidates, entry->key) ? PST_OK : PST_NOMEM;
    if (object.kind != SWEPT_SEGMENT || entry->modified_ms >= sweep->settled_ms ||
        !bucket_needs_is_abandoned(&sweep->needs, &object.place, &object.segment))
        return PST_OK;
    sweep->abandoned_ms = max_i64(sweep->abandoned_ms, entry->modified_ms);
    return key_list_add(&sweep->abandoned, entry->key) ? PST_OK : PST_NOMEM;
}

static enum pst_status delete_candidate(struct sweep *sweep, size_t index)
{
    char *const *keys = sweep->candidates.at;
    struct swept_object object = swept_object_of(sweep, str_of(keys[index]));
    bool is_named = topic_set_has(sweep->needs.topics, &object.place.id);
    enum pst_status status;
    struct tier_key prefix;

    if (!is_object_garbage(sweep, &object))
        return PST_OK;
    BUG_ON(!sweep->has_read_again); /* rule 7 */
    BUG_ON(object.kind == SWEPT_SEGMENT && !is_named &&
           !topic_set_has(sweep->needs.dropped, &object.place.id));         /* rule 8 */
    BUG_ON(object.kind == SWEPT_SEGMENT && sweep->needs.has_every_segment); /* rule 9 */
    status = store_delete(sweep->index->store, keys[index], sweep->error);
    if (status != PST_OK || object.kind != SWEPT_SEGMENT || is_named)
        return status;
    prefix = tier_topic_prefix(sweep->index->cluster_id, object.place.topic, &object.place.id);
    if (index + 1 == sweep->candidates.count || !text_starts_with(keys[index + 1], prefix.text) ||
        swept_object_of(sweep, str_of(keys[index + 1])).kind != SWEPT_SEGMENT)
        LOG_INFO("tier.topic.deleted", "topic=%.*s prefix=%s", STR_FORMAT(object.place.topic), prefix.text);
    return PST_OK;
}

static enum pst_status delete_garbage(struct sweep *sweep)
{
    struct tier_key prefix = tier_key_of("%s/", sweep->index->cluster_id);
    const struct store_listing listing = {.prefix = prefix.text, .visit = visit_swept_key, .context = sweep};
    enum pst_status status = store_list(sweep->index->store, &listing, sweep->error);

    /* An old copy may have taken over objects from an expired manifest just before that was deleted. */
    if (status == PST_OK)
        status = manifest_index_read(sweep->index, sweep->error);
    if (status == PST_OK)
        status = count_needs(sweep, true);
    sweep->has_read_again = status == PST_OK;
    if (status == PST_OK)
        old_layout_convert(&sweep->old_layout, sweep->now_ms, sweep->horizon_ms);
    for (size_t i = 0; i < sweep->candidates.count && status == PST_OK; i++)
        status = defer_refusal(sweep, delete_candidate(sweep, i));
    return status == PST_OK ? old_layout_delete_garbage(&sweep->old_layout, sweep->error) : status;
}

static enum pst_status count_every_manifest(struct sweep *sweep)
{
    struct manifest_base_cache cache = {0};
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < sweep->index->count && status == PST_OK; i++) {
        struct bucket_manifest manifest;

        status = manifest_index_get_cached(sweep->index, sweep->index->manifests[i].name.id, &cache,
                                           &manifest, sweep->error);
        if (status == PST_OK && !bucket_needs_add(&sweep->needs, &manifest, NULL))
            status = manifests_lack_memory(sweep->error);
        bucket_manifest_free(&manifest);
    }
    buf_free(&cache.content);
    return status == PST_NOT_FOUND ? PST_AGAIN : status;
}

/* These segments lie within the offsets of a log, so only their names tell them from needed ones. Any
 * manifest of a series may name one, and the old layout uses segments without naming them. */
static enum pst_status delete_abandoned_segments(struct sweep *sweep)
{
    enum pst_status status;

    if (sweep->abandoned.count == 0 || sweep->old_layout.keys.count > 0 ||
        sweep->abandoned_ms >= find_settled_time(sweep))
        return PST_OK;
    BUG_ON(!sweep->has_read_again); /* rule 7 */
    status = count_every_manifest(sweep);
    for (size_t i = 0; i < sweep->abandoned.count && status == PST_OK; i++) {
        const char *key = sweep->abandoned.at[i];
        struct swept_object object = swept_object_of(sweep, str_of(key));

        if (bucket_needs_is_abandoned(&sweep->needs, &object.place, &object.segment))
            status = defer_refusal(sweep, store_delete(sweep->index->store, key, sweep->error));
    }
    return status;
}

static enum pst_status report_refusal(const struct sweep *sweep)
{
    if (sweep->refusal.status != PST_OK)
        *sweep->error = sweep->refusal;
    return sweep->refusal.status;
}

static enum pst_status delete_what_has_expired(struct sweep *sweep)
{
    enum pst_status status = find_horizon(sweep);

    sweep->settled_ms = find_settled_time(sweep);
    if (status == PST_OK)
        status = count_needs(sweep, false);
    if (status == PST_OK)
        status = delete_expired_manifests(sweep);
    if (status == PST_OK)
        status = delete_garbage(sweep);
    if (status == PST_OK && !sweep->lacks_space)
        status = delete_abandoned_segments(sweep);
    if (status == PST_OK)
        status = report_refusal(sweep);
    if (status != PST_OK || !sweep->lacks_space || sweep->needs.has_every_segment)
        return status;
    status = delete_expired_manifests(sweep);
    if (status == PST_OK)
        status = report_refusal(sweep);
    return status == PST_OK ? PST_AGAIN : status; /* the next sweep deletes their packs */
}

enum pst_status bucket_sweep(struct bucket_sweeper *sweeper, struct manifest_index *index,
                             struct store_error *error)
{
    struct sweep sweep = {sweeper,
                          index,
                          error,
                          .counted = hashmap_new(),
                          .flagged = hashmap_new(),
                          .erased = hashmap_new(),
                          .in_use = hashmap_new()};
    bool has_memory = bucket_needs_init(&sweep.needs) && sweep.counted != NULL && sweep.flagged != NULL &&
                      sweep.erased != NULL && sweep.in_use != NULL;
    enum pst_status status = has_memory ? manifest_index_read(index, error) : manifests_lack_memory(error);

    sweep.old_layout = (struct old_layout){.index = index, .needs = &sweep.needs};
    if (status == PST_OK && sweeper->has_published && manifest_index_last_of_run(index, sweeper->run) == NULL)
        status = store_fail(error, PST_INVALID, "check the bucket's lifecycle rules",
                            "the store does not list this broker's manifests");
    if (status == PST_OK && find_store_time(&sweep, sweeper) &&
        (sweeper->has_published || count_inherited_needs(&sweep)))
        status = delete_what_has_expired(&sweep);
    key_list_free(&sweep.candidates);
    key_list_free(&sweep.old_layout.keys);
    bucket_needs_free(&sweep.needs);
    hashmap_free(sweep.counted);
    hashmap_free(sweep.flagged);
    hashmap_free(sweep.erased);
    hashmap_free(sweep.in_use);
    key_list_free(&sweep.abandoned);
    return status;
}
