#include "broker/services/backup/bucket_edits.h"

#include "broker/services/backup/bucket_needs.h"
#include "common/array.h"
#include "common/crc32c.h"
#include "common/hashmap.h"
#include "common/minmax.h"

#include <pthread.h>
#include <stdlib.h>

/* A worker holds a pack twice in memory, so an erasure rewrites larger ones one at a time. */
#define PARALLEL_PACK_BYTES_MAX (2 << 20)
/* The workers share an allowance of memory, which always admits 16 of them. */
#define TASK_BYTES_MAX          (2 * (size_t)PARALLEL_PACK_BYTES_MAX)
#define ERASURE_BYTES_MAX       (16 * TASK_BYTES_MAX)

/* ---- forgetting ---- */

enum pst_status bucket_forget(const struct manifest_index *index, struct run_id id, int64_t now_ms,
                              struct store_error *error)
{
    const struct manifest_series *series = manifest_index_series_of(index, id);
    struct uuid incarnation = uuid_random();
    struct bucket_manifest empty = {
        .name = {.id = {run_of_incarnation(&incarnation), 1}, .base = 1, .time_ms = now_ms},
        .header = {.node_id = -1, .is_empty = true}};
    struct manifest_header *header = &empty.header;
    struct buf stored = {0};
    enum pst_status status;

    if (series == NULL)
        return store_fail(error, PST_NOT_FOUND, "run penstock bucket describe to see the heads",
                          "the bucket lacks the manifest %s", run_id_text(id).text);
    if (run_ids_add(&header->kept, id) && run_ids_add(&header->ancestors, id) &&
        run_ids_raise_all(&header->ancestors, &series->header.ancestors) &&
        bucket_manifest_store(&empty, &stored) == PST_OK)
        status = store_put_bytes(index->store, bucket_manifest_key(index->cluster_id, &empty.name).text,
                                 buf_view(&stored), error);
    else
        status = manifests_lack_memory(error);
    buf_free(&stored);
    bucket_manifest_free(&empty);
    return status;
}

/* ---- erasing ----
 * The manifests that named some of the topic's bytes may have expired. So a pack keeps only what other topics
 * use.
 *
 * An erasure that has downloaded a pack before another one has cleared it would upload the other's bytes
 * again. So a topic's flag object holds the erasure's name while that may upload packs, and is empty
 * otherwise. An erasure fills its flags, and goes on only if all other flags are empty. */

struct spared_range {
    struct run_id pack;
    int64_t position;
    int64_t size_bytes;
    int64_t crc; /* so that the struct has no padding */
};

struct spared_pack {
    struct spared_range *ranges;
    size_t count;
    size_t capacity;
    int64_t size_bytes;   /* of the ranges */
    int64_t stored_bytes; /* of the whole pack, once it is queued */
};

struct idle_base_cache {
    struct manifest_base_cache cache;
    struct idle_base_cache *next;
};

struct erasure {
    const struct erasure_workers *workers; /* may be NULL */
    const struct manifest_index *index;
    const struct erased_topic *topics;
    size_t topic_count;
    bool has_filled_flag;  /* one of those topics has had one in a listing */
    struct tier_key rival; /* a filled flag of another topic, or empty */
    struct store_error *error;
    struct hashmap *erased; /* the ids of the topics that have a flag object */
    pthread_mutex_t lock;   /* guards the next five while the workers run */
    size_t held_bytes;      /* of the allowance */
    size_t manifest_bytes;  /* the most that reading a manifest has taken; 0 before the first */
    struct idle_base_cache *caches;
    struct hashmap *ranges;
    struct hashmap *packs;
    pthread_cond_t has_room; /* in the allowance */
    struct key_list openings;
    struct key_list queued_packs; /* the workers rewrite or delete these */
    _Atomic bool lacked_space;    /* the store has had no room for one of those */
    int64_t newest_ms;            /* when the newest head was stored */
    struct run_ids settled;       /* the packs up to these will get no further manifest */
};

/* The original of a clone may still be in use, although the clone has replaced its last manifest. */
static bool may_run_go_on(const struct manifest_index *index, const struct manifest_series *last)
{
    for (size_t i = 0; i < index->series_count && last->is_kept; i++)
        if (run_ids_has(&index->series[i].header.kept, (struct run_id){last->base.run, 0}))
            return true;
    return last->replaced_ms == MANIFEST_NOT_REPLACED;
}

/* A round uploads its packs before its manifest. So the last packs of a run that goes on must stay, and those
 * of a run that has ended must go. A run that is in its first round may be packing the topic. Its empty
 * manifest is deleted, so that it uploads its packs again if it is still there. */
static enum pst_status settle_series(struct erasure *erasure, const struct manifest_series *series,
                                     const struct erased_topic *topic)
{
    const struct manifest_index *index = erasure->index;
    struct run_id settled = series->last->name.id;
    struct bucket_manifest full = {0};
    enum pst_status status = PST_OK;

    if (manifest_series_is_head(series))
        erasure->newest_ms = max_i64(erasure->newest_ms, series->last->stored_ms);
    if (!may_run_go_on(index, series))
        settled.number =
            manifest_index_last_of_run(index, settled.run) == series ? INT64_MAX : settled.number;
    else
        status = manifest_index_get(index, series->base, &full, erasure->error);
    if (status == PST_OK && bucket_manifest_has_topic(&full, &topic->id)) {
        if (!series->header.is_empty)
            status = store_fail(erasure->error, PST_BUSY,
                                "delete the topic and wait for the next round, or forget that head",
                                "the head %s from %s still has the topic %s", run_id_text(settled).text,
                                full.header.host, topic->name);
        else if (full.log_count == 0 &&
                 !key_list_add(&erasure->openings,
                               str_of(bucket_manifest_key(index->cluster_id, &full.name).text)))
            status = manifests_lack_memory(erasure->error);
        settled.number = full.log_count == 0 ? INT64_MAX : settled.number;
    }
    bucket_manifest_free(&full);
    if (!run_ids_raise(&erasure->settled, settled) ||
        !run_ids_raise_all(&erasure->settled, &series->header.ancestors))
        return manifests_lack_memory(erasure->error);
    return status;
}

static bool spare_packed_part(struct erasure *erasure, const struct copy_part *part)
{
    struct spared_range range = {.pack = part->pack,
                                 .position = part->pack_position,
                                 .size_bytes = part->object.size_bytes,
                                 .crc = part->object.crc};
    struct str name = str_of_bytes(&part->pack, sizeof part->pack);
    struct spared_pack *pack = hashmap_get(erasure->packs, name);

    if (hashmap_get(erasure->ranges, str_of_bytes(&range, sizeof range)) != NULL)
        return true;
    if (pack == NULL) {
        pack = calloc(1, sizeof *pack);
        if (pack == NULL || hashmap_put(erasure->packs, name, pack) != PST_OK) {
            free(pack);
            return false;
        }
    }
    if (!ARRAY_RESERVE(pack->ranges, pack->capacity, pack->count + 1))
        return false;
    pack->ranges[pack->count++] = range;
    pack->size_bytes += range.size_bytes;
    return hashmap_put(erasure->ranges, str_of_bytes(&range, sizeof range), pack) == PST_OK;
}

/* Waits until the allowance has `*bytes`, and returns how much it has taken. The number may change meanwhile,
 * and is 0 if it is unknown. */
static size_t take_erasure_memory(struct erasure *erasure, const size_t *bytes)
{
    size_t taken;

    pthread_mutex_lock(&erasure->lock);
    for (;;) {
        taken = *bytes == 0 ? TASK_BYTES_MAX : min_size(*bytes, TASK_BYTES_MAX);
        if (erasure->held_bytes + taken <= ERASURE_BYTES_MAX)
            break;
        pthread_cond_wait(&erasure->has_room, &erasure->lock);
    }
    erasure->held_bytes += taken;
    pthread_mutex_unlock(&erasure->lock);
    return taken;
}

static void return_erasure_memory(struct erasure *erasure, size_t taken)
{
    pthread_mutex_lock(&erasure->lock);
    erasure->held_bytes -= taken;
    pthread_cond_broadcast(&erasure->has_room);
    pthread_mutex_unlock(&erasure->lock);
}

/* Returns a cache that no other worker is using, or NULL if out of memory. */
static struct idle_base_cache *take_base_cache(struct erasure *erasure)
{
    struct idle_base_cache *taken;

    pthread_mutex_lock(&erasure->lock);
    taken = erasure->caches;
    if (taken != NULL)
        erasure->caches = taken->next;
    pthread_mutex_unlock(&erasure->lock);
    return taken != NULL ? taken : calloc(1, sizeof *taken);
}

/* An estimate. The manifest's encoded form is smaller than the decoded one. */
static size_t bytes_to_read_manifest(const struct manifest_base_cache *cache,
                                     const struct bucket_manifest *manifest)
{
    size_t decoded = manifest->log_count * sizeof *manifest->logs;

    for (size_t i = 0; i < manifest->log_count; i++)
        decoded += manifest_log_part_count(&manifest->logs[i]) * sizeof(struct copy_part);
    return 2 * (cache->content.length + decoded);
}

static enum pst_status spare_parts_of_manifest(struct erasure *erasure, size_t number,
                                               struct store_error *error)
{
    struct idle_base_cache *taken = take_base_cache(erasure);
    struct bucket_manifest manifest;
    enum pst_status status;

    if (taken == NULL)
        return manifests_lack_memory(error);
    status = manifest_index_get_cached(erasure->index, erasure->index->manifests[number].name.id,
                                       &taken->cache, &manifest, error);
    pthread_mutex_lock(&erasure->lock);
    taken->next = erasure->caches;
    erasure->caches = taken;
    if (status == PST_OK)
        erasure->manifest_bytes =
            max_size(erasure->manifest_bytes, bytes_to_read_manifest(&taken->cache, &manifest));
    for (size_t i = 0; i < manifest.log_count && status == PST_OK; i++) {
        const struct manifest_log *log = &manifest.logs[i];

        if (topic_set_has(erasure->erased, &log->topic_id))
            continue;
        for (size_t k = 0; k < manifest_log_part_count(log) && status == PST_OK; k++)
            if (!spare_packed_part(erasure, manifest_log_part(log, k)))
                status = manifests_lack_memory(error);
    }
    pthread_mutex_unlock(&erasure->lock);
    bucket_manifest_free(&manifest);
    if (status == PST_NOT_FOUND) /* a manifest that the index lacks may have taken over its parts */
        error->advice = "a broker is deleting expired rounds; run the command again";
    return status;
}

static enum pst_status spare_other_topics(void *arg, size_t number, struct store_error *error)
{
    struct erasure *erasure = arg;
    size_t taken = take_erasure_memory(erasure, &erasure->manifest_bytes);
    enum pst_status status = spare_parts_of_manifest(erasure, number, error);

    return_erasure_memory(erasure, taken);
    return status;
}

/* A bit that has flipped on the way must not replace the intact one. */
static bool copy_spared_ranges(const struct spared_pack *pack, const struct buf *from, uint8_t *to)
{
    for (size_t i = 0; i < pack->count; i++) {
        size_t position = (size_t)pack->ranges[i].position, size = (size_t)pack->ranges[i].size_bytes;

        if (position + size > from->length || crc32c(0, from->at + position, size) != pack->ranges[i].crc)
            return false;
        memcpy(to + position, from->at + position, size);
    }
    return true;
}

static enum pst_status rewrite_pack(const struct erasure *erasure, const char *key,
                                    const struct spared_pack *pack, struct store_error *error)
{
    uint8_t *cleared = NULL;
    enum pst_status status;
    struct buf old;

    buf_init(&old, BACKUP_OBJECT_BYTES_MAX);
    status = store_get_bytes(erasure->index->store, key, 0, STORE_TO_END, &old, error);
    if (status == PST_OK)
        cleared = calloc(old.length + 1, 1);
    if (cleared == NULL)
        status = status == PST_OK ? manifests_lack_memory(error) : status;
    else if (!copy_spared_ranges(pack, &old, cleared))
        status = store_fail(error, PST_CORRUPT, "run penstock bucket verify", "%s is damaged", key);
    else if (!str_equal(buf_view(&old), str_of_bytes(cleared, old.length)))
        status = store_put_bytes(erasure->index->store, key, str_of_bytes(cleared, old.length), error);
    free(cleared);
    buf_free(&old);
    return status == PST_NOT_FOUND ? PST_OK : status;
}

/* A run begins with a manifest, so one that has none has either ended, or begun after the index was read. */
static bool is_pack_settled(const struct erasure *erasure, struct run_id id, int64_t stored_ms)
{
    return run_ids_reach(&erasure->settled, id) ||
           (manifest_index_last_of_run(erasure->index, id.run) == NULL && stored_ms < erasure->newest_ms);
}

static enum pst_status erase_from_pack_or_queue(struct erasure *erasure, const struct store_entry *entry)
{
    struct spared_pack *pack;
    struct run_id id;

    if (!run_id_parse(tier_key_last_part(entry->key), &id))
        return PST_OK;
    pack = hashmap_get(erasure->packs, str_of_bytes(&id, sizeof id));
    if (pack != NULL ? pack->size_bytes == entry->size_bytes
                     : !is_pack_settled(erasure, id, entry->modified_ms))
        return PST_OK;
    if (pack != NULL && entry->size_bytes > PARALLEL_PACK_BYTES_MAX)
        return rewrite_pack(erasure, entry->key.at, pack, erasure->error);
    if (pack != NULL)
        pack->stored_bytes = entry->size_bytes;
    return key_list_add(&erasure->queued_packs, entry->key) ? PST_OK : manifests_lack_memory(erasure->error);
}

static enum pst_status erase_from_queued_pack(void *arg, size_t number, struct store_error *error)
{
    struct erasure *erasure = arg;
    const char *key = erasure->queued_packs.at[number];
    const struct spared_pack *pack;
    enum pst_status status;
    struct run_id id;

    if (!run_id_parse(tier_key_last_part(str_of(key)), &id))
        return PST_OK;
    pack = hashmap_get(erasure->packs, str_of_bytes(&id, sizeof id));
    if (pack != NULL) {
        const size_t needed = 2 * (size_t)pack->stored_bytes;
        size_t taken = take_erasure_memory(erasure, &needed);

        status = rewrite_pack(erasure, key, pack, error);
        return_erasure_memory(erasure, taken);
    } else {
        status = store_delete(erasure->index->store, key, error);
    }
    if (status != PST_NOSPACE || erasure->workers == NULL)
        return status;
    erasure->lacked_space = true;
    return PST_OK;
}

static enum pst_status erase_whole_object(struct erasure *erasure, const struct store_entry *entry)
{
    return store_delete(erasure->index->store, entry->key.at, erasure->error);
}

static enum pst_status note_erased_topic(struct erasure *erasure, const struct store_entry *entry)
{
    bool is_ours = false;
    struct uuid id;

    if (!uuid_parse(tier_key_last_part(entry->key), &id))
        return PST_OK;
    for (size_t i = 0; i < erasure->topic_count; i++)
        is_ours |= uuid_equal(&erasure->topics[i].id, &id);
    if (entry->size_bytes > 0 && is_ours)
        erasure->has_filled_flag = true;
    else if (entry->size_bytes > 0)
        erasure->rival = tier_key_of("%s", entry->key.at);
    return topic_set_add(erasure->erased, &id) ? PST_OK : manifests_lack_memory(erasure->error);
}

/* If the user has repeated this erasure while it was still running, the repetition has emptied its flags, and
 * another erasure may have followed. */
static enum pst_status refuse_later_flag(struct erasure *erasure, const struct store_entry *entry)
{
    struct uuid id;

    if (!uuid_parse(tier_key_last_part(entry->key), &id) || topic_set_has(erasure->erased, &id))
        return PST_OK;
    return store_fail(erasure->error, PST_BUSY, "run the command again",
                      "another erasure has run at the same time, and the packs may have its records again");
}

struct erasure_step {
    struct erasure *erasure;
    enum pst_status (*visit)(struct erasure *erasure, const struct store_entry *entry);
    enum pst_status status; /* a failed listing would replace the visitor's error */
};

static enum pst_status visit_for_erasure(void *context, const struct store_entry *entry)
{
    struct erasure_step *step = context;

    if (step->status == PST_OK)
        step->status = step->visit(step->erasure, entry);
    return PST_OK;
}

static enum pst_status run_erasure_step(struct erasure *erasure, struct tier_key prefix,
                                        enum pst_status (*visit)(struct erasure *erasure,
                                                                 const struct store_entry *entry))
{
    struct erasure_step step = {erasure, visit, PST_OK};
    const struct store_listing listing = {
        .prefix = prefix.text, .visit = visit_for_erasure, .context = &step};
    enum pst_status status = store_list(erasure->index->store, &listing, erasure->error);

    return status == PST_OK ? step.status : status;
}

static enum pst_status write_erased_flags(const struct erasure *erasure, const char *content)
{
    const struct manifest_index *index = erasure->index;
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < erasure->topic_count && status == PST_OK; i++) {
        struct tier_key key = bucket_topic_flag_key(index->cluster_id, ERASED_FOLDER, &erasure->topics[i].id);

        status = store_put_bytes(index->store, key.text, str_of(content), erasure->error);
    }
    return status;
}

static enum pst_status refuse_beside_rival(const struct erasure *erasure)
{
    enum pst_status status;
    struct buf name;

    buf_init(&name, STORE_KEY_MAX);
    status =
        store_get_bytes(erasure->index->store, erasure->rival.text, 0, STORE_TO_END, &name, erasure->error);
    if (status == PST_OK && name.length > 0)
        status = store_fail(erasure->error, PST_BUSY,
                            "wait for its end, or repeat it if it has stopped; delete the object only if the "
                            "bucket no longer has that topic",
                            "the erasure of %.*s has not finished, as the object %s shows",
                            STR_FORMAT(buf_view(&name)), erasure->rival.text);
    else if (status == PST_OK || status == PST_NOT_FOUND)
        status = store_fail(erasure->error, PST_BUSY, "run the command again", "another erasure was running");
    buf_free(&name);
    return status;
}

/* The first listing lets the usual refusal change nothing. Only the second one finds an erasure that begins
 * at the same time. An erasure that gives way empties its flags, so that two never block each other for good.
 */
static enum pst_status begin_erasure(struct erasure *erasure, struct tier_key flags, const char *name)
{
    enum pst_status status = run_erasure_step(erasure, flags, note_erased_topic);

    if (status == PST_OK && erasure->rival.text[0] == '\0') {
        status = write_erased_flags(erasure, name);
        if (status == PST_OK)
            status = run_erasure_step(erasure, flags, note_erased_topic);
    }
    if (status != PST_OK || erasure->rival.text[0] == '\0')
        return status;
    if (erasure->has_filled_flag)
        status = write_erased_flags(erasure, "");
    return status == PST_OK ? refuse_beside_rival(erasure) : status;
}

static enum pst_status run_erasure_tasks(struct erasure *erasure, const char *unit, size_t count,
                                         erasure_task_fn *task)
{
    enum pst_status status = PST_OK;

    if (erasure->workers != NULL)
        return erasure->workers->run(erasure->workers->context, unit, count, task, erasure, erasure->error);
    for (size_t i = 0; i < count && status == PST_OK; i++)
        status = task(erasure, i, erasure->error);
    return status;
}

/* Each upload needs room beside its old pack, so a store that is nearly full may take only one at a time. */
static enum pst_status erase_from_queued_packs(struct erasure *erasure)
{
    size_t count = erasure->queued_packs.count;
    enum pst_status status = run_erasure_tasks(erasure, "packs", count, erase_from_queued_pack);

    if (status != PST_OK || !erasure->lacked_space)
        return status;
    erasure->workers = NULL;
    return run_erasure_tasks(erasure, "packs", count, erase_from_queued_pack);
}

static void free_erasure(struct erasure *erasure)
{
    struct str key;
    void *pack;

    for (struct idle_base_cache *idle = erasure->caches, *next; idle != NULL; idle = next) {
        next = idle->next;
        buf_free(&idle->cache.content);
        free(idle);
    }
    for (size_t cursor = 0; erasure->packs != NULL && hashmap_next(erasure->packs, &cursor, &key, &pack);) {
        free(((struct spared_pack *)pack)->ranges);
        free(pack);
    }
    hashmap_free(erasure->erased);
    hashmap_free(erasure->ranges);
    hashmap_free(erasure->packs);
    key_list_free(&erasure->openings);
    key_list_free(&erasure->queued_packs);
    free(erasure->settled.at);
}

enum pst_status bucket_erase_topics(const struct manifest_index *index, const char *name,
                                    const struct erased_topic *topics, size_t count,
                                    const struct erasure_workers *workers, struct store_error *error)
{
    struct tier_key flags = tier_key_of("%s/" ERASED_FOLDER, index->cluster_id);
    struct erasure erasure = {.workers = workers,
                              .index = index,
                              .topics = topics,
                              .topic_count = count,
                              .error = error,
                              .erased = hashmap_new(),
                              .lock = PTHREAD_MUTEX_INITIALIZER,
                              .has_room = PTHREAD_COND_INITIALIZER,
                              .ranges = hashmap_new(),
                              .packs = hashmap_new()};
    bool has_memory = erasure.erased != NULL && erasure.ranges != NULL && erasure.packs != NULL;
    enum pst_status status = has_memory ? PST_OK : manifests_lack_memory(error);

    for (size_t i = 0; i < index->series_count && status == PST_OK; i++)
        for (size_t k = 0; k < count && status == PST_OK; k++)
            status = settle_series(&erasure, &index->series[i], &topics[k]);
    if (status == PST_OK)
        status = begin_erasure(&erasure, flags, name);
    for (size_t i = 0; i < count && status == PST_OK; i++)
        status = run_erasure_step(&erasure,
                                  tier_topic_prefix(index->cluster_id, str_of(topics[i].name), &topics[i].id),
                                  erase_whole_object);
    if (status == PST_OK)
        status = run_erasure_tasks(&erasure, "rounds", index->count, spare_other_topics);
    for (size_t i = 0; i < erasure.openings.count && status == PST_OK; i++)
        status = store_delete(index->store, erasure.openings.at[i], error);
    if (status == PST_OK)
        status = run_erasure_step(&erasure, tier_key_of("%s/" PACKS_FOLDER, index->cluster_id),
                                  erase_from_pack_or_queue);
    if (status == PST_OK)
        status = erase_from_queued_packs(&erasure);
    if (status == PST_OK)
        status = write_erased_flags(&erasure, "");
    if (status == PST_OK)
        status = run_erasure_step(&erasure, flags, refuse_later_flag);
    free_erasure(&erasure);
    return status;
}
