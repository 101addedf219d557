#include "broker/services/backup/sweep.h"

#include "broker/services/backup/bucket_needs.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define FIRST_ROUND_MS (7 * 86400000) /* for so long, a run may work on its first round */
#define LATE_UPLOAD_MS 86400000       /* for so long, a dropped topic may still get an object */

/* All times are by the store's clock. */
struct sweep {
    struct manifest_index *index;
    struct store_error *error;
    uint64_t run;
    int64_t period_ms;
    int64_t now_ms; /* when the newest manifest was stored */
    struct bucket_needs needs;
    struct hashmap *counted; /* the last manifests of the series that are in `needs` */
    struct hashmap *dropped; /* the topics that have a flag object */
    struct hashmap *stored;  /* the topics that have objects */
    char **candidates;       /* keys that were unneeded when they were listed */
    size_t candidate_count;
    size_t candidate_capacity;
    /* for the objects of releases without manifests */
    int64_t old_layout_ms; /* when one was last written; 0: there is none */
    bool has_old_metadata;
    int64_t first_round_ms;
    int64_t silence_ms; /* the longest of all manifests */
    bool has_backup;
    bool has_sole_old_copy;    /* no manifest has a copy of its partition yet */
    bool has_unknown_topic;    /* it has objects, and was neither in a manifest nor deleted */
    struct hashmap *kept_keys; /* the folders with a keep- object, and the segments with a stray- object */
};

static struct str bytes_of_topic_id(const struct uuid *id)
{
    return str_of_bytes(id, sizeof *id);
}

static enum pst_status add_to_sweep_set(struct sweep *sweep, struct hashmap *set, struct str key)
{
    return hashmap_put(set, key, sweep) == PST_OK ? PST_OK : manifests_lack_memory(sweep->error);
}

/* ---- manifests ---- */

/* Each manifest has its own period, so a clone with a shorter one cannot take the original's away. */
static bool has_period_passed(const struct sweep *sweep, const struct manifest_series *series,
                              int64_t since_ms)
{
    return sweep->now_ms - since_ms >=
           (series->status == PST_OK ? series->header.period_ms : sweep->period_ms);
}

/* A clone replaces its original's last manifest, and a short period may end before the next one is due. */
static bool is_successor_awaited(const struct sweep *sweep, const struct manifest_series *series)
{
    return manifest_index_last_of_run(sweep->index, series->base.run) == series &&
           sweep->now_ms - series->last->stored_ms < series->header.silence_ms;
}

static bool is_series_overdue(const struct sweep *sweep, const struct manifest_series *series)
{
    return series->replaced_ms != MANIFEST_NOT_REPLACED && !is_successor_awaited(sweep, series) &&
           has_period_passed(sweep, series, series->replaced_ms);
}

static bool is_series_expired(const struct sweep *sweep, const struct manifest_series *series)
{
    const struct run_ids *ancestors = &series->header.ancestors;

    /* Nothing replaces the opening of a discarded clone. If its run still goes on, its check will notice. */
    if (series->header.is_empty && ancestors->count == 0 &&
        sweep->now_ms - series->first->stored_ms >= max_i64(FIRST_ROUND_MS, series->header.period_ms))
        return true;
    if (!series->header.is_empty || ancestors->count == 0)
        return series->status != PST_UNSUPPORTED && !series->is_kept && is_series_overdue(sweep, series);
    for (size_t i = 0; i < ancestors->count; i++) /* what it has forgotten would be a head again */
        if (manifest_index_series_before(sweep->index, ancestors->at[i]) != NULL)
            return false;
    return true;
}

/* A broker uploads segments between its manifests, and may name them in the next one. */
static bool may_still_upload(const struct sweep *sweep, const struct manifest_series *series)
{
    return manifest_index_last_of_run(sweep->index, series->base.run) == series &&
           (series->base.run == sweep->run || is_successor_awaited(sweep, series) ||
            !has_period_passed(sweep, series, series->last->stored_ms));
}

static enum pst_status count_series(struct sweep *sweep, const struct manifest_series *series)
{
    struct bucket_manifest first, last = {0};
    enum pst_status status = manifest_index_get(sweep->index, series->base, &first, sweep->error);
    const struct bucket_manifest *end = may_still_upload(sweep, series) ? NULL : &first;

    if (status == PST_OK && end != NULL && series->last != series->first) {
        status = manifest_index_get(sweep->index, series->last->name.id, &last, sweep->error);
        end = &last;
    }
    if (status == PST_OK && !bucket_needs_add(&sweep->needs, &first, end))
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
        if (status == PST_OK)
            status = add_to_sweep_set(sweep, sweep->counted, last);
    }
    return status;
}

/* Without its last manifest, a deleted topic would look like one that an earlier release is writing. */
static enum pst_status mark_dropped_topics(struct sweep *sweep, const struct manifest_series *series)
{
    struct bucket_manifest full;
    enum pst_status status = manifest_index_get(sweep->index, series->base, &full, sweep->error);

    for (size_t i = 0; i < full.topic_count && status == PST_OK; i++) {
        const struct uuid *id = &full.topics[i];

        if (bucket_needs_topic(&sweep->needs, id) ||
            hashmap_get(sweep->dropped, bytes_of_topic_id(id)) != NULL)
            continue;
        status = store_put_bytes(sweep->index->store,
                                 bucket_topic_flag_key(sweep->index->cluster_id, DROPPED_FOLDER, id).text,
                                 STR_LITERAL(""), sweep->error);
        if (status == PST_OK)
            status = add_to_sweep_set(sweep, sweep->dropped, bytes_of_topic_id(id));
    }
    bucket_manifest_free(&full);
    return status == PST_NOT_FOUND || status == PST_CORRUPT ? PST_OK : status;
}

/* The base goes last, so that an interrupted sweep leaves only readable manifests. */
static enum pst_status delete_series(struct sweep *sweep, const struct manifest_series *series)
{
    enum pst_status status = mark_dropped_topics(sweep, series);

    for (const struct listed_manifest *after = series->last + 1; after > series->first && status == PST_OK;
         after--)
        status =
            store_delete(sweep->index->store,
                         bucket_manifest_key(sweep->index->cluster_id, &after[-1].name).text, sweep->error);
    return status;
}

static enum pst_status delete_expired_manifests(struct sweep *sweep)
{
    const struct manifest_index *index = sweep->index;
    enum pst_status status;

    for (size_t i = 0; i < index->series_count; i++) {
        const struct manifest_series *series = &index->series[i];

        sweep->now_ms = max_i64(sweep->now_ms, series->last->stored_ms);
        sweep->silence_ms = max_i64(sweep->silence_ms, series->header.silence_ms);
        sweep->has_backup |= series->header.has_backup;
        if (!series->header.is_empty)
            sweep->first_round_ms = min_i64(sweep->first_round_ms, series->first->stored_ms);
    }
    status = count_needs(sweep, false);
    for (size_t i = 0; i < index->series_count && status == PST_OK; i++)
        if (is_series_expired(sweep, &index->series[i]))
            status = delete_series(sweep, &index->series[i]);
    return status;
}

/* ---- the other objects ---- */

enum swept_kind {
    SWEPT_NEVER,
    SWEPT_PACK,
    SWEPT_SEGMENT,
    SWEPT_DROPPED,
    SWEPT_ERASED,
    SWEPT_OLD_DELETED, /* this and the rest are from releases without manifests */
    SWEPT_OLD_FLAG,
    SWEPT_OLD_STRAY,
    SWEPT_OLD_COPY,
    SWEPT_OLD_STATE,
};

struct swept_object {
    enum swept_kind kind;
    struct str folder;
    struct partition_key place; /* a topic's flag has only the id */
    struct run_id pack;
    struct tier_object segment;
    struct backup_object old;
};

static enum swept_kind kind_in_partition(struct swept_object *object)
{
    struct str name = object->place.name;
    struct start_marker marker;

    if (object->place.is_of_copy)
        return backup_object_parse(name, &object->old) ? SWEPT_OLD_COPY : SWEPT_NEVER;
    if (tier_object_parse(name, &object->segment))
        return SWEPT_SEGMENT;
    if (str_take_prefix(&name, TIER_STRAY_PREFIX) && tier_object_parse(name, &object->segment))
        return SWEPT_OLD_STRAY;
    return tier_parse_start(name, &marker) ? SWEPT_OLD_FLAG : SWEPT_NEVER;
}

static enum swept_kind kind_in_cluster(struct str path, struct swept_object *object)
{
    int64_t generation;

    if (str_take_prefix(&path, PACKS_FOLDER))
        return run_id_parse(path, &object->pack) ? SWEPT_PACK : SWEPT_NEVER;
    if (str_take_prefix(&path, DROPPED_FOLDER))
        return uuid_parse(path, &object->place.id) ? SWEPT_DROPPED : SWEPT_NEVER;
    if (str_take_prefix(&path, ERASED_FOLDER))
        return uuid_parse(path, &object->place.id) ? SWEPT_ERASED : SWEPT_NEVER;
    if (str_take_prefix(&path, "deleted/"))
        return tier_parse_deleted(path, &generation, &object->place.id) ? SWEPT_OLD_DELETED : SWEPT_NEVER;
    if (str_take_prefix(&path, "metadata/") || str_take_prefix(&path, "progress/"))
        return backup_object_parse(tier_key_last_part(path), &object->old) ? SWEPT_OLD_STATE : SWEPT_NEVER;
    return SWEPT_NEVER;
}

static struct swept_object swept_object_of(const struct sweep *sweep, struct str key)
{
    struct swept_object object = {.folder =
                                      str_of_bytes(key.at, key.length - tier_key_last_part(key).length)};

    if (backup_split_key(key, &object.place))
        object.kind = kind_in_partition(&object);
    else if (str_take_prefix(&key, sweep->index->cluster_id) && str_take_prefix(&key, "/"))
        object.kind = kind_in_cluster(key, &object);
    return object;
}

/* A pack is uploaded before its manifest, so a series also needs the packs that follow it. */
static bool is_pack_needed(const struct sweep *sweep, struct run_id pack)
{
    const struct manifest_series *series = manifest_index_series_before(sweep->index, pack);

    if (series != NULL &&
        (pack.number < series->last->name.id.number || !series->is_kept || !is_series_overdue(sweep, series)))
        return true;
    return bucket_needs_pack(&sweep->needs, pack);
}

/* The old layout counts as one manifest that needs every segment. Its brokers may still be running. */
static bool is_old_layout_retained(const struct sweep *sweep)
{
    return sweep->old_layout_ms != 0 &&
           (sweep->now_ms - max_i64(sweep->old_layout_ms, sweep->first_round_ms) < sweep->period_ms ||
            sweep->now_ms - sweep->old_layout_ms < sweep->silence_ms);
}

static struct tier_key swept_segment_key(const struct swept_object *object)
{
    char name[TIER_OBJECT_NAME_BYTES];

    tier_object_format(&object->segment, name);
    return tier_key_of("%.*s%s", STR_FORMAT(object->folder), name);
}

static bool is_object_garbage(const struct sweep *sweep, const struct swept_object *object)
{
    struct str id = bytes_of_topic_id(&object->place.id);
    bool is_named = bucket_needs_topic(&sweep->needs, &object->place.id);
    bool is_dropped = !is_named && hashmap_get(sweep->dropped, id) != NULL;

    if (object->kind != SWEPT_PACK && is_old_layout_retained(sweep))
        return false;
    switch (object->kind) {
    case SWEPT_PACK:
        return !is_pack_needed(sweep, object->pack);
    case SWEPT_SEGMENT:
        return is_dropped || (!bucket_needs_object(&sweep->needs, &object->place, &object->segment) &&
                              hashmap_get(sweep->kept_keys, str_of(swept_segment_key(object).text)) == NULL);
    case SWEPT_DROPPED:
    case SWEPT_ERASED:
    case SWEPT_OLD_DELETED:
        return !is_named && hashmap_get(sweep->stored, id) == NULL;
    case SWEPT_OLD_FLAG:
        return is_dropped || is_named;
    case SWEPT_OLD_STRAY:
        return is_dropped;
    case SWEPT_OLD_COPY:
        return is_dropped || (bucket_needs_has_copy(&sweep->needs, &object->place) &&
                              hashmap_get(sweep->kept_keys, object->folder) == NULL);
    case SWEPT_OLD_STATE:
        return sweep->has_backup && !sweep->has_sole_old_copy &&
               !(sweep->has_unknown_topic && object->old.kind == BACKUP_SNAPSHOT);
    case SWEPT_NEVER:
        break;
    }
    return false;
}

static enum pst_status note_swept_object(struct sweep *sweep, const struct swept_object *object)
{
    struct str id = bytes_of_topic_id(&object->place.id);

    sweep->has_sole_old_copy |= object->kind == SWEPT_OLD_COPY &&
                                bucket_needs_topic(&sweep->needs, &object->place.id) &&
                                !bucket_needs_has_copy(&sweep->needs, &object->place);
    sweep->has_old_metadata |= object->kind == SWEPT_OLD_STATE && object->old.kind == BACKUP_SNAPSHOT;
    if (object->kind == SWEPT_DROPPED || object->kind == SWEPT_OLD_DELETED)
        return add_to_sweep_set(sweep, sweep->dropped, id);
    if (object->kind == SWEPT_OLD_COPY && object->old.kind == BACKUP_KEEP &&
        add_to_sweep_set(sweep, sweep->kept_keys, object->folder) != PST_OK)
        return PST_NOMEM;
    if (object->kind == SWEPT_OLD_STRAY &&
        add_to_sweep_set(sweep, sweep->kept_keys, str_of(swept_segment_key(object).text)) != PST_OK)
        return PST_NOMEM;
    return object->place.name.length > 0 ? add_to_sweep_set(sweep, sweep->stored, id) : PST_OK;
}

/* A listing can miss both a manifest that is being published, and its predecessor that another sweep is
 * deleting. So an object goes only if the listings before and after this one agree. */
static bool is_spared_by_first_listing(const struct sweep *sweep, const struct swept_object *object,
                                       int64_t stored_ms)
{
    const struct manifest_series *series = manifest_index_series_before(sweep->index, object->pack);

    if (object->kind == SWEPT_PACK)
        return stored_ms >= sweep->now_ms ||
               (series != NULL && !is_series_expired(sweep, series) && is_pack_needed(sweep, object->pack));
    if (object->kind == SWEPT_SEGMENT)
        return bucket_needs_topic(&sweep->needs, &object->place.id) && !is_object_garbage(sweep, object);
    return object->kind == SWEPT_NEVER ||
           (object->kind == SWEPT_DROPPED && sweep->now_ms - stored_ms < LATE_UPLOAD_MS);
}

static enum pst_status visit_swept_key(void *context, const struct store_entry *entry)
{
    struct sweep *sweep = context;
    struct swept_object object = swept_object_of(sweep, entry->key);
    enum pst_status status = object.kind == SWEPT_NEVER ? PST_OK : note_swept_object(sweep, &object);

    if (object.kind >= SWEPT_OLD_DELETED)
        sweep->old_layout_ms = max_i64(sweep->old_layout_ms, max_i64(entry->modified_ms, 1));
    if (status != PST_OK || is_spared_by_first_listing(sweep, &object, entry->modified_ms))
        return status;
    if (!ARRAY_RESERVE(sweep->candidates, sweep->candidate_capacity, sweep->candidate_count + 1))
        return PST_NOMEM;
    sweep->candidates[sweep->candidate_count] = str_dup(entry->key);
    return sweep->candidates[sweep->candidate_count++] == NULL ? PST_NOMEM : PST_OK;
}

static void log_emptied_topic(const struct sweep *sweep, const struct partition_key *place,
                              size_t next_candidate)
{
    struct tier_key prefix = tier_topic_prefix(sweep->index->cluster_id, place->topic, &place->id);

    if (next_candidate == sweep->candidate_count ||
        strncmp(sweep->candidates[next_candidate], prefix.text, strlen(prefix.text)) != 0)
        LOG_INFO("tier.topic.deleted", "topic=%.*s prefix=%s", STR_FORMAT(place->topic), prefix.text);
}

/* If the upgrade has begun on an empty disk or an old copy, the old layout is the only backup. */
static void look_for_unknown_topics(struct sweep *sweep)
{
    size_t cursor = 0;
    struct str id;
    void *value;

    while (sweep->has_old_metadata && hashmap_next(sweep->stored, &cursor, &id, &value))
        sweep->has_unknown_topic |=
            hashmap_get(sweep->needs.topics, id) == NULL && hashmap_get(sweep->dropped, id) == NULL;
    if (sweep->has_unknown_topic)
        LOG_WARN(
            "backup.metadata.kept",
            "reason=\"an earlier release has backed up topics that this broker lacks\" help=\"the bucket "
            "keeps %s/metadata/; run penstock bucket show, and restore the legacy head if you need them\"",
            sweep->index->cluster_id);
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
    if (status == PST_OK)
        look_for_unknown_topics(sweep);
    for (size_t i = 0; i < sweep->candidate_count && status == PST_OK; i++) {
        struct swept_object object = swept_object_of(sweep, str_of(sweep->candidates[i]));

        if (!is_object_garbage(sweep, &object))
            continue;
        status = store_delete(sweep->index->store, sweep->candidates[i], sweep->error);
        if (status == PST_OK && object.place.name.length > 0 &&
            !bucket_needs_topic(&sweep->needs, &object.place.id))
            log_emptied_topic(sweep, &object.place, i + 1);
    }
    return status;
}

enum pst_status bucket_sweep(struct manifest_index *index, uint64_t run, int64_t period_ms,
                             struct store_error *error)
{
    struct sweep sweep = {.index = index,
                          .error = error,
                          .run = run,
                          .period_ms = period_ms,
                          .first_round_ms = INT64_MAX,
                          .counted = hashmap_new(),
                          .dropped = hashmap_new(),
                          .stored = hashmap_new(),
                          .kept_keys = hashmap_new()};
    bool has_memory = bucket_needs_init(&sweep.needs) && sweep.counted != NULL && sweep.dropped != NULL &&
                      sweep.stored != NULL && sweep.kept_keys != NULL;
    enum pst_status status = has_memory ? manifest_index_read(index, error) : manifests_lack_memory(error);

    if (status == PST_OK && manifest_index_last_of_run(index, run) == NULL)
        status = store_fail(error, PST_INVALID, "check the bucket's lifecycle rules",
                            "the store does not list this broker's manifests");
    if (status == PST_OK)
        status = delete_expired_manifests(&sweep);
    if (status == PST_OK)
        status = delete_garbage(&sweep);
    for (size_t i = 0; i < sweep.candidate_count; i++)
        free(sweep.candidates[i]);
    free(sweep.candidates);
    bucket_needs_free(&sweep.needs);
    hashmap_free(sweep.counted);
    hashmap_free(sweep.dropped);
    hashmap_free(sweep.stored);
    hashmap_free(sweep.kept_keys);
    return status;
}
