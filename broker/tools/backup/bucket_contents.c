#include "broker/tools/backup/bucket_contents.h"

#include "broker/core/metadata/image/image_change.h"
#include "broker/core/metadata/metadata.h"
#include "client/cli/core/when.h"
#include "common/array.h"
#include "common/hashmap.h"
#include "common/minmax.h"

#include <inttypes.h>
#include <stdlib.h>

#define TOPIC_NAME_BYTES_MAX 249
#define NAME_FAULT_BYTES_MAX 4096
#define OWNER_BYTES_MAX      4096
#define OTHER_RESTORE_TEXT                                                                                   \
    "another restore has taken over the bucket; use its directory, or run this command again"

typedef enum pst_status (*entry_visitor)(void *context, const struct store_entry *entry);

bool bucket_fail(const struct bucket_contents *bucket, const struct store_error *error)
{
    cli_error(bucket->cli, "%s; %s", error->text, error->advice);
    return false;
}

static bool list_bucket_folder(struct bucket_contents *bucket, const char *prefix, entry_visitor visit)
{
    struct store_listing listing = {.prefix = prefix, .visit = visit, .context = bucket};
    struct store_error error;

    return store_list(bucket->store, &listing, &error) == PST_OK || bucket_fail(bucket, &error);
}

static void note_used_epoch(struct bucket_contents *bucket, int64_t epoch)
{
    bucket->highest_epoch = (int32_t)min_i64(INT32_MAX, max_i64(bucket->highest_epoch, epoch));
}

/* ---- choosing the cluster ---- */

struct cluster_choice {
    struct bucket_contents *bucket;
    const char *wanted; /* NULL: any */
    unsigned match_count;
    int64_t first_used_ms; /* of the current folder; -1: it is not a cluster's */
    struct buf found;
    struct store_error error;
};

static enum pst_status note_first_owner(void *context, const struct store_entry *entry)
{
    struct cluster_choice *choice = context;

    choice->first_used_ms = max_i64(0, entry->modified_ms);
    return PST_EOF;
}

static enum pst_status consider_cluster_folder(void *context, const struct store_entry *entry)
{
    struct cluster_choice *choice = context;
    char id[CLUSTER_ID_LENGTH_MAX + 1], when[WHEN_TEXT_BYTES];
    struct tier_key prefix;
    struct store_listing owners = {.prefix = prefix.text, .visit = note_first_owner, .context = choice};

    if (!entry->is_folder || entry->key.length > sizeof id || str_equal_text(entry->key, "lost+found/"))
        return PST_OK;
    snprintf(id, sizeof id, "%.*s", (int)entry->key.length - 1, entry->key.at);
    if (choice->wanted != NULL && strcmp(choice->wanted, id) != 0)
        return PST_OK;
    prefix = tier_owner_prefix(id);
    choice->first_used_ms = -1;
    if (store_list(choice->bucket->store, &owners, &choice->error) != PST_OK)
        return choice->error.status;
    if (choice->first_used_ms < 0 && choice->wanted == NULL)
        return PST_OK;
    buf_printf(&choice->found, "%s%s (since %s)", choice->match_count++ > 0 ? ", " : "", id,
               when_format(choice->first_used_ms, "an unknown time", when));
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

    buf_init(&choice.found, 1u << 16);
    status = store_list(bucket->store, &folders, &error);
    if (status != PST_OK)
        bucket_fail(bucket, choice.error.status != PST_OK ? &choice.error : &error);
    else if (choice.match_count == 0 && wanted != NULL)
        cli_error(bucket->cli, "%s has no cluster %s; leave out --cluster to see which it has", url, wanted);
    else if (choice.match_count == 0)
        cli_error(bucket->cli, "no broker has written to %s; give the value of penstock.tier.url", url);
    else if (choice.match_count > 1)
        cli_error(bucket->cli, "%s has several clusters; choose one with --cluster: %.*s", url,
                  STR_FORMAT(buf_view(&choice.found)));
    buf_free(&choice.found);
    return status == PST_OK && choice.match_count == 1;
}

/* ---- owners ---- */

static enum pst_status note_bucket_owner(void *context, const struct store_entry *entry)
{
    struct bucket_contents *bucket = context;
    int64_t generation;

    if (tier_parse_owner(tier_key_last_part(entry->key), &generation))
        bucket->generation = max_i64(bucket->generation, generation);
    return PST_OK;
}

static enum pst_status note_past_restore(void *context, const struct store_entry *entry)
{
    struct bucket_contents *bucket = context;
    struct past_restore restore;

    if (!backup_restore_parse(tier_key_last_part(entry->key), &restore))
        return PST_OK;
    if (!ARRAY_RESERVE(bucket->restores, bucket->restore_capacity, bucket->restore_count + 1))
        return PST_NOMEM;
    bucket->restores[bucket->restore_count++] = restore;
    note_used_epoch(bucket, restore.first_epoch);
    return PST_OK;
}

bool bucket_take_over(const struct bucket_contents *bucket, const struct uuid *token)
{
    struct tier_key key = tier_owner_key(bucket->cluster_id, bucket->generation + 1);
    struct bucket_contents now = *bucket;
    char text[UUID_TEXT_LENGTH + 1];
    struct store_error error;

    if (!list_bucket_folder(&now, tier_owner_prefix(bucket->cluster_id).text, note_bucket_owner))
        return false;
    if (now.generation != bucket->generation) {
        cli_error(bucket->cli, OTHER_RESTORE_TEXT);
        return false;
    }
    uuid_format(token, text);
    return store_put_bytes(bucket->store, key.text, str_of(text), &error) == PST_OK ||
           bucket_fail(bucket, &error);
}

static bool still_owns_bucket(const struct bucket_contents *bucket, const struct uuid *token)
{
    struct bucket_contents now = *bucket;
    struct store_error error;
    struct buf content;
    struct uuid found;
    bool is_ours = false;

    if (!list_bucket_folder(&now, tier_owner_prefix(bucket->cluster_id).text, note_bucket_owner))
        return false;
    buf_init(&content, OWNER_BYTES_MAX);
    if (store_get_bytes(bucket->store, tier_owner_key(bucket->cluster_id, now.generation).text, 0,
                        STORE_TO_END, &content, &error) != PST_OK)
        bucket_fail(bucket, &error);
    else if (uuid_parse(buf_view(&content), &found) && uuid_equal(&found, token))
        is_ours = true;
    else
        cli_error(bucket->cli, OTHER_RESTORE_TEXT);
    buf_free(&content);
    return is_ours;
}

bool bucket_record_restore(const struct bucket_contents *bucket, const struct uuid *token,
                           int32_t first_epoch)
{
    struct tier_key key =
        backup_restore_key(bucket->cluster_id, &(struct past_restore){bucket->generation, first_epoch});
    struct store_error error;

    if (!still_owns_bucket(bucket, token))
        return false;
    return store_put_bytes(bucket->store, key.text, STR_LITERAL(""), &error) == PST_OK ||
           bucket_fail(bucket, &error);
}

/* ---- topics ---- */

static struct bucket_topic *find_bucket_topic(const struct bucket_contents *bucket, const struct uuid *id)
{
    return hashmap_get(bucket->topics_by_id, str_of_bytes(id, sizeof *id));
}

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

static enum pst_status note_partition_object(struct bucket_contents *bucket,
                                             struct bucket_partition *partition,
                                             const struct partition_key *key, int64_t size_bytes)
{
    struct backup_object copied;
    struct start_marker start;
    struct tier_object object;
    struct str name = key->name;

    if (key->is_of_copy) {
        if (backup_object_parse(key->name, &copied)) {
            partition->has_copy |= copied.kind == BACKUP_LIST;
            partition->kept_count += copied.kind == BACKUP_KEEP;
            note_used_epoch(bucket, copied.version.epoch);
        }
    } else if (tier_parse_start(key->name, &start)) {
        partition->start = start;
        note_used_epoch(bucket, start.leader_epoch);
    } else if (tier_object_parse(key->name, &object)) {
        note_used_epoch(bucket, max_i64(object.last_epoch, object.uploader_epoch));
        if (object.size_bytes != size_bytes) {
            partition->wrong_size_end = object.next_offset;
            return PST_OK;
        }
        if (!ARRAY_RESERVE(partition->objects, partition->object_capacity, partition->object_count + 1))
            return PST_NOMEM;
        partition->objects[partition->object_count++] = object;
    } else if (str_take_prefix(&name, TIER_STRAY_PREFIX) && tier_object_parse(name, &object)) {
        if (!ARRAY_RESERVE(partition->strays, partition->stray_capacity, partition->stray_count + 1))
            return PST_NOMEM;
        partition->strays[partition->stray_count++] = object;
    }
    return PST_OK;
}

static enum pst_status note_topic_object(void *context, const struct store_entry *entry)
{
    struct bucket_contents *bucket = context;
    enum pst_status status = PST_OK;
    struct bucket_topic *topic;
    struct partition_key key;

    if (!backup_split_key(entry->key, &key) || key.index >= PARTITIONS_OF_TOPIC_MAX)
        return PST_OK;
    topic = find_bucket_topic(bucket, &key.id);
    if (topic == NULL)
        status = add_bucket_topic(bucket, key.topic, &key.id, &topic);
    if (status == PST_INVALID || (status == PST_OK && !str_equal_text(key.topic, topic->name)))
        return PST_OK;
    if (status == PST_OK)
        status = grow_bucket_topic(topic, key.index + 1);
    return status == PST_OK
               ? note_partition_object(bucket, &topic->partitions[key.index], &key, entry->size_bytes)
               : status;
}

/* Metadata of a later generation overrules the mark, which a replaced broker has then written. */
static enum pst_status note_deletion_mark(void *context, const struct store_entry *entry)
{
    const struct bucket_contents *bucket = context;
    struct bucket_topic *topic = NULL;
    int64_t generation = 0;
    struct uuid id;

    if (tier_parse_deleted(tier_key_last_part(entry->key), &generation, &id))
        topic = find_bucket_topic(bucket, &id);
    if (topic != NULL && (!topic->is_in_metadata || generation >= bucket->metadata.version.generation))
        topic->is_deleted = true;
    return PST_OK;
}

static int compare_bucket_topics(const void *a, const void *b)
{
    return strcmp((*(struct bucket_topic *const *)a)->name, (*(struct bucket_topic *const *)b)->name);
}

/* ---- leader epochs that were used twice ---- */

static bool has_stray_marker(const struct bucket_partition *partition, const struct tier_object *object)
{
    for (size_t i = 0; i < partition->stray_count; i++) {
        const struct tier_object *stray = &partition->strays[i];

        if (stray->next_offset == object->next_offset && stray->uploader_epoch == object->uploader_epoch &&
            stray->last_crc == object->last_crc)
            return true;
    }
    return false;
}

/* The objects of one leader do not overlap. */
static bool was_stray_epoch_reused(const struct bucket_partition *partition, const struct tier_object *stray)
{
    for (size_t i = 0; i < partition->object_count; i++) {
        const struct tier_object *object = &partition->objects[i];
        bool overlaps =
            object->first_offset < stray->next_offset && stray->first_offset < object->next_offset;

        if (overlaps && object->uploader_epoch == stray->uploader_epoch &&
            object->last_epoch == stray->last_epoch && !has_stray_marker(partition, object))
            return true;
    }
    return false;
}

/* Such an epoch does not tell two histories apart, so the leader's markers decide. */
static void drop_ambiguous_strays(struct bucket_partition *partition)
{
    bool is_ambiguous = false;
    size_t kept = 0;

    for (size_t i = 0; i < partition->stray_count && !is_ambiguous; i++)
        is_ambiguous = was_stray_epoch_reused(partition, &partition->strays[i]);
    if (!is_ambiguous)
        return;
    for (size_t i = 0; i < partition->object_count; i++)
        if (!has_stray_marker(partition, &partition->objects[i]))
            partition->objects[kept++] = partition->objects[i];
    partition->dropped_count = partition->object_count - kept;
    partition->object_count = kept;
}

/* ---- the metadata ---- */

static enum pst_status add_backed_up_topic(struct bucket_contents *bucket, const struct metadata_topic *known)
{
    struct bucket_topic *topic;
    enum pst_status status = add_bucket_topic(bucket, metadata_topic_name(known), &known->id, &topic);

    if (status != PST_OK)
        return status;
    topic->is_in_metadata = true;
    for (int32_t i = 0; i < known->partition_count; i++)
        note_used_epoch(bucket,
                        max_i64(known->partitions[i]->leader_epoch, known->partitions[i]->partition_epoch));
    return grow_bucket_topic(topic, known->partition_count);
}

static bool add_backed_up_topics(struct bucket_contents *bucket)
{
    size_t count = 0;
    const struct metadata_topic **topics = metadata_topics_sorted(bucket->image, &count);
    enum pst_status status = topics == NULL ? PST_NOMEM : PST_OK;

    for (size_t i = 0; i < count && status == PST_OK; i++)
        status = add_backed_up_topic(bucket, topics[i]);
    if (status != PST_OK)
        cli_error(bucket->cli, "the topics of the backup's metadata: %s", pst_status_text(status));
    free(topics);
    return status == PST_OK;
}

static enum pst_status note_any_report(void *context, const struct store_entry *entry)
{
    (void)entry;
    *(bool *)context = true;
    return PST_EOF;
}

static bool check_backup_was_off(const struct bucket_contents *bucket)
{
    struct tier_key prefix = backup_progress_prefix(bucket->cluster_id);
    bool has_report = false;
    struct store_listing listing = {.prefix = prefix.text, .visit = note_any_report, .context = &has_report};
    struct store_error error;

    if (store_list(bucket->store, &listing, &error) != PST_OK)
        return bucket_fail(bucket, &error);
    if (has_report)
        cli_error(bucket->cli, "the backup's metadata is missing; put back the objects in %s",
                  backup_metadata_prefix(bucket->cluster_id).text);
    return !has_report;
}

static bool read_backed_up_metadata(struct bucket_contents *bucket, int64_t timeline)
{
    struct store_error error;
    enum pst_status status =
        backup_read_snapshot(bucket->store, bucket->cluster_id, timeline, &bucket->metadata, &error);

    if (status == PST_NOT_FOUND)
        return check_backup_was_off(bucket);
    if (status == PST_OK)
        status = backup_read_progress(bucket->store, bucket->cluster_id, &bucket->metadata, &bucket->report,
                                      &error);
    if (status == PST_OK)
        status = backup_load_image(&bucket->metadata, &bucket->image, &error);
    if (status != PST_OK)
        return bucket_fail(bucket, &error);
    bucket->generation = max_i64(bucket->generation, bucket->metadata.version.generation);
    return add_backed_up_topics(bucket);
}

/* A broker may be writing. So the reports are read before the objects that they count on, and the marks after
 * the objects whose absence they explain. */
bool bucket_contents_read(const struct cli *cli, struct store *store, const char *cluster_id,
                          int64_t timeline, struct bucket_contents *ret)
{
    const char *id = ret->cluster_id;

    *ret = (struct bucket_contents){
        .cli = cli, .store = store, .generation = TIER_FIRST_GENERATION, .topics_by_id = hashmap_new()};
    if (ret->topics_by_id == NULL) {
        cli_error(cli, "%s", pst_status_text(PST_NOMEM));
        return false;
    }
    if (!choose_bucket_cluster(ret, cluster_id) || !read_backed_up_metadata(ret, timeline) ||
        !list_bucket_folder(ret, tier_owner_prefix(id).text, note_bucket_owner) ||
        !list_bucket_folder(ret, tier_key_of("%s/restores/", id).text, note_past_restore) ||
        !list_bucket_folder(ret, tier_key_of("%s/topics/", id).text, note_topic_object) ||
        !list_bucket_folder(ret, tier_deleted_prefix(id).text, note_deletion_mark))
        return false;
    for (size_t i = 0; i < ret->topic_count; i++)
        for (int32_t index = 0; index < ret->topics[i]->partition_count; index++)
            drop_ambiguous_strays(&ret->topics[i]->partitions[index]);
    if (ret->topic_count > 0)
        qsort(ret->topics, ret->topic_count, sizeof ret->topics[0], compare_bucket_topics);
    return true;
}

void bucket_contents_free(struct bucket_contents *bucket)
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
    free(bucket->restores);
    free(bucket->report.entries);
    metadata_release(bucket->image);
    buf_free(&bucket->metadata.bytes);
    *bucket = (struct bucket_contents){0};
}
