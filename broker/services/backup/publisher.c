#include "broker/services/backup/publisher.h"

#include "broker/core/log/files/text_file.h"
#include "common/array.h"

#include <stdlib.h>

void publisher_free(struct publisher *publisher)
{
    manifest_index_free(&publisher->index);
    bucket_manifest_free(&publisher->last);
    buf_free(&publisher->base_content);
    free(publisher->ancestors.at);
    free(publisher->kept.at);
    free(publisher->sources);
}

struct run_id publisher_next_id(struct publisher *publisher)
{
    return (struct run_id){publisher->run, ++publisher->number};
}

bool publisher_add_source(struct publisher *publisher, const struct manifest_name *base)
{
    for (size_t i = 0; i < publisher->source_count; i++)
        if (run_id_equal(publisher->sources[i].id, base->id))
            return true;
    if (!ARRAY_RESERVE(publisher->sources, publisher->source_capacity, publisher->source_count + 1))
        return false;
    publisher->sources[publisher->source_count++] = *base;
    return true;
}

static enum pst_status explain_note(const struct publisher *publisher, enum pst_status status,
                                    struct store_error *error)
{
    if (status == PST_OK)
        return PST_OK;
    return store_fail(error, PST_IO, "check that disk", "cannot use %s/" BUCKET_NOTE_FILE ": %s",
                      publisher->dir, pst_status_text(status));
}

static bool add_run_ids(struct run_ids *to, const struct run_ids *from)
{
    for (size_t i = 0; i < from->count; i++)
        if (!run_ids_add(to, from->at[i]))
            return false;
    return true;
}

static void distrust_packs(struct publisher *publisher)
{
    for (size_t i = 0; i < publisher->last.log_count; i++)
        manifest_log_drop_copy(&publisher->last.logs[i]);
    publisher->source_count = 0;
}

/* ---- inheriting ---- */

static bool is_lost_file(enum pst_status status)
{
    return status == PST_NOT_FOUND || status == PST_CORRUPT;
}

static enum pst_status load_inherited(struct publisher *publisher, struct store_error *error)
{
    const struct manifest_index *index = &publisher->index;
    const struct bucket_note *note = &publisher->note;
    enum pst_status status;

    if (note->checked.id.run == 0) {
        status = bucket_restored_load(publisher->dir, &publisher->last);
        publisher->last.name = (struct manifest_name){0};
        distrust_packs(publisher);
        return is_lost_file(status) ? status : explain_note(publisher, status, error);
    }
    status = bucket_manifest_get(index->store, index->cluster_id, &note->base, &note->checked,
                                 &publisher->last, error);
    if (is_lost_file(status) && note->checked.id.number != note->checked.base) {
        bucket_manifest_free(&publisher->last);
        status = bucket_manifest_get(index->store, index->cluster_id, &note->base, &note->base,
                                     &publisher->last, error);
    }
    return status == PST_OK && !publisher_add_source(publisher, &note->base) ? manifests_lack_memory(error)
                                                                             : status;
}

static enum pst_status drop_erased_copies(void *context, const struct store_entry *entry)
{
    struct bucket_manifest *manifest = context;
    struct uuid id;

    if (!uuid_parse(tier_key_last_part(entry->key), &id))
        return PST_OK;
    for (size_t i = 0; i < manifest->log_count; i++)
        if (uuid_equal(&manifest->logs[i].topic_id, &id))
            manifest_log_drop_copy(&manifest->logs[i]);
    return PST_OK;
}

/* An old copy of the data may have a topic whose bytes in the packs are zeros by now. */
static enum pst_status distrust_erased_topics(struct publisher *publisher, struct store_error *error)
{
    struct tier_key prefix = tier_key_of("%s/" ERASED_FOLDER, publisher->index.cluster_id);
    const struct store_listing listing = {
        .prefix = prefix.text, .visit = drop_erased_copies, .context = &publisher->last};

    return store_list(publisher->index.store, &listing, error);
}

/* The ancestors come from the data directory. The bucket's newest manifest may be that of a clone. */
static bool inherit_ancestors(struct publisher *publisher)
{
    const struct bucket_note *note = &publisher->note;

    for (size_t i = 0; i < BUCKET_NOTE_RUNS; i++)
        if (note->sent[i].run != 0 && !run_ids_raise(&publisher->ancestors, note->sent[i]))
            return false;
    return run_ids_raise_all(&publisher->ancestors, &publisher->last.header.ancestors) &&
           add_run_ids(&publisher->kept, &publisher->last.header.kept);
}

enum pst_status publisher_load(struct publisher *publisher, struct store_error *error)
{
    enum pst_status status = bucket_note_load(publisher->dir, &publisher->note);

    if (status != PST_OK && !is_lost_file(status))
        return explain_note(publisher, status, error);
    bucket_manifest_free(&publisher->last);
    status = load_inherited(publisher, error);
    if (status == PST_OK && publisher->last.header.has_backup)
        status = distrust_erased_topics(publisher, error);
    publisher->has_last = status == PST_OK;
    publisher->follows_unfinished_run = publisher->note.sent[0].run != publisher->note.checked.id.run;
    if (status != PST_OK)
        bucket_manifest_free(&publisher->last);
    if (status != PST_OK && !is_lost_file(status))
        return status;
    return inherit_ancestors(publisher) ? PST_OK : manifests_lack_memory(error);
}

/* The last manifest of a recent run may still be on its way to the store. */
static bool is_noted_run(const struct bucket_note *note, uint64_t run)
{
    for (size_t i = 0; i < BUCKET_NOTE_RUNS; i++)
        if (note->sent[i].run == run)
            return true;
    return false;
}

/* If the inherited manifest is lost, those before it still say what was kept. */
static bool keep_what_ancestors_keep(struct publisher *publisher)
{
    for (size_t i = 0; i < publisher->index.series_count; i++) {
        const struct manifest_series *series = &publisher->index.series[i];

        if (!series->header.is_empty && run_ids_reach(&publisher->ancestors, series->base) &&
            !add_run_ids(&publisher->kept, &series->header.kept))
            return false;
    }
    return true;
}

enum pst_status publisher_read_index(struct publisher *publisher, struct store_error *error)
{
    struct run_ids *ancestors = &publisher->ancestors, *kept = &publisher->kept;
    enum pst_status status;

    publisher->index.skips_replaced = true; /* tiered reads wait for this, and each new topic adds a series */
    status = manifest_index_read(&publisher->index, error);
    if (status == PST_OK && !publisher->has_last && !keep_what_ancestors_keep(publisher))
        return manifests_lack_memory(error);
    for (size_t i = ancestors->count; i > 0 && status == PST_OK; i--) {
        struct run_id id = ancestors->at[i - 1];

        if (manifest_index_series_before(&publisher->index, id) == NULL &&
            !is_noted_run(&publisher->note, id.run))
            ancestors->at[i - 1] = ancestors->at[--ancestors->count];
    }
    for (size_t i = kept->count; i > 0 && status == PST_OK; i--)
        if (manifest_index_find(&publisher->index, kept->at[i - 1]) == NULL)
            kept->at[i - 1] = kept->at[--kept->count];
    return status;
}

bool publisher_is_overtaken_by(const struct publisher *publisher, const struct manifest_series *head)
{
    struct run_id sent = publisher->note.sent[0];

    if (run_ids_reach(&publisher->ancestors, head->last->name.id))
        return false;
    return !publisher->has_last || head->base.run == sent.run || run_ids_reach(&head->header.ancestors, sent);
}

bool publisher_lacks_replaced_copies(const struct publisher *publisher)
{
    if (publisher->note.checked.id.run == 0)
        return publisher->has_last;
    return !run_id_equal(publisher->last.name.id, publisher->note.checked.id);
}

/* ---- sending ---- */

/* Only a manifest lets segments leave a full disk, so it cannot wait for space. Until the note is saved, the
 * data directory looks like an old copy. */
static enum pst_status save_publisher_note(struct publisher *publisher, const struct bucket_note *note)
{
    enum pst_status status = bucket_note_save(publisher->files, publisher->dir, note);

    if (status == PST_OK || status == PST_NOSPACE)
        publisher->owes_note = status == PST_NOSPACE;
    return status == PST_NOSPACE ? PST_OK : status;
}

void publisher_retry_note(struct publisher *publisher)
{
    if (publisher->owes_note)
        (void)save_publisher_note(publisher, &publisher->note);
}

/* A crash may follow the request, or the request may arrive after the crash. Either way the next run replaces
 * it. */
static enum pst_status note_before_sending(struct publisher *publisher, struct run_id id,
                                           struct store_error *error)
{
    struct bucket_note *note = &publisher->note;
    size_t dropped = BUCKET_NOTE_RUNS - 1;

    if (note->sent[dropped].run != 0 && note->sent[dropped].run == note->checked.id.run)
        dropped--; /* no checked manifest names that run as an ancestor yet */
    if (note->sent[0].run != id.run)
        memmove(note->sent + 1, note->sent, dropped * sizeof *note->sent);
    note->sent[0] = id;
    return explain_note(publisher, save_publisher_note(publisher, note), error);
}

/* The caller frees `content`. */
static enum pst_status send_manifest(struct publisher *publisher, struct bucket_manifest *manifest,
                                     struct buf *content, struct store_error *error)
{
    struct manifest_name *name = &manifest->name;
    struct buf stored = {0};
    enum pst_status status;

    name->id = publisher_next_id(publisher);
    name->base = publisher->base_content.length == 0 ? name->id.number : publisher->note.base.id.number;
    status = bucket_manifest_encode(manifest, content);
    if (status == PST_OK)
        status = bucket_manifest_compress(buf_view(content), buf_view(&publisher->base_content), &stored);
    status =
        status == PST_OK ? note_before_sending(publisher, name->id, error) : manifests_lack_memory(error);
    if (status == PST_OK)
        status = store_put_bytes(publisher->index.store,
                                 bucket_manifest_key(publisher->index.cluster_id, name).text,
                                 buf_view(&stored), error);
    buf_free(&stored);
    return status;
}

enum pst_status publisher_open(struct publisher *publisher, struct bucket_manifest *opening,
                               struct store_error *error)
{
    enum pst_status status;
    struct buf content;

    opening->header.is_empty = true;
    status = send_manifest(publisher, opening, &content, error);
    buf_free(&content);
    publisher->is_open = status == PST_OK;
    if (publisher->is_open && !publisher_add_source(publisher, &opening->name))
        return manifests_lack_memory(error);
    return status;
}

/* ---- publishing ---- */

static bool are_same_run_ids(const struct run_ids *a, const struct run_ids *b)
{
    return a->count == b->count && (a->count == 0 || memcmp(a->at, b->at, a->count * sizeof *a->at) == 0);
}

static bool has_only_advanced(const struct manifest_log *log, const struct manifest_log *before)
{
    return before != NULL && log->needed_from >= before->needed_from && log->end_offset >= before->end_offset;
}

/* The sweep reads only the first and the last manifest of a series, so those between must need nothing else.
 */
static bool continues_series(const struct publisher *publisher, const struct bucket_manifest *manifest)
{
    const struct bucket_manifest *last = &publisher->last;
    const struct manifest_header *header = &manifest->header;

    if (llabs(manifest->name.time_ms - publisher->note.base.time_ms) >= header->period_ms / SERIES_PER_PERIOD)
        return false;
    if (publisher->source_count > 1 || manifest->topic_count != last->topic_count ||
        manifest->log_count != last->log_count)
        return false;
    for (size_t i = 0; i < manifest->topic_count; i++)
        if (!uuid_equal(&manifest->topics[i], &last->topics[i]))
            return false;
    for (size_t i = 0; i < manifest->log_count; i++) {
        const struct manifest_log *log = &manifest->logs[i];

        if (!has_only_advanced(log, bucket_manifest_find(last, &log->topic_id, log->partition)))
            return false;
    }
    return are_same_run_ids(&header->ancestors, &last->header.ancestors) &&
           are_same_run_ids(&header->kept, &last->header.kept) &&
           are_same_run_ids(&header->registered, &last->header.registered);
}

/* A sweep that did not see the new manifest may be deleting its packs. That sweep has first deleted the
 * manifests from which they were taken. */
static enum pst_status check_manifest_sources(struct publisher *publisher, struct store_error *error)
{
    enum pst_status status = PST_OK;

    for (size_t i = 0; i < publisher->source_count && status == PST_OK; i++) {
        struct store_download first_byte = {.length = 1, .fd = -1, .is_unmetered = true};

        status = store_get(publisher->index.store,
                           bucket_manifest_key(publisher->index.cluster_id, &publisher->sources[i]).text,
                           &first_byte, error);
    }
    if (status != PST_NOT_FOUND && status != PST_OUT_OF_RANGE)
        return status;
    distrust_packs(publisher);
    publisher->is_open = false;
    return PST_NOT_FOUND;
}

static enum pst_status note_checked_manifest(struct publisher *publisher, const struct manifest_name *name,
                                             struct store_error *error)
{
    struct bucket_note note = publisher->note;
    enum pst_status status;

    note.checked = *name;
    if (name->base == name->id.number)
        note.base = *name;
    status = save_publisher_note(publisher, &note);
    if (status == PST_OK && !publisher->owes_note && publisher->note.checked.id.run != publisher->run)
        status = text_file_remove(publisher->files, publisher->dir, BUCKET_RESTORED_FILE);
    if (status == PST_OK)
        publisher->note = note;
    return explain_note(publisher, status, error);
}

enum pst_status publisher_publish(struct publisher *publisher, struct bucket_manifest *manifest,
                                  struct store_error *error)
{
    enum pst_status status;
    struct buf content;

    if (!add_run_ids(&manifest->header.ancestors, &publisher->ancestors) ||
        !add_run_ids(&manifest->header.kept, &publisher->kept) ||
        !ARRAY_RESERVE(publisher->sources, publisher->source_capacity, 1))
        return manifests_lack_memory(error);
    if (!continues_series(publisher, manifest))
        buf_free(&publisher->base_content);
    status = send_manifest(publisher, manifest, &content, error);
    if (status == PST_OK)
        status = check_manifest_sources(publisher, error);
    if (status == PST_OK)
        status = note_checked_manifest(publisher, &manifest->name, error);
    if (status == PST_OK && publisher->base_content.length == 0)
        publisher->base_content = content;
    else
        buf_free(&content);
    if (status != PST_OK) {
        buf_free(&publisher->base_content); /* the manifest may exist, so it ends the series */
        return status;
    }
    publisher->sources[0] = publisher->note.base;
    publisher->source_count = 1;
    bucket_manifest_free(&publisher->last);
    publisher->last = *manifest;
    publisher->has_last = true;
    *manifest = (struct bucket_manifest){0};
    return PST_OK;
}

enum pst_status publisher_read_back(struct publisher *publisher, bool *ret_is_intact,
                                    struct store_error *error)
{
    const struct bucket_note *note = &publisher->note;
    struct bucket_manifest stored = {0};
    enum pst_status status = PST_OK;

    if (note->checked.id.run == publisher->run)
        status = bucket_manifest_get(publisher->index.store, publisher->index.cluster_id, &note->base,
                                     &note->checked, &stored, error);
    bucket_manifest_free(&stored);
    *ret_is_intact = status == PST_OK;
    if (!is_lost_file(status) && status != PST_UNSUPPORTED)
        return status;
    buf_free(&publisher->base_content);
    return PST_OK;
}
