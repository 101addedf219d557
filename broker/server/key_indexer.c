#include "broker/server/key_indexer.h"

#include "broker/metadata/configs/extra_configs.h"
#include "broker/metadata/metadata.h"
#include "broker/partition/partition_log.h"
#include "broker/partition/registry.h"

#define TOPIC_IDS_BYTES_MAX (EXTRA_CONFIGS_MAX * 4 * sizeof(struct uuid))

static bool next_indexed_topic(const struct metadata_image *image, unsigned *cursor, struct uuid *ret)
{
    struct extra_entry entry;

    while (extra_config_next(image, cursor, &entry)) {
        if (entry.which == EXTRA_TOPIC_INDEX) {
            *ret = entry.topic_id;
            return true;
        }
    }
    return false;
}

/* Takes one step in each local partition of the topic. Returns whether any has more to do. */
static bool index_topic(struct key_indexer *indexer, const struct metadata_image *image,
                        const struct metadata_topic *topic)
{
    struct str fields = extra_config_text(image, EXTRA_TOPIC_INDEX, metadata_topic_name(topic));
    bool has_more = false;

    for (int32_t i = 0; i < topic->partition_count && !indexer->stopping; i++) {
        struct partition *partition;

        if (registry_find_by_id(indexer->api->registry, &topic->id, i, &partition) != PST_OK)
            continue;
        has_more |= partition_index_step(partition, fields);
        partition_unref(partition);
    }
    return has_more;
}

/* The topics that have lost the setting since the last pass get one more step, which removes their files. */
static void update_indexed_topics(struct key_indexer *indexer, const struct metadata_image *image)
{
    const struct uuid *ids = (const void *)indexer->topics.at;
    unsigned cursor = 0;
    struct uuid id;

    for (size_t i = 0; i < indexer->topics.length / sizeof *ids; i++) {
        const struct metadata_topic *topic = metadata_topic_find_by_id(image, &ids[i]);

        if (topic != NULL &&
            str_is_null(extra_config_stored(image, EXTRA_TOPIC_INDEX, metadata_topic_name(topic))))
            index_topic(indexer, image, topic);
    }
    buf_reset_to(&indexer->topics, TOPIC_IDS_BYTES_MAX);
    while (next_indexed_topic(image, &cursor, &id))
        buf_append(&indexer->topics, &id, sizeof id);
}

static void run_indexer(struct worker_job *job)
{
    struct key_indexer *indexer = CONTAINER_OF(job, struct key_indexer, job);

    for (bool has_more = true; has_more && !indexer->stopping;) {
        const struct metadata_image *image = metadata_acquire(indexer->api->metadata);
        const struct uuid *ids;

        update_indexed_topics(indexer, image);
        ids = (const void *)indexer->topics.at;
        has_more = false;
        for (size_t i = 0; i < indexer->topics.length / sizeof *ids; i++) {
            const struct metadata_topic *topic = metadata_topic_find_by_id(image, &ids[i]);

            has_more |= topic != NULL && index_topic(indexer, image, topic);
        }
        metadata_release(image);
    }
    indexer->is_busy = false;
}

static bool has_indexed_topic(const struct api_env *api)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    unsigned cursor = 0;
    struct uuid id;
    bool found = next_indexed_topic(image, &cursor, &id);

    metadata_release(image);
    return found;
}

void key_indexer_tick(struct key_indexer *indexer, const struct api_env *api)
{
    if (indexer->is_busy)
        return;
    if (indexer->thread == NULL) {
        if (!has_indexed_topic(api) || workers_new("indexer", 1, &indexer->thread) != PST_OK)
            return;
        indexer->api = api;
        buf_init(&indexer->topics, TOPIC_IDS_BYTES_MAX);
    }
    indexer->is_busy = true;
    indexer->job.run = run_indexer;
    workers_submit(indexer->thread, &indexer->job);
}

void key_indexer_stop(struct key_indexer *indexer)
{
    indexer->stopping = true;
    workers_free(indexer->thread);
    buf_free(&indexer->topics);
}
