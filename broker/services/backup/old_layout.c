/* The old layout counts as a manifest that needs every segment, until the period has passed since its last
 * write and since the first round. Afterwards its objects go as follows, and all those of a dropped topic go.
 *
 *   deleted/GENERATION-ID   marks its topic as dropped, and goes after the topic's last object
 *   start-...               goes once a manifest has its topic
 *   stray-SEGMENT           stays, and keeps that segment
 *   copies/PARTITION/...    goes once a manifest has a copy of the partition, unless a keep- object is there
 *   progress/...            goes once a manifest has a copy of each partition that has an old one
 *   metadata/...            likewise, but stays while the bucket has a topic that no manifest knows */
#include "broker/services/backup/old_layout.h"

#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/options/options.h"
#include "broker/services/tier/tier.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/logger.h"

struct old_object {
    enum { OLD_NONE, OLD_DELETED, OLD_START, OLD_STRAY, OLD_COPY, OLD_REPORT, OLD_SNAPSHOT } kind;
    struct partition_key place; /* OLD_DELETED has only the id */
    struct tier_key protects;   /* the segment of a stray flag, or the folder of a copy */
    bool is_keep;
};

static struct old_object old_object_of(const struct old_layout *layout, struct str key)
{
    struct str name = tier_key_last_part(key), folder = str_of_bytes(key.at, key.length - name.length);
    struct old_object object = {0};
    struct backup_object named;
    struct start_marker marker;
    struct tier_object segment;
    int64_t generation;

    if (key.length >= TIER_KEY_BYTES)
        return object;
    if (!backup_split_key(key, &object.place)) {
        (void)str_take_prefix(&key, layout->index->cluster_id);
        if (str_take_prefix(&key, "/deleted/"))
            object.kind = tier_parse_deleted(key, &generation, &object.place.id) ? OLD_DELETED : OLD_NONE;
        else if ((str_starts_with(key, "/metadata/") || str_starts_with(key, "/progress/")) &&
                 backup_object_parse(name, &named))
            object.kind = named.kind == BACKUP_SNAPSHOT ? OLD_SNAPSHOT : OLD_REPORT;
        return object;
    }
    name = object.place.name;
    if (object.place.is_of_copy) {
        object.kind = backup_object_parse(name, &named) ? OLD_COPY : OLD_NONE;
        object.is_keep = named.kind == BACKUP_KEEP;
        object.protects = tier_key_of("%.*s", STR_FORMAT(folder));
    } else if (tier_parse_start(name, &marker)) {
        object.kind = OLD_START;
    } else if (str_take_prefix(&name, TIER_STRAY_PREFIX) && tier_object_parse(name, &segment)) {
        object.kind = OLD_STRAY;
        object.protects = tier_key_of("%.*s%.*s", STR_FORMAT(folder), STR_FORMAT(name));
    }
    return object;
}

bool old_layout_note(struct old_layout *layout, const struct store_entry *entry)
{
    struct old_object object = old_object_of(layout, entry->key);
    struct bucket_needs *needs = layout->needs;

    if (object.kind == OLD_NONE)
        return true;
    layout->written_ms = max_i64(layout->written_ms, max_i64(entry->modified_ms, 1));
    layout->has_metadata |= object.kind == OLD_SNAPSHOT;
    if ((object.kind == OLD_STRAY || object.is_keep) &&
        hashmap_put(needs->keys, str_of(object.protects.text), needs) != PST_OK)
        return false;
    if (object.kind != OLD_REPORT && object.kind != OLD_SNAPSHOT &&
        !topic_set_add(object.kind == OLD_DELETED ? needs->dropped : needs->stored, &object.place.id))
        return false;
    return key_list_add(&layout->keys, entry->key);
}

/* If the upgrade has begun on an empty disk or an old copy, the old layout is some topics' only backup. */
static bool has_unknown_topic(const struct bucket_needs *needs)
{
    struct str id;
    void *value;

    for (size_t cursor = 0; hashmap_next(needs->stored, &cursor, &id, &value);)
        if (hashmap_get(needs->topics, id) == NULL && hashmap_get(needs->dropped, id) == NULL)
            return true;
    return false;
}

void old_layout_convert(struct old_layout *layout, int64_t now_ms, int64_t horizon_ms)
{
    int64_t first_round_ms = INT64_MAX, silence_ms = 0;
    struct bucket_needs *needs = layout->needs;

    layout->keeps_reports = true;
    for (size_t i = 0; i < layout->index->series_count; i++) {
        const struct manifest_series *series = &layout->index->series[i];

        silence_ms = max_i64(silence_ms, series->header.silence_ms);
        layout->keeps_reports &= !series->header.has_backup;
        if (!series->header.is_empty)
            first_round_ms = min_i64(first_round_ms, series->first->stored_ms);
    }
    needs->has_every_segment =
        layout->written_ms != 0 && (max_i64(layout->written_ms, first_round_ms) > horizon_ms ||
                                    now_ms - layout->written_ms < silence_ms);
    for (size_t i = 0; i < layout->keys.count; i++) {
        struct old_object object = old_object_of(layout, str_of(layout->keys.at[i]));

        layout->keeps_reports |= object.kind == OLD_COPY && topic_set_has(needs->topics, &object.place.id) &&
                                 !bucket_needs_has_copy(needs, &object.place);
    }
    layout->keeps_metadata = layout->has_metadata && has_unknown_topic(needs);
    if (layout->keeps_metadata)
        LOG_WARN(
            "backup.metadata.kept",
            "reason=\"an earlier release has backed up topics that this broker lacks\" help=\"the bucket "
            "keeps %s/metadata/; run penstock bucket describe, and restore the legacy head if you need "
            "them\"",
            layout->index->cluster_id);
}

static bool is_old_garbage(const struct old_layout *layout, const struct old_object *object)
{
    const struct bucket_needs *needs = layout->needs;

    if (object->kind == OLD_REPORT || object->kind == OLD_SNAPSHOT)
        return !layout->keeps_reports && (object->kind == OLD_REPORT || !layout->keeps_metadata);
    if (object->kind == OLD_DELETED)
        return bucket_needs_no_trace_of(needs, &object->place.id);
    return bucket_needs_is_dropped(needs, &object->place.id) ||
           (object->kind == OLD_START && topic_set_has(needs->topics, &object->place.id)) ||
           (object->kind == OLD_COPY && bucket_needs_has_copy(needs, &object->place) &&
            hashmap_get(needs->keys, str_of(object->protects.text)) == NULL);
}

enum pst_status old_layout_delete_garbage(const struct old_layout *layout, struct store_error *error)
{
    struct store_error refusal = {.status = PST_OK};
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < layout->keys.count && !layout->needs->has_every_segment && status == PST_OK; i++) {
        struct old_object object = old_object_of(layout, str_of(layout->keys.at[i]));

        if (is_old_garbage(layout, &object))
            status = store_delete(layout->index->store, layout->keys.at[i], error);
        if (status == PST_DENIED) { /* a lock may protect only this object */
            refusal = *error;
            status = PST_OK;
        }
    }
    if (status != PST_OK || refusal.status == PST_OK)
        return status;
    *error = refusal;
    return PST_DENIED;
}

/* ---- the data directory ---- */

/* It is an offset checkpoint with the lines "ID:NAME 0 TIME_OF_DELETION". */
#define OLD_DELETIONS_FILE "penstock-tier-deleted-topics"

static enum pst_status drop_old_deletion(struct tier *tier, struct str name, struct store_error *error)
{
    struct str text;
    struct uuid id;

    if (!str_next_part(&name, ':', &text) || !uuid_parse(text, &id))
        return PST_OK;
    return bucket_flag_topic(&(struct manifest_index){tier_store(tier), tier_cluster_id(tier)},
                             DROPPED_FOLDER, &id, error);
}

static void remove_old_deletions(const struct backup_settings *settings)
{
    enum pst_status status = text_file_remove(settings->files, settings->dir, OLD_DELETIONS_FILE);

    if (status != PST_OK)
        LOG_WARN("tier.deleted.unsaved",
                 "file=%s/" OLD_DELETIONS_FILE " reason=\"%s\" effect=\"the broker tries again\"",
                 settings->dir, pst_status_text(status));
}

enum pst_status backup_drop_old_deletions(const struct backup_settings *settings, struct store_error *error)
{
    int64_t due_ms = clock_wall_ms(settings->clock) - OPTION_NOW(settings->options, tier_delete_delay_ms);
    struct offset_checkpoint *file = NULL;
    const char *reason;
    enum pst_status loaded = offset_checkpoint_load(settings->dir, OLD_DELETIONS_FILE, &file, &reason);
    enum pst_status status = PST_OK;
    bool is_done = loaded == PST_OK;

    if (loaded != PST_OK && loaded != PST_NOT_FOUND)
        LOG_ERROR("tier.deleted.unreadable",
                  "file=%s/" OLD_DELETIONS_FILE
                  " reason=\"%s\" effect=\"the objects of recently deleted topics may stay in the store\"",
                  settings->dir, pst_status_text(loaded));
    for (unsigned i = 0; loaded == PST_OK && status == PST_OK && i < offset_checkpoint_count(file); i++) {
        struct offset_checkpoint_entry entry = offset_checkpoint_entry(file, i);

        if (entry.offset <= due_ms)
            status = drop_old_deletion(settings->tier, entry.topic, error);
        else
            is_done = false;
    }
    offset_checkpoint_free(file);
    if (status == PST_OK && is_done)
        remove_old_deletions(settings);
    return status == PST_NOSPACE ? PST_OK : status; /* the sweep must run to make room */
}
