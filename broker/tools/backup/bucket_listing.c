#include "broker/tools/backup/bucket_listing.h"

#include "broker/core/metadata/image/image_change.h"
#include "broker/core/metadata/metadata.h"
#include "broker/tools/backup/bucket_reads.h"
#include "broker/tools/backup/bucket_rounds.h"
#include "broker/tools/backup/legacy_backup.h"
#include "client/cli/core/print.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/when.h"

#include <inttypes.h>
#include <stdlib.h>

#define TOPIC_NAME_BYTES_MAX 249
#define NAME_FAULT_BYTES_MAX 4096

/* ---- choosing the cluster ---- */

struct cluster_choice {
    struct bucket_contents *bucket;
    const char *wanted; /* NULL: any */
    unsigned match_count;
    int64_t first_used_ms; /* of the current folder; -1: it is not a cluster's */
    bool prints;           /* a line for each cluster */
    struct store_error error;
};

static enum pst_status note_first_use(void *context, const struct store_entry *entry)
{
    struct cluster_choice *choice = context;
    struct str name = tier_key_last_part(entry->key);
    struct manifest_name manifest;
    struct backup_object object;
    struct partition_key key;
    int64_t generation;

    if (!tier_parse_owner(name, &generation) && !manifest_name_parse(name, &manifest) &&
        !backup_object_parse(name, &object) && !backup_split_key(entry->key, &key))
        return PST_OK;
    choice->first_used_ms = max_i64(0, entry->modified_ms);
    return PST_EOF;
}

/* A lifecycle rule may have removed the owner, which is never written again. */
static enum pst_status find_first_use(struct cluster_choice *choice, const char *id)
{
    static const char *const folders[] = {"owner/", MANIFESTS_FOLDER, "metadata/", "topics/"};
    enum pst_status status = PST_OK;

    choice->first_used_ms = -1;
    for (size_t i = 0;
         i < sizeof folders / sizeof folders[0] && choice->first_used_ms < 0 && status == PST_OK; i++) {
        struct tier_key prefix = tier_key_of("%s/%s", id, folders[i]);
        struct store_listing listing = {.prefix = prefix.text, .visit = note_first_use, .context = choice};

        status = store_list(choice->bucket->store, &listing, &choice->error);
    }
    return status;
}

/* A broker that starts on an empty disk begins a second cluster, whose last round is the newer one. Its
 * partitions tell the two apart. */
static void print_cluster_choice(const struct cluster_choice *choice, const char *id)
{
    char when[WHEN_TEXT_BYTES];
    struct round_summary last;

    cli_printf(stderr, "  %s (since %s): ", id, when_format(choice->first_used_ms, "an unknown time", when));
    if (bucket_summarize_last_round(choice->bucket->store, id, &last))
        cli_printf(stderr, "%zu partition%s, last round at %s\n", last.partition_count,
                   last.partition_count == 1 ? "" : "s", when_format(last.time_ms, "an unknown time", when));
    else
        cli_printf(stderr, "its partitions and last round are unknown; "
                           "run penstock bucket describe with --cluster\n");
}

static enum pst_status consider_cluster_folder(void *context, const struct store_entry *entry)
{
    struct cluster_choice *choice = context;
    char id[CLUSTER_ID_LENGTH_MAX + 1];

    if (!entry->is_folder || entry->key.length > sizeof id || str_equal_text(entry->key, "lost+found/"))
        return PST_OK;
    snprintf(id, sizeof id, "%.*s", (int)entry->key.length - 1, entry->key.at);
    if (choice->wanted != NULL && strcmp(choice->wanted, id) != 0)
        return PST_OK;
    if (find_first_use(choice, id) != PST_OK)
        return choice->error.status;
    if (choice->first_used_ms < 0 && choice->wanted == NULL)
        return PST_OK;
    if (choice->prints)
        print_cluster_choice(choice, id);
    choice->match_count++;
    memcpy(choice->bucket->cluster_id, id, sizeof id);
    return PST_OK;
}

static bool choose_bucket_cluster(struct bucket_contents *bucket, const char *wanted)
{
    struct cluster_choice choice = {.bucket = bucket, .wanted = wanted};
    struct store_listing folders = {
        .prefix = "", .is_shallow = true, .visit = consider_cluster_folder, .context = &choice};
    const char *url = store_url(bucket->store);
    struct store_error error;
    enum pst_status status;

    status = store_list(bucket->store, &folders, &error);
    if (status == PST_OK && choice.match_count > 1) {
        cli_error(bucket->cli, "%s has several clusters; choose one with --cluster:", url);
        choice.prints = true;
        status = store_list(bucket->store, &folders, &error);
    }
    if (status != PST_OK)
        bucket_fail(bucket, choice.error.status != PST_OK ? &choice.error : &error);
    else if (choice.match_count == 0 && wanted != NULL)
        cli_error(bucket->cli, "%s has no cluster %s; leave out --cluster to see which it has", url, wanted);
    else if (choice.match_count == 0)
        cli_error(bucket->cli, "no broker has written to %s; give the value of penstock.tier.url", url);
    return status == PST_OK && choice.match_count == 1;
}

/* ---- topics ---- */

/* The name becomes that of a directory, so PST_INVALID refuses any other than a topic's. */
static enum pst_status add_bucket_topic(struct bucket_contents *bucket, struct str name,
                                        const struct uuid *id, struct bucket_topic **ret)
{
    struct arena *arena = arena_new(NAME_FAULT_BYTES_MAX);
    struct bucket_topic *topic;
    bool is_valid;

    if (arena == NULL)
        return PST_NOMEM;
    is_valid = name.length <= TOPIC_NAME_BYTES_MAX && metadata_topic_name_fault(name, arena) == NULL;
    arena_free(arena);
    if (!is_valid)
        return PST_INVALID;
    if (!ARRAY_RESERVE(bucket->topics, bucket->topic_capacity, bucket->topic_count + 1))
        return PST_NOMEM;
    topic = calloc(1, sizeof *topic + name.length + 1);
    if (topic == NULL)
        return PST_NOMEM;
    topic->id = *id;
    memcpy(topic->name, name.at, name.length);
    *ret = bucket->topics[bucket->topic_count++] = topic;
    return hashmap_put(bucket->topics_by_id, str_of_bytes(id, sizeof *id), topic);
}

static enum pst_status grow_bucket_topic(struct bucket_topic *topic, int64_t count)
{
    if (!ARRAY_RESERVE(topic->partitions, topic->partition_capacity, (size_t)count))
        return PST_NOMEM;
    while (topic->partition_count < count)
        topic->partitions[topic->partition_count++] = (struct bucket_partition){0};
    return PST_OK;
}

static void note_legacy_copy(struct bucket_contents *bucket, struct bucket_partition *partition,
                             struct str name, int64_t stored_ms)
{
    struct backup_object object;

    if (!backup_object_parse(name, &object))
        return;
    bucket_note_epoch(bucket, object.version.epoch);
    partition->kept_count += object.kind == BACKUP_KEEP;
    if (object.kind != BACKUP_LIST)
        return;
    if (!legacy_includes(bucket, &object.version, stored_ms)) {
        partition->has_later_copy = true;
    } else if (backup_version_compare(&object.version, &partition->copy) >= 0) {
        partition->has_copy = true;
        partition->copy = object.version;
    }
}

static enum pst_status note_partition_object(struct bucket_contents *bucket,
                                             struct bucket_partition *partition,
                                             const struct partition_key *key, int64_t stored_ms)
{
    bool is_too_new = stored_ms > bucket->flags->at_ms;
    struct start_marker start;
    struct tier_object object;
    struct str name = key->name;

    if (key->is_of_copy) {
        note_legacy_copy(bucket, partition, name, stored_ms);
    } else if (tier_parse_start(name, &start)) {
        if (legacy_includes(bucket, &(struct backup_version){.generation = start.generation}, stored_ms))
            partition->start = start;
        bucket_note_epoch(bucket, start.leader_epoch);
    } else if (tier_object_parse(name, &object)) {
        bucket_note_epoch(bucket, max_i64(object.last_epoch, object.uploader_epoch));
        if (is_too_new)
            return PST_OK;
        if (!ARRAY_RESERVE(partition->objects, partition->object_capacity, partition->object_count + 1))
            return PST_NOMEM;
        partition->objects[partition->object_count++] = object;
    } else if (!is_too_new && str_take_prefix(&name, TIER_STRAY_PREFIX) && tier_object_parse(name, &object)) {
        if (!ARRAY_RESERVE(partition->strays, partition->stray_capacity, partition->stray_count + 1))
            return PST_NOMEM;
        partition->strays[partition->stray_count++] = object;
    }
    return PST_OK;
}

static enum pst_status note_listed_key(void *context, const struct store_entry *entry)
{
    const struct bucket_contents *bucket = context;
    struct store_entry *copy = malloc(sizeof *copy);

    if (copy == NULL || hashmap_put(bucket->listed, entry->key, copy) != PST_OK) {
        free(copy);
        return PST_NOMEM;
    }
    *copy = (struct store_entry){.size_bytes = entry->size_bytes, .is_archived = entry->is_archived};
    return PST_OK;
}

static enum pst_status note_topic_object(void *context, const struct store_entry *entry)
{
    struct bucket_contents *bucket = context;
    enum pst_status status = note_listed_key(bucket, entry);
    struct bucket_topic *topic;
    struct partition_key key;

    if (status != PST_OK || !backup_split_key(entry->key, &key) || key.index >= PARTITIONS_OF_TOPIC_MAX)
        return status;
    topic = bucket_find_topic(bucket, &key.id);
    if (topic == NULL)
        status = add_bucket_topic(bucket, key.topic, &key.id, &topic);
    if (status != PST_OK || !str_equal_text(key.topic, topic->name))
        return status == PST_INVALID ? PST_OK : status;
    if (bucket->round_count > 0 && topic->is_in_metadata && key.index >= topic->partition_count)
        return PST_OK;
    /* A topic may be created while a round is uploading. */
    topic->is_deleted |= !topic->is_in_metadata &&
                         entry->modified_ms < min_i64(bucket->metadata.stored_ms, bucket->metadata.time_ms);
    status = grow_bucket_topic(topic, key.index + 1);
    return status == PST_OK
               ? note_partition_object(bucket, &topic->partitions[key.index], &key, entry->modified_ms)
               : status;
}

/* A manifest overrules the flag object. So does metadata of a later generation, or of a head that has gone
 * on. */
static enum pst_status note_legacy_deletion(void *context, const struct store_entry *entry)
{
    const struct bucket_contents *bucket = context;
    struct bucket_topic *topic = NULL;
    int64_t generation = 0;
    struct uuid id;

    if (tier_parse_deleted(tier_key_last_part(entry->key), &generation, &id))
        topic = bucket_find_topic(bucket, &id);
    if (topic == NULL || entry->modified_ms > bucket->flags->at_ms)
        return PST_OK;
    topic->is_deleted |=
        !topic->is_in_metadata || (bucket->round_count == 0 && !bucket->legacy.has_later_head &&
                                   generation >= bucket->metadata.generation);
    return PST_OK;
}

/* No head had the topic when it was erased. That tells it in a copy of the bucket too, whose objects have
 * later times. */
static bool is_in_round_after(const struct bucket_contents *bucket, const struct uuid *id, int64_t erased_ms)
{
    for (size_t i = 0; i < bucket->round_count; i++) {
        const struct bucket_manifest *round = &bucket->rounds[i];
        const struct manifest_series *series = manifest_index_series_of(&bucket->index, round->name.id);

        if (bucket_manifest_has_topic(round, id) &&
            (manifest_series_is_head(series) ||
             min_i64(round->name.time_ms, series->first->stored_ms) > erased_ms))
            return true;
    }
    return false;
}

static enum pst_status note_erased_bucket_topic(void *context, const struct store_entry *entry)
{
    struct uuid id;
    struct bucket_topic *topic =
        uuid_parse(tier_key_last_part(entry->key), &id) ? bucket_find_topic(context, &id) : NULL;

    if (topic != NULL && is_in_round_after(context, &id, entry->modified_ms))
        topic->has_returned = true;
    else if (topic != NULL)
        topic->is_deleted = topic->is_erased = true;
    return PST_OK;
}

static int compare_bucket_topics(const void *a, const void *b)
{
    return strcmp((*(struct bucket_topic *const *)a)->name, (*(struct bucket_topic *const *)b)->name);
}

/* ---- the metadata ---- */

static enum pst_status add_backed_up_topic(struct bucket_contents *bucket, const struct metadata_topic *known)
{
    struct bucket_topic *topic;
    enum pst_status status = add_bucket_topic(bucket, metadata_topic_name(known), &known->id, &topic);

    if (status != PST_OK)
        return status;
    topic->is_in_metadata = true;
    return grow_bucket_topic(topic, known->partition_count);
}

/* From any other image than the chosen one, this takes only the internal topics that are new. */
static bool add_topics_of_image(struct bucket_contents *bucket, const struct metadata_image *image)
{
    size_t count = 0;
    const struct metadata_topic **topics = metadata_topics_sorted(image, &count);
    enum pst_status status = topics == NULL ? PST_NOMEM : PST_OK;

    for (size_t i = 0; i < count && status == PST_OK; i++)
        if (image == bucket->metadata.image ||
            (topics[i]->internal &&
             metadata_topic_find(bucket->metadata.image, metadata_topic_name(topics[i])) == NULL))
            status = add_backed_up_topic(bucket, topics[i]);
    bucket_note_epochs(bucket, image);
    if (status != PST_OK)
        cli_error(bucket->cli, "the topics of the backup's metadata: %s", pst_status_text(status));
    free(topics);
    return status == PST_OK;
}

/* The first group or transaction creates its coordinator's topic, which may therefore be newer than the last
 * round with a deleted topic. */
static bool add_backed_up_topics(struct bucket_contents *bucket)
{
    const struct metadata_image *later;
    struct store_error error;
    bool is_added = add_topics_of_image(bucket, bucket->metadata.image);

    if (!is_added || bucket->flags->deleted_topic == NULL || bucket->round_count == 0)
        return is_added;
    if (bucket_load_image(buf_view(&bucket->rounds[bucket->round_count - 1].metadata), &later, &error) !=
        PST_OK)
        return bucket_fail(bucket, &error);
    is_added = add_topics_of_image(bucket, later);
    metadata_release(later);
    return is_added;
}

/* ---- the whole ---- */

static bool read_manifests_in_parallel(const struct manifest_index *index, size_t count,
                                       enum pst_status (*run)(void *arg, size_t number,
                                                              struct store_error *error),
                                       void *arg)
{
    return bucket_run_parallel(CONTAINER_OF(index, struct bucket_contents, index), "rounds", count, run, arg);
}

int bucket_open(const struct cli *cli, struct store_flags *flags, const char *url,
                struct bucket_contents *ret)
{
    struct store_error error;
    int code;

    *ret = (struct bucket_contents){.cli = cli, .flags = flags, .generation = TIER_FIRST_GENERATION};
    code = store_flags_open(cli, flags, url, &ret->store);
    if (code != CLI_OK)
        return code;
    ret->index = (struct manifest_index){
        .store = ret->store, .cluster_id = ret->cluster_id, .run_parallel = read_manifests_in_parallel};
    if (!choose_bucket_cluster(ret, flags->cluster_id) || !legacy_list(ret))
        return CLI_FAILED;
    return manifest_index_read(&ret->index, &error) == PST_OK || bucket_fail(ret, &error) ? CLI_OK
                                                                                          : CLI_FAILED;
}

static enum pst_status stop_at_first_key(void *context, const struct store_entry *entry)
{
    (void)entry;
    *(bool *)context = true;
    return PST_EOF;
}

/* A bucket without metadata may be one with only tiered topics, but then it has no packs. */
static bool check_backup_was_off(const struct bucket_contents *bucket)
{
    bool has_packs = false;

    if (bucket->flags->deleted_topic == NULL &&
        !bucket_list_folder(bucket, PACKS_FOLDER, stop_at_first_key, &has_packs))
        return false;
    if (has_packs)
        cli_error(bucket->cli,
                  "the backup has no head, so its metadata is missing; wait for the first round, put back "
                  "the objects in %s/" MANIFESTS_FOLDER ", or choose a forgotten head with --head",
                  bucket->cluster_id);
    return !has_packs;
}

/* A broker may be writing. So the manifests and reports are read before the objects that they count on, and
 * the flag objects after the objects whose absence they explain. */
bool bucket_contents_read(struct bucket_contents *bucket)
{
    bucket->topics_by_id = hashmap_new();
    bucket->listed = hashmap_new();
    if (bucket->topics_by_id == NULL || bucket->listed == NULL)
        return bucket_lacks_memory(bucket);
    if (!bucket_rounds_read(bucket) || !legacy_read(bucket) ||
        !(bucket->metadata.image != NULL ? add_backed_up_topics(bucket) : check_backup_was_off(bucket)) ||
        !bucket_list_folder(bucket, "topics/", note_topic_object, bucket) ||
        !bucket_list_folder(bucket, PACKS_FOLDER, note_listed_key, bucket) ||
        !bucket_list_folder(bucket, "deleted/", note_legacy_deletion, bucket) ||
        !bucket_list_folder(bucket, ERASED_FOLDER, note_erased_bucket_topic, bucket))
        return false;
    for (size_t i = 0; i < bucket->legacy.restore_count; i++)
        bucket_note_epoch(bucket, bucket->legacy.restores[i].first_epoch);
    if (bucket->topic_count > 0)
        qsort(bucket->topics, bucket->topic_count, sizeof bucket->topics[0], compare_bucket_topics);
    return true;
}

void bucket_close(struct bucket_contents *bucket)
{
    for (size_t i = 0; i < bucket->topic_count; i++) {
        struct bucket_topic *topic = bucket->topics[i];

        for (int32_t index = 0; index < topic->partition_count; index++) {
            free(topic->partitions[index].objects);
            free(topic->partitions[index].strays);
        }
        free(topic->partitions);
        free(topic);
    }
    free(bucket->topics);
    hashmap_free(bucket->topics_by_id);
    hashmap_free_with_values(bucket->listed);
    for (size_t i = 0; i < bucket->round_count; i++)
        bucket_manifest_free(&bucket->rounds[i]);
    free(bucket->rounds);
    free(bucket->heads.at);
    manifest_index_free(&bucket->index);
    free(bucket->legacy.objects);
    free(bucket->legacy.restores);
    free(bucket->legacy.report.entries);
    metadata_release(bucket->metadata.image);
    store_close(bucket->store);
    *bucket = (struct bucket_contents){0};
}
