#include "broker/services/backup/manifest_index.h"

#include "common/array.h"
#include "common/bisect.h"
#include "common/minmax.h"

#include <inttypes.h>
#include <stdlib.h>

#define SHOW_ADVICE "run penstock bucket describe to see the heads and their rounds"

enum pst_status manifests_lack_memory(struct store_error *error)
{
    return store_fail(error, PST_NOMEM, "provide more memory",
                      "there is not enough memory to read or write the backup");
}

/* ---- downloading ---- */

static enum pst_status explain_manifest(const char *key, enum pst_status status, struct store_error *error)
{
    if (status == PST_UNSUPPORTED)
        return store_fail(error, status, "upgrade Penstock", "a later release has written %s", key);
    if (status == PST_CORRUPT)
        return store_fail(error, status, "put back an intact object, or restore an earlier round with --at",
                          "%s is damaged", key);
    return status == PST_OK ? PST_OK : manifests_lack_memory(error);
}

static enum pst_status get_manifest_content(struct store *store, const char *key, struct str base,
                                            struct buf *content, struct store_error *error)
{
    enum pst_status status;
    struct buf stored;

    buf_init(&stored, BACKUP_OBJECT_BYTES_MAX);
    status = store_get(store, key,
                       &(struct store_download){.length = STORE_TO_END, .buf = &stored, .is_unmetered = true},
                       error);
    if (status == PST_OK)
        status = explain_manifest(key, bucket_manifest_expand(buf_view(&stored), base, content), error);
    buf_free(&stored);
    return status;
}

static enum pst_status cache_base_manifest(struct store *store, const char *cluster_id,
                                           const struct manifest_name *base,
                                           struct manifest_base_cache *cache, struct store_error *error)
{
    enum pst_status status;

    if (cache->content.length > 0 && run_id_equal(cache->id, base->id))
        return PST_OK;
    buf_free(&cache->content);
    cache->id = base->id;
    status = get_manifest_content(store, bucket_manifest_key(cluster_id, base).text, STR_LITERAL(""),
                                  &cache->content, error);
    if (status != PST_OK)
        buf_free(&cache->content);
    return status;
}

static enum pst_status download_manifest(struct store *store, const char *cluster_id,
                                         const struct manifest_name *base, const struct manifest_name *name,
                                         struct manifest_base_cache *cache, struct bucket_manifest *ret,
                                         struct store_error *error)
{
    struct tier_key key = bucket_manifest_key(cluster_id, name);
    bool is_full = name->base == name->id.number;
    enum pst_status status = cache_base_manifest(store, cluster_id, is_full ? name : base, cache, error);
    struct buf content = {0};

    *ret = (struct bucket_manifest){0};
    if (status == PST_OK && !is_full)
        status = get_manifest_content(store, key.text, buf_view(&cache->content), &content, error);
    if (status == PST_OK)
        status = explain_manifest(
            key.text, bucket_manifest_decode(buf_view(is_full ? &cache->content : &content), ret), error);
    if (status == PST_OK && !run_id_equal(ret->name.id, name->id))
        status = explain_manifest(key.text, PST_CORRUPT, error);
    buf_free(&content);
    return status;
}

enum pst_status bucket_manifest_get(struct store *store, const char *cluster_id,
                                    const struct manifest_name *base, const struct manifest_name *name,
                                    struct bucket_manifest *ret, struct store_error *error)
{
    struct manifest_base_cache cache = {0};
    enum pst_status status = download_manifest(store, cluster_id, base, name, &cache, ret, error);

    buf_free(&cache.content);
    return status;
}

static enum pst_status lack_manifest(struct run_id id, struct store_error *error)
{
    return store_fail(error, PST_NOT_FOUND, SHOW_ADVICE, "the bucket lacks the manifest %s",
                      run_id_text(id).text);
}

/* A broker that has started again may have more records than at its clean stop, even before its
 * first round. */
static void withdraw_clean_stop(const struct manifest_index *index, int64_t stored_ms,
                                struct bucket_manifest *manifest)
{
    for (size_t i = 0; i < index->series_count; i++) {
        const struct manifest_series *series = &index->series[i];

        if (!series->header.is_empty || series->header.node_id != manifest->header.node_id ||
            series->replaced_ms != MANIFEST_NOT_REPLACED || series->first->stored_ms < stored_ms)
            continue;
        for (size_t k = 0; k < manifest->log_count; k++)
            manifest->logs[k].is_final = false;
    }
}

enum pst_status manifest_index_get_cached(const struct manifest_index *index, struct run_id id,
                                          struct manifest_base_cache *cache, struct bucket_manifest *ret,
                                          struct store_error *error)
{
    const struct listed_manifest *listed = manifest_index_find(index, id), *base;
    enum pst_status status;

    *ret = (struct bucket_manifest){0};
    if (listed == NULL)
        return lack_manifest(id, error);
    id.number = listed->name.base;
    base = manifest_index_find(index, id);
    if (base == NULL)
        return lack_manifest(id, error);
    status =
        download_manifest(index->store, index->cluster_id, &base->name, &listed->name, cache, ret, error);
    withdraw_clean_stop(index, listed->stored_ms, ret);
    return status;
}

enum pst_status manifest_index_get(const struct manifest_index *index, struct run_id id,
                                   struct bucket_manifest *ret, struct store_error *error)
{
    struct manifest_base_cache cache = {0};
    enum pst_status status = manifest_index_get_cached(index, id, &cache, ret, error);

    buf_free(&cache.content);
    return status;
}

/* ---- lookups ---- */

/* Both a listed manifest and a series begin with their id. */
static int compare_run_ids(const void *left, const void *right)
{
    const struct run_id *a = left, *b = right;

    if (a->run != b->run)
        return a->run < b->run ? -1 : 1;
    return (a->number > b->number) - (a->number < b->number);
}

const struct listed_manifest *manifest_index_find(const struct manifest_index *index, struct run_id id)
{
    return index->count == 0
               ? NULL
               : bsearch(&id, index->manifests, index->count, sizeof *index->manifests, compare_run_ids);
}

/* Returns the run's last series that begins at or before the id, or NULL. */
static struct manifest_series *series_up_to(const struct manifest_index *index, struct run_id id)
{
    size_t at;

    BISECT(at, index->series_count, compare_run_ids(&index->series[at].base, &id) <= 0);
    return at > 0 && index->series[at - 1].base.run == id.run ? &index->series[at - 1] : NULL;
}

const struct manifest_series *manifest_index_series_before(const struct manifest_index *index,
                                                           struct run_id id)
{
    return series_up_to(index, id);
}

const struct manifest_series *manifest_index_series_of(const struct manifest_index *index, struct run_id id)
{
    return manifest_index_find(index, id) == NULL ? NULL : series_up_to(index, id);
}

const struct manifest_series *manifest_index_last_of_run(const struct manifest_index *index, uint64_t run)
{
    return series_up_to(index, (struct run_id){run, INT64_MAX});
}

const struct listed_manifest *manifest_index_round_up_to(const struct manifest_index *index, struct run_id id)
{
    const struct manifest_series *series;

    while ((series = series_up_to(index, id)) != NULL) {
        for (ptrdiff_t i = series->last - series->first; i >= 0 && !series->header.is_empty; i--)
            if (series->first[i].name.id.number <= id.number)
                return &series->first[i];
        id.number = series->base.number - 1;
    }
    return NULL;
}

/* ---- which manifests replace which ---- */

/* A manifest replaces its ancestors. An original that has published since its clone was made is not among
 * them. */
static void note_replacements(const struct manifest_index *index, const struct manifest_series *series)
{
    const struct run_ids *ancestors = &series->header.ancestors;

    for (size_t i = 0; i < ancestors->count; i++) {
        struct manifest_series *earlier = series_up_to(index, ancestors->at[i]);

        if (earlier != NULL && earlier->last->name.id.number <= ancestors->at[i].number)
            earlier->replaced_ms = min_i64(earlier->replaced_ms, series->first->stored_ms);
    }
}

/* It also replaces the earlier ones of its run, unless it is empty. */
static void note_successions(const struct manifest_index *index)
{
    for (size_t i = index->series_count; i > 1; i--) {
        struct manifest_series *later = &index->series[i - 1], *earlier = later - 1;

        if (earlier->base.run != later->base.run)
            continue;
        earlier->replaced_ms = min_i64(earlier->replaced_ms, later->replaced_ms);
        if (!later->header.is_empty)
            earlier->replaced_ms = min_i64(earlier->replaced_ms, later->first->stored_ms);
    }
}

static void mark_kept_series(const struct manifest_index *index, const struct run_ids *ids, bool is_kept)
{
    for (size_t i = 0; i < ids->count; i++)
        if (manifest_index_series_of(index, ids->at[i]) != NULL)
            series_up_to(index, ids->at[i])->is_kept = is_kept;
}

static void relate_series(const struct manifest_index *index)
{
    for (size_t i = 0; i < index->series_count; i++) {
        note_replacements(index, &index->series[i]);
        mark_kept_series(index, &index->series[i].header.kept, true);
    }
    note_successions(index);
    for (size_t i = 0; i < index->series_count; i++)
        if (index->series[i].header.is_empty)
            mark_kept_series(index, &index->series[i].header.kept, false);
}

bool manifest_series_is_head(const struct manifest_series *series)
{
    return series->replaced_ms == MANIFEST_NOT_REPLACED && !series->header.is_empty;
}

/* Whether `a` knows the node of `b` by another run, which has a head of its own. */
static bool knows_other_run(const struct manifest_index *index, const struct manifest_series *a,
                            const struct manifest_series *b)
{
    for (size_t i = 0; i < a->header.registered.count; i++) {
        struct run_id peer = a->header.registered.at[i];
        const struct manifest_series *known = manifest_index_last_of_run(index, peer.run);

        if (peer.number == b->header.node_id && peer.run != b->base.run && known != NULL)
            return manifest_series_is_head(known);
    }
    return false;
}

bool manifest_heads_are_rivals(const struct manifest_index *index, const struct manifest_series *a,
                               const struct manifest_series *b)
{
    if (a == b)
        return false;
    if (a->status != PST_OK || b->status != PST_OK || a->header.is_standalone || b->header.is_standalone)
        return true;
    return a->header.node_id == b->header.node_id || a->header.generation != b->header.generation ||
           knows_other_run(index, a, b) || knows_other_run(index, b, a);
}

/* ---- listing ---- */

void manifest_index_free(struct manifest_index *index)
{
    for (size_t i = 0; i < index->series_count; i++)
        manifest_header_free(&index->series[i].header);
    for (size_t i = 0; i < index->spare_count; i++)
        manifest_header_free(&index->spares[i].header);
    free(index->spares);
    free(index->series);
    free(index->manifests);
    *index = (struct manifest_index){.store = index->store, .cluster_id = index->cluster_id};
}

static enum pst_status visit_manifest_key(void *context, const struct store_entry *entry)
{
    struct manifest_index *index = context;
    struct listed_manifest listed = {.stored_ms = entry->modified_ms};

    if (!manifest_name_parse(tier_key_last_part(entry->key), &listed.name))
        return PST_OK;
    if (!ARRAY_RESERVE(index->manifests, index->capacity, index->count + 1))
        return PST_NOMEM;
    index->manifests[index->count++] = listed;
    return PST_OK;
}

/* Adds the manifests of `known` to the sorted ones of `index`, from the end, and each only once. */
static bool merge_known_manifests(struct manifest_index *index, const struct manifest_index *known)
{
    size_t added = 0, left = known->count;

    for (size_t i = 0; i < index->count; i++)
        if (manifest_index_find(known, index->manifests[i].name.id) == NULL)
            index->manifests[added++] = index->manifests[i];
    if (!ARRAY_RESERVE(index->manifests, index->capacity, added + left + 1))
        return false;
    index->count = added + left;
    for (size_t to = index->count; left > 0; to--) {
        bool takes_added =
            added > 0 && compare_run_ids(&index->manifests[added - 1], &known->manifests[left - 1]) > 0;

        index->manifests[to - 1] = takes_added ? index->manifests[--added] : known->manifests[--left];
    }
    return true;
}

static bool group_into_series(struct manifest_index *index)
{
    struct manifest_series *series = NULL;
    size_t capacity = 0;

    for (size_t i = 0; i < index->count; i++) {
        const struct listed_manifest *listed = &index->manifests[i];
        struct run_id base = {listed->name.id.run, listed->name.base};

        if (series == NULL || compare_run_ids(&base, &series->base) > 0) {
            if (!ARRAY_RESERVE(index->series, capacity, index->series_count + 1))
                return false;
            series = &index->series[index->series_count++];
            *series =
                (struct manifest_series){.base = base, .first = listed, .replaced_ms = MANIFEST_NOT_REPLACED};
        }
        series->last = listed;
    }
    return true;
}

/* It reads no other series, so it can run for several at once. */
static enum pst_status read_series_header(void *arg, size_t number, struct store_error *error)
{
    const struct manifest_index *index = arg;
    struct manifest_series *series = &index->series[number];
    const struct listed_manifest *base = manifest_index_find(index, series->base);
    struct bucket_manifest full = {0};
    enum pst_status status = base == NULL ? PST_NOT_FOUND
                                          : bucket_manifest_get(index->store, index->cluster_id, &base->name,
                                                                &base->name, &full, error);

    if (status == PST_OK) {
        series->header = full.header;
        full.header = (struct manifest_header){0};
    }
    bucket_manifest_free(&full);
    series->status = status == PST_NOT_FOUND ? PST_CORRUPT : status;
    return series->status == PST_CORRUPT || status == PST_UNSUPPORTED ? PST_OK : status;
}

static struct manifest_header *known_header_of(const struct manifest_index *known, struct run_id base)
{
    struct manifest_series *series = series_up_to(known, base);

    return series != NULL && series->base.number == base.number && series->status == PST_OK &&
                   !series->is_skipped
               ? &series->header
               : NULL;
}

static bool take_spare_header(struct manifest_index *known, struct manifest_series *series)
{
    for (size_t i = 0; i < known->spare_count; i++) {
        if (run_id_equal(known->spares[i].base, series->base)) {
            series->header = known->spares[i].header;
            known->spares[i] = known->spares[--known->spare_count];
            return true;
        }
    }
    return false;
}

/* The series from `first` on were visited before a failure. Without memory, a header is just read again. */
static void keep_spare_headers(struct manifest_index *index, size_t first, struct manifest_index *known)
{
    for (size_t i = first; i < index->series_count; i++) {
        struct manifest_series *series = &index->series[i];

        if (series->status == PST_OK && !series->is_skipped && known_header_of(known, series->base) == NULL &&
            ARRAY_RESERVE(known->spares, known->spare_capacity, known->spare_count + 1)) {
            known->spares[known->spare_count++] = (struct spare_header){series->base, series->header};
            series->header = (struct manifest_header){0};
        }
    }
}

/* Takes the headers out of `known`, but only if it succeeds. */
static enum pst_status read_series_headers(struct manifest_index *index, struct manifest_index *known,
                                           struct store_error *error)
{
    const struct manifest_series *replacing = NULL;
    enum pst_status status = PST_OK;

    if (known->run_parallel != NULL && known->series_count == 0)
        return known->run_parallel(known, index->series_count, read_series_header, index)
                   ? PST_OK
                   : store_fail(error, PST_IO, "remove the cause, and try again",
                                "the manifests cannot be read");
    for (size_t i = index->series_count; i > 0 && status == PST_OK; i--) {
        struct manifest_series *series = &index->series[i - 1];
        const struct manifest_header *header = known_header_of(known, series->base);

        series->is_skipped = header == NULL && index->skips_replaced && replacing != NULL &&
                             replacing->base.run == series->base.run;
        if (header == NULL && !series->is_skipped) {
            if (!take_spare_header(known, series))
                status = read_series_header(index, i - 1, error);
            if (status != PST_OK)
                keep_spare_headers(index, i, known);
            header = &series->header;
        }
        if (header != NULL && series->status == PST_OK && !header->is_empty)
            replacing = series;
    }
    for (size_t i = 0; i < index->series_count && status == PST_OK; i++) {
        struct manifest_header *header = known_header_of(known, index->series[i].base);

        if (header != NULL) {
            index->series[i].header = *header;
            *header = (struct manifest_header){0};
        }
    }
    return status;
}

enum pst_status manifest_index_list(const struct manifest_index *index, int64_t from_ms,
                                    enum pst_status (*visit)(void *context, const struct store_entry *entry),
                                    void *context, struct store_error *error)
{
    struct tier_key prefix = tier_key_of("%s/" MANIFESTS_FOLDER, index->cluster_id);
    struct tier_key after = tier_key_of("%s%013" PRId64, prefix.text, from_ms);
    const struct store_listing listing = {
        .prefix = prefix.text, .after = from_ms > 0 ? after.text : NULL, .visit = visit, .context = context};

    return store_list(index->store, &listing, error);
}

static enum pst_status update_manifest_index(struct manifest_index *index, int64_t from_ms, bool only_adds,
                                             struct store_error *error)
{
    struct manifest_index next = {
        .store = index->store, .cluster_id = index->cluster_id, .skips_replaced = index->skips_replaced};
    enum pst_status status = manifest_index_list(index, from_ms, visit_manifest_key, &next, error);

    if (next.count > 0)
        qsort(next.manifests, next.count, sizeof *next.manifests, compare_run_ids);
    if (status == PST_OK && only_adds && !merge_known_manifests(&next, index))
        status = PST_NOMEM;
    if (status == PST_OK)
        status = group_into_series(&next) ? read_series_headers(&next, index, error) : PST_NOMEM;
    if (status != PST_OK) {
        manifest_index_free(&next);
        return status == PST_NOMEM ? manifests_lack_memory(error) : status;
    }
    relate_series(&next);
    manifest_index_free(index);
    *index = next;
    return PST_OK;
}

enum pst_status manifest_index_read(struct manifest_index *index, struct store_error *error)
{
    return update_manifest_index(index, 0, false, error);
}

enum pst_status manifest_index_extend(struct manifest_index *index, int64_t from_ms,
                                      struct store_error *error)
{
    return update_manifest_index(index, from_ms, true, error);
}

/* ---- choosing what to restore ---- */

static const struct run_id *rival_among(const struct manifest_index *index, const struct run_ids *ids,
                                        const struct manifest_series *head)
{
    for (size_t i = 0; i < ids->count; i++)
        if (ids->at[i].run == head->base.run ||
            manifest_heads_are_rivals(index, series_up_to(index, ids->at[i]), head))
            return &ids->at[i];
    return NULL;
}

static enum pst_status choose_heads(const struct manifest_index *index, const struct run_ids *wanted,
                                    struct run_ids *heads, struct store_error *error)
{
    for (size_t i = 0; i < wanted->count; i++) {
        if (manifest_index_series_of(index, wanted->at[i]) == NULL)
            return lack_manifest(wanted->at[i], error);
        if (!run_ids_add(heads, wanted->at[i]))
            return manifests_lack_memory(error);
    }
    for (size_t i = 0; i < index->series_count; i++) {
        const struct manifest_series *series = &index->series[i];
        const struct run_id *rival;

        if (!manifest_series_is_head(series) || rival_among(index, wanted, series) != NULL)
            continue;
        rival = rival_among(index, heads, series);
        if (rival != NULL)
            return store_fail(error, PST_BUSY, SHOW_ADVICE ", and choose one with --head",
                              "the bucket has more than one history, with the heads %s and %s",
                              run_id_text(*rival).text, run_id_text(series->last->name.id).text);
        if (!run_ids_add(heads, series->last->name.id))
            return manifests_lack_memory(error);
    }
    return PST_OK;
}

static bool is_ancestor_of_any(const struct manifest_index *index, const struct run_ids *ids,
                               struct run_id id)
{
    for (size_t i = 0; i < ids->count; i++)
        if (run_ids_reach(&series_up_to(index, ids->at[i])->header.ancestors, id))
            return true;
    return false;
}

/* Finds each run's last manifest up to at_ms in the history of the heads. */
static bool find_last_rounds(const struct manifest_index *index, const struct run_ids *heads, int64_t at_ms,
                             struct run_ids *rounds)
{
    for (size_t i = index->count; i > 0; i--) {
        const struct manifest_name *name = &index->manifests[i - 1].name;

        if (name->time_ms > at_ms || run_ids_reach(rounds, name->id) ||
            series_up_to(index, name->id)->header.is_empty)
            continue;
        if ((run_ids_reach(heads, name->id) || is_ancestor_of_any(index, heads, name->id)) &&
            !run_ids_add(rounds, name->id))
            return false;
    }
    return true;
}

enum pst_status manifest_index_choose(const struct manifest_index *index, const struct run_ids *wanted,
                                      int64_t at_ms, struct run_ids *ret, struct store_error *error)
{
    struct run_ids heads = {0}, rounds = {0};
    enum pst_status status = choose_heads(index, wanted, &heads, error);

    *ret = (struct run_ids){0};
    if (status == PST_OK && !find_last_rounds(index, &heads, at_ms, &rounds))
        status = manifests_lack_memory(error);
    for (size_t i = 0; i < rounds.count && status == PST_OK; i++)
        if (!is_ancestor_of_any(index, &rounds, rounds.at[i]) && !run_ids_add(ret, rounds.at[i]))
            status = manifests_lack_memory(error);
    if (status == PST_OK && ret->count == 0)
        status = store_fail(error, PST_NOT_FOUND, SHOW_ADVICE, "the bucket has no round%s",
                            heads.count > 0 ? " from that time or before" : "");
    free(heads.at);
    free(rounds.at);
    return status;
}
