#include "broker/tools/backup/bucket_contents.h"

#include "broker/core/metadata/configs/extra_configs.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "common/os/when.h"

bool bucket_fail(const struct bucket_contents *bucket, const struct store_error *error)
{
    cli_error(bucket->cli, "%s; %s", error->text, error->advice);
    return false;
}

bool bucket_lacks_memory(const struct bucket_contents *bucket)
{
    cli_error(bucket->cli, "%s", pst_status_text(PST_NOMEM));
    return false;
}

bool bucket_list_folder(const struct bucket_contents *bucket, const char *folder,
                        enum pst_status (*visit)(void *context, const struct store_entry *entry),
                        void *context)
{
    struct tier_key prefix = tier_key_of("%s/%s", bucket->cluster_id, folder);
    struct store_listing listing = {.prefix = prefix.text, .visit = visit, .context = context};
    struct store_error error;

    return store_list(bucket->store, &listing, &error) == PST_OK || bucket_fail(bucket, &error);
}

void bucket_note_epoch(struct bucket_contents *bucket, int64_t epoch)
{
    bucket->highest_epoch = (int32_t)min_i64(INT32_MAX, max_i64(bucket->highest_epoch, epoch));
}

static bool note_topic_epochs(void *bucket, const struct metadata_topic *topic)
{
    for (int32_t i = 0; i < topic->partition_count; i++)
        bucket_note_epoch(bucket,
                          max_i64(topic->partitions[i]->leader_epoch, topic->partitions[i]->partition_epoch));
    return true;
}

void bucket_note_epochs(struct bucket_contents *bucket, const struct metadata_image *image)
{
    metadata_topic_each(image, note_topic_epochs, bucket);
}

struct bucket_topic *bucket_find_topic(const struct bucket_contents *bucket, const struct uuid *id)
{
    return hashmap_get(bucket->topics_by_id, str_of_bytes(id, sizeof *id));
}

const struct bucket_topic *bucket_require_topic(const struct bucket_contents *bucket, const char *name)
{
    for (size_t i = 0; i < bucket->topic_count; i++)
        if (!bucket->topics[i]->is_deleted && strcmp(bucket->topics[i]->name, name) == 0)
            return bucket->topics[i];
    cli_error(bucket->cli,
              "the bucket has no topic %s in this round; if it was deleted, choose an earlier round with "
              "--at, or run penstock undelete",
              name);
    return NULL;
}

bool bucket_topic_is_tiered(const struct bucket_contents *bucket, const struct bucket_topic *topic)
{
    bool is_on;

    return config_parse_bool(config_stored(bucket->metadata.image, &config_rows[TOPIC_REMOTE_STORAGE_ENABLE],
                                           str_of(topic->name)),
                             &is_on) &&
           is_on;
}

bool bucket_wants_topic_id(const struct bucket_contents *bucket, const struct uuid *id)
{
    return !uuid_equal(id, &bucket->flags->existing_id) &&
           (uuid_is_zero(&bucket->flags->wanted_id) || uuid_equal(id, &bucket->flags->wanted_id));
}

bool bucket_wants_image(const struct bucket_contents *bucket, const struct metadata_image *image)
{
    const struct metadata_topic *topic;

    if (bucket->flags->deleted_topic == NULL)
        return true;
    topic = metadata_topic_find(image, str_of(bucket->flags->deleted_topic));
    return topic != NULL && bucket_wants_topic_id(bucket, &topic->id);
}

bool bucket_is_one_moment(const struct bucket_contents *bucket)
{
    /* The rounds for a deleted topic add up to the last one, which has the internal topics. */
    return bucket->round_count > 0 && (bucket->round_count == 1 || bucket->flags->deleted_topic != NULL) &&
           bucket->rounds[bucket->round_count - 1].is_one_moment;
}

const char *bucket_round_time(int64_t time_ms, char text[ROUND_TIME_BYTES])
{
    char seconds[WHEN_TEXT_BYTES];

    if (when_format(time_ms, NULL, seconds) == NULL)
        return "unknown";
    snprintf(text, ROUND_TIME_BYTES, "%.*s.%03dZ", (int)strlen(seconds) - 1, seconds, (int)(time_ms % 1000));
    return text;
}
